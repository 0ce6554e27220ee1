package query

import (
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// marchEngine is another engine that publishes in March 2025.
type marchEngine struct {
	*ch.Writer
	t      *testing.T
	shards *client.Client
}

func openMarch(t *testing.T, pairs ...ch.Pair) marchEngine {
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: "USD"}))
	t.Cleanup(func() { w.Close() })
	must(0, w.ListPairs(t.Context(), pairs...))
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	t.Cleanup(func() { shards.Close() })
	return marchEngine{w, t, shards}
}

func (m marchEngine) publish(day, hour int, entries ...ch.Entry) {
	must(0, m.PublishAt(m.Sequence()+1, time.Date(2025, 3, day, hour, 0, 0, 0, time.UTC), entries...))
	must(0, m.WaitDurable(m.t.Context()))
}

// buys returns a trade of 3 lots at 100, with a fee of 1.
func buys(account uint64, name string) ch.Trade {
	return ch.Trade{Instrument: name, ID: account, Price: ch.MustDecimal("100"), Volume: 3, TakerSide: ch.Buy, TakerAccount: account, TakerFee: ch.MustDecimal("1")}
}

func TestALaterDayChangesNoStatement(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	d := ch.MustDecimal
	pair := func(name string) ch.Pair {
		return ch.Pair{Instrument: name, Tick: d("1"), Base: "COIN", Quote: "USD", Lot: d("1")}
	}
	m := openMarch(t, pair("SPOT"), ch.Pair{Instrument: "PERP", Tick: d("1")}, ch.Pair{Instrument: "LATE PAIR", Tick: d("1")})
	pays := func(account uint64) ch.Deposit { return ch.Deposit{Account: account, Amount: d("1000")} }
	coins := func(account uint64) ch.Deposit { return ch.Deposit{Account: account, Asset: "COIN", Amount: d("3")} }
	// Each row has the day, opening, exchanged, fees, closing and unexplained.
	accounts := []struct {
		first, later []ch.Entry
		want         string
	}{
		{[]ch.Entry{pays(1), buys(1, "SPOT")}, []ch.Entry{ch.Withdrawal(coins(1))}, "1 0 ? 1 ? 0; 5 ? 0 0 699 0"},
		{[]ch.Entry{pays(2), buys(2, "SPOT")}, []ch.Entry{ch.AccountUpdate{Instrument: "SPOT", Account: 2, Balance: d("999"), Long: 3}}, "1 0 ? 1 ? 0; 5 ? 0 0 999 0"},
		{[]ch.Entry{pays(3), buys(3, "SPOT")}, []ch.Entry{ch.Balance{Account: 3, Total: d("699")}}, "1 0 ? 1 ? 0; 5 ? 0 0 699 ?"},
		{[]ch.Entry{pays(4), coins(4), buys(4, "SPOT")}, []ch.Entry{ch.AccountUpdate{Instrument: "SPOT", Account: 4, Balance: d("699")}}, "1 0 -300 1 699 0; 5 699 0 0 699 0"},
		{[]ch.Entry{pays(5), buys(5, "PERP")}, []ch.Entry{buys(5, "PERP"), ch.AccountUpdate{Instrument: "PERP", Account: 5, Balance: d("998"), Fees: d("2")}}, "1 0 0 1 999 0; 5 999 0 1 998 0"},
		{[]ch.Entry{buys(6, "PERP")}, []ch.Entry{pays(6)}, "1 0 0 1 -1 0; 5 -1 0 0 999 0"},
		{[]ch.Entry{pays(7), coins(7), buys(7, "LATE PAIR")}, []ch.Entry{buys(7, "LATE PAIR")}, "1 0 0 1 999 0; 5 999 -300 1 698 0"},
	}
	c := connectTo(t, Config{Client: m.shards})
	statements := func(where string) string {
		return answer(t, c, `select day(day), coalesce(columns('opening|exchanged|fees|closing|unexplained')::int::text, '?')
			from range(1, 8) a(id), statement(a.id) where `+where+" order by a.id, day")
	}
	var want []string
	for i, a := range accounts {
		m.publish(1, 21, append(a.first, ch.Account{ID: uint64(i + 1), Participant: "p"})...)
		want = append(want, a.want)
	}
	first := statements("true")
	m.publish(2, 15, ch.Settlement{Instrument: "PERP", Day: 20250302, Price: d("100")})
	must(0, m.ListPairs(t.Context(), pair("LATE PAIR")))
	for _, a := range accounts {
		m.publish(5, 9, a.later...)
	}
	m.publish(5, 15, ch.Settlement{Instrument: "PERP", Day: 20250305, Price: d("100")})
	if later := statements("day = '2025-03-01'"); later != first {
		t.Errorf("the first day was\n%s\nand has become\n%s", first, later)
	}
	if got, want := statements("true"), strings.Join(want, "; "); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

func TestDaysGoByTheCalendarWhileNoSettlementIsDue(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	one := ch.MustDecimal("1")
	m := openMarch(t, ch.Pair{Instrument: "PERP", Tick: one}, ch.Pair{Instrument: "A", Tick: one}, ch.Pair{Instrument: "B", Tick: one}, ch.Pair{Instrument: "C", Tick: one})
	settles := func(name string, day uint32, final bool) ch.Entry {
		return ch.Settlement{Instrument: name, Day: 20250300 + day, Price: one, Final: final}
	}
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	exporter := export.New(export.Config{Client: m.shards, Lake: lake})
	both := connectTo(t, Config{Client: m.shards, Lake: lake})
	const days = "select string_agg(coalesce(day(trading_day)::text, '?'), ' ' order by time) from trades"
	var want string
	for _, step := range []struct {
		day    int
		at15   []ch.Entry
		trades []int // the days on whose evenings the perpetual trades
		want   string
	}{
		{1, []ch.Entry{settles("A", 1, false), settles("B", 1, false), settles("A", 1, true)}, []int{1, 2}, "? ?"},
		{4, []ch.Entry{settles("B", 4, false)}, []int{4}, "4 4 ?"},
		{7, []ch.Entry{settles("B", 7, true)}, []int{7, 8, 9}, "4 4 7 7 8 9"},
		{10, []ch.Entry{settles("C", 10, false)}, []int{10, 12}, "4 4 7 7 8 9 ? ?"},
		{13, []ch.Entry{ch.Delisting{Instrument: "C"}}, []int{14}, "4 4 7 7 8 9 11 12 14"},
	} {
		m.publish(step.day, 15, step.at15...)
		for _, day := range step.trades {
			m.publish(day, 21, buys(1, "PERP"))
		}
		want = step.want
		if got := answer(t, both, days); got != want {
			t.Errorf("after day %d: got %q, want %q", step.day, got, want)
		}
		must(exporter.Once(t.Context()))
	}
	if got := answer(t, connectTo(t, Config{Lake: lake}), days); got != want {
		t.Errorf("from the lake: got %q, want %q", got, want)
	}
}
