package fix

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// rest places an order of an account over gRPC.
func (f *fixture) rest(account uint64, name string) {
	f.t.Helper()
	o, err := f.entry.Submit(f.t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: account, ClientOrderText: name, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1, Durable: true,
	})
	if err != nil || o.RejectReason != "" {
		f.t.Fatal(o, err)
	}
}

// interrupted returns a client whose gateway has stopped, and which lacks the report of account 1's order "missed".
func interrupted(t *testing.T, username string) (f *fixture, b *bot, address string) {
	t.Helper()
	f = start(t)
	f.options.Sessions = t.TempDir()
	g, stop := f.serve("127.0.0.1:0")
	b = f.connect(username, g.Addr().String())
	b.send(limit + "1=1|11=first|38=1|44=3900|")
	b.next("35=8|150=0|11=first|")
	stop()
	f.rest(1, "missed")
	return f, b, g.Addr().String()
}

// stalled is an exchange that does not list the orders of account 1 until release is closed. That delays the account's replay.
type stalled struct {
	grpc.ClientConnInterface
	release chan struct{}
}

func (x stalled) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if r, is := in.(*pb.LiveOrdersRequest); is && r.Account == 1 {
		select {
		case <-x.release:
		case <-ctx.Done():
		}
	}
	return x.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func (f *fixture) stall() (release func()) {
	x := stalled{f.options.Exchange, make(chan struct{})}
	f.options.Exchange = x
	return func() { close(x.release) }
}

// A gateway that is stopped before it has sent the missed reports leaves them to the next one.
func TestAStopDuringTheReplayKeepsTheSession(t *testing.T) {
	f, b, address := interrupted(t, "one")
	release := f.stall()
	_, stop := f.serve(address)
	b.awaitLogon(false)
	stop()
	release()
	f.serve(address)
	b.awaitLogon(false)
	b.next("35=8|150=0|11=missed|97=|")
}
