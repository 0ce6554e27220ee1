//go:build linux

package query

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	moves "github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Each lookup finds what SQL finds, and its events are the feed's. The memtables are tiny, so flushes and compactions go on
// all the time.
func TestLookupsAgreeWithSQL(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	cluster := testcluster.StartWith(t, localcluster.Options{Args: []string{"--memtable-bytes=16384"}, Shards: []localcluster.Shard{
		{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "AAA", "BBB"}},
		{Name: "s2", Replicas: 3, Instruments: []string{"CCC", "DDD"}},
		{Name: "spare", Replicas: 1},
	}})
	shards := must(client.New(cluster.Map(), client.Options{}))
	defer shards.Close()
	v := &lookedUpVenue{t: t, feed: map[uint64]*feedpb.Event{}, dice: rand.New(rand.NewPCG(1, 2)), shardMap: cluster.MapPath, sql: openEngine(t, Config{Client: shards})}
	v.writer = must(countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), Shards: v.shardMap, BacklogBytes: 35 << 20}))
	defer v.writer.Close()
	v.lookups = must(countinghouse.OpenLookups(countinghouse.LookupOptions{Shards: v.shardMap}))
	defer v.lookups.Close()
	list := func(tick string) {
		for _, name := range lookedUpInstruments {
			must(0, v.writer.ListPairs(t.Context(), countinghouse.Pair{Instrument: name, Tick: countinghouse.MustDecimal(tick), Quote: "USDT", Lot: countinghouse.MustDecimal("0.5")}))
		}
	}

	list("1")
	v.round("at first")
	early := must(shards.Listed(t.Context(), "s2")).Instruments[0]
	list("0.25")
	v.round("with a finer tick")
	for _, shard := range []string{"s1", "s2"} {
		must(shards.TransferLeadership(t.Context(), shard, ""))
	}
	v.round("under other leaders")
	middle := must(shards.Instrument(t.Context(), record.MustSymbol("AAA"), client.Replica{}))
	for phase := moves.Phase(""); phase != moves.Done; v.round("while a stream moves, " + string(phase)) {
		phase = must(moves.Step(t.Context(), shards, moves.Request{From: "s1", To: "s2", Streams: []string{"BBB"}})).Phase
	}
	must(0, cluster.KillNode(cluster.Of("s2")[0].ID))
	v.round("without a member")
	v.compareWithFills("account1")

	for shard, st := range map[string]*storagepb.InstrumentStats{"s2": early, "s1": middle} {
		must(0, shards.Trim(t.Context(), shard, []*storagepb.StreamTrim{{Instrument: st.Instrument, ThroughSeq: st.LastSeq, Chain: st.Chain, Where: "s3://lake"}}))
	}
	v.isTrimmed = true
	v.compare("after trims", v.ask())
	if v.undone == 0 || v.refused == 0 {
		t.Errorf("the lookups have met %d busted trades, and %d have needed the lake", v.undone, v.refused)
	}
}

var lookedUpInstruments = []string{"AAA", "BBB", "CCC", "DDD"}

// Ids are drawn from so few that they repeat.
const lookedUpAccounts, lookedUpOrders, lookedUpTrades = 8, 60, 300

type lookedUpVenue struct {
	t        *testing.T
	dice     *rand.Rand
	shardMap string
	writer   *countinghouse.Writer
	lookups  *countinghouse.Lookups
	sql      *Session
	trades   []countinghouse.Trade

	rows     []namedRow               // all that SQL has
	feed     map[uint64]*feedpb.Event // by global sequence number
	position string                   // up to which feed is read

	isTrimmed       bool // no lake has those records, so an answer is whole or refused
	undone, refused int
}

// namedRow is one side of an event, as SQL has it.
type namedRow struct {
	kind, id, instrument string // kind is that of the id
	foundRow
}

type foundRow struct {
	globalSeq         uint64
	isTaker, isUndone bool
}

// id returns a number or a text. Some texts come with the number of another text, as if their hashes were the same.
func (v *lookedUpVenue) id(kind string, count int) (number uint64, text string) {
	switch n := 1 + v.dice.IntN(count); {
	case n%3 == 0:
		return uint64(n), ""
	case v.dice.IntN(20) == 0:
		return record.TextID(fmt.Sprint(kind, n)), "twin"
	default:
		return 0, fmt.Sprint(kind, n)
	}
}

