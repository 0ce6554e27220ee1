//go:build linux

package query

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/presents"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	shardhistory "github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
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
func (f *folding) export() {
	ctx := f.t.Context()
	through := must(export.New(export.Config{Client: f.shards, Lake: f.lake}).Once(ctx))
	batch := presents.Batch{History: must(f.lake.State(ctx)).History, After: through, Through: through}
	must(0, presents.NewKeeper(f.lake, 1, slog.Default()).Take(ctx, batch))
	if all := must(presents.List(ctx, f.lake)); len(all) == 0 || all[0].Through != through {
		f.t.Fatalf("the lake ends at %d, and has the checkpoints %v", through, all)
	}
	kept := &f.shortened.engine.listed[0].checkpoints
	kept.listed, kept.last = time.Time{}, nil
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

// checkSQL compares SQL with itself, at some times.
func (f *folding) checkSQL(instruments []string, times ...time.Time) {
	f.t.Helper()
	for _, at := range times {
		moment := quote(at.UTC().Format(time.RFC3339Nano))
		calls := []string{"orders_at(%s)", "orders_at(%s, waiting := true)", "balances_at(%s)", "assets_at(%s)", "positions_at(%s)"}
		for _, name := range instruments {
			calls = append(calls, "book_at("+quote(name)+", %s)")
		}
		for _, call := range calls {
			query := "from " + fmt.Sprintf(call, moment)
			f.same(query, f.lines(f.shortened, query), f.lines(f.plain, query))
		}
	}
	if f.shortened.engine.listed[0].checkpoints.last == nil {
		f.t.Error("no statement has used a checkpoint")
	}
	const ofColumns = "select instrument, b.* from instruments, book_at(instrument) b"
	f.same(ofColumns, f.lines(f.shortened, ofColumns), f.lines(f.plain, ofColumns))
	const count = "select count(*) from orders_at($1::timestamptz)"
	if got, want := one[int64](f.t, f.shortened, count, times[0]), one[int64](f.t, f.plain, count, times[0]); got != want {
		f.t.Errorf("%s: %d, want %d", count, got, want)
	}
}

// checkFold follows the journal, and compares the state and the state of its checkpoint with SQL.
func (f *folding) checkFold(instruments []string) {
	f.t.Helper()
	must(shardhistory.Of(f.shards).Follow(f.state.Through()).Read(f.t.Context(), func(t shardhistory.Transactions) error { return f.state.Apply(t.Records) }))
	loaded := must(present.Parse(f.state.Checkpoint()))
	loaded.Index()
	const ofOrders = `select instrument, order_id::text, account::text, side, price, remaining_quantity, kind, time_in_force, trigger_price, waits, global_seq, queue_seq, time
		from orders_at(waiting := true)`
	for _, state := range []*present.State{f.state, loaded} {
		orders, listed, balances, positions := linesOf(state)
		f.same("the orders", orders, f.lines(f.plain, ofOrders))
		f.same("the accounts' orders", listed, f.lines(f.plain, ofOrders))
		f.same("the positions", positions, f.lines(f.plain, "select account::text, instrument, long, short, realised, fees from positions_at()"))
		f.same("the balances", balances, f.lines(f.plain, fmt.Sprintf(`select account::text, %s, balance from balances_at() where balance <> 0
			union all select account::text, asset, balance from assets_at() where asset <> %[1]s and balance <> 0`, quote(f.currency()))))
		for _, name := range instruments {
			depth := must(state.Depth(must(record.PublishedSymbol(name)), 5000))
			var levels []string
			for side, all := range map[string][]*feedpb.DepthLevel{"buy": depth.Bids, "sell": depth.Asks} {
				for _, l := range all {
					both := row{"shown": l.Quantity, "hidden": l.HiddenQuantity}
					total := both.number("shown")
					levels = append(levels, lineOf(side, numberIn(l.Price), total.Add(total, both.number("hidden")), l.Orders))
				}
			}
			f.same("the depth of "+name, levels, f.lines(f.plain, "select side, price, quantity, orders from book_at("+quote(name)+")"))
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

func linesOf(state *present.State) (orders, listed, balances, positions []string) {
	all := present.Viewer{All: true}
	ofOrder := func(o *feedpb.OrderState) string {
		return lineOf(o.Instrument, o.OrderId, orNull(o.Account), word(record.Side(o.Side)), numberIn(o.Price), numberIn(o.RemainingQuantity), word(record.Kind(o.Kind)),
			word(record.TimeInForce(o.TimeInForce)), numberIn(o.TriggerPrice), o.Status == present.Waiting, o.GlobalSeq, orNull(o.QueueSeq), time.Unix(0, o.Time))
	}
	accounts := map[string]bool{}
	must(0, must(state.Snapshot(all)).Parts(func(part *feedpb.PresentPart) error {
		for _, o := range part.Orders {
			orders, accounts[o.Account] = append(orders, ofOrder(o)), true
		}
		for _, b := range part.Balances {
			if b.Total != "" && b.Total != "0" {
				balances = append(balances, lineOf(b.Account, b.Asset, numberIn(b.Total)))
			}
		}
		for _, p := range part.Positions {
			positions = append(positions, lineOf(p.Account, p.Instrument, numberIn(p.Long), numberIn(p.Short), numberIn(p.Realised), numberIn(p.Fees)))
		}
		return nil
	}))
	for account := range accounts {
		for _, o := range must(state.OpenOrders(all, &present.OpenOrders{Account: account})) {
			listed = append(listed, ofOrder(o))
		}
	}
	return orders, listed, balances, positions
}

// The engine has stops, busts, late events, a late lot and a delisting, and reuses a few ids.
func TestThePresentOfAnotherEngineIsThatOfSQL(t *testing.T) {
	long.Scenario(t)
	for seed, isStated := range []bool{false, true} {
		t.Run(fmt.Sprint("stated=", isStated), func(t *testing.T) {
			e := &engine{
				Rand: rand.New(rand.NewPCG(uint64(seed), 114)), t: t, minor: ch.MustDecimal("0.01"), details: isStated, stated: isStated,
				pairs: make(map[string]ch.Pair), clock: time.Date(2025, 3, 5, 12, 0, 0, 0, time.UTC),
			}
			e.w = must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: e.minor}))
			defer e.w.Close()
			shards := must(client.New(must((&mapfile.File{Path: e.w.Shards()}).Read()), client.Options{}))
			defer shards.Close()
			e.list(ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5"), Lot: ch.MustDecimal("0.5")})
			e.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.5")})
			f := newFolding(t, shards)
			for round := range 4 {
				e.publish(120)
				f.export()
				atCheckpoint := e.clock
				switch round {
				case 1:
					e.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.2")})
				case 2:
					e.sequence++
					must(0, e.w.PublishAt(e.sequence, e.clock, ch.Delisting{Instrument: "A"}))
					e.list(e.pairs["A"])
				}
				e.publish(12)
				f.checkSQL(e.names, e.clock.Add(time.Second), atCheckpoint.Add(-time.Minute))
				f.checkFold(e.names)
				if f.state.Sequence != e.sequence {
					t.Errorf("the state is after transaction %d, want %d", f.state.Sequence, e.sequence)
				}
			}
		})
	}
}

// The exchange has icebergs, stops, amends, long ids of clients, and orders that outlive a settlement.
func TestThePresentOfOurExchangeIsThatOfSQL(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	x, dice := shards.StartExchange(t), rand.New(rand.NewPCG(1, 114))
	to, symbol := x.Router(), record.MustSymbol("IF2501")
	view, _ := to.Instrument(symbol)
	middle, placed := (view.Terms.LowerLimit+view.Terms.UpperLimit)/2, uint64(0)
	trade := func(requests int) {
		for range requests {
			n := core.NewOrder{
				Instrument: symbol, Account: 1 + dice.Uint64N(2), Offset: record.Open, TimeInForce: record.GTC, Price: middle + dice.Int64N(7) - 3, Volume: 1 + dice.Int64N(12),
				Name: fmt.Sprint("a long id of a client, ", placed),
			}
			n.Side = record.Side(n.Account)
			n.ClientOrderID, _ = clientid.Of(n.Name)
			switch dice.IntN(6) {
			case 0, 1:
				n.Volume, n.Display = n.Volume+20, 3
			case 2:
				n.Trigger, n.TriggerPrice = record.Trigger(n.Account), middle+dice.Int64N(11)-5
			case 3:
				to.Amend(&core.AmendOrder{Instrument: symbol, Account: n.Account, OrderID: 1 + dice.Uint64N(placed+1), Price: n.Price, Volume: n.Volume})
				continue
			}
			placed++
			to.Submit(&n) // some are rejected
		}
		must(0, x.WaitDurable(t.Context(), x.Published()))
	}
	f := newFolding(t, shards.Client)
	for round := range 3 {
		trade(100)
		f.export()
		if round == 1 {
			var prices []core.SettlementPrice
			for _, in := range to.Instruments() {
				prices = append(prices, core.SettlementPrice{Instrument: in.Terms.Symbol, Price: (in.Terms.LowerLimit + in.Terms.UpperLimit) / 2})
			}
			to.Settle(20261213, prices)
		}
		trade(25)
		f.checkSQL([]string{"IF2501"}, time.Now().Add(time.Hour))
		f.checkFold([]string{"IF2501"})
	}
}
