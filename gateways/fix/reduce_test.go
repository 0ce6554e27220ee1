package fix

import (
	"fmt"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

func TestReduceOnly(t *testing.T) {
	f := start(t)
	g, _ := f.serve(ports.For(t))
	h := logOnWith(t, g.Addr().String(), "553=one|")
	const sell = "35=D|55=IF2501|54=2|40=2|"
	f.trade(pb.Side_SIDE_SELL, 2)
	for _, step := range [][]string{
		{sell + "11=flat|38=1|44=3940|18=E|", "150=8|103=3|"},
		{limit + "11=long|38=2|", "150=0|", "150=F|"},
		{sell + "11=open|38=1|44=3940|18=E|77=O|", "150=8|103=11|"},
		{sell + "11=exit|38=2|44=3950|18=E 6|", "150=0|18=6 E|"},
		{"35=G|55=IF2501|54=2|40=2|41=exit|11=x|38=2|44=3940|18=6|", "35=9|"},
		{"35=G|55=IF2501|54=2|40=2|41=exit|11=lower|38=2|44=3940|18=E 6|", "150=5|18=6 E|"},
		{sell + "11=a|38=1|44=3930|", "150=0|11=a|", "150=D|378=5|11=lower|38=1|18=|"},
		{sell + "11=b|38=1|44=3930|", "150=0|11=b|", "378=8|11=lower|151=0|58=reduce-only: no position is left for it to reduce|"},
		{"35=D|55=IF2501|54=2|40=3|99=3900|11=stop|38=1|", "150=0|18=|77=|"},
	} {
		h.Write(h.frames(step[0]))
		for _, want := range step[1:] {
			got := "|"
			for _, f := range h.next() {
				got += fmt.Sprintf("%d=%s|", f.Tag, f.Value)
			}
			(&bot{t: t}).check(got, want)
		}
	}
}
