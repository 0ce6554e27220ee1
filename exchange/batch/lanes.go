package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

const (
	// laneAge is when a lane gets a successor. A stream stays at the exchange where it began, and new ones go to the active one.
	laneAge = time.Second
	// openMax bounds the wait for the exchange's headers.
	openMax = 2 * time.Second
	// refusalPause is how long a server without batches, such as a gateway, is not asked again.
	refusalPause = 10 * time.Second
)

// lanes opens the lanes of a Conn, one at a time.
type lanes struct {
	conn       grpc.ClientConnInterface
	inOrder    bool
	current    atomic.Pointer[lane]
	areRefused atomic.Bool

	mu      sync.Mutex
	attempt *attempt // under way
}

// attempt is the opening of a lane.
type attempt struct {
	done      chan struct{}
	hasFailed bool // set before done is closed; single calls will work, or say why not
}

// replace returns the attempt to open the successor of a lane, or of nil.
func (s *lanes) replace(last *lane) *attempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempt != nil {
		return s.attempt
	}
	a := &attempt{done: make(chan struct{})}
	if s.current.Load() != last {
		close(a.done)
		return a
	}
	s.attempt = a
	go s.open(a)
	return a
}

func (s *lanes) open(a *attempt) {
	defer close(a.done)
	ctx, cancel := context.WithCancel(context.Background())
	if s.inOrder {
		ctx = metadata.AppendToOutgoingContext(ctx, pb.InOrderKey, "1")
	}
	limit := time.AfterFunc(openMax, cancel)
	next, err := openLane(ctx, cancel, s.conn)
	isInTime := limit.Stop()
	a.hasFailed = err != nil && isInTime
	if err == nil {
		s.use(next)
	}
	switch status.Code(err) {
	case codes.PermissionDenied: // the role has no sessions
		s.areRefused.Store(true)
	case codes.Unimplemented:
		s.areRefused.Store(true)
		time.AfterFunc(refusalPause, func() { s.areRefused.Store(false) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempt = nil
}

func (s *lanes) use(next *lane) {
	last := s.current.Swap(next)
	if last != nil {
		last.retire()
	}
	time.AfterFunc(laneAge, func() { next.isOld.Store(true) })
	time.AfterFunc(2*laneAge, func() {
		s.current.CompareAndSwap(next, nil)
		next.retire()
	})
}