func (v *lookedUpVenue) entry() countinghouse.Entry {
	instrument, price := lookedUpInstruments[v.dice.IntN(len(lookedUpInstruments))], countinghouse.MustDecimal(fmt.Sprint(100+v.dice.IntN(3)))
	order, orderText := v.id("order", lookedUpOrders)
	account, accountText := v.id("account", lookedUpAccounts)
	switch v.dice.IntN(16) {
	case 0:
		return &countinghouse.Order{Instrument: instrument, ID: order, IDText: orderText, Account: account, AccountText: accountText, Side: countinghouse.Buy, Price: price, Volume: 3, ClientOrderText: "a rather long name"}
	case 1:
		return &countinghouse.Amend{Instrument: instrument, OrderID: order, OrderText: orderText, Price: price}
	case 2:
		return &countinghouse.Cancel{Instrument: instrument, OrderID: order, OrderText: orderText}
	case 3:
		return &countinghouse.Triggered{Instrument: instrument, ID: order, IDText: orderText}
	case 4:
		return &countinghouse.Rejection{Instrument: instrument, OrderID: order, OrderText: orderText, Request: "cancel", Cause: "late"}
	case 5:
		return &countinghouse.Other{Kind: "recall", Instrument: instrument, OrderID: order, OrderText: orderText}
	case 6:
		if len(v.trades) > 0 {
			t := v.trades[len(v.trades)-1-v.dice.IntN(1+v.dice.IntN(len(v.trades)))]
			return &countinghouse.Bust{Instrument: t.Instrument, ID: t.ID, IDText: t.IDText, Price: price, Volume: t.Volume, Quantity: t.Quantity}
		}
	}
	t := countinghouse.Trade{
		Instrument: instrument, Price: price, Volume: 1 + v.dice.Int64N(2), TakerSide: countinghouse.Side(v.dice.IntN(3)),
		MakerOrderID: order, MakerOrderText: orderText, MakerAccount: account, MakerAccountText: accountText,
	}
	t.NoTaker = t.TakerSide == 0
	t.ID, t.IDText = v.id("trade", lookedUpTrades)
	t.TakerOrderID, t.TakerOrderText = v.id("order", lookedUpOrders)
	t.TakerAccount, t.TakerAccountText = v.id("account", lookedUpAccounts)
	if v.dice.IntN(2) == 0 {
		t.Volume, t.Quantity, t.TakerFee, t.TakerFeeAsset = 0, countinghouse.MustDecimal("0.50"), price, "TOK"
		t.Fields = countinghouse.FieldsOf(map[string]string{"note": fmt.Sprintf("%0*d", v.dice.IntN(300), 0)})
	}
	v.trades = append(v.trades, t)
	return &t
}

func (v *lookedUpVenue) publish(transactions int) {
	for range transactions {
		entries := make([]countinghouse.Entry, 1+v.dice.IntN(4))
		for i := range entries {
			entries[i] = v.entry()
		}
		sequence := v.writer.Sequence() + 1
		must(0, v.writer.PublishAt(sequence, time.Unix(1_700_000_000+int64(sequence/3), 0), entries...))
	}
	must(0, v.writer.WaitDurable(v.t.Context()))
}

// round asks as soon as the last transactions are durable, which is before the shards have them.
func (v *lookedUpVenue) round(when string) {
	v.publish(150)
	v.publish(10)
	answers := v.ask()
	v.readAll()
	v.compare(when, answers)
}

type lookedUp struct {
	kind   string
	lookup countinghouse.Lookup
	pages  []countinghouse.Page
}

// ask begins with the ids of the last trade, and goes on at random.
func (v *lookedUpVenue) ask() (answers []lookedUp) {
	last := v.trades[len(v.trades)-1]
	for i := range 30 {
		a, call := lookedUp{kind: "account"}, v.lookups.Fills
		number, text, count := last.MakerAccount, last.MakerAccountText, lookedUpAccounts
		switch i % 3 {
		case 1:
			a.kind, call, number, text, count = "trade", v.lookups.Trades, last.ID, last.IDText, lookedUpTrades
		case 2:
			a.kind, call, number, text, count = "order", v.lookups.OrderEvents, last.TakerOrderID, last.TakerOrderText, lookedUpOrders
		}
		if i >= 3 {
			number, text = v.id(a.kind, count)
		}
		for text == "twin" {
			number, text = v.id(a.kind, count)
		}
		a.lookup = countinghouse.Lookup{ID: number, Text: text, Limit: []int{3, 7, 50, 1000}[v.dice.IntN(4)]}
		if v.dice.IntN(3) == 0 {
			a.lookup.Instrument = lookedUpInstruments[v.dice.IntN(len(lookedUpInstruments))]
		}
		pages, err := allPages(v.t.Context(), call, a.lookup)
		if v.isTrimmed && status.Code(err) == codes.FailedPrecondition {
			v.refused++
			continue
		}
		a.pages = must(pages, err)
		answers = append(answers, a)
	}
	return answers
}

