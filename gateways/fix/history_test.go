package fix

import (
	"strings"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// list sends a mass status request until it is not put off, and returns the first answer.
func (b *bot) list() (m string) {
	b.t.Helper()
	for range 20 {
		b.send("35=AF|1=1|584=all|585=7|")
		if m = b.receive(); !strings.Contains(m, "|380=4|") {
			break
		}
	}
	return m
}

// The gateway first loads the account while the exchange has an order and a cancel that no shard will ever get.
func TestOrdersLostInATakeoverAreNotListed(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.rest(1, "kept")
	f.outage = true
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	if err := g.followRecords(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.Lose(t, func() {
		if _, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1}); err != nil {
			t.Fatal(err)
		}
		if o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
			Instrument: "IF2501", Account: 1, ClientOrderText: "ghost", Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1,
		}); err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
		b.send("35=AF|1=1|584=early|585=7|")
		b.next("35=j|379=early|380=4|")
	})
	f.rest(2, "first") // these take the numbers of the lost records
	f.rest(2, "second")
	b.check(b.list(), "35=8|150=I|911=1|11=kept|")
	b.send(limit + "1=1|11=ghost|38=2|44=3900|")
	b.next("35=8|150=0|11=ghost|38=2|")
}

func TestALostOrderIsNotCalledFilledOrCancelled(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.outage = true
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	b.check(b.list(), "911=0|")
	w.Lose(t, func() {
		b.send(limit + "1=1|11=lost|38=1|44=3900|")
		b.send("35=D|1=1|55=NONE|54=1|40=2|44=1|77=O|11=next|38=1|")
		b.next("35=8|150=8|11=next|") // so the exchange has answered the first
	})
	f.rest(1, "heir")
	b.both("150=0|11=heir|", "150=8|11=lost|")
	b.send("35=F|1=1|55=IF2501|54=1|11=cancel|41=lost|38=1|")
	b.next("35=9|11=cancel|102=1|")
}

func TestASessionEndsWithItsHistory(t *testing.T) {
	long.Scenario(t)
	for _, c := range []string{"at once", "in the next gateway"} {
		t.Run(c, func(t *testing.T) {
			w := gatewaytest.Start(t, 1)
			f := fixtureOf(t, w)
			f.options.Sessions = t.TempDir()
			g, stop := f.serve(ports.For(t))
			b := f.connect("one", g.Addr().String())
			since := session.Time(time.Now())
			b.send(limit + "11=kept|38=1|44=3900|")
			b.next("35=8|150=0|11=kept|")
			w.Restore(t, func() {
				b.send("35=F|55=IF2501|54=1|11=cancel|41=kept|38=1|")
				b.next("35=8|150=4|")
				b.send(limit + "11=ghost|38=1|44=3900|")
				b.since.Store(since + " " + field(b.next("35=8|150=0|11=ghost|"), "17"))
				clear(b.reports) // their ids are used again
				if c != "at once" {
					stop()
				}
			})
			f.rest(1, "heir")
			if c != "at once" {
				f.serve(g.Addr().String())
			}
			b.awaitLogon(true)
			if m := b.next("35=j|372=8|"); !strings.Contains(m, "another history") {
				t.Error(m)
			}
			b.next("35=8|150=0|11=kept|97=Y|")
			b.next("35=8|150=0|11=heir|")
			b.check(b.list(), "150=I|911=2|11=kept|")
			b.next("150=I|911=2|11=heir|")
			b.send(limit + "11=ghost|38=2|44=3900|")
			b.next("35=8|150=0|11=ghost|38=2|")
		})
	}
}

func TestAStoredSessionDoesNotResumeInAnotherVenue(t *testing.T) {
	long.Scenario(t)
	f, b, address := interrupted(t, "one")
	other := start(t)
	other.options.Sessions = f.options.Sessions
	other.serve(address)
	b.awaitLogon(true)
	b.next("35=j|372=8|")
	b.check(b.list(), "911=0|")
}
