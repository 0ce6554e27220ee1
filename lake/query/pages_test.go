//go:build linux

package query

// These tests put the same questions to the feed's lookups while the records move, and compare whole answers with each other and with SQL.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	lakefinder "github.com/countinghouse/countinghouse/lake/finder"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/trim"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var noLog = slog.New(slog.DiscardHandler)

// serveLakes serves lakes by the names of their clusters, and returns the address. With a list, it is an SQL server's.
func serveLakes(t *testing.T, lakes map[string]*warehouse.Lake, list ...clusters.Cluster) (address string, stop func()) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	server, found := grpc.NewServer(grpc.WaitForHandlers(true)), lakefinder.New(func(_ context.Context, cluster string) ([]*warehouse.Lake, error) {
		return []*warehouse.Lake{lakes[cluster]}, nil
	})
	var service lakepb.LakeServer = found
	if list != nil {
		common, _ := commonView(t, list...)
		service = common.engine.WithDoubts(t.Context(), found)
	}
	lakepb.RegisterLakeServer(server, service)
	go server.Serve(l)
	t.Cleanup(found.Close)
	t.Cleanup(server.Stop)
	return l.Addr().String(), server.Stop
}

func lookupsInShards(t *testing.T, shards, lakeServer string) *feed.Client {
	c := must(feed.OfShards(shards, lakeServer, nil, noLog))
	t.Cleanup(c.Close)
	return c
}

func lookupsInList(t *testing.T, lakeServer string, entries ...string) *feed.Client {
	path := filepath.Join(t.TempDir(), "clusters.yaml")
	must(0, os.WriteFile(path, []byte("clusters: ["+strings.Join(entries, ", ")+"]"), 0o600))
	c := must(feed.OfClusters(path, lakeServer, nil, noLog))
	t.Cleanup(c.Close)
	return c
}

// wholeAnswer joins all pages.
func wholeAnswer(t *testing.T, c *feed.Client, q feed.Question) *feedpb.Page {
	t.Helper()
	whole := new(feedpb.Page)
	for {
		page, err := c.LookUp(t.Context(), q)
		if err != nil || page.Omission != "" || len(page.Found)+len(page.Orders) > int(q.Limit) {
			t.Fatalf("%+v: %v, %v", q, page, err)
		}
		whole.Found, whole.Orders = append(whole.Found, page.Found...), append(whole.Orders, page.Orders...)
		if page.Next == "" {
			return whole
		}
		q.Before = page.Next
	}
}

// quiz has questions, and the answers that the shards gave while they had all records.
type quiz struct {
	questions []feed.Question
	answers   []*feedpb.Page
}

func newQuiz(t *testing.T, c *feed.Client, questions []feed.Question) *quiz {
	z, entries := &quiz{questions: questions}, map[feed.Lookup]int{}
	for _, q := range questions {
		page := wholeAnswer(t, c, q)
		z.answers = append(z.answers, page)
		entries[q.Lookup] += len(page.Found) + len(page.Orders)
	}
	for lookup, n := range entries {
		if n == 0 {
			t.Fatalf("lookup %d has found nothing", lookup)
		}
	}
	return z
}

func (z *quiz) check(t *testing.T, when string, c *feed.Client) {
	t.Helper()
	for i, q := range z.questions {
		got, want := wholeAnswer(t, c, q), z.answers[i]
		for _, f := range got.Found {
			f.Cluster = ""
		}
		for _, o := range got.Orders {
			o.Cluster = ""
		}
		if a, b := firstDifference(got.Found, want.Found); a+b != "" {
			t.Fatalf("%s, %+v:\n got %s\nwant %s", when, q, a, b)
		}
		if a, b := firstDifference(got.Orders, want.Orders); a+b != "" {
			t.Fatalf("%s, %+v:\n got %s\nwant %s", when, q, a, b)
		}
	}
}

func firstDifference[M proto.Message](got, want []M) (a, b string) {
	for len(got) > 0 && len(want) > 0 && proto.Equal(got[0], want[0]) {
		got, want = got[1:], want[1:]
	}
	if len(got)+len(want) == 0 {
		return "", ""
	}
	return fmt.Sprint(got[:min(1, len(got))]), fmt.Sprint(want[:min(1, len(want))])
}