func allPages(ctx context.Context, call func(context.Context, countinghouse.Lookup) (countinghouse.Page, error), l countinghouse.Lookup) (pages []countinghouse.Page, err error) {
	for {
		page, err := call(ctx, l)
		pages = append(pages, page)
		if err != nil || page.Next == "" {
			return pages, err
		}
		l.Before = page.Next
	}
}

func (v *lookedUpVenue) readAll() {
	v.rows = nil
	for tx, err := range countinghouse.Follow(v.t.Context(), countinghouse.FollowOptions{Shards: v.shardMap, After: v.position, UntilNow: true, Corrections: true}) {
		for _, e := range must(tx, err).Events {
			v.feed[e.GlobalSeq] = e.Detail
		}
		v.position = tx.Position
	}
	const undone = "global_seq not in (select global_seq from trades)"
	for _, of := range []struct {
		kind, table, number, text, isUndone string
		isTaker                             bool
	}{
		{"account", "trades", "maker_account", "maker_account_text", undone, false},
		{"account", "trades", "taker_account", "taker_account_text", undone, true},
		{"trade", "trades", "trade_id", "trade_text", undone, false},
		{"trade", "busts", "trade_id", "trade_text", "false", false},
		{"order", "trades", "maker_order_id", "maker_order_text", undone, false},
		{"order", "trades", "taker_order_id", "taker_order_text", undone, true},
		{"order", "order_events", "order_id", "order_text", "false", false},
		{"order", "rejected_requests", "order_id", "order_text", "false", false},
		{"order", "other_events", "order_id", "order_text", "false", false},
	} {
		_, rows, err := rowsOf(v.t, v.sql, fmt.Sprintf("select global_seq, instrument, coalesce(nullif(%s, ''), %s::varchar) as id, %s as undone from stored.%s", of.text, of.number, of.isUndone, of.table))
		for _, r := range must(rows, err) {
			v.rows = append(v.rows, namedRow{of.kind, r["id"].(string), r["instrument"].(string), foundRow{uint64(r["global_seq"].(int64)), of.isTaker, r["undone"].(bool)}})
		}
	}
	slices.Reverse(v.rows) // the taker first
	slices.SortStableFunc(v.rows, func(a, b namedRow) int { return cmp.Compare(b.globalSeq, a.globalSeq) })
}

func (v *lookedUpVenue) compare(when string, answers []lookedUp) {
	for _, a := range answers {
		var got, want []foundRow
		for i, page := range a.pages {
			if isLast := i == len(a.pages)-1; len(page.Found) > a.lookup.Limit || !isLast && len(page.Found) == 0 {
				v.t.Errorf("%s: %s %+v: page %d has %d events", when, a.kind, a.lookup, i, len(page.Found))
			}
			for _, f := range page.Found {
				got = append(got, foundRow{f.GlobalSeq, f.IsTaker, f.UndoneBy != nil})
				v.compareEvent(when, &f.Event)
				v.compareEvent(when, f.UndoneBy)
			}
		}
		for _, r := range v.rows {
			if r.kind != a.kind || r.id != cmp.Or(a.lookup.Text, fmt.Sprint(a.lookup.ID)) || r.instrument != cmp.Or(a.lookup.Instrument, r.instrument) {
				continue
			}
			want = append(want, r.foundRow)
		}
		if !slices.Equal(got, want) {
			v.t.Fatalf("%s: %s %+v:\n got %v\nwant %v", when, a.kind, a.lookup, got, want)
		}
	}
}

// compareWithFills compares an account's standing fills with the view of that name.
func (v *lookedUpVenue) compareWithFills(account string) {
	var got, want []string
	for _, f := range must(v.lookups.Fills(v.t.Context(), countinghouse.Lookup{Text: account, Limit: 1000})).Found {
		if f.UndoneBy == nil {
			got = append(got, fmt.Sprintln(f.Instrument, cmp.Or(f.Trade.IDText, fmt.Sprint(f.Trade.ID)), f.Side))
		}
	}
	_, rows, err := rowsOf(v.t, v.sql, "select instrument, coalesce(trade_text, trade_id) as trade_id, side from fills where account_text = "+quote(account))
	for _, r := range must(rows, err) {
		want = append(want, fmt.Sprintln(r["instrument"], r["trade_id"], r["side"]))
	}
	slices.Sort(got)
	slices.Sort(want)
	if len(got) == 0 || !slices.Equal(got, want) {
		v.t.Errorf("the fills of %s:\n got %q\nwant %q", account, got, want)
	}
}

func (v *lookedUpVenue) compareEvent(when string, e *countinghouse.Event) {
	if e == nil {
		return
	}
	if e.Bust != nil {
		v.undone++
	}
	want := v.feed[e.GlobalSeq]
	if !proto.Equal(e.Detail, want) {
		v.t.Fatalf("%s: a lookup has\n%v\nand the feed\n%v", when, e.Detail, want)
	}
}
