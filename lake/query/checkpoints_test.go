//go:build linux

package query

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	lakefinder "github.com/countinghouse/countinghouse/lake/finder"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/presents"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	shardhistory "github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// folding compares three ways to the present: SQL over all records, SQL from a checkpoint, and the fold.
type folding struct {
	t                *testing.T
	shards           *client.Client
	lake             *warehouse.Lake
	plain, shortened *Session
	state            *present.State
}

func newFolding(t *testing.T, shards *client.Client) *folding {
	f := &folding{t: t, shards: shards, lake: must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})), state: present.New()}
	f.state.Index()
	f.plain = openEngine(t, Config{Lake: f.lake, Client: shards})
	e := must(Open(Config{Lake: f.lake, Client: shards}))
	t.Cleanup(func() { e.Close() })
	e.checkpointsFrom, e.fewFiles = 1, 0
	f.shortened = must(e.Session(t.Context()))
	t.Cleanup(func() { f.shortened.Close() })
	return f
}

// export leaves a checkpoint at the lake's end. Each keeper is a restart, which begins from the last checkpoint and reads the lake.
func (f *folding) export() (through uint64) {
	through = must(export.New(export.Config{Client: f.shards, Lake: f.lake}).Once(f.t.Context()))
	keepPresent(f.t, f.lake, presents.Batch{After: through, Through: through})
	kept := &f.shortened.engine.listed[0].checkpoints
	kept.listed = time.Time{}
	return through
}

// keepPresent writes a checkpoint at the end of a batch.
func keepPresent(t *testing.T, lake *warehouse.Lake, b presents.Batch) {
	b.History = must(lake.State(t.Context())).History
	must(0, presents.NewKeeper(lake, lakefinder.PastOf(lake), 1, noLog).Take(t.Context(), b))
	if all := must(presents.List(t.Context(), lake)); len(all) == 0 || all[0].Through != b.Through {
		t.Fatalf("the batch ends at %d, and the lake has the checkpoints %v", b.Through, all)
	}
}

// lines returns the rows of a query, sorted.
func (f *folding) lines(s *Session, query string) (lines []string) {
	f.t.Helper()
	columns, rows, err := rowsOf(f.t, s, query)
	if err != nil {
		f.t.Fatalf("%s: %v", query, err)
	}
	for _, r := range rows {
		var values []any
		for _, column := range columns {
			values = append(values, r[column])
		}
		lines = append(lines, lineOf(values...))
	}
	return slices.Sorted(slices.Values(lines))
}

func lineOf(values ...any) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = show(v)
	}
	return strings.Join(texts, " | ")
}

func (f *folding) same(what string, got, want []string) {
	f.t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		only := func(a, b []string) []string {
			return slices.DeleteFunc(slices.Clone(a), func(line string) bool { return slices.Contains(b, line) })
		}
		f.t.Errorf("%s: %d rows, want %d:\n got %q\nwant %q", what, len(got), len(want), only(got, want), only(want, got))
	}
}

// checkSQL compares SQL with itself. Each call must use a checkpoint, and find something.
func (f *folding) checkSQL(at time.Time, calls ...string) {
	f.t.Helper()
	kept := &f.shortened.engine.listed[0].checkpoints
	for _, call := range calls {
		kept.last = nil
		query := "from " + fmt.Sprintf(call, quote(at.UTC().Format(time.RFC3339Nano)))
		want := f.lines(f.plain, query)
		f.same(query, f.lines(f.shortened, query), want)
		if kept.last == nil || len(want) == 0 {
			f.t.Errorf("%s has %d rows, and has used a checkpoint: %v", query, len(want), kept.last != nil)
		}
	}
}

const allOrders, restingOrders = "orders_at(%s, waiting := true)", "orders_at(%s)"

var holdingCalls = []string{"balances_at(%s)", "assets_at(%s)", "positions_at(%s)"}

// checkFold follows the journal, and compares the state and the state of its checkpoint with SQL.
func (f *folding) checkFold(instruments []string) {
	f.t.Helper()
	must(shardhistory.Of(f.shards).Follow(f.state.Through()).Read(f.t.Context(), func(t shardhistory.Transactions) error { return f.state.Apply(t.Records) }))
	if f.state.CheckOrders() != nil {
		must(export.New(export.Config{Client: f.shards, Lake: f.lake}).Once(f.t.Context()))
		must(f.state.Recall(f.t.Context(), lakefinder.PastOf(f.lake)))()
	}
	loaded := must(present.Parse(f.state.Checkpoint()))
	loaded.Index()
	f.checkAnswers(instruments, answersOf(f.state), answersOf(loaded))
}

// answering answers questions about the present.
type answering struct {
	whole *feedpb.PresentPart
	open  func(account string) []*feedpb.OrderState
	depth func(instrument string) *feedpb.DepthResponse
}

func answersOf(state *present.State) answering {
	all, whole := present.Viewer{All: true}, new(feedpb.PresentPart)
	must(0, must(state.Snapshot(all)).Parts(func(part *feedpb.PresentPart) error {
		proto.Merge(whole, part)
		return nil
	}))
	return answering{
		whole: whole,
		open: func(account string) []*feedpb.OrderState {
			return must(state.OpenOrders(all, &present.OpenOrders{Account: account}))
		},
		depth: func(name string) *feedpb.DepthResponse {
			return must(state.Depth(must(record.PublishedSymbol(name)), 5000))
		},
	}
}

