package server

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// relayIdleMax is how long a relay stays open without requests.
	relayIdleMax = 30 * time.Second
	// relayRetryPause is how long no relay is opened after the partner has refused one.
	relayRetryPause = time.Second
	// sharedBytesMax bounds a request on a shared relay. A request that the partner finds too large would end the relay.
	sharedBytesMax = 512
)

// A relay forwards one caller's orders, amends and cancels to the other exchange, without waiting for each answer. It is
// a session with pb.InOrderKey, so the partner executes a prefix of the requests. When the partner stops accepting
// them, the relay halts and returns the rest. A request that may have been executed is never returned.
//
// A relay begins with an empty request, whose answer shows that the partner has taken the stream.
type relay struct {
	server *Server
	close  context.CancelFunc
	opened chan struct{} // closed when stream is set
	halted chan struct{} // closed when the relay takes no more requests, and returns no more
	busy   chan struct{} // signalled when a request is added

	sending sync.Mutex // keeps the stream in the order of the ids
	stream  *batch.Stream

	mu      sync.Mutex
	flying  []*parcel // flying[i] has the id first+i, or is nil once it is settled. Invariant: flying[0] != nil.
	first   uint64
	writing *parcel // inside stream.Send
}

// A parcel is a request on a relay.
type parcel struct {
	in proto.Message
	// settle is called once, under the relay's lock. It gets the partner's answer, or the reason why the outcome is
	// unknown, or neither if the request is returned.
	settle func(*pb.OrderResponse, error)
	due    time.Time
}

// relays are a server's open relays. Each session has its own, and a caller's single calls share one.
type relays struct {
	mu      sync.Mutex
	open    int
	shared  map[caller]*relay
	refused time.Time
}

// relayFor returns a relay that may still be opening, or nil if requests must be forwarded one by one. Relays leave half
// of the connection's streams to heartbeats, subscriptions and other calls.
func (s *Server) relayFor(who caller, shared bool) *relay {
	all := &s.relays
	all.mu.Lock()
	defer all.mu.Unlock()
	if l := all.shared[who]; shared && l != nil && !l.hasHalted() {
		return l
	}
	if all.open >= s.options.ConnectionStreamsMax/2 || time.Since(all.refused) < relayRetryPause {
		return nil
	}
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(who.attach(context.Background()), forwardedKey, "1", pb.InOrderKey, "1"))
	l := &relay{server: s, close: cancel, opened: make(chan struct{}), halted: make(chan struct{}), busy: make(chan struct{}, 1)}
	all.open++
	if shared {
		all.shared[who] = l
	}
	go func() {
		err := l.run(ctx)
		all.remove(who, l, err)
		l.end(err)
	}()
	return l
}

func (all *relays) remove(who caller, l *relay, why error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open--
	if all.shared[who] == l {
		delete(all.shared, who)
	}
	if l.stream == nil && !interrupted(why) {
		all.refused = time.Now()
	}
}

// relayAlone forwards a single call on its caller's shared relay. It returns neither an answer nor an error if the
// request was not executed. An operator's orders get no relay, because only Submit checks that they close positions.
func (s *Server) relayAlone(ctx context.Context, who caller, in proto.Message) (*pb.OrderResponse, error) {
	if who.operator || proto.Size(in) > sharedBytesMax {
		return nil, nil
	}
	var out *pb.OrderResponse
	settled := make(chan error, 1)
	l := s.relayFor(who, true)
	if l == nil || !l.send(ctx, &parcel{in: in, settle: func(answer *pb.OrderResponse, err error) { out = answer; settled <- err }}) {
		return nil, nil
	}
	select {
	case err := <-settled:
		return out, err
	case <-ctx.Done():
		return nil, uncertain(s.whyInterrupted(in, ctx.Err()))
	}
}

// run opens the stream, and receives answers until it ends.
func (l *relay) run(ctx context.Context) error {
	defer l.close()
	if err := l.open(ctx); err != nil {
		return err
	}
	go l.watch(ctx)
	for {
		answer, err := l.stream.Receive()
		out := new(pb.OrderResponse)
		if err := cmp.Or(err, proto.Unmarshal(answer.Message, out)); err != nil {
			return err
		}
		l.answered(answer.ID, out)
	}
}