// trader is a random engine with a cluster and a lake of its own.
type trader struct {
	*engine
	shards *laketest.Shards
	lake   *warehouse.Lake
	middle uint64 // a position with about half of the records before it
}

func (v *trader) options(dir string, shards *laketest.Shards) ch.WriterOptions {
	return ch.WriterOptions{Dir: dir, Shards: must(shards.WriteMap()), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: v.minor}
}

const longInstrument = "A-NAME-THAT-IS-NO-SYMBOL/BTC"

func tradingShards(t *testing.T) *laketest.Shards {
	return laketest.StartShardsWith(t, 1, changing, longInstrument)
}

// runTrader publishes a history with busts, reused ids, texts, changes of a tick, and times that go back.
func runTrader(t *testing.T, seed uint64, transactions int) *trader {
	v := &trader{shards: tradingShards(t), lake: must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})), engine: &engine{
		Rand: rand.New(rand.NewPCG(seed, 114)), t: t, minor: ch.MustDecimal("0.01"), details: true, stated: seed%2 == 0,
		pairs: make(map[string]ch.Pair), clock: time.Date(2025, 3, 5, 12, 0, 0, 0, time.UTC),
	}}
	v.w = must(ch.OpenWriter(t.Context(), v.options(t.TempDir(), v.shards)))
	defer v.w.Close()
	v.list(ch.Pair{Instrument: "IF2501", Tick: ch.MustDecimal("5"), Lot: ch.MustDecimal("0.5")})
	v.list(ch.Pair{Instrument: longInstrument, Tick: ch.MustDecimal("0.25"), Base: "ETH", Quote: "BTC"})
	exporter := export.New(export.Config{Client: v.shards.Client, Lake: v.lake})
	for i, tick := range []string{"0.5", "0.2", "3", "1"} {
		v.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal(tick)})
		v.publish(transactions / 4)
		if i == 3 {
			must(0, v.w.Close())
		}
		through := must(exporter.Once(t.Context()))
		if i == 1 {
			v.middle = through
			for _, table := range tables.All {
				must(exporter.Compact(t.Context(), table))
			}
		}
	}
	return v
}

func (v *trader) questions() (all []feed.Question) {
	from := time.Date(2025, 3, 5, 12, 1, 0, 0, time.UTC)
	ask := func(q feed.Question) {
		q.Limit = pick[uint32](v.engine, 3, 10, 50)
		if v.IntN(3) == 0 {
			q.Since, q.Until = from.UnixNano(), from.Add(2*time.Minute).UnixNano()
		}
		if q.Instrument == "" && q.Lookup != feed.Transfers && v.IntN(4) == 0 {
			q.Instrument = pick(v.engine, v.names...)
		}
		all = append(all, q)
	}
	for _, id := range []feed.Question{{ID: 1}, {ID: 2}, {ID: 3}, {Text: uuid}, {Text: longText}} {
		for _, id.Lookup = range []feed.Lookup{feed.Fills, feed.Trades, feed.OrderEvents, feed.Transfers, feed.OrderStates} {
			ask(id)
		}
	}
	for _, name := range v.names {
		ask(feed.Question{Lookup: feed.Trades, Instrument: name})
	}
	ask(feed.Question{Lookup: feed.OrderStates, Order: "2"})
	ask(feed.Question{Lookup: feed.OrderStates, Order: uuid})
	ask(feed.Question{Lookup: feed.OrderStates, ID: 1, ClientOrder: "2"})
	ask(feed.Question{Lookup: feed.OrderStates, ID: 2, ClientOrder: "ORD-1"})
	return all
}

