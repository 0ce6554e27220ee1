//go:build linux

package query

// These tests compare the present of the feed's servers with SQL.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	shardmove "github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func servedBy(t *testing.T, c *feed.Client) answering {
	return answering{
		whole: must(presentIn(t.Context(), c)),
		open: func(account string) []*feedpb.OrderState {
			return wholeAnswer(t, c, feed.Question{Lookup: feed.OrderStates, ID: present.Number(account), Open: true, Limit: 2}).Orders
		},
		depth: func(name string) *feedpb.DepthResponse {
			return must(c.Depth(t.Context(), &feedpb.DepthRequest{Instrument: name}))
		},
	}
}

// follower returns a member that does not lead.
func (v *trader) follower(t *testing.T, shard string) localcluster.Member {
	leader, members := must(v.shards.Client.Leader(t.Context(), shard)), v.shards.Of(shard)
	return members[slices.IndexFunc(members, func(m localcluster.Member) bool { return m.ID != leader.Id })]
}

func (v *trader) flush(t *testing.T) {
	for _, m := range v.shards.Members() {
		must(v.shards.Client.Snapshot(t.Context(), m.Shard, m.ID))
	}
}

func (v *trader) lead(t *testing.T, m localcluster.Member) {
	wait.Limit(time.Minute).Until(t, m.ID+" leads", func() bool {
		leader, _ := v.shards.Client.TransferLeadership(t.Context(), m.Shard, m.ID)
		return leader == m.ID
	})
}

// reseed empties a member of the journal's shard, which then takes the lead.
func (v *trader) reseed(t *testing.T) {
	m := v.follower(t, "s1")
	must(0, v.shards.KillNode(m.ID))
	must(0, os.RemoveAll(m.DataDir))
	must(0, v.shards.StartNode(t.Context(), m.ID))
	v.lead(t, m)
}

func (v *trader) move(t *testing.T, r shardmove.Request) {
	wait.Limit(time.Minute).Until(t, "the move is done", func() bool {
		progress, _ := shardmove.Step(t.Context(), v.shards.Client, r)
		return progress.Phase == shardmove.Done
	})
}

// The engine goes on between the steps. One server sees all of them, and a new one begins after each.
func TestThePresentAndTheListsAreThoseOfSQLWhileTheRecordsMove(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := &trader{shards: laketest.StartShardsWith(t, 3, changing), engine: &engine{
		Rand: rand.New(rand.NewPCG(4, 114)), t: t, minor: ch.MustDecimal("0.01"), details: true, stated: true,
		pairs: make(map[string]ch.Pair), clock: time.Date(2025, 3, 5, 12, 0, 0, 0, time.UTC),
	}}
	v.w = must(ch.OpenWriter(t.Context(), v.options(t.TempDir(), v.shards)))
	defer v.w.Close()
	v.list(ch.Pair{Instrument: "IF2501", Tick: ch.MustDecimal("5"), Lot: ch.MustDecimal("0.5")})
	v.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.5")})
	f := newFolding(t, v.shards.Client)
	v.lake = f.lake
	lakeServer, _ := serveLakes(t, map[string]*warehouse.Lake{"": v.lake})
	shards := must(v.shards.WriteMap())
	old := lookupsInShards(t, shards, lakeServer)
	questions := []feed.Question{
		{Lookup: feed.OrderStates, ID: 1, Limit: 7}, {Lookup: feed.OrderStates, Text: uuid, Limit: 50}, {Lookup: feed.Fills, ID: 2, Limit: 7},
	}
	check := func(after string, servers ...*feed.Client) {
		t.Log("after", after)
		var answers []answering
		for _, c := range servers {
			answers = append(answers, servedBy(t, c))
		}
		f.checkAnswers(v.names, answers...)
		newQuiz(t, servers[0], questions).checkSQL(t, f.plain)
	}
	v.publish(40)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"a flush", func() { v.flush(t) }},
		{"a late lot", func() { v.list(ch.Pair{Instrument: changing, Tick: ch.MustDecimal("0.5"), Lot: ch.MustDecimal("4")}) }},
		{"a change of leader", func() { v.lead(t, v.follower(t, "s1")) }},
		{"a trim", func() { trimTo(t, v.shards.Client, v.lake, f.export()) }},
		{"a move", func() { v.move(t, shardmove.Request{From: "s1", To: "s2", Streams: []string{"IF2501"}}) }},
		{"a reseed", func() { v.reseed(t) }},
	} {
		step.do()
		v.publish(15)
		check(step.name, old, lookupsInShards(t, shards, lakeServer))
	}

	must(0, v.w.Close())
	f.export()
	fresh, contents := tradingShards(t), must(readback.Load(t.Context(), v.lake))
	must(restore.Run(t.Context(), restore.Config{Client: fresh.Client, Lake: v.lake, Cut: must(contents.Cut(t.Context(), readback.Point{}))}))
	must(0, must(ch.OpenWriter(t.Context(), v.options(t.TempDir(), fresh))).Close())
	check("a restore", lookupsInShards(t, must(fresh.WriteMap()), lakeServer))
}

