package fix

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

func TestAHubCanPassEveryAnswerOn(t *testing.T) {
	f := start(t)
	f.options.Sessions = t.TempDir()
	g, stop := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	for _, c := range []struct{ send, want string }{
		{limit + "115=BANK|11=a|38=2|44=3921.5|", "150=8|128=BANK|"},
		{limit + "115=FUND|116=DESK|11=a|38=2|", "150=0|128=FUND|129=DESK|"},
		{limit + "115=BANK|11=a|38=2|", "150=8|128=BANK|"},
		{limit + "11=b|38=1|44=3900|", "150=0|128=|"},
		{"35=F|115=BANK|55=IF2501|54=1|11=c|41=b|", "150=4|128=BANK|"},
		{"35=x|115=BANK|320=all|559=4|", "35=y|128=BANK|"},
		{"35=V|115=BANK|262=n|263=0|264=1|267=1|269=0|146=1|55=IF2501|", "35=W|128=BANK|"},
	} {
		b.send(c.send)
		b.next(c.want)
	}
	stop()
	f.trade(pb.Side_SIDE_SELL, 1)
	f.serve(g.Addr().String())
	b.awaitLogon(false)
	b.next("150=F|14=1|128=FUND|129=DESK|")
	f.trade(pb.Side_SIDE_SELL, 1)
	b.next("150=F|14=2|128=FUND|129=DESK|")
}