// inSQL returns the statement that has a question's entries, or "" if SQL cannot tell all of them.
func inSQL(q feed.Question) string {
	id, where := q.Text, ""
	if q.ID != 0 {
		id = fmt.Sprint(q.ID)
	}
	is := func(column, text string) string {
		return fmt.Sprintf("%s::varchar = '%s'", column, strings.ReplaceAll(text, "'", "''"))
	}
	if q.Instrument != "" {
		where += " and " + is("instrument", q.Instrument)
	}
	if q.Since != 0 {
		where += fmt.Sprintf(" and epoch_us(time) >= %d and epoch_us(time) < %d", q.Since/1000, q.Until/1000)
	}
	switch {
	case q.Lookup == feed.Fills:
		return "select global_seq, price, quantity, fee from fills where " + is("account", id) + where + " order by 1 desc, 4"
	case q.Lookup == feed.Trades && id == "":
		return "select global_seq, price, quantity, maker_fee from trades where true" + where + " order by 1 desc"
	case q.Lookup == feed.Trades:
		return "select global_seq, price, quantity, maker_fee from trades where " + is("trade_id", id) + where + " order by 1 desc"
	case q.Lookup == feed.Transfers:
		return "select global_seq, amount, asset from asset_entries where event <> 'balance' and " + is("account", id) + where + " order by 1 desc"
	case q.Lookup == feed.OrderStates && q.Order+q.ClientOrder == "":
		return fmt.Sprintf(begunOrders, present.Number(id), where)
	}
	return ""
}

// begunOrders selects the first event of each order of an account. That is an insert; or the first amend or trigger of an id; or
// the first trade or cancel of an order that nothing enters.
const begunOrders = `with named as (
	select global_seq, time, instrument, order_id, account, event::text as event from stored.order_events
	union select global_seq, time, instrument, maker_order_id, maker_account, 'trade' from stored.trades
	union select global_seq, time, instrument, taker_order_id, taker_account, 'trade' from stored.trades
), entered as (
	select instrument, order_id, min(global_seq) as entry, arg_min(account, global_seq) as owner from named where event not in ('trade', 'cancel') group by all
), marked as (
	select *, global_seq = min(global_seq) over (partition by instrument, order_id, account) as is_first from named left join entered using (instrument, order_id)
)
select global_seq, instrument from marked where order_id <> 0 and account = %d%s
and (event = 'insert' or global_seq = entry or is_first and (entry is null or global_seq < entry and owner not in (0, account)))`

// asRows returns what inSQL selects of an answer. SQL leaves out the trades that were undone.
func asRows(page *feedpb.Page) (rows []string) {
	add := func(values ...any) {
		for i, v := range values {
			if text, is := v.(string); is && text == "" {
				values[i] = nil
			} else if is {
				values[i] = decimalOrText(text)
			}
		}
		rows = append(rows, showAll(values))
	}
	for _, f := range page.Found {
		e := f.Event
		switch t := e.GetTrade(); {
		case f.Bust != nil, e.GetBust() != nil:
		case t != nil:
			fee, quantity := t.MakerFee, t.Quantity
			if f.Role == feedpb.Found_ROLE_TAKER {
				fee = t.TakerFee
			}
			if quantity == "" {
				quantity = fmt.Sprint(t.Volume)
			}
			add(e.GlobalSeq, t.Price, quantity, fee)
		case e.GetDeposit() != nil:
			add(e.GlobalSeq, e.GetDeposit().Amount, e.GetDeposit().Asset)
		default:
			add(e.GlobalSeq, e.GetWithdrawal().GetAmount(), e.GetWithdrawal().GetAsset())
		}
	}
	for _, o := range page.Orders {
		add(o.GlobalSeq, o.Instrument)
	}
	return rows
}

func decimalOrText(text string) any {
	if n, isNumber := new(big.Rat).SetString(text); isNumber {
		return n
	}
	return text
}

func showAll(values []any) string {
	shown := make([]string, len(values))
	for i, v := range values {
		shown[i] = show(v)
	}
	return strings.Join(shown, " | ")
}

func (z *quiz) checkSQL(t *testing.T, s *Session) {
	for i, q := range z.questions {
		statement := inSQL(q)
		if statement == "" {
			continue
		}
		rows := must(s.Query(t.Context(), statement))
		var want []string
		for rows.Next() {
			values := make([]any, len(must(rows.Columns())))
			into := make([]any, len(values))
			for k := range values {
				into[k] = &values[k]
			}
			must(0, rows.Scan(into...))
			want = append(want, showAll(values))
		}
		must(0, errors.Join(rows.Err(), rows.Close()))
		got := asRows(z.answers[i])
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s:\n lookup %q\n    SQL %q", statement, got, want)
		}
	}
}

