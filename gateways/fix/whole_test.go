package fix

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fix/books"
	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// place sends an opening order over gRPC.
func (f *fixture) place(r *pb.SubmitRequest) {
	f.t.Helper()
	r.Offset = pb.Offset_OFFSET_OPEN
	if o, err := f.entry.Submit(f.t.Context(), r); err != nil || o.RejectReason != "" {
		f.t.Fatal(o, err)
	}
}

func TestAFullBookIsFullOrRefused(t *testing.T) {
	long.Scenario(t)
	f := start(t)
	bid := func(from, to int) {
		for level := from; level < to; level++ {
			f.place(&pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_BUY, Price: fmt.Sprintf("%.1f", 3700+0.2*float64(level)), Volume: 1})
		}
	}
	bid(0, books.LevelsMax+1)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send("35=V|262=m|263=0|264=0|267=1|269=0|146=1|55=IF2501|")
	b.next(fmt.Sprintf("35=W|262=m|268=%d|", books.LevelsMax+1))
	bid(books.LevelsMax+1, 1001)
	g, _ = f.serve(ports.For(t)) // its first snapshot has all levels
	b = f.connect("any", g.Addr().String())
	b.send("35=V|262=m|263=0|264=0|267=1|269=0|146=1|55=IF2501|")
	b.next("35=Y|262=m|281=5|")
}

func TestASubscriptionEndsRatherThanSkipTrades(t *testing.T) {
	long.Scenario(t)
	const lots = 5001 // more trades than a tape keeps
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	terms, w := set.Instruments[0], gatewaytest.StartWith(t, "MANY")
	terms.Symbol, terms.MaxOrderVolume, terms.PositionLimit, terms.TickValue = record.MustSymbol("MANY"), lots, lots, 1
	w.ListNew(t, terms)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	b.send("35=V|262=m|263=1|264=1|265=1|267=1|269=2|146=1|55=MANY|")
	b.next("35=W|262=m|268=0|")
	for range lots {
		f.place(&pb.SubmitRequest{Instrument: "MANY", Account: 2, Side: pb.Side_SIDE_SELL, Price: "3900", Volume: 1})
	}
	w.Drain(t)
	f.place(&pb.SubmitRequest{Instrument: "MANY", Account: 1, Side: pb.Side_SIDE_BUY, Price: "3900", Volume: lots})
	b.next("35=Y|262=m|281=2|")
}

func TestNoStatusWithoutTheAveragePrice(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	f.place(&pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Price: "3921.4", Volume: 2, ClientOrderText: "old"})
	f.trade(pb.Side_SIDE_SELL, 1)
	f.options.Storage, f.options.Tapes = w.Later(t)
	w.Kill(t, "s2-0")
	f.outage = true
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	b.send("35=D|1=1|55=IF2501|54=1|77=O|40=2|44=3900|38=1|11=new|")
	b.next("35=8|150=0|11=new|")
	b.send("35=H|1=1|55=IF2501|54=1|11=old|")
	b.next("35=j|379=old|380=4|58=" + errOwed.Error() + "|")
	b.send("35=AF|1=1|584=all|585=7|")
	b.next("35=j|379=all|380=4|58=" + errOwed.Error() + "|")
}

func TestNoReportWithoutTheAveragePrice(t *testing.T) {
	in, err := listed.Read(&pb.Instrument{Name: "IF2501", Tick: "1"}, "CNY")
	if err != nil {
		t.Fatal(err)
	}
	for cause, o := range map[string]*state{
		"were trimmed":      {Filled: 1},
		"and no server":     {Filled: 1, Priced: 1, Cut: true},
		"does not answer: ": {Filled: 1, Owed: true},
	} {
		o.In, o.Volume, o.Status = in, 2, reports.Canceled
		kind, body := o.Message(&execution{Kind: reports.Canceled})
		if kind != "j" || !strings.Contains(string(body), cause) || !strings.Contains(string(body), "OrdStatus (39) 4") {
			t.Errorf("%s: %s", kind, body)
		}
	}
}

// The oldest record that is kept is a trade's.
func TestTheEarliestTimeFindsAllKeptTrades(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.place(&pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_SELL, Price: "3900", Volume: 2})
	w.Trim(t)
	gatewaytest.NextMillisecond(t)
	f.trade(pb.Side_SIDE_BUY, 1)
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	const ask = "35=AD|568=t|569=1|55=IF2501|580=1|"
	b.send(ask + "1=1|60=20200101-00:00:00|")
	refusal := strings.Fields(field(b.next("35=AQ|750=2|"), "58"))
	b.send(ask + "1=1|60=" + refusal[3] + "|")
	b.next("35=AQ|748=1|")
	b.next("35=AE|54=2|32=1|")
	b.send(ask + "1=2|60=20200101-00:00:00|") // this account has no trimmed records
	b.next("35=AQ|748=1|")
	b.next("35=AE|54=1|32=1|")
}
