package query

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

var march = time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)

// market is another engine with the instrument A, and its lake.
type market struct {
	t      *testing.T
	w      *ch.Writer
	shards *client.Client
	lake   *warehouse.Lake
}

func openMarket(t *testing.T) *market {
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: ch.MustDecimal("0.01")}))
	t.Cleanup(func() { w.Close() })
	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5")}))
	shards := must(client.New(must((&mapfile.File{Path: w.Shards()}).Read()), client.Options{}))
	t.Cleanup(func() { shards.Close() })
	return &market{t, w, shards, must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))}
}

func tradeOf(id uint64, volume int64) ch.Trade {
	return ch.Trade{Instrument: "A", ID: id, Price: ch.MustDecimal("5"), Volume: volume, TakerSide: ch.Buy}
}

// publish publishes a transaction at an hour of March 2020, counted from 0.
func (m *market) publish(hour int, entries ...ch.Entry) {
	must(0, m.w.PublishAt(m.w.Sequence()+1, march.Add(time.Duration(hour)*time.Hour), entries...))
	must(0, m.w.WaitDurable(m.t.Context()))
}

func (m *market) export() {
	must(export.New(export.Config{Client: m.shards, Lake: m.lake}).Once(m.t.Context()))
}

// spoilTrades damages the files of trades that begin on some days of March, counted from 0.
func (m *market) spoilTrades(from, to int64) {
	for _, f := range must(m.lake.Files(m.t.Context(), tables.Trades)) {
		first, _ := f.Days()
		if day := first - tables.DayOf(march.UnixNano()); from <= day && day <= to {
			path, _ := warehouse.LocalPath(f.Path)
			must(0, os.Truncate(path, 10))
		}
	}
}

func TestABustOfARepeatedIDFindsItsAccountAndATradeThatStands(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	m := openMarket(t)
	of := func(account uint64, volume int64) ch.Trade {
		trade := tradeOf(1, volume)
		trade.TakerAccount = account
		return trade
	}
	for day, trade := range []ch.Trade{of(7, 1), of(7, 1), of(7, 1), of(8, 1), of(9, 2), of(9, 3)} {
		m.publish(24*day, trade)
		m.export()
	}
	c := connectTo(t, Config{Lake: m.lake, Client: m.shards})
	lookups := must(ch.OpenLookups(ch.LookupOptions{Shards: m.w.Shards()}))
	defer lookups.Close()
	for _, step := range []struct {
		busts []ch.Entry
		want  string
	}{
		{[]ch.Entry{ch.Bust(of(7, 1)), ch.Bust(of(7, 1))}, "1 4 5 6"},
		{[]ch.Entry{ch.Bust(of(9, 3)), ch.Bust(of(9, 3))}, "1 4 5"},
		{[]ch.Entry{ch.Bust(of(0, 1))}, "1 5"},
		{[]ch.Entry{ch.Bust(of(7, 1))}, "5"},
	} {
		m.publish(24*7, step.busts...)
		expect(t, c, map[string]string{"select string_agg(day(time), ' ' order by time) from trades": step.want})
		var days []string
		for _, f := range slices.Backward(must(lookups.Trades(t.Context(), ch.Lookup{ID: 1})).Found) {
			if f.Trade != nil && f.UndoneBy == nil {
				days = append(days, strconv.Itoa(f.Time.UTC().Day()))
			}
		}
		if got := strings.Join(days, " "); got != step.want {
			t.Errorf("the lookup finds the trades of the days %s standing, not %s", got, step.want)
		}
	}
}

// The engine uses the id 1 on each of 14 days, with the day's number as the volume.
func TestABustsTradeIsFoundOnce(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	m := openMarket(t)
	for day := range 14 {
		m.publish(24*day, tradeOf(1, int64(day+1)))
		if day%7 == 6 {
			m.export()
		}
	}
	c := connectTo(t, Config{Lake: m.lake, Client: m.shards})
	const gone = "select string_agg(volume, ' ' order by volume) from (select volume from stored.trades except select volume from trades)"
	m.publish(400, ch.Bust(tradeOf(1, 2)))
	before := must(c.engine.Pin(t.Context()))
	defer before.Release()
	m.publish(401, ch.Bust(tradeOf(1, 99)), ch.Bust(tradeOf(1, 14)), ch.Bust(tradeOf(1, 14)), ch.Bust(tradeOf(7, 1)), tradeOf(1, 15))
	expect(t, c, map[string]string{gone: "2 14"})
	if got := firstText(t.Context(), c, before, gone); got != "2" {
		t.Errorf("before the later busts: %s", got)
	}
	m.export()
	expect(t, connectTo(t, Config{Lake: m.lake}), map[string]string{gone: "2 14"})

	m.spoilTrades(0, 6)
	m.publish(402, ch.Bust(tradeOf(1, 13)))
	expect(t, c, map[string]string{
		"select volume from trades where time >= '2020-03-12' order by time": "12; 15",
		"select sum(volume) from bars('1d') where time >= '2020-03-12'":      "27",
	})
}

