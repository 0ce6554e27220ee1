package fix

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	streams "github.com/countinghouse/countinghouse/storagenode/placement"
)

// Each report comes once and has the long name: live, after a restart of the gateway, and after the delisting.
func TestLongNames(t *testing.T) {
	long.Scenario(t)
	const name, twin = "BTC-27DEC24-372943-C", "BTC-27DEC24-3564137-C" // they have one symbol
	const named = "55=" + name + "|"
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	terms, w := set.Instruments[0], gatewaytest.StartWith(t, streams.Stream(name))
	if err := terms.SetName(name); err != nil {
		t.Fatal(err)
	}
	w.ListNew(t, terms)
	f := fixtureOf(t, w)
	f.options.Sessions = t.TempDir()
	rest := func(id string) {
		t.Helper()
		o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
			Instrument: name, Account: 1, ClientOrderText: id, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1, Durable: true,
		})
		if err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
	}
	g, stop := f.serve(ports.For(t))
	address := g.Addr().String()
	b := f.connect("one", address)
	b.send("35=D|" + named + "54=1|40=2|44=3900|77=O|38=1|1=1|11=first|")
	b.next("35=8|150=0|11=first|17=" + name + "-4|" + named) // after the listing, its note, and the order's name
	b.send("35=D|55=" + twin + "|54=1|40=2|44=3900|77=O|38=1|1=1|11=twin|")
	b.next("35=8|150=8|11=twin|55=" + twin + "|")
	stop()

	rest("missed")
	stop = f.resume(b, address, func() { b.next("35=8|150=0|11=missed|" + named) })
	rest("live")
	b.next("35=8|150=0|11=live|" + named)
	stop()

	if _, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1, Instrument: name}); err != nil {
		t.Fatal(err)
	}
	if err := w.Delist(terms.Symbol); err != nil {
		t.Fatal(err)
	}
	w.Drain(t)
	stop = f.resume(b, address, func() {
		for range 3 {
			b.next("35=8|150=4|" + named)
		}
	})
	b.send("35=AD|568=own|569=0|" + named)
	b.next("35=AQ|568=own|749=0|" + named)
	b.send("35=AD|568=twin|569=0|55=" + twin + "|")
	b.next("35=AQ|568=twin|750=2|")
	stop()
	f.resume(b, address, func() {})
}
