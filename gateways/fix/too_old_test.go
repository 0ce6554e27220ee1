package fix

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// flooded is an exchange to which every resend is too old.
type flooded struct{ grpc.ClientConnInterface }

func (x flooded) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if r, ok := in.(interface{ GetResend() bool }); ok && r.GetResend() {
		out.(*pb.OrderResponse).RejectReason = "too-old"
		return nil
	}
	return x.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

// A resend that is too old to judge is neither executed nor reported as rejected.
func TestTooOldIsNoRejection(t *testing.T) {
	f := start(t)
	f.options.Exchange = flooded{f.options.Exchange}
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=rests|38=1|44=3900|")
	b.next("35=8|150=0|11=rests|")
	b.send("35=D|97=Y|" + limit[5:] + "11=order|38=1|44=3900|")
	b.next("35=j|379=order|")
	b.send("35=G|97=Y|" + limit[5:] + "11=replace|41=rests|38=2|44=3900|")
	b.next("35=j|379=replace|")
}