// writerAlone returns a writer with its own storage.
func writerAlone(t *testing.T) (*ch.Writer, *client.Client) {
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: ch.MustDecimal("0.01")}))
	t.Cleanup(func() { w.Close() })
	shards := must(client.New(must((&mapfile.File{Path: w.Shards()}).Read()), client.Options{}))
	t.Cleanup(func() { shards.Close() })
	return w, shards
}

// Only the lake has the order's insert, and no checkpoint has the order.
func TestAnOrderThatEndedLongAgoComesBackEverywhere(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w, shards := writerAlone(t)
	f, now := newFolding(t, shards), time.Now().Add(time.Hour)
	publish := func(entries ...ch.Entry) {
		must(0, w.Publish(w.Sequence()+1, entries...))
		must(0, w.WaitDurable(t.Context()))
	}
	order := ch.Order{Instrument: "A", ID: 1, Account: 7, Side: ch.Sell, Price: ch.MustDecimal("5"), Quantity: ch.MustDecimal("3")}
	publish(order, ch.Cancel{Instrument: "A", OrderID: 1})
	order.TimeInForce = ch.IOC
	endMany := func() {
		for range 16_500 {
			order.ID++
			must(0, w.Publish(w.Sequence()+1, order))
		}
		must(0, w.WaitDurable(t.Context()))
	}
	endMany()
	trimTo(t, shards, f.lake, f.export())

	publish(ch.Amend{Instrument: "A", OrderID: 1, Quantity: ch.MustDecimal("2")})
	f.checkSQL(now, restingOrders, "book_at('A', %s)")
	conn := must(f.shortened.engine.Connect())
	defer conn.Close()
	expect(t, conn, map[string]string{"select price::int from orders_at()": "5"})
	lakeServer, _ := serveLakes(t, map[string]*warehouse.Lake{"": f.lake})
	want := servedBy(t, lookupsInShards(t, w.Shards(), lakeServer))
	f.checkAnswers([]string{"A"}, want)

	endMany()
	f.export()
	f.checkSQL(now, restingOrders)
	if f.shortened.recalling.isOn {
		t.Error("the new checkpoint lacks the order")
	}
	if got := must(presentIn(t.Context(), lookupsInShards(t, w.Shards(), lakeServer))); len(got.Orders) != 1 || !proto.Equal(got.Orders[0], want.whole.Orders[0]) {
		t.Errorf("from the new checkpoint:\n got %v\nwant %v", got, want.whole)
	}
}

func TestALateLotCountsForAnOrderWithVolumesAndQuantities(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w, shards := writerAlone(t)
	f, one := newFolding(t, shards), ch.MustDecimal("1")
	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: one}))
	must(0, w.Publish(1,
		ch.Order{Instrument: "A", ID: 1, Account: 7, Side: ch.Sell, Price: one, Volume: 10},
		ch.Order{Instrument: "A", ID: 2, Account: 7, Side: ch.Sell, Price: one, Quantity: one},
		ch.Trade{Instrument: "A", ID: 1, Price: one, Quantity: ch.MustDecimal("0.5"), TakerSide: ch.Buy, MakerOrderID: 1},
		ch.Trade{Instrument: "A", ID: 2, Price: one, Volume: 3, TakerSide: ch.Buy, MakerOrderID: 2},
	))
	must(0, w.WaitDurable(t.Context()))
	f.export()
	c := lookupsInShards(t, w.Shards(), "")
	f.checkAnswers([]string{"A"}, servedBy(t, c))

	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: one, Lot: ch.MustDecimal("0.1")}))
	must(0, w.WaitDurable(t.Context()))
	f.checkAnswers([]string{"A"}, servedBy(t, c))
	const left, want = "select order_id, remaining_quantity from orders_at()", "[1 | 1/2 2 | 7/10]"
	if got := fmt.Sprint(f.lines(f.shortened, left)); got != want {
		t.Errorf("%s: %s, want %s", left, got, want)
	}
}
