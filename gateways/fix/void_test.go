package fix

import (
	"fmt"
	"slices"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// sell sends an order for account 2 at 3921.4, and does not wait for the shards.
func (f *fixture) sell(volume int64) {
	f.t.Helper()
	o, err := f.entry.Submit(f.t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: volume})
	if err != nil || o.RejectReason != "" {
		f.t.Fatal(o, err)
	}
}

// anotherHistory is the notice with which a session begins anew after an accepted loss.
const anotherHistory = "35=j|380=0|"

// A client that was told of orders, trades and cancels is told when they are voided, whether it is there at the time or not.
// What it hears from then on agrees with the exchange.
func TestAClientIsToldOfVoidReports(t *testing.T) {
	long.Scenario(t)
	for _, c := range []string{"at once", "by the next gateway"} {
		t.Run(c, func(t *testing.T) {
			w := gatewaytest.StartSplit(t)
			f := fixtureOf(t, w)
			f.options.Sessions = t.TempDir()
			g, stop := f.serve(ports.For(t))
			b := f.connect("one", g.Addr().String())
			b.send(limit + "11=traded|38=5|")
			b.next("35=8|150=0|11=traded|")
			f.sell(1)
			b.next("35=8|150=F|14=1|")
			b.send("35=D|55=IF2501|54=1|40=2|44=3900|77=O|11=kept|38=2|")
			b.next("35=8|150=0|11=kept|")

			w.Void(t, func() {
				f.sell(4)
				b.next("35=8|150=F|39=2|11=traded|14=5|")
				b.send("35=G|55=IF2501|54=1|40=2|44=3901|11=replaced|41=kept|38=3|")
				b.next("35=8|150=5|11=replaced|")
				b.send("35=F|55=IF2501|54=1|11=cancelled|41=replaced|38=3|")
				b.next("35=8|150=4|11=cancelled|")
				b.send("35=D|55=IF2501|54=1|40=2|44=3902|77=O|11=ghost|38=7|")
				b.next("35=8|150=0|11=ghost|")
				if c != "at once" {
					stop()
				}
			})
			if c != "at once" {
				_, stop = f.serve(g.Addr().String())
			}
			b.awaitLogon(true)
			b.next(anotherHistory)
			b.next("35=8|150=I|39=1|11=traded|14=1|151=4|")
			b.next("35=8|150=I|39=0|11=kept|44=3900.0|151=2|")

			agrees := func(filled string) {
				t.Helper()
				b.send("35=AF|584=all|585=7|")
				b.next("35=8|150=I|911=2|11=traded|39=1|6=3921.4|58=|14=" + filled + "|")
				b.next("35=8|150=I|911=2|11=kept|39=0|44=3900.0|151=2|")
			}
			agrees("1")
			f.sell(2)
			b.next("35=8|150=F|39=1|11=traded|14=3|151=2|")
			b.send("35=AD|568=x|569=0|55=IF2501|")
			b.next("35=AQ|748=2|")
			b.next("35=AE|32=1|")
			b.next("35=AE|32=2|")

			// The next gateway has only the shard's records, the void ones among them. It repeats nothing.
			stop()
			f.serve(g.Addr().String())
			b.awaitLogon(false)
			agrees("3")
			w.Void(t, func() {
				f.sell(1)
				b.next("35=8|150=F|39=1|11=traded|14=4|")
			})
			b.awaitLogon(true)
			b.next(anotherHistory)
			b.next("35=8|150=I|39=1|11=traded|14=3|151=2|")
			b.next("35=8|150=I|39=0|11=kept|")
			b.send("35=F|55=IF2501|54=1|11=cancelled|41=kept|38=2|")
			b.next("35=8|150=4|39=4|11=cancelled|41=kept|38=2|44=3900.0|")
		})
	}
}

// A gateway that reads a shard while the journal is repaired may find a cut before it learns of the new history.
func TestALiveCutEndsTheSessions(t *testing.T) {
	long.Scenario(t)
	f := start(t)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=kept|38=5|")
	b.next("35=8|150=0|11=kept|")
	cut := &record.HistoryCut{Header: record.Header{GlobalSeq: g.records.from}}
	if err := g.abandonAt(cut); err != nil {
		t.Fatalf("a cut from before the gateway's start: %v", err)
	}
	cut.GlobalSeq++
	_ = g.abandonAt(cut) // the next era may have begun already
	b.awaitLogon(true)
	b.next(anotherHistory)
	b.next("35=8|150=I|39=0|11=kept|")
}

// An order that is older than the shard's records gets its valid terms back too, and void fills do not add to its size.
func TestVoidReportsOfATrimmedOrder(t *testing.T) {
	long.Scenario(t)
	for name, want := range map[string][]string{
		"followed":  {"2 of 5 at 3921.4", "2 of 9 at 3900.0", "2 of 5 at 3921.4", "0 of 5 at 3921.4", "5 of 5 at 3921.4"},
		"forgotten": {"2 of 5 at 0.0", "0 of 5 at 0.0", "5 of 5 at 0.0"},
	} {
		t.Run(name, func(t *testing.T) {
			w := gatewaytest.StartSplit(t)
			f := fixtureOf(t, w)
			g, stop := f.serve(ports.For(t))
			b := f.connect("one", g.Addr().String())
			b.send(limit + "11=old|38=5|")
			id, _ := wire.Number(field(b.next("35=8|150=0|11=old|"), "37"))
			in := g.follower(1).find(uint64(id), 0).In
			var live *state // as the gateway has it when the cut comes
			w.Void(t, func() {
				f.sell(2)
				b.next("35=8|150=F|14=2|")
				if name == "followed" {
					b.send("35=G|55=IF2501|54=1|40=2|44=3900|11=new|41=old|38=9|")
					b.next("35=8|150=5|38=9|")
					live = g.follower(1).find(uint64(id), 0)
				}
				stop()
			})
			f.trade(pb.Side_SIDE_SELL, 5)
			f.forget(record.TypeTradeExecuted) // only now, because the next exchange had no checkpoint
			var got []string
			r := past.Reader{Storage: w.Storage, Live: func(_, _ uint64) *state { return live }}
			err := r.EachExecution(t.Context(), 1, in, 0, func(_ *record.Record, o *state, _ *execution) error {
				got = append(got, fmt.Sprintf("%d of %d at %s", o.Filled, o.Volume, in.Ticks.FormatPrice(o.Price)))
				return nil
			})
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%q, %v; want %q", got, err, want)
			}
		})
	}
}

// The cut voids a final settlement, and the contract expires again.
func TestAVoidExpiryHidesNoReports(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartSplit(t)
	f := fixtureOf(t, w)
	if err := f.list(record.MustSymbol("IF2501"), 20250102); err != nil {
		t.Fatal(err)
	}
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=last|38=1|")
	b.next("35=8|150=0|11=last|")
	w.Void(t, func() {
		f.settle(20250102)
		b.next("35=8|150=C|11=last|")
	})
	b.awaitLogon(true)
	b.next(anotherHistory)
	b.next("35=8|150=I|39=0|11=last|")
	f.settle(20250102)
	b.next("35=8|150=C|11=last|")
}
