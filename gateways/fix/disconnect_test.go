package fix

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// deaf is an exchange that can stop taking countdowns. It makes them last an hour, so none runs out on a slow machine.
type deaf struct {
	grpc.ClientConnInterface
	on      atomic.Bool
	renewed chan struct{}
}

func (x *deaf) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	r, is := in.(*pb.CancelAfterRequest)
	if is && x.on.Load() {
		return status.Error(codes.Unimplemented, "unknown service")
	}
	if is && r.TimeoutMillis > 1 {
		r.TimeoutMillis = 3_600_000
		select {
		case x.renewed <- struct{}{}:
		default:
		}
	}
	return x.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func TestCancelOnDisconnect(t *testing.T) {
	f := start(t)
	g, _ := f.serve(ports.For(t))
	copies := f.connect("one", g.Addr().String())
	copies.send("35=AF|584=all|585=7|")
	copies.next("911=0|")
	x := &deaf{ClientConnInterface: f.options.Exchange, renewed: make(chan struct{})}
	f.options.Exchange = x
	dying, stop := f.serve(ports.For(t))
	order := func(at *gateway, logon, id string) *hasty {
		h := logOnWith(t, at.Addr().String(), logon)
		h.Write(h.frames(bids(id)...))
		return h
	}

	h := order(dying, "553=one|", "plain")
	copies.next("150=0|11=plain|")
	h.Close()
	h = order(dying, "553=one|8013=Y|", "guarded")
	copies.next("150=0|11=guarded|")
	<-x.renewed
	h.Close()
	copies.both("11=plain|150=4|378=8|", "11=guarded|150=4|378=8|")

	h = order(dying, "553=several|8013=Y|", "orphan")
	copies.next("150=0|11=orphan|")
	x.on.Store(true)
	h.Close()
	for _, login := range []string{"553=one|", "553=another|"} { // a Logout, and a rejected order
		h = order(dying, login+"8013=Y|", "unguarded")
		for !strings.Contains(h.next().Get(tags.Text), "does not take the countdown: unknown service") {
		}
		h.Close()
	}
	stop()

	// The client comes back through another gateway before its countdown has run out.
	h = order(g, "553=several|8013=Y|", "new")
	copies.next("150=4|11=orphan|")
	copies.next("150=0|11=new|")
	h.Write(h.frames("35=5|"))
	copies.next("150=4|11=new|")
	h.Close()
}
