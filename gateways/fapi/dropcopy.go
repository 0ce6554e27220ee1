package fapi

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// lagEventsMax is how many events the exchange is asked to hold for the gateway. A settlement has two for each
	// resting order, all at once.
	lagEventsMax = 1 << 16
	// queuedEventsMax bounds the events in all inboxes together.
	queuedEventsMax = 1 << 18
)

var errMissed = errors.New("events of the exchange were missed")

// dropCopy reads one execution stream for all accounts, and sorts its events into their inboxes. It never waits for an
// account. The exchange sends only the accounts that the gateway's certificate may see.
type dropCopy struct {
	mu      sync.Mutex
	live    bool              // the exchange has confirmed the subscription; guarded by mu, like what follows
	inboxes map[uint64]*inbox // by account
	queued  int               // Invariant: the sum of the inboxes' events.
}

// inbox holds an account's events until its trader takes them. Its events have no gap.
type inbox struct {
	of      *dropCopy
	account uint64
	news    chan struct{}   // has one element when something has changed
	events  []*pb.Execution // guarded by of.mu, like ended
	ended   error           // why no more events come
}

func newDropCopy() *dropCopy { return &dropCopy{inboxes: map[uint64]*inbox{}} }

// run keeps the stream open until ctx ends.
func (d *dropCopy) run(ctx context.Context, market pb.MarketDataClient) {
	for ctx.Err() == nil {
		pause, err := followAgain, d.read(ctx, market)
		if permanent(err) {
			pause = refusedAgain
		}
		d.mu.Lock()
		if d.live || permanent(err) { // otherwise the inboxes wait for the next attempt
			d.endAll(err)
		}
		d.live = false
		d.mu.Unlock()
		sleep.For(ctx, pause)
	}
}

// permanent reports whether the exchange will give the same error again.
func permanent(err error) bool {
	switch status.Code(err) {
	case codes.NotFound, codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated:
		return true
	}
	return false
}

// read subscribes, and delivers events until the stream ends.
func (d *dropCopy) read(ctx context.Context, market pb.MarketDataClient) error {
	events, err := market.Executions(ctx, &pb.ExecutionsRequest{Corrections: true, LagMax: lagEventsMax})
	if err != nil {
		return err
	}
	if header, err := events.Header(); err == nil && header != nil { // the header confirms the subscription; without it, Recv says why
		d.begin()
	}
	for {
		e, err := events.Recv()
		if err != nil {
			return err
		}
		d.deliver(e)
	}
}

func (d *dropCopy) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.live = true
	for _, in := range d.inboxes {
		in.wake()
	}
}

// deliver puts an event into the inboxes of its accounts.
func (d *dropCopy) deliver(e *pb.Execution) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case e.Missed > 0:
		d.endAll(errMissed)
	case e.Kind == pb.ExecutionKind_EXECUTION_KIND_REFUSED: // the sender got a rejection as its response
	case e.Order != nil:
		d.put(e.Order.Account, e)
	default:
		if d.put(e.MakerAccount, e); e.TakerAccount != e.MakerAccount {
			d.put(e.TakerAccount, e)
		}
	}
}

// put queues an event. If there is no room, the account that lags most loses its events. REQUIRES: mu held.
func (d *dropCopy) put(account uint64, e *pb.Execution) {
	in := d.inboxes[account]
	if in == nil || in.ended != nil {
		return
	}
	in.events, d.queued = append(in.events, e), d.queued+1
	if in.wake(); d.queued <= queuedEventsMax {
		return
	}
	for _, other := range d.inboxes {
		if len(other.events) > len(in.events) {
			in = other
		}
	}
	in.events, d.queued = nil, d.queued-len(in.events)
	in.end(errMissed)
}

// endAll ends all inboxes. Their traders still get the queued events. REQUIRES: mu held.
func (d *dropCopy) endAll(why error) {
	for _, in := range d.inboxes {
		in.end(why)
	}
}

// open waits until the stream is live, and returns an inbox with an account's events from then on. An account has one
// inbox at a time, which the caller must close.
func (d *dropCopy) open(ctx context.Context, account uint64) (*inbox, error) {
	in := &inbox{of: d, account: account, news: make(chan struct{}, 1)}
	d.mu.Lock()
	if ctx.Err() == nil { // the account may have a new trader by now
		d.inboxes[account] = in
	}
	d.mu.Unlock()
	for ctx.Err() == nil {
		d.mu.Lock()
		live, ended := d.live, in.ended
		d.mu.Unlock()
		if ended != nil {
			in.close()
			return nil, ended
		}
		if live {
			return in, nil
		}
		in.await(ctx)
	}
	in.close()
	return nil, ctx.Err()
}

// next waits for the next event.
func (in *inbox) next(ctx context.Context) (*pb.Execution, error) {
	for ; ctx.Err() == nil; in.await(ctx) {
		if e, err := in.pop(); e != nil || err != nil {
			return e, err
		}
	}
	return nil, ctx.Err()
}

func (in *inbox) pop() (*pb.Execution, error) {
	in.of.mu.Lock()
	defer in.of.mu.Unlock()
	if len(in.events) == 0 {
		in.events = nil // frees the room of a burst
		return nil, in.ended
	}
	e := in.events[0]
	in.events, in.of.queued = in.events[1:], in.of.queued-1
	return e, nil
}

func (in *inbox) await(ctx context.Context) {
	select {
	case <-in.news:
	case <-ctx.Done():
	}
}

func (in *inbox) wake() {
	select {
	case in.news <- struct{}{}:
	default:
	}
}

// end keeps further events out. REQUIRES: of.mu held.
func (in *inbox) end(why error) {
	if in.ended == nil {
		in.ended = why
	}
	in.wake()
}

func (in *inbox) close() {
	d := in.of
	d.mu.Lock()
	defer d.mu.Unlock()
	in.events, d.queued = nil, d.queued-len(in.events)
	if d.inboxes[in.account] == in {
		delete(d.inboxes, in.account)
	}
}