// trimTo trims the journal up to a position, and then the shards as far as they can be.
func trimTo(t *testing.T, shards *client.Client, lake *warehouse.Lake, position uint64) {
	must(shards.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: position}))
	x, trimmed := trim.New(trim.Config{Client: shards, Lake: lake, KeepHot: time.Hour, Log: noLog}), 0
	for must(x.Once(t.Context(), time.Now().Add(48*time.Hour))) != 0 {
		trimmed++
	}
	if trimmed == 0 {
		t.Fatalf("nothing was trimmed through %d", position)
	}
}

func TestLookupsAreWholeWhereverTheRecordsLie(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := runTrader(t, seed, 160)
			lakeServer, stopLakes := serveLakes(t, map[string]*warehouse.Lake{"": v.lake, "old": v.lake})
			shards := must(v.shards.WriteMap())
			z := newQuiz(t, lookupsInShards(t, shards, ""), v.questions())
			z.checkSQL(t, openEngine(t, Config{Lake: v.lake}))

			contents := must(readback.Load(t.Context(), v.lake))
			trimTo(t, v.shards.Client, v.lake, v.middle)
			z.check(t, "with half of the records trimmed", lookupsInShards(t, shards, lakeServer))
			z.check(t, "in a cluster that has ended", lookupsInList(t, lakeServer, fmt.Sprintf("{name: old, lake: %q}", v.lake.Root())))

			fresh := tradingShards(t)
			must(restore.Run(t.Context(), restore.Config{Client: fresh.Client, Lake: v.lake, Cut: must(contents.Cut(t.Context(), readback.Point{}))}))
			must(0, must(ch.OpenWriter(t.Context(), v.options(t.TempDir(), fresh))).Close())
			z.check(t, "after a restore", lookupsInShards(t, must(fresh.WriteMap()), ""))

			if seed == 0 {
				checkWithoutLake(t, shards, lakeServer, stopLakes)
			}
		})
	}
}

func checkWithoutLake(t *testing.T, shards, lakeServer string, stopLakes func()) {
	stopLakes()
	for address, want := range map[string]codes.Code{"": codes.FailedPrecondition, lakeServer: codes.Unavailable} {
		c := lookupsInShards(t, shards, address)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		page, err := c.LookUp(ctx, feed.Question{Lookup: feed.Trades, Instrument: "IF2501", Limit: 1000})
		cancel()
		if status.Code(err) != want || !strings.Contains(err.Error(), "lake") {
			t.Errorf("with the lake's server %q: %v, %v", address, page, err)
		}
	}
}

func TestTradesIncludeThoseOfImports(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	own, imported := runTrader(t, 2, 40), runTrader(t, 3, 80)
	lakeServer, _ := serveLakes(t, map[string]*warehouse.Lake{"history": imported.lake},
		clusters.Cluster{Name: "spot", Shards: must(own.shards.WriteMap()), Lake: own.lake.Root()}, clusters.Cluster{Name: "history", Lake: imported.lake.Root()})
	c := lookupsInList(t, lakeServer,
		fmt.Sprintf("{name: spot, shards: %q}", must(own.shards.WriteMap())), fmt.Sprintf("{name: history, lake: %q, sqlOnly: true}", imported.lake.Root()),
		"{name: hidden, lake: /nowhere, sqlOnly: true}")
	for _, q := range []feed.Question{{Lookup: feed.Trades, Instrument: "IF2501", Limit: 2}, {Lookup: feed.Trades, ID: 2, Limit: 50}} {
		found := wholeAnswer(t, c, q).Found
		ofImport := slices.DeleteFunc(slices.Clone(found), func(f *feedpb.Found) bool { return f.Cluster != "history" })
		latestFirst := func(a, b *feedpb.Found) int { return cmp.Compare(b.Event.Time, a.Event.Time) }
		if q.ID == 0 && !slices.IsSortedFunc(ofImport, latestFirst) {
			t.Errorf("a market's imported trades are not sorted by time: %v", ofImport)
		}
		for name, v := range map[string]*trader{"spot": own, "history": imported} {
			part := slices.DeleteFunc(slices.Clone(found), func(f *feedpb.Found) bool { return f.Cluster != name })
			if len(part) == 0 {
				t.Errorf("%+v finds nothing in %s", q, name)
			}
			z := quiz{[]feed.Question{q}, []*feedpb.Page{{Found: part}}}
			z.checkSQL(t, openEngine(t, Config{Lake: v.lake}))
		}
	}
}

