package fire

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// messageFault is a fault of one message between members. A single connection keeps the
// order of messages. But if a connection breaks, a message that the network still holds
// can arrive after newer ones on the next connection. It can also arrive although its
// sender saw an error.
type messageFault int

const (
	requestLost  messageFault = iota // the request does not arrive, and the call fails
	answerLost                       // the request arrives and takes effect, but the call fails
	requestSlow                      // the request arrives late, and so do the next ones on its stream
	requestTwice                     // the request arrives twice, the second time on another connection
	requestLate                      // the call fails, but the request arrives later on another connection
	messageFaults
)

var messageFaultNames = [messageFaults]string{
	"requests lost", "answers lost", "requests slowed", "requests sent twice", "requests held back",
}

// messageRates contains the frequency of each fault per 1000 messages.
type messageRates [messageFaults]int

func (r messageRates) and(s messageRates) messageRates {
	for i := range r {
		r[i] = max(r[i], s[i])
	}
	return r
}

// everyday are the rates that apply during the whole run.
var everyday = messageRates{3, 3, 3, 3, 3}

const (
	slowMax = 60 * time.Millisecond
	lateMax = 1500 * time.Millisecond // ten heartbeat timeouts, so there may be a new leader
	// couriersMax bounds the number of delayed requests.
	couriersMax = 64
	courierWait = 2 * time.Second // for the answer to a delayed request
)

var errLetterLost = status.Error(codes.Unavailable, "lost on the network")

// post applies faults to Raft's messages, between the transport and its connections. The
// seed and the current rates determine the fault of the n-th message from one member to
// another.
type post struct {
	c        *cluster
	host     *host         // sends delayed requests; the host of the original sender may be down by then
	couriers chan struct{} // limits the number of delayed requests

	mu      sync.Mutex
	serials map[[2]string]uint64
	conns   map[string]*grpc.ClientConn // for delayed requests, by address
}

func newPost(c *cluster) *post {
	return &post{
		c: c, host: c.net.host("post"), couriers: make(chan struct{}, couriersMax),
		serials: map[[2]string]uint64{}, conns: map[string]*grpc.ClientConn{},
	}
}

func (p *post) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		conn.Close()
	}
	p.host.crash(false)
}

// dialOptions returns the options for the connections of a member.
func (p *post) dialOptions(from string) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if !isRaft(method) {
				return invoke(ctx, method, request, answer, conn, opts...)
			}
			empty := answer.(proto.Message).ProtoReflect().New().Interface() // the caller's own is written while a courier runs
			l := letter{p: p, from: from, address: addressOf(conn), method: method, request: request, answer: empty}
			return l.carry(ctx, func() error { return invoke(ctx, method, request, answer, conn, opts...) })
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			if !isRaft(method) {
				return open(ctx, desc, conn, method, opts...)
			}
			ctx, cancel := context.WithCancel(ctx)
			s, err := open(ctx, desc, conn, method, opts...)
			if err != nil {
				cancel()
				return nil, err
			}
			return &postedStream{ClientStream: s, p: p, from: from, address: addressOf(conn), method: method, cancel: cancel, lost: map[int]bool{}}, nil
		}),
	}
}

func isRaft(method string) bool {
	return strings.HasPrefix(method, "/"+storagepb.RaftTransport_ServiceDesc.ServiceName+"/")
}

func addressOf(conn *grpc.ClientConn) string {
	return strings.TrimPrefix(conn.Target(), "passthrough:///")
}

// fate chooses the fault of the next message, messageFaults for none. It also returns the
// random generator for further choices. A part of a snapshot is useless without the rest
// of its stream, so it is never sent on another one.
func (p *post) fate(from, address string, piece bool) (messageFault, *rand.Rand) {
	to := strings.TrimSuffix(address, memberAddress(""))
	p.mu.Lock()
	link := [2]string{from, to}
	p.serials[link]++
	serial := p.serials[link]
	p.mu.Unlock()
	h := fnv.New64a()
	h.Write([]byte(from + ">" + to))
	rng := rand.New(rand.NewPCG(p.c.seed^h.Sum64(), serial))
	if p.c.ctx.Err() != nil {
		return messageFaults, rng
	}
	effect, _ := p.c.net.between(from, to)
	at := rng.IntN(1000)
	for f, rate := range effect.messages {
		if at -= rate; at < 0 {
			fault := messageFault(f)
			if piece && (fault == requestTwice || fault == requestLate) {
				fault = requestLost
			}
			p.c.count(messageFaultNames[fault])
			return fault, rng
		}
	}
	return messageFaults, rng
}

