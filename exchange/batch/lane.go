package batch

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/orderwire"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// laneCallsMax bounds the unanswered requests of a lane, below a session's bound. At half of that it gets a successor.
const laneCallsMax = 16_000

// lane is a Stream that many calls share.
type lane struct {
	stream *Stream
	close  context.CancelFunc
	peer   *peer.Peer
	isOld  atomic.Bool

	mu         sync.Mutex
	waiting    map[uint64]*waiter // by the id of each call
	unanswered int                // also of calls that have given up
	nextID     uint64
	retired    bool // it takes no more calls, and closes after the last
	// One timer serves all deadlines. Invariant: no waiter has a deadline before expiresAt, or any if that is zero.
	expiry    *time.Timer
	expiresAt time.Time
}

// waiter is a goroutine that waits for its calls. From lane.add until done, the lane's lock guards them.
type waiter struct {
	calls    []Call
	firstID  uint64
	left     int           // calls without a result
	done     chan struct{} // signalled when none is left
	deadline time.Time     // or zero
}

func newWaiter() any { return &waiter{done: make(chan struct{}, 1)} }

// wait returns nil at an event, or the status of a call whose time is over.
func wait(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

func openLane(ctx context.Context, cancel context.CancelFunc, conn grpc.ClientConnInterface) (*lane, error) {
	stream, err := Open(ctx, conn)
	if err == nil {
		if header, _ := stream.Header(); header == nil { // the call has ended
			_, err = stream.Receive()
		}
	}
	if err != nil {
		cancel()
		return nil, err
	}
	l := &lane{stream: stream, close: cancel, waiting: make(map[uint64]*waiter), nextID: 1, peer: new(peer.Peer)}
	if p, has := peer.FromContext(stream.Context()); has {
		l.peer = p
	}
	l.expiry = time.AfterFunc(math.MaxInt64, l.expire)
	go l.receive()
	return l, nil
}

// add gives a waiter's calls their ids. It returns false if the lane does not take them.
func (l *lane) add(w *waiter) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired || l.unanswered+len(w.calls) > laneCallsMax {
		return false
	}
	l.expireBy(w.deadline)
	w.firstID = l.nextID
	for range w.calls {
		l.waiting[l.nextID] = w
		l.nextID++
	}
	l.unanswered += len(w.calls)
	if l.unanswered >= laneCallsMax/2 {
		l.isOld.Store(true)
	}
	return true
}

// await sends the calls that were added, and waits until each has a result.
func (l *lane) await(ctx context.Context, w *waiter) {
	l.stream.offer(w.firstID, w.calls)
	err := wait(ctx, w.done)
	if err == nil {
		return
	}
	l.mu.Lock()
	for i := range w.calls {
		if id := w.firstID + uint64(i); l.waiting[id] != nil {
			l.abandon(w, id, err)
		}
	}
	l.mu.Unlock()
	<-w.done
}

// expireBy makes expire run at a deadline or before, unless that is zero. The caller holds mu.
func (l *lane) expireBy(deadline time.Time) {
	isCovered := !l.expiresAt.IsZero() && !deadline.Before(l.expiresAt)
	if deadline.IsZero() || isCovered {
		return
	}
	l.expiresAt = deadline
	l.expiry.Reset(time.Until(deadline))
}

// expire ends the calls whose deadline has passed.
func (l *lane) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expiresAt = time.Time{}
	now, late := time.Now(), status.FromContextError(context.DeadlineExceeded).Err()
	for id, w := range l.waiting {
		if w.deadline.IsZero() || now.Before(w.deadline) {
			l.expireBy(w.deadline)
		} else {
			l.abandon(w, id, late)
		}
	}
}

// abandon ends a call whose time is over. The exchange may not have read it yet, and only the end of the stream tells it
// not to run the call later. So the lane retires. The caller holds mu.
func (l *lane) abandon(w *waiter, id uint64, err error) {
	l.retired = true
	l.settle(w, id, l.peer, err)
}

// settle gives a waiting call its result. The caller holds mu.
func (l *lane) settle(w *waiter, id uint64, reached *peer.Peer, err error) {
	call := &w.calls[id-w.firstID]
	call.Reached, call.Err = reached, err
	delete(l.waiting, id)
	w.left--
	if w.left == 0 {
		w.done <- struct{}{}
	}
	if l.retired && len(l.waiting) == 0 {
		l.close()
	}
}

func (l *lane) retire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired = true; len(l.waiting) == 0 {
		l.close()
	}
}

func (l *lane) receive() {
	var decoder orderwire.Decoder
	for {
		e, err := l.stream.Receive()
		if err != nil {
			l.end(err)
			return
		}
		l.mu.Lock()
		l.unanswered--
		if w := l.waiting[e.ID]; w != nil {
			answer := w.calls[e.ID-w.firstID].Answer
			answer.Reset()
			l.settle(w, e.ID, l.peer, unknown(decoder.OrderResponse(wire.Read(e.Message), answer)))
		}
		l.mu.Unlock()
	}
}

func (l *lane) end(why error) {
	l.close()
	reached, err := l.peer, unknown(why)
	if resend.Reason(why) == "unavailable" { // the exchange has answered all that it has run
		reached, err = nil, ErrNotRun
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retired = true
	l.expiry.Stop()
	for id, w := range l.waiting {
		l.settle(w, id, reached, err)
	}
}

// unknown returns the error of a call whose answer is lost. The code of the stream's own error would blame that call.
func unknown(cause error) error {
	if cause == nil {
		return nil
	}
	return status.Error(codes.Unavailable, status.Convert(cause).Message())
}
