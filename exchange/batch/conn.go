package batch

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

const (
	// CallsMax bounds the calls of one Do.
	CallsMax = 4096
	// textBytesMax bounds the texts of a request on a lane. One that the exchange finds too large would end the lane.
	textBytesMax = 256
)

// Conn is a connection that sends concurrent calls of Submit, Cancel and Amend in batches. Their results are those of
// single calls. A lone call is made as it is, and so is each one if the exchange refuses batches, as an earlier one does.
type Conn struct {
	grpc.ClientConnInterface
	lanes   lanes
	calls   atomic.Int64 // under way
	waiters sync.Pool
}

// Over returns a Conn that ends with another connection.
func Over(conn grpc.ClientConnInterface) *Conn {
	return &Conn{ClientConnInterface: conn, lanes: lanes{conn: conn}, waiters: sync.Pool{New: newWaiter}}
}

// InOrder is Over with pb.InOrderKey: no call of a Do runs after one that was unavailable or uncertain.
func InOrder(conn grpc.ClientConnInterface) *Conn {
	c := Over(conn)
	c.lanes.inOrder = true
	return c
}

// Call is a request of Submit, Cancel or Amend, and its result.
type Call struct {
	Request proto.Message
	Answer  *pb.OrderResponse // the caller provides it

	Err     error      // in place of the answer
	Reached *peer.Peer // nil if no exchange has got the request
}

// ErrNotRun is the error of a call that was held back, because the exchange stops or an earlier call must be repeated.
var ErrNotRun = status.Error(codes.Unavailable, "the request was not executed, because the exchange did not answer an earlier one or is stopping")

// Do makes calls in their order, and fills in their results. It ends with ctx, or at the deadline unless that is zero.
func (c *Conn) Do(ctx context.Context, deadline time.Time, calls []Call) {
	for i := range calls {
		calls[i].Err, calls[i].Reached = ErrNotRun, nil
	}
	isCrowded := c.calls.Add(int64(len(calls))) > 1
	defer c.calls.Add(int64(-len(calls)))
	if c.lanes.areRefused.Load() || !fitLane(ctx, calls) {
		c.singly(ctx, deadline, calls)
		return
	}
	c.together(ctx, deadline, calls, isCrowded)
	switch {
	case !errors.Is(calls[0].Err, ErrNotRun):
	case c.lanes.areRefused.Load():
		c.singly(ctx, deadline, calls)
	default: // the first call finds an exchange, and the others get a lane when they are made again
		c.singly(ctx, deadline, calls[:1])
	}
}

// together makes calls on a lane. It leaves them as they are if there is none.
func (c *Conn) together(ctx context.Context, deadline time.Time, calls []Call, isCrowded bool) {
	w := c.waiters.Get().(*waiter)
	defer c.waiters.Put(w)
	w.calls, w.left, w.deadline = calls, len(calls), deadline
	defer func() { w.calls = nil }()
	for {
		l := c.lanes.current.Load()
		if isCrowded && l != nil && l.isOld.Load() {
			c.lanes.replace(l)
		}
		if l != nil && l.add(w) {
			l.await(ctx, w)
			return
		}
		if !isCrowded {
			return
		}
		// Single calls would take all streams of the connection, and the new lane would queue behind them.
		next := c.lanes.replace(l)
		opening, cancel := until(ctx, deadline)
		err := wait(opening, next.done)
		cancel()
		if err != nil {
			for i := range calls {
				calls[i].Err = err
			}
			return
		}
		if next.hasFailed {
			return
		}
	}
}

// until adds a deadline to a context, unless it is zero.
func until(ctx context.Context, deadline time.Time) (context.Context, context.CancelFunc) {
	if deadline.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline)
}

// singly makes one call after the other, up to the first whose outcome is open.
func (c *Conn) singly(ctx context.Context, deadline time.Time, calls []Call) {
	ctx, cancel := until(ctx, deadline)
	defer cancel()
	for i := range calls {
		call, reached := &calls[i], new(peer.Peer)
		call.Err = c.ClientConnInterface.Invoke(ctx, methodOf(call.Request), call.Request, call.Answer, grpc.StaticMethod(), grpc.Peer(reached))
		if reached.Addr != nil {
			call.Reached = reached
		}
		if call.Err != nil || call.Answer.Inconclusive(false) {
			return
		}
	}
}

// Invoke implements grpc.ClientConnInterface.
func (c *Conn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	answer, isOrder := out.(*pb.OrderResponse)
	if !isOrder || methodOf(in) != method || !arePlain(options) {
		return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
	}
	calls := []Call{{Request: in.(proto.Message), Answer: answer}}
	c.Do(ctx, time.Time{}, calls)
	for _, o := range options {
		if asked, is := o.(grpc.PeerCallOption); is && calls[0].Reached != nil {
			*asked.PeerAddr = *calls[0].Reached
		}
	}
	return calls[0].Err
}

func methodOf(request any) string {
	switch request.(type) {
	case *pb.SubmitRequest:
		return pb.OrderEntry_Submit_FullMethodName
	case *pb.CancelRequest:
		return pb.OrderEntry_Cancel_FullMethodName
	case *pb.AmendRequest:
		return pb.OrderEntry_Amend_FullMethodName
	}
	return ""
}

// arePlain reports whether a call has no option but grpc.Peer.
func arePlain(options []grpc.CallOption) bool {
	for _, o := range options {
		switch o.(type) {
		case grpc.PeerCallOption, grpc.StaticMethodCallOption:
		default:
			return false
		}
	}
	return true
}

// fitLane reports whether calls mean the same on a lane, which carries no metadata such as an author.
func fitLane(ctx context.Context, calls []Call) bool {
	for i := range calls {
		if !fitsSession(calls[i].Request) {
			return false
		}
	}
	_, hasMetadata := metadata.FromOutgoingContext(ctx)
	return !hasMetadata && ctx.Err() == nil
}

// fitsSession reports whether a request means the same in a session. An operator's does not.
func fitsSession(request any) bool {
	switch r := request.(type) {
	case *pb.SubmitRequest:
		return r != nil && !r.Forced && r.Reason == "" && textsFit(r.Instrument, r.ClientOrderText, r.Price, r.TriggerPrice)
	case *pb.CancelRequest:
		return r != nil && !r.Forced && r.Reason == "" && textsFit(r.Instrument, r.ClientOrderText)
	case *pb.AmendRequest:
		return r != nil && textsFit(r.Instrument, r.ClientOrderText, r.Price)
	}
	return false
}

func textsFit(texts ...string) bool {
	bytes := 0
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return false
		}
		bytes += len(text)
	}
	return bytes <= textBytesMax
}