// pause waits for a random time up to most, or until the call or the run ends.
func (p *post) pause(ctx context.Context, rng *rand.Rand, most time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(rng.Int64N(int64(most))))
	defer cancel()
	select {
	case <-ctx.Done():
	case <-p.c.ctx.Done():
	}
}

// letter is a request on its way.
type letter struct {
	p                     *post
	from, address, method string
	request, answer       any // answer is an empty message of the right type
}

// carry makes a unary call.
func (l *letter) carry(ctx context.Context, send func() error) error {
	fault, rng := l.p.fate(l.from, l.address, false)
	if l.before(ctx, fault, rng) {
		return errLetterLost
	}
	err := send()
	if err == nil && fault == answerLost {
		err = errLetterLost
	}
	return err
}

// before applies a fault to a request. It returns true if the request must not be sent on
// its own connection.
func (l *letter) before(ctx context.Context, fault messageFault, rng *rand.Rand) (lost bool) {
	switch fault {
	case requestLost:
		return true
	case requestSlow:
		l.p.pause(ctx, rng, slowMax)
	case requestTwice, requestLate:
		l.byCourier(rng)
		return fault == requestLate
	}
	return false
}

// byCourier delivers the request later. By then its sender may be dead, or its receiver
// may have restarted.
func (l *letter) byCourier(rng *rand.Rand) {
	select {
	case l.p.couriers <- struct{}{}:
	default:
		l.p.c.count("couriers lacking")
		return
	}
	wait := time.Duration(rng.Int64N(int64(lateMax)))
	l.p.c.background.Go(func() {
		defer func() { <-l.p.couriers }()
		if !l.p.c.sleep(wait) {
			return
		}
		ctx, cancel := context.WithTimeout(transport.WithIdentity(context.Background(), clusterName, shardName), courierWait)
		defer cancel()
		if l.deliver(ctx) == nil {
			l.p.c.count("requests answered late")
		}
	})
}

// deliver sends the request on a separate connection. For a stream it sends only this
// request.
func (l *letter) deliver(ctx context.Context) error {
	conn, err := l.p.conn(l.address)
	if err != nil {
		return err
	}
	if l.method != storagepb.RaftTransport_AppendEntries_FullMethodName {
		return conn.Invoke(ctx, l.method, l.request, l.answer)
	}
	s, err := conn.NewStream(ctx, &storagepb.RaftTransport_ServiceDesc.Streams[0], l.method)
	if err != nil {
		return err
	}
	if err := s.SendMsg(l.request); err != nil {
		return err
	}
	return s.RecvMsg(l.answer)
}

func (p *post) conn(address string) (*grpc.ClientConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if conn, ok := p.conns[address]; ok {
		return conn, nil
	}
	conn, err := grpc.NewClient("passthrough:///"+address,
		append(dialOptions(p.host), grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err == nil {
		p.conns[address] = conn
	}
	return conn, err
}

// postedStream is a stream with message faults. A lost message ends the stream, as a
// broken connection does.
type postedStream struct {
	grpc.ClientStream
	p                     *post
	from, address, method string
	cancel                context.CancelFunc

	mu             sync.Mutex
	sent, received int
	lost           map[int]bool // indexes of answers, from 0
}

// SendMsg implements grpc.ClientStream.
func (s *postedStream) SendMsg(m any) error {
	isSnapshot := s.method == storagepb.RaftTransport_InstallSnapshot_FullMethodName
	fault, rng := s.p.fate(s.from, s.address, isSnapshot)
	l := letter{p: s.p, from: s.from, address: s.address, method: s.method, request: m, answer: new(storagepb.AppendEntriesResponse)}
	if l.before(s.Context(), fault, rng) {
		s.cancel()
		return errLetterLost
	}
	s.mu.Lock()
	switch {
	case fault == answerLost && isSnapshot:
		s.lost[s.received] = true // the next answer, whatever it is
	case fault == answerLost:
		s.lost[s.sent] = true
	}
	s.sent++
	s.mu.Unlock()
	return s.ClientStream.SendMsg(m)
}

// RecvMsg implements grpc.ClientStream.
func (s *postedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	s.mu.Lock()
	lost := s.lost[s.received]
	delete(s.lost, s.received)
	s.received++
	s.mu.Unlock()
	if err == nil && lost {
		s.cancel()
		return errLetterLost
	}
	return err
}
