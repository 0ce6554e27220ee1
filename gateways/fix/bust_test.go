package fix

import (
	"fmt"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestABustIsATradeCancel(t *testing.T) {
	long.Scenario(t)
	for _, c := range []string{"at once", "by the next gateway", "in a replay"} {
		t.Run(c, func(t *testing.T) {
			w := gatewaytest.Start(t, 1)
			f := fixtureOf(t, w)
			f.options.Sessions = t.TempDir()
			g, stop := f.serve(ports.For(t))
			b := f.connect("one", g.Addr().String())
			restart := func(meanwhile func()) {
				stop()
				meanwhile()
				_, stop = f.serve(g.Addr().String())
				b.awaitLogon(false)
			}
			bust := func(nth int) {
				switch c {
				case "in a replay":
					restart(func() { w.Bust(t, nth) })
					return
				case "by the next gateway":
					restart(func() {})
					b.send("35=AF|584=all|585=7|")
					b.next("35=8|150=I|")
				}
				w.Bust(t, nth)
			}
			f.trade(pb.Side_SIDE_SELL, 2)
			b.send("35=D|55=IF2501|54=1|40=2|44=3930|77=O|11=buy|38=5|")
			b.next("35=8|150=0|")
			taken := b.next("35=8|150=F|14=2|31=3921.4|")
			f.trade(pb.Side_SIDE_SELL, 1)
			made := b.next("35=8|150=F|14=3|31=3930.0|")
			bust(0)
			b.next("35=8|150=H|39=1|11=buy|38=5|32=2|31=3921.4|14=1|151=2|6=3930.0|19=" + field(taken, "17") + "|527=" + field(taken, "527") + "|")

			restart(func() {})
			b.send("35=AF|584=all|585=7|")
			b.next("35=8|150=I|39=1|14=1|151=2|6=3930.0|")
			b.send("35=G|55=IF2501|54=1|40=2|44=3925|11=again|41=buy|38=5|")
			b.next("35=8|150=5|38=5|14=1|151=2|")
			f.trade(pb.Side_SIDE_SELL, 2)
			b.next("35=8|150=F|39=4|14=3|151=0|")
			bust(1)
			b.next("35=8|150=H|39=4|11=again|32=1|14=2|151=0|6=3925.0|19=" + field(made, "17") + "|")
			b.send("35=AD|568=x|569=0|55=IF2501|")
			b.next("35=AQ|748=1|")
			b.next("35=AE|31=3925.0|912=Y|")
		})
	}
}

func TestMarketDataDeletesABustedTrade(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send("35=V|262=m|263=1|264=1|265=1|267=1|269=2|146=1|55=IF2501|")
	b.next("35=W|268=0|")
	b.send(limit + "11=buy|38=2|")
	b.next("35=8|150=0|")
	f.trade(pb.Side_SIDE_SELL, 1)
	b.both("35=8|150=F|", "35=X|279=0|269=2|")
	b.both("35=8|150=H|39=0|14=0|151=1|6=0|", fmt.Sprintf("35=X|268=1|279=2|269=2|278=%d|", w.Bust(t, 0)))
}

func TestAForcedCloseIsReportedAndOutlastsAMassCancel(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=buy|38=1|")
	b.next("35=8|150=0|")
	f.trade(pb.Side_SIDE_SELL, 1)
	b.next("35=8|150=F|")
	id := w.ForceClose(t)
	b.next("35=8|150=0|54=2|111=|58=forced close: an operator of the exchange has placed the order, and only an operator can cancel it|")
	b.send(fmt.Sprintf("35=F|55=IF2501|54=2|11=mine|41=none|37=%d|38=1|", id))
	b.next("35=9|39=0|102=2|")
	b.send("35=q|11=all|530=7|")
	b.next("35=r|533=0|")
	if o, err := f.entry.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: id, Forced: true}); err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	b.next("35=8|150=4|378=8|58=forced close: an operator of the exchange has cancelled it|")
}