func (l *relay) open(ctx context.Context) error {
	opening, done := context.WithCancel(ctx)
	defer done()
	go l.server.cancelOnTakeover(opening, l.close)
	defer time.AfterFunc(forwardWaitMax, l.close).Stop()
	stream, err := l.begin(ctx)
	if err != nil {
		return err
	}
	l.stream = stream
	close(l.opened)
	return nil
}

func (l *relay) begin(ctx context.Context) (*batch.Stream, error) {
	stream, err := batch.Open(ctx, l.server.options.Partner)
	if err != nil {
		return nil, err
	}
	stream.Send(0, nil)
	_, err = stream.Receive()
	return stream, err
}

// send forwards a request. It returns false, without sending or settling it, if the relay has halted or ctx has ended.
func (l *relay) send(ctx context.Context, p *parcel) bool {
	select {
	case <-l.opened:
	case <-l.halted:
	case <-ctx.Done():
	}
	l.sending.Lock()
	defer l.sending.Unlock()
	l.mu.Lock()
	if l.hasHalted() || ctx.Err() != nil {
		l.mu.Unlock()
		return false
	}
	id := l.first + uint64(len(l.flying))
	p.due, l.flying, l.writing = time.Now().Add(forwardWaitMax), append(l.flying, p), p
	l.mu.Unlock()
	select {
	case l.busy <- struct{}{}:
	default:
	}
	l.stream.Send(id, p.in)
	l.mu.Lock()
	l.writing = nil
	l.mu.Unlock()
	return true
}

func (l *relay) hasHalted() bool {
	select {
	case <-l.halted:
		return true
	default:
		return false
	}
}

// answered takes the partner's answer. After an inconclusive one, only earlier durable requests will still be answered.
func (l *relay) answered(id uint64, out *pb.OrderResponse) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !refusedBy(out) {
		if p := l.remove(id); p != nil {
			p.settle(out, nil)
		}
	}
	if out.Inconclusive(false) {
		l.halt(id)
	}
}

// remove takes a request out of flying. It returns nil if the request is settled already. The caller holds mu.
func (l *relay) remove(id uint64) (p *parcel) {
	if i := id - l.first; i < uint64(len(l.flying)) {
		p, l.flying[i] = l.flying[i], nil
	}
	for len(l.flying) > 0 && l.flying[0] == nil {
		l.flying, l.first = l.flying[1:], l.first+1
	}
	return p
}

// halt returns the requests from an id on. The caller holds mu.
func (l *relay) halt(from uint64) {
	if l.hasHalted() {
		return
	}
	for id, end := max(from, l.first), l.first+uint64(len(l.flying)); id < end; id++ {
		if p := l.remove(id); p != nil {
			p.settle(nil, nil)
		}
	}
	close(l.halted)
}

// giveUpOldest settles a request as uncertain. The caller holds mu.
func (l *relay) giveUpOldest(why error) {
	p := l.remove(l.first)
	p.settle(nil, uncertain(l.server.whyInterrupted(p.in, why)))
}

// end settles the remaining requests. A partner that ends the session as unavailable has answered all that it executed.
func (l *relay) end(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isUnavailable(why) {
		l.halt(l.first)
	}
	for len(l.flying) > 0 {
		l.giveUpOldest(why)
	}
	l.halt(l.first)
}

// watch gives up requests that get no answer, and closes the relay when it is idle.
func (l *relay) watch(ctx context.Context) {
	for {
		select {
		case <-l.busy:
			l.watchFlying(ctx)
		case <-time.After(relayIdleMax):
			l.closeIfIdle()
		case <-ctx.Done():
			return
		}
	}
}

func (l *relay) watchFlying(ctx context.Context) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	go l.server.cancelOnTakeover(ctx, l.close)
	for flying := true; flying && sleep.For(ctx, answerMax/2); {
		flying = l.expire(time.Now())
	}
}

// expire gives up overdue requests, and reports whether others remain. The relay stays open unless the partner has
// stopped reading: while storage is down, plain orders are answered and durable ones are not.
func (l *relay) expire(now time.Time) (flying bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.flying) > 0 && now.After(l.flying[0].due) {
		if l.flying[0] == l.writing {
			l.close()
		}
		l.giveUpOldest(context.DeadlineExceeded)
	}
	return len(l.flying) > 0
}

func (l *relay) closeIfIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.flying) == 0 {
		l.halt(l.first)
		l.close()
	}
}