func TestWhatAnImportHasTakenBackIsOnNoPage(t *testing.T) {
	long.Scenario(t)
	s, lake := tradingShards(t), must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), Shards: must(s.WriteMap()), BacklogBytes: 35 << 20, Engine: "history"}))
	defer w.Close()
	const count = 2100 // more than one page searches
	trade := ch.Trade{Instrument: "IF2501", Price: ch.MustDecimal("10"), Quantity: ch.MustDecimal("1"), TakerSide: ch.Buy, TakerAccount: 7}
	for trade.ID = 1; trade.ID <= count; trade.ID++ {
		must(0, w.Publish(trade.ID, trade))
	}
	must(0, w.WaitDurable(t.Context()))
	inShards, bust := lookupsInShards(t, must(s.WriteMap()), ""), ch.Bust(trade)
	bust.ID, bust.TakerAccount = 0, 0
	for _, f := range wholeAnswer(t, inShards, feed.Question{Lookup: feed.Fills, ID: 7, Limit: 1000}).Found {
		if id := f.Event.GetTrade().TradeId; id != 1 && id != count-5 {
			bust.MakerOrderID = f.Event.GlobalSeq
			must(0, w.Publish(w.Sequence()+1, bust))
		}
	}
	must(0, w.Close())
	must(export.New(export.Config{Client: s.Client, Lake: lake}).Once(t.Context()))

	lakeServer, _ := serveLakes(t, map[string]*warehouse.Lake{"history": lake})
	inLake := lookupsInList(t, lakeServer, fmt.Sprintf("{name: history, lake: %q, sqlOnly: true}", lake.Root()))
	for q, want := range map[*feed.Question][]uint64{
		{Lookup: feed.Trades, ID: 2, Limit: 5}: nil, {Lookup: feed.OrderEvents, ID: bust.MakerOrderID, Limit: 5}: nil,
		{Lookup: feed.Trades, Instrument: "IF2501", Limit: 1}: {count - 5, 1}, {Lookup: feed.Fills, ID: 7, Limit: 2}: {count - 5, 1},
	} {
		for _, c := range []*feed.Client{inShards, inLake} {
			var got []uint64
			for _, f := range wholeAnswer(t, c, *q).Found {
				got = append(got, f.Event.GetTrade().GetTradeId())
			}
			if !slices.Equal(got, want) {
				t.Errorf("%+v finds %v", q, got)
			}
		}
	}
}

func TestTheExchangesEventsAreTheSameInItsLake(t *testing.T) {
	long.Scenario(t)
	s, lake := laketest.StartShards(t, 1), must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	records := laketest.Day(t, 1, 1500)
	for _, part := range laketest.Parts(records, 3) {
		s.Store(t, part)
		must(export.New(export.Config{Client: s.Client, Lake: lake}).Once(t.Context()))
	}
	var questions []feed.Question
	seen := map[record.Type]int{}
	for i := range records {
		r := &records[i]
		seen[r.Type]++
		if seen[r.Type] > 3 {
			continue
		}
		switch r.Type {
		case record.TypeTradeExecuted, record.TypeTradeBusted:
			b := r.TradeExecuted()
			questions = append(questions, feed.Question{Lookup: feed.Fills, ID: b.MakerAccount, Limit: 40}, feed.Question{Lookup: feed.Trades, ID: b.TradeID, Limit: 1})
		case record.TypeOrderAmend, record.TypeOrderCancel, record.TypeOrderTriggered, record.TypeOrderNamed:
			if !r.IsNote() {
				questions = append(questions, feed.Question{Lookup: feed.OrderEvents, ID: r.OrderInsert().OrderID, Limit: 2})
			}
		case record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted:
			questions = append(questions, feed.Question{Lookup: feed.Transfers, ID: r.CashMove().Account, Limit: 2})
		}
	}
	lakeServer, _ := serveLakes(t, map[string]*warehouse.Lake{"old": lake})
	z := newQuiz(t, lookupsInShards(t, must(s.WriteMap()), ""), questions)
	z.check(t, "in the lake", lookupsInList(t, lakeServer, fmt.Sprintf("{name: old, lake: %q}", lake.Root())))
}