// The engine uses the id 1 on each of 14 days, and busts the trades of the second and the last day at once.
func TestBustsNeedOnlyTheFilesBeforeThem(t *testing.T) {
	t.Parallel()
	m := openMarket(t)
	for day := range 14 {
		m.publish(24*day, tradeOf(1, 1))
		if day%12 == 1 {
			m.publish(24*day+1, ch.Bust(tradeOf(1, 1)))
		}
		if day%7 == 6 {
			m.export()
		}
	}
	isOld := false
	oldlake.Unfinish(t, m.lake, func(warehouse.File) bool {
		isOld = !isOld
		return !isOld
	}, tables.All...)
	m.spoilTrades(3, 10)
	expect(t, connectTo(t, Config{Lake: m.lake}), map[string]string{
		"select day(time), quantity::int, taker_fee_asset from trades where time < '2020-03-03' or time >= '2020-03-13' order by 1": "1 1; 13 1",
	})
}

// Each of 14 days has two trades. A last one is reported late, for the third day.
func TestTheFirstRowsOfAnOrderNeedOnlyTheirFiles(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	m := openMarket(t)
	for day := range 14 {
		m.publish(24*day, tradeOf(uint64(2*day+1), 1))
		m.publish(24*day+1, tradeOf(uint64(2*day+2), 2))
		if day%7 == 6 {
			m.export()
		}
	}
	m.publish(50, tradeOf(29, 1))
	m.export()
	m.publish(25, tradeOf(30, 1))
	c := connectTo(t, Config{Lake: m.lake, Client: m.shards})
	const ids = "select trade_id from trades "
	expect(t, c, map[string]string{
		ids + "where volume = 1 order by time desc limit 3":                                                            "27; 25; 23",
		ids + "order by time desc limit 2 offset 11":                                                                   "17; 16",
		ids + "order by -epoch(time) desc limit 1":                                                                     "1",
		ids + "order by volume desc, time limit 2":                                                                     "2; 4",
		"select (select count(*) from trades) from trades order by time limit 1":                                       "30",
		"select distinct on (volume) trade_id from trades where trade_id < 9 or volume = 2 order by time desc limit 2": "28; 7",
		"select t.trade_id from trades t join range(9) r(id) on id = trade_id order by time desc limit 1":              "8",
	})
	m.spoilTrades(4, 9)
	expect(t, c, map[string]string{
		ids + "order by time desc limit 3":                      "28; 27; 26",
		ids + "order by time, trade_id limit 4 offset 3":        "4; 30; 5; 6",
		"select trade_id from fills order by time desc limit 3": "28; 28; 27",
		ids + "order by global_seq desc limit 3":                "30; 29; 28",
	})
}

func TestALotThatIsStatedLateCountsForAllTrades(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	m := openMarket(t)
	c := connectTo(t, Config{Lake: m.lake, Client: m.shards})
	const quantities = "select base, quantity::float8, trade_text from trades order by trade_id"
	stored := tradeOf(1, 1)
	stored.IDText = "first"
	m.publish(0, stored)
	m.export()
	m.publish(1, tradeOf(2, 2))
	expect(t, c, map[string]string{quantities: "1 first; 2"})
	must(0, m.w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5"), Base: "B", Quote: currency, Lot: ch.MustDecimal("0.5")}))
	m.publish(2, tradeOf(3, 3))
	want := map[string]string{quantities: "B 0.5 first; B 1; B 1.5", "select quantity::float8 from bars('1d')": "3"}
	expect(t, c, want)
	m.export()
	expect(t, c, want)

	files := must(m.lake.Files(t.Context(), tables.TermsTable))
	first := slices.MinFunc(files, func(a, b warehouse.File) int { return cmp.Compare(a.First, b.First) })
	oldlake.Unfinish(t, m.lake, func(f warehouse.File) bool { return f.Path == first.Path }, tables.TermsTable)
	want["select count(*), max(lot)::float8 from terms join instruments using (instrument)"] = "2 0.5"
	expect(t, connectTo(t, Config{Lake: m.lake}), want)

	path, _ := warehouse.LocalPath(first.Path)
	must(0, os.Truncate(path, 10))
	damaged := connectTo(t, Config{Lake: m.lake})
	expect(t, damaged, map[string]string{"select count(trade_text), sum(volume) from trades": "1 6"})
	if got := firstText(t.Context(), damaged, nil, "select max(quantity)::text from trades"); !strings.Contains(got, "table terms can not be read") {
		t.Errorf("without the lots: %s", got)
	}
}