func (f *folding) checkAnswers(instruments []string, all ...answering) {
	f.t.Helper()
	const ofOrders = `select instrument, order_id::text, account::text, client_order_id::text, side, price, remaining_quantity, kind, time_in_force, trigger_price, waits, global_seq, queue_seq, time
		from orders_at(waiting := true)`
	answers := map[string][]string{}
	sql := func(query string) []string {
		if answers[query] == nil {
			answers[query] = f.lines(f.plain, query)
		}
		return answers[query]
	}
	for _, a := range all {
		orders, listed, balances, positions := a.lines()
		f.same("the orders", orders, sql(ofOrders))
		f.same("the accounts' orders", listed, sql(ofOrders))
		f.same("the positions", positions, sql("select account::text, instrument, long, short, realised, fees from positions_at()"))
		f.same("the balances", balances, sql(fmt.Sprintf(`select account::text, %s, balance from balances_at() where balance <> 0
			union all select account::text, asset, balance from assets_at() where asset <> %[1]s and balance <> 0`, quote(f.currency()))))
		for _, name := range instruments {
			depth := a.depth(name)
			var levels []string
			for side, all := range map[string][]*feedpb.DepthLevel{"buy": depth.Bids, "sell": depth.Asks} {
				for _, l := range all {
					both := row{"shown": l.Quantity, "hidden": l.HiddenQuantity}
					total := both.number("shown")
					levels = append(levels, lineOf(side, numberIn(l.Price), total.Add(total, both.number("hidden")), l.Orders))
				}
			}
			f.same("the depth of "+name, levels, sql("select side, price, quantity, orders from book_at("+quote(name)+")"))
		}
	}
}

func (f *folding) currency() string { return f.plain.engine.listed[0].newest().facts.currency }

// numberIn returns a decimal of the feed as show takes it.
func numberIn(text string) any {
	if text == "" {
		return nil
	}
	return row{"n": text}.number("n")
}

func (a answering) lines() (orders, listed, balances, positions []string) {
	ofOrder := func(o *feedpb.OrderState) string {
		return lineOf(o.Instrument, o.OrderId, orNull(o.Account), orNull(o.ClientOrderId), word(record.Side(o.Side)), numberIn(o.Price), numberIn(o.RemainingQuantity), word(record.Kind(o.Kind)),
			word(record.TimeInForce(o.TimeInForce)), numberIn(o.TriggerPrice), o.Status == present.Waiting, o.GlobalSeq, orNull(o.QueueSeq), time.Unix(0, o.Time))
	}
	accounts := map[string]bool{}
	for _, o := range a.whole.Orders {
		orders, accounts[o.Account] = append(orders, ofOrder(o)), true
		if o.Account == "" { // no list has it
			listed = append(listed, ofOrder(o))
		}
	}
	for _, b := range a.whole.Balances {
		if b.Total != "" && b.Total != "0" {
			balances = append(balances, lineOf(b.Account, b.Asset, numberIn(b.Total)))
		}
	}
	for _, p := range a.whole.Positions {
		positions = append(positions, lineOf(p.Account, p.Instrument, numberIn(p.Long), numberIn(p.Short), numberIn(p.Realised), numberIn(p.Fees)))
	}
	delete(accounts, "")
	for account := range accounts {
		for _, o := range a.open(account) {
			listed = append(listed, ofOrder(o))
		}
	}
	return orders, listed, balances, positions
}

