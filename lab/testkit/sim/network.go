package sim

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

const (
	latencyMax  = 2 * time.Millisecond
	callTimeout = 200 * time.Millisecond
	lateMax     = 5 * callTimeout
	// retryPause is the pause of the modelled programs after an error.
	retryPause = 50 * time.Millisecond
)

var (
	errTimeout = errors.New("no answer")
	errBroken  = errors.New("the connection broke")
)

// path says until when each direction of a link is cut: out, and back.
type path [2]time.Duration

// transmit carries a message one way. A partition that lasts until cutUntil drops it, or holds it back.
func (w *world) transmit(cutUntil time.Duration, arrive func()) {
	delay := w.upTo(latencyMax)
	switch cut, unlucky := cutUntil > w.now, w.lossyUntil > w.now && w.oneIn(8); {
	case (cut || unlucky) && w.oneIn(2):
		return
	case cut:
		delay += cutUntil - w.now
	case unlucky:
		delay += w.upTo(lateMax)
	}
	w.after(delay, arrive)
}

// spoiledCodes are what a proxy, a library or a dying process may make of any answer.
var spoiledCodes = []codes.Code{codes.DeadlineExceeded, codes.Unavailable, codes.Unknown, codes.Internal, codes.Unimplemented, codes.NotFound}

// spoil returns the error that takes the place of an answer, if any. The other side has done what was asked.
func (p *process) spoil(ctx context.Context) error {
	if p.spoiledUntil <= p.now || !p.oneIn(4) {
		return nil
	}
	code := pick(p.world, spoiledCodes)
	if code == codes.DeadlineExceeded {
		p.sleep(ctx, p.upTo(lateMax))
	}
	return status.Error(code, "a spoiled answer")
}

// connection leads to one process of a shard.
type connection struct {
	from  *process
	ctx   context.Context
	shard *shard
	to    leader
}

// cutFrom returns until when one direction of the way to a shard is cut.
func (p *process) cutFrom(s *shard, direction int) time.Duration {
	if p.detouring == nil || s != p.owners[accounts] {
		return p.links[s.index][direction]
	}
	relay := p.detouring.partner()
	if relay.driver == nil {
		return p.now + forever
	}
	return max(p.apart[p.detouring.index^direction], relay.frozenUntil, relay.links[s.index][direction])
}

// request carries a client's request to either exchange, and has the active one serve it. It may arrive long after the
// client has given up. If neither accepts requests, it gets no answer.
func (p *process) request(serve func(active *exchange, reply func(arrive func()))) {
	to := p.active()
	if p.oneIn(16) {
		to = to.partner()
	}
	reply := func(arrive func()) { p.transmit(to.clients[1], arrive) }
	p.transmit(to.clients[0], func() {
		to.Go(func() {
			x := p.active()
			isReached := x == to || max(p.apart[0], p.apart[1], x.frozenUntil) <= p.now
			if isReached && x.leased() && x.trading.outbox.last != nil {
				serve(x, reply)
			}
		})
	})
}

// call runs serve on the shard. After an error, serve may have run, or may still run.
func call[T any](c connection, what string, serve func(*shard) (T, error)) (T, error) {
	return post(c, what, serve)()
}

// post begins a call, and returns the function that waits for its answer.
func post[T any](c connection, what string, serve func(*shard) (T, error)) func() (T, error) {
	var none T
	if err := c.ctx.Err(); err != nil {
		return func() (T, error) { return none, err }
	}
	p, s, answered, answer, err := c.from, c.shard, false, none, errBroken
	take := func() {
		if s.downUntil <= p.now && s.leader == c.to {
			answer, err = serve(s)
		}
		if p.hash(p.name, what, s.applied) {
			p.print("%s > %s %s: %v", p.name, s.name, what, cmp.Or(err, errors.New("ok")))
		}
		p.transmit(p.cutFrom(s, 1), func() { answered = true })
	}
	p.transmit(p.cutFrom(s, 0), func() {
		if s.busyUntil > p.now {
			p.after(p.upTo(callTimeout*9/8), take)
		} else {
			take()
		}
	})
	return func() (T, error) {
		if !p.await(c.ctx, callTimeout, func() bool { return answered }) {
			return none, errTimeout
		}
		if err := cmp.Or(p.spoil(c.ctx), err); err != nil {
			return none, err
		}
		return answer, nil
	}
}

// link is journal.Link.
type link[Message any] struct {
	connection
	what  string
	serve func(*shard, Message) error
}

func (l link[Message]) Send(m Message) error {
	_, err := call(l.connection, l.what, func(s *shard) (any, error) { return nil, l.serve(s, m) })
	return err
}

func (link[Message]) Close() {}

// frameLink is journal.Frames. As on a stream, no message overtakes another.
type frameLink struct {
	link[[][]byte]
	last func() error // serves the last message and all before it, once
}

func (l *frameLink) Post(frames [][]byte) func() error {
	earlier := l.last
	serve := sync.OnceValue(func() error {
		if earlier != nil {
			_ = earlier() // its own call reports the error
		}
		return l.serve(l.shard, frames)
	})
	l.last = serve
	answer := post(l.connection, l.what, func(*shard) (any, error) { return nil, serve() })
	return func() error {
		_, err := answer()
		return err
	}
}

// askPartner runs serve in the other exchange's process.
func askPartner[T any](ctx context.Context, x *exchange, serve func(to *exchange) (T, error)) (none T, _ error) {
	to, answered, answer, err := x.partner(), false, none, status.Error(codes.Unavailable, "connection refused")
	reply := func() { x.transmit(x.apart[to.index], func() { answered = true }) }
	x.transmit(x.apart[x.index], func() {
		if to.dead || to.driver == nil {
			reply()
			return
		}
		to.Go(func() {
			answer, err = serve(to)
			reply()
		})
	})
	if !x.await(ctx, lateMax, func() bool { return answered }) {
		return none, status.Error(codes.DeadlineExceeded, "no answer")
	}
	if spoiled := x.spoil(ctx); spoiled != nil {
		return none, spoiled
	}
	return answer, err
}

// partnerLink is pairing.Partner.
type partnerLink struct{ x *exchange }

func (l partnerLink) Ask(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	return askPartner(ctx, l.x, func(to *exchange) (*pb.HeartbeatResponse, error) {
		answer, err := to.driver.Heartbeat(context.Background(), r)
		if to.hash(to.name, "heartbeat", r.BacklogThrough) {
			to.print("%s > %s heartbeat: %v owing %d, to %v", l.x.name, to.name, r.Role, r.BacklogThrough, answer.GetRole())
		}
		return answer, err
	})
}

func (l partnerLink) Beat(ctx context.Context, r *pb.HeartbeatRequest, timeout time.Duration) (*pb.HeartbeatResponse, error) {
	ctx, cancel := l.x.WithTimeout(ctx, timeout)
	defer cancel()
	return l.Ask(ctx, r)
}

func (partnerLink) Rest() {}

func (l partnerLink) Takes(ctx context.Context) bool {
	takes, _ := askPartner(ctx, l.x, func(to *exchange) (bool, error) { return to.leased(), nil })
	return takes
}
