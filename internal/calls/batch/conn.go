package batch

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

const (
	// laneAge is when a lane gets a successor. A stream stays at the exchange where it began, and new ones go to the active one.
	laneAge = time.Second
	// The pauses before the next attempt to open a lane.
	retryPause, upgradePause = 100 * time.Millisecond, 10 * time.Second
	// textBytesMax bounds the texts of a request on a lane. One that the exchange finds too large would end the lane.
	textBytesMax = 256
)

// Conn is a connection that sends concurrent calls of Submit, Cancel and Amend in batches. Their results are those of
// single calls. A lone call is made as it is, and so is each one while no stream is open, as at an earlier exchange.
type Conn struct {
	grpc.ClientConnInterface
	calls   atomic.Int64 // under way
	lane    atomic.Pointer[lane]
	opening atomic.Bool // or pausing after a failure
}

// Over returns a Conn that ends with another connection.
func Over(conn grpc.ClientConnInterface) *Conn { return &Conn{ClientConnInterface: conn} }

// Invoke implements grpc.ClientConnInterface.
func (c *Conn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	answer, isOrder := out.(*pb.OrderResponse)
	if !isOrder || !fitsSession(in) || !isPlain(ctx, options) {
		return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
	}
	isCrowded := c.calls.Add(1) > 1
	defer c.calls.Add(-1)
	l := c.lane.Load()
	if isCrowded && (l == nil || l.isOld.Load()) && c.opening.CompareAndSwap(false, true) {
		go c.open()
	}
	if l != nil && ctx.Err() == nil {
		if mayHaveRun, err := l.call(ctx, in.(proto.Message), answer); mayHaveRun {
			l.describe(options)
			return err
		}
	}
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

// fitsSession reports whether a request means the same in a session. An operator's does not.
func fitsSession(request any) bool {
	switch r := request.(type) {
	case *pb.SubmitRequest:
		return r != nil && !r.Forced && r.Reason == "" && len(r.Instrument)+len(r.ClientOrderText)+len(r.Price)+len(r.TriggerPrice) <= textBytesMax
	case *pb.CancelRequest:
		return r != nil && !r.Forced && r.Reason == "" && len(r.Instrument)+len(r.ClientOrderText) <= textBytesMax
	case *pb.AmendRequest:
		return r != nil && len(r.Instrument)+len(r.ClientOrderText)+len(r.Price) <= textBytesMax
	}
	return false
}

// isPlain reports whether a call has no metadata, such as an author, and no option but grpc.Peer.
func isPlain(ctx context.Context, options []grpc.CallOption) bool {
	for _, o := range options {
		switch o.(type) {
		case grpc.PeerCallOption, grpc.StaticMethodCallOption:
		default:
			return false
		}
	}
	_, has := metadata.FromOutgoingContext(ctx)
	return !has
}

func (c *Conn) open() {
	next, err := openLane(c.ClientConnInterface)
	mayOpen := func() { c.opening.Store(false) }
	switch status.Code(err) {
	case codes.OK:
		if last := c.lane.Swap(next); last != nil {
			last.retire()
		}
		time.AfterFunc(laneAge, func() { next.isOld.Store(true) })
		time.AfterFunc(2*laneAge, func() {
			c.lane.CompareAndSwap(next, nil)
			next.retire()
		})
		mayOpen()
	case codes.PermissionDenied: // the role has no sessions
	case codes.Unimplemented:
		time.AfterFunc(upgradePause, mayOpen)
	default:
		time.AfterFunc(retryPause, mayOpen)
	}
}
