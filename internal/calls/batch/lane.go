package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
)

const (
	// openMax bounds the wait for the exchange's headers.
	openMax = 2 * time.Second
	// laneCallsMax bounds the unanswered requests of a lane, below a session's bound. At half of that it gets a successor:
	// single calls cost three times as much, so a client that fell back on them after a stall would never catch up.
	laneCallsMax = 16_000
)

// lane is a Stream that many calls share.
type lane struct {
	stream *Stream
	close  context.CancelFunc
	peer   *peer.Peer
	isOld  atomic.Bool

	mu         sync.Mutex
	waiting    map[uint64]*waiter
	unanswered int // also of calls that have given up
	lastID     uint64
	retired    bool // it takes no more calls, and closes after the last
}

// outcome ends a call on a lane.
type outcome struct {
	mayHaveRun bool
	err        error
}

// waiter is a call on a lane.
type waiter struct {
	answer *pb.OrderResponse
	done   chan outcome
}

var waiters = sync.Pool{New: func() any { return &waiter{done: make(chan outcome, 1)} }}

func openLane(conn grpc.ClientConnInterface) (*lane, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(openMax, cancel).Stop()
	stream, err := Open(ctx, conn, false)
	if err == nil {
		if header, _ := stream.Header(); header == nil { // the call has ended
			_, err = stream.Receive()
		}
	}
	if err != nil {
		cancel()
		return nil, err
	}
	l := &lane{stream: stream, close: cancel, waiting: make(map[uint64]*waiter)}
	l.peer, _ = peer.FromContext(stream.Context())
	go l.receive()
	return l, nil
}

// describe fills in the options of a call that was made on the lane.
func (l *lane) describe(options []grpc.CallOption) {
	for _, o := range options {
		if asked, is := o.(grpc.PeerCallOption); is && l.peer != nil {
			*asked.PeerAddr = *l.peer
		}
	}
}

// call waits for the answer to a request. Unless that may have run, the caller makes a single call instead.
func (l *lane) call(ctx context.Context, request proto.Message, answer *pb.OrderResponse) (mayHaveRun bool, _ error) {
	w := waiters.Get().(*waiter)
	defer waiters.Put(w)
	w.answer = answer
	id := l.add(w)
	if id == 0 {
		return false, nil
	}
	if l.stream.offer(id, request) != nil && l.remove(id, true) != nil {
		return false, nil
	}
	var o outcome
	select {
	case o = <-w.done:
	case <-ctx.Done():
		if l.remove(id, false) != nil {
			return true, status.FromContextError(ctx.Err()).Err()
		}
		o = <-w.done
	}
	return o.mayHaveRun, o.err
}

// add returns the id of a new call, or 0 if the lane takes none.
func (l *lane) add(w *waiter) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired || l.unanswered >= laneCallsMax {
		return 0
	}
	l.lastID, l.unanswered = l.lastID+1, l.unanswered+1
	if l.waiting[l.lastID] = w; l.unanswered == laneCallsMax/2 {
		l.isOld.Store(true)
	}
	return l.lastID
}

// remove returns a call, which the caller must end, or nil if that is done. isSettled says that no answer will come.
func (l *lane) remove(id uint64, isSettled bool) *waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.waiting[id]
	if delete(l.waiting, id); isSettled {
		l.unanswered--
	}
	if l.retired && len(l.waiting) == 0 {
		l.close()
	}
	return w
}

func (l *lane) retire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired = true; len(l.waiting) == 0 {
		l.close()
	}
}

func (l *lane) receive() {
	e, err := l.stream.Receive()
	for ; err == nil; e, err = l.stream.Receive() {
		if w := l.remove(e.ID, true); w != nil {
			w.done <- outcome{true, unknown(proto.Unmarshal(e.Message, w.answer))}
		}
	}
	l.close()
	l.isOld.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	hasAnsweredAll := resend.Reason(err) == "unavailable" // that it has run
	for _, w := range l.waiting {
		w.done <- outcome{!hasAnsweredAll, unknown(err)}
	}
	l.waiting, l.retired = nil, true
}

// unknown returns the error of a call whose answer is lost. The code of the stream's own error would blame that call.
func unknown(cause error) error {
	if cause == nil {
		return nil
	}
	return status.Error(codes.Unavailable, status.Convert(cause).Message())
}