// The engine has stops, busts, late events, a late lot and a delisting, and reuses a few ids.
func TestThePresentOfAnotherEngineIsThatOfSQL(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	e := &engine{
		Rand: rand.New(rand.NewPCG(1, 114)), t: t, minor: ch.MustDecimal("0.01"), details: true,
		pairs: make(map[string]ch.Pair), clock: time.Date(2025, 3, 5, 12, 0, 0, 0, time.UTC),
	}
	w, shards := writerAlone(t)
	e.w = w
	e.list(ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5"), Lot: ch.MustDecimal("0.5")})
	e.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.5")})
	f, book := newFolding(t, shards), "book_at('"+changing+"', %s)"
	check := func(calls ...string) {
		t.Helper()
		f.checkSQL(e.clock, calls...)
		f.checkFold(e.names)
		if f.state.Sequence != e.sequence {
			t.Errorf("the state is after transaction %d, want %d", f.state.Sequence, e.sequence)
		}
	}

	e.publish(100)
	f.export()
	e.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.2"), Lot: ch.MustDecimal("4")})
	e.publish(12)
	check(restingOrders, book)

	earlier := e.clock
	e.stated = true
	e.publish(150)
	f.export()
	e.publish(12)
	check(append(holdingCalls, allOrders, book)...)
	f.checkSQL(earlier, allOrders)

	e.sequence++
	must(0, e.w.PublishAt(e.sequence, e.clock, ch.Delisting{Instrument: "A"}))
	e.list(e.pairs["A"])
	e.publish(12)
	check(allOrders, "positions_at(%s)")

	common, _ := commonView(t, clusters.Cluster{Name: "spot", Shards: e.w.Shards(), Lake: f.lake.Root()})
	common.engine.checkpointsFrom = 1
	const count = "select count(*) from orders_at(now())"
	expect(t, common, map[string]string{count: fmt.Sprint(one[int64](t, f.plain, count))})

	const ofColumns, ofParameter = "select instrument, b.* from instruments, book_at(instrument) b", "select count(*) from orders_at($1::timestamptz)"
	f.same(ofColumns, f.lines(f.shortened, ofColumns), f.lines(f.plain, ofColumns))
	if got, want := one[int64](t, f.shortened, ofParameter, e.clock), one[int64](t, f.plain, ofParameter, e.clock); got != want {
		t.Errorf("%s: %d, want %d", ofParameter, got, want)
	}
}

// The exchange has pairs, icebergs, stops, amends, busts, long ids of clients, and orders that outlive a settlement.
func TestThePresentOfOurExchangeIsThatOfSQL(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := openOwnVenue(1)
	trade := func(requests int) (records int, at time.Time) {
		for i := range requests {
			v.request()
			if i%8 != 0 {
				continue
			}
			terms, side := &v.terms[2], record.Side(1+v.IntN(2))
			v.submit(&core.NewOrder{
				Instrument: terms.Symbol, Account: 1 + v.Uint64N(ownAccounts), Side: side, Offset: record.Open, TimeInForce: record.GTC,
				Price: middleOf(terms) + 2*int64(side) - 3, Volume: 60, Display: 7,
			})
		}
		return len(v.memory.Records()), v.now
	}
	first, _ := trade(200)
	_, beforeSettlement := trade(40)
	v.settle(t)
	second, _ := trade(100)
	trade(30)

	shards, records := laketest.StartShards(t, 1), laketest.Refs(v.memory.Records())
	shards.Store(t, v.memory.Records())
	for _, shard := range shards.Map().Shards {
		must(0, shards.Client.NameShard(t.Context(), shard.Name, &storagepb.NameRequest{History: string(lineage.New(1, 0))}))
	}
	f := newFolding(t, shards.Client)
	must(export.New(export.Config{Client: shards.Client, Lake: f.lake}).Once(t.Context()))
	keepPresent(t, f.lake, presents.Batch{Through: uint64(first), Records: records[:first]})
	keepPresent(t, f.lake, presents.Batch{After: uint64(first), Through: uint64(second), Records: records[first:second]})

	f.checkSQL(beforeSettlement, restingOrders, "book_at('"+v.terms[0].Name()+"', %s)")
	f.checkSQL(v.now, append(holdingCalls, allOrders)...)
	f.checkFold([]string{v.terms[1].Name(), v.terms[2].Name()})
}

func presentIn(ctx context.Context, c *feed.Client) (*feedpb.PresentPart, error) {
	whole := new(feedpb.PresentPart)
	return whole, c.Present(ctx, new(feedpb.PresentRequest), func(part *feedpb.PresentPart) error {
		proto.Merge(whole, part)
		whole.Cluster = ""
		return nil
	})
}

func TestThePresentIsWholeWhereverTheRecordsLie(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := runTrader(t, 2, 160)
	lakeServer, stopLakes := serveLakes(t, map[string]*warehouse.Lake{"": v.lake, "old": v.lake})
	shards := must(v.shards.WriteMap())
	want := must(presentIn(t.Context(), lookupsInShards(t, shards, "")))
	if len(want.Orders) == 0 || len(want.Balances) == 0 || want.Sequence != v.sequence {
		t.Fatalf("after transaction %d, the present is %v", v.sequence, want)
	}
	check := func(when string, c *feed.Client) {
		t.Helper()
		if got := must(presentIn(t.Context(), c)); !proto.Equal(got, want) {
			t.Errorf("%s:\n got %v\nwant %v", when, got, want)
		}
	}
	var records []*record.Record
	must(shardhistory.Of(v.shards.Client).Follow(0).Read(t.Context(), func(t shardhistory.Transactions) error {
		records = append(records, t.Records...)
		return nil
	}))

	trimTo(t, v.shards.Client, v.lake, v.middle)
	check("without a checkpoint", lookupsInShards(t, shards, lakeServer))
	keepPresent(t, v.lake, presents.Batch{Through: v.middle, Records: records[:v.middle]})
	check("from a checkpoint", lookupsInShards(t, shards, lakeServer))
	check("in a cluster that has ended", lookupsInList(t, lakeServer, fmt.Sprintf("{name: old, lake: %q}", v.lake.Root())))

	stopLakes()
	for address, code := range map[string]codes.Code{"": codes.FailedPrecondition, lakeServer: codes.Unavailable} {
		_, err := lookupsInShards(t, shards, address).Holdings(t.Context(), &feedpb.HoldingsRequest{Account: "1"})
		if status.Code(err) != code || !strings.Contains(err.Error(), "lake") {
			t.Errorf("with the lake's server %q: %v", address, err)
		}
	}
}
