// Package pair runs one of the two exchanges of a cluster. The active exchange accepts requests. The standby follows
// it, and takes over when it falls silent.
//
// # Why both are never active at once
//
// The active exchange accepts requests only while its router.Lease is valid. It sends the standby heartbeats,
// and each answer extends the lease to Config.TakeoverAfter from when the heartbeat was sent. If the standby does not
// answer, the active exchange asks the shards whether it has been fenced. If not, it extends the lease by a third of
// that time. So it keeps trading while it reaches either the standby or the shards.
//
// The standby takes over when it has had no heartbeat for Config.TakeoverAfter. From then on it answers none. It opens
// all streams in the shards, which fences the other exchange. It accepts no request until every lease that it or the
// shards may have extended has expired. Both exchanges use their monotonic clocks, whose rates may differ by 5 %.
//
// A takeover voids the records after the first one that the standby cannot find. So each heartbeat says how far the
// records are durable, and the standby does not take over before it has applied those.
//
// If both are merely slow, they could keep taking over from each other, and nobody would trade. So for a while after
// being fenced, an exchange waits longer before it takes over, up to 8 times as long.
package pair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Limits of Config.TakeoverAfter. Below TakeoverMin, the standby would mistake an ordinary pause of the active process
// for a crash.
const (
	TakeoverMin = 100 * time.Millisecond
	TakeoverMax = time.Minute
)

// Host answers calls; *server.Server is one.
type Host interface {
	Start(server.Backend) error
	StandBy(server.Backend) error
}

// Config says how a Node runs.
type Config struct {
	Cluster string
	// Partner is the address, host:port, of the other exchange.
	Partner string
	// TLS, if set, has the certificate that the two exchanges present to each other.
	TLS  *identity.Source
	Dial []grpc.DialOption // further options of the connection to the partner
	// TakeoverAfter is how long the active exchange must be silent before the standby takes over. It must be the same
	// on both. Default 600 ms.
	TakeoverAfter time.Duration
	// OnActive, if set, is called whenever this exchange becomes active, and OnStandby whenever it becomes the standby.
	OnActive  func(*exchange.Exchange)
	OnStandby func(*exchange.Standby)
	Log       *slog.Logger // default: nothing is logged
}

// Node is one of the two exchanges.
type Node struct {
	pb.UnimplementedPairServer
	config  Config
	log     *slog.Logger
	host    Host            // set by Run
	base    exchange.Config // set by Run, without Lease and Yield
	conn    *grpc.ClientConn
	partner pb.PairClient
	names   *hosts.Book // caches the partner's address in case DNS fails
	lease   router.Lease

	mu        sync.Mutex
	priority  uint64 // decides who starts as active: the last incarnation, then 32 random bits
	role      pb.PairRole
	confirmed time.Time // when this standby last answered a heartbeat, or heard that the partner leaves
	noticed   time.Time // when the standby last noticed a silence; see silent
	known     bool      // it has had a heartbeat since it became the standby
	away      bool      // the partner is not active
	left      bool      // the partner was active and has ended its lease
	fenced    int       // how often the partner has recently fenced this exchange
	fencedAt  time.Time // the last time
	backlog   uint64    // HeartbeatRequest.BacklogThrough, as sent while active or received as the standby
	wait      backlogWait
	standby   *exchange.Standby
	active    *exchange.Exchange // while it is open

	durable        uint64    // HeartbeatRequest.DurableThrough, as sent while active or received as the standby
	pendingDurable uint64    // replaces durable once its records are durable; see noteDurable
	lacksSince     time.Time // see lacksDurable
	unwritable     time.Time // when reachesShards last logged a shard that accepts no records

	checkpoints atomic.Pointer[checkpoint.Dir] // nil before Run
	refused     atomic.Bool                    // the partner rejects this exchange, because their settings differ
	covered     atomic.Bool                    // the partner last said that it is the standby, and is not far behind
	takeover    atomic.Int64                   // duration of the last takeover, in nanoseconds
	lost        atomic.Uint64                  // records
	hurry       chan struct{}                  // signalled when the active exchange is away
	acts        chan struct{}                  // signalled when this exchange becomes active
	ended       chan struct{}                  // closed when Run returns
	unsure      *time.Timer                    // see scheduleRenewal
	failed      atomic.Bool                    // the active exchange stopped with an error
	handover    chan chan<- time.Time          // requests a handover; gets back the time at which it began

	undelivered error // set by Run as it ends
}

// errHandover stops the active exchange so that the standby takes over.
var errHandover = errors.New("handed over")

// errSuperseded means that another exchange has written records since this one stopped.
var errSuperseded = errors.New("another exchange has taken over since")

// New returns a node, which answers Heartbeat at once. Call Run once, and Close after it.
func New(c Config) (*Node, error) {
	if c.TakeoverAfter == 0 {
		c.TakeoverAfter = 600 * time.Millisecond
	}
	if c.TakeoverAfter < TakeoverMin || c.TakeoverAfter > TakeoverMax {
		return nil, fmt.Errorf("%w: TakeoverAfter: %v: use %v to %v", exchange.ErrConfig, c.TakeoverAfter, TakeoverMin, TakeoverMax)
	}
	n := &Node{
		config: c, log: c.Log, names: hosts.New(nil, nil), role: pb.PairRole_PAIR_ROLE_STARTING, handover: make(chan chan<- time.Time),
		hurry: make(chan struct{}, 1), acts: make(chan struct{}, 1), ended: make(chan struct{}), unsure: time.NewTimer(0),
	}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	transport := insecure.NewCredentials()
	if c.TLS != nil {
		transport = c.TLS.Client(identity.Identity{Cluster: c.Cluster, Role: identity.Exchange})
	}
	n.names.Watch([]string{c.Partner})
	options := append([]grpc.DialOption{grpc.WithTransportCredentials(transport), grpc.WithContextDialer(n.names.Dial), grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: c.TakeoverAfter}, MinConnectTimeout: c.TakeoverAfter,
	}), grpc.WithStaticStreamWindowSize(server.WindowBytes), grpc.WithStaticConnWindowSize(server.WindowBytes)}, c.Dial...)
	var err error
	// The name is looked up for each connection: gRPC's own resolver would use the address of a
	// pod for half a minute after another one has taken its name.
	if n.conn, err = grpc.NewClient("passthrough:///"+c.Partner, options...); err != nil {
		return nil, fmt.Errorf("%w: Partner: %w", exchange.ErrConfig, err)
	}
	n.partner = pb.NewPairClient(n.conn)
	return n, nil
}

// Partner returns the connection to the other exchange.
func (n *Node) Partner() grpc.ClientConnInterface { return n.conn }

// handoverMax bounds how long Handover waits until the partner takes requests.
const handoverMax = 10 * time.Second

// Handover makes the standby take over, if it is ready.
func (n *Node) Handover(ctx context.Context, _ *pb.HandoverRequest) (*pb.HandoverResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, handoverMax)
	defer cancel()
	preparing, done := context.WithTimeout(ctx, prepareMax)
	defer done()
	n.mu.Lock()
	role := n.role
	n.mu.Unlock()
	if role != pb.PairRole_PAIR_ROLE_ACTIVE {
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active: ask the other one")
	}
	if err := n.prepared(preparing); err != nil {
		return nil, err
	}
	left := make(chan time.Time, 1)
	select {
	case n.handover <- left:
	case <-ctx.Done():
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active")
	}
	var began time.Time
	select {
	case began = <-left:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	for ; ctx.Err() == nil; sleep.For(ctx, time.Millisecond) {
		if n.partnerTakes(ctx) {
			return &pb.HandoverResponse{Milliseconds: float64(time.Since(began).Microseconds()) / 1000}, nil
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// prepareMax is how long a handover waits for shards and standby to catch up with what was published when it began.
const prepareMax = 5 * time.Second

// prepared blocks until the partner could take over at once and without loss. Trading continues meanwhile. If the
// shards accept no records, it fails, and there is no handover.
func (n *Node) prepared(ctx context.Context) error {
	n.mu.Lock()
	x := n.active
	n.mu.Unlock()
	if x == nil {
		return status.Error(codes.FailedPrecondition, "this exchange does not take requests yet")
	}
	published := x.Published()
	for first := true; ; first = false {
		answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE)
		switch {
		case ctx.Err() != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange is too far behind: wait until it has caught up")
		case err != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange does not answer: %v", err)
		case answer.Role != pb.PairRole_PAIR_ROLE_STANDBY:
			return status.Error(codes.FailedPrecondition, "the other exchange does not stand by yet")
		case first:
			if err := n.stored(ctx, x, published); err != nil {
				return status.Errorf(codes.FailedPrecondition, "this exchange stays active, because the shards do not accept its records: %v", err)
			}
		}
		if answer.GlobalSeq >= published {
			return nil
		}
		sleep.For(ctx, 5*time.Millisecond)
	}
}

// stored waits until the shards have the records up to published. It also checks that all of them accept records now,
// because an idle one got its records long ago.
func (n *Node) stored(ctx context.Context, x *exchange.Exchange, published uint64) error {
	if err := x.WaitDurable(ctx, published); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter+prepareMax/2) // awaitSuccessor then asks the partner again
	defer cancel()
	// Like a shard that is down, a full one is waited for: its leadership may move to a member with room.
	for full := error(nil); ; n.pause(ctx) {
		switch err := x.Writable(ctx); {
		case err == nil:
			return x.Writes(ctx)
		case ctx.Err() != nil || !errors.Is(err, rpcerr.ErrDiskFull):
			return cmp.Or(full, err)
		default:
			full = err
		}
	}
}

// partnerTakes reports whether the partner accepts requests.
func (n *Node) partnerTakes(ctx context.Context) bool {
	answer, err := grpc_health_v1.NewHealthClient(n.conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: server.ActiveService})
	return err == nil && answer.Status == grpc_health_v1.HealthCheckResponse_SERVING
}

// Undelivered is exchange.Exchange.Undelivered for the exchange that was active when Run ended. Call it after Run.
func (n *Node) Undelivered() error { return n.undelivered }

// Close ends the connection to the partner.
func (n *Node) Close() error { return n.conn.Close() }

// Heartbeat answers the partner with this exchange's role. A standby that answers an active partner promises
// not to take over for TakeoverAfter.
func (n *Node) Heartbeat(_ context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	switch {
	case r.Cluster != n.config.Cluster:
		return nil, status.Errorf(codes.FailedPrecondition, "this is an exchange of cluster %q, not %q", n.config.Cluster, r.Cluster)
	case r.TakeoverAfter != int64(n.config.TakeoverAfter):
		return nil, status.Errorf(codes.FailedPrecondition, "this exchange takes over after %v, not %v: set the same on both", n.config.TakeoverAfter, time.Duration(r.TakeoverAfter))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	out := &pb.HeartbeatResponse{Role: n.role, Priority: n.priority}
	if n.standby != nil {
		out.GlobalSeq = n.standby.Published()
	}
	if n.role == pb.PairRole_PAIR_ROLE_STANDBY {
		switch r.Role {
		case pb.PairRole_PAIR_ROLE_ACTIVE:
			n.confirmed, n.away, n.left, n.known = time.Now(), false, false, true
			n.backlog, n.wait, n.durable = r.BacklogThrough, backlogWait{}, cmp.Or(r.DurableThrough, n.durable)
			n.lacksSince = time.Time{}
		case pb.PairRole_PAIR_ROLE_LEAVING:
			n.confirmed, n.away, n.left = time.Now(), true, true // no exchange accepts requests from now on
			n.backlog, n.wait, n.durable = r.BacklogThrough, backlogWait{}, cmp.Or(r.DurableThrough, n.durable)
			n.lacksSince = time.Time{}
		case pb.PairRole_PAIR_ROLE_STARTING:
			n.away = r.Priority>>priorityRandomBits == 0 // a partner with an outbox resumes from it
		}
		if n.away {
			signal(n.hurry)
		}
	}
	return out, nil
}

// signal sends to a channel of capacity one, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// ask sends the partner a heartbeat with this exchange's role, and returns the partner's.
func (n *Node) ask(ctx context.Context, role pb.PairRole) (*pb.HeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
	defer cancel()
	answer, err := n.partner.Heartbeat(ctx, n.request(role))
	n.noteRejected(err)
	return answer, err
}

func (n *Node) request(role pb.PairRole) *pb.HeartbeatRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &pb.HeartbeatRequest{
		Cluster: n.config.Cluster, Role: role, Priority: n.priority, TakeoverAfter: int64(n.config.TakeoverAfter), BacklogThrough: n.backlog, DurableThrough: n.durable,
	}
}

// noteRejected logs once that the partner refuses this exchange, if the error of a heartbeat says so.
func (n *Node) noteRejected(err error) {
	if refused := status.Code(err) == codes.FailedPrecondition; refused != n.refused.Swap(refused) && refused {
		n.log.Error("the other exchange rejects this one as its partner", "because", status.Convert(err).Message())
	}
}

func (n *Node) become(role pb.PairRole, s *exchange.Standby) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.take(role)
	n.backlog, n.durable, n.pendingDurable = 0, 0, 0
	n.standby, n.confirmed, n.known, n.away, n.left = s, time.Now(), false, false, false
}

// take sets the role. The caller holds mu.
func (n *Node) take(role pb.PairRole) {
	n.role = role
	if role == pb.PairRole_PAIR_ROLE_ACTIVE {
		signal(n.acts)
	}
}

// Run runs the exchange on host until ctx ends or a fatal error. It sets Lease, Yield, Leave and FetchCheckpoint of c.
func (n *Node) Run(ctx context.Context, c exchange.Config, host Host) error {
	defer close(n.ended)
	if err := checkMovable(c.OutboxDir); err != nil {
		return err
	}
	c.FetchCheckpoint = n.fetch
	n.base, n.host = c, host
	dir := exchange.CheckpointDir(c)
	n.checkpoints.Store(&dir)
	running, cancel := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx; see awaitSuccessor
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	background.Go(func() { n.sendHeartbeats(running) })
	background.Go(func() { n.names.Run(running) })
	last, err := exchange.LastIncarnation(c)
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.priority = last<<priorityRandomBits | uint64(rand.Uint32())
	n.mu.Unlock()
	first := n.awaitTurn(ctx)
	for ctx.Err() == nil {
		var x *exchange.Exchange
		var err error
		opening := first
		if first {
			x, err = n.open(ctx)
		} else {
			x, err = n.standBy(ctx)
		}
		first = false
		if err == nil {
			err = n.trade(ctx, x)
		}
		switch {
		case ctx.Err() != nil && err == nil:
			return nil
		case errors.Is(err, errHandover):
		case opening && x == nil && errors.Is(err, exchange.ErrShards):
			// The partner takes over if it reaches the shards. Otherwise nobody has taken over, and this exchange's
			// outbox is still valid.
			n.log.Warn("this exchange can not start yet", "because", err)
			n.become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			sleep.For(ctx, 2*n.config.TakeoverAfter)
			first = n.awaitTurn(ctx)
		case errors.Is(err, errSuperseded) || errors.Is(err, subscriber.ErrFenced) || errors.Is(err, exchange.ErrShards):
			if errors.Is(err, subscriber.ErrFenced) {
				n.noteFenced()
			}
			n.log.Warn("this exchange stands by", "because", err)
		case err != nil:
			return err
		}
	}
	return nil
}

const (
	// priorityRandomBits are the random bits of a priority.
	priorityRandomBits = 32
	// patience is how long a starting exchange waits for its partner's answer, in multiples of TakeoverAfter. Taking
	// over from a partner that is merely slow would interrupt trading.
	patience = 8
)

// awaitTurn is startsActive, but an exchange with an outbox stands by only once the partner takes requests, or has
// taken over and now fails to reach the shards. A standby gives up its outbox, and the partner's start may fail for lack
// of records that only this outbox has.
func (n *Node) awaitTurn(ctx context.Context) (active bool) {
	opening := uint64(0) // the priority of the partner's process that was seen active
	for ; !n.startsActive(ctx, n.priority); n.pause(ctx) {
		asking, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
		yields := n.priority>>priorityRandomBits == 0 || n.partnerTakes(asking)
		if cancel(); yields {
			return false
		}
		switch answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STARTING); {
		case err != nil:
		case answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE:
			opening = answer.Priority
		case answer.Role == pb.PairRole_PAIR_ROLE_STARTING && answer.Priority == opening && opening > n.priority:
			// Any other failure ends the process, and the next has another priority.
			if yes, err := exchange.Succeeded(ctx, n.base); yes && err == nil {
				return false
			}
		}
	}
	return true
}

// startsActive reports whether this exchange should start as the active one. It does if the partner does not answer, if
// it was active before and the partner has not taken over, or if both are starting and it has the higher priority.
func (n *Node) startsActive(ctx context.Context, priority uint64) bool {
	for end := time.Now().Add(patience * n.config.TakeoverAfter); time.Now().Before(end) && ctx.Err() == nil; n.pause(ctx) {
		answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STARTING)
		switch {
		case n.partnerIsActive(ctx, err):
			return false
		case err != nil || answer.Priority == 0: // the partner is not up yet
		case answer.Role == pb.PairRole_PAIR_ROLE_STANDBY:
			return priority>>priorityRandomBits > 0
		default:
			return answer.Role == pb.PairRole_PAIR_ROLE_STARTING && answer.Priority < priority
		}
	}
	return true
}

// partnerIsActive reports whether a partner that answered with err is active and must not be interrupted. Such a
// partner runs alone, or with different settings. This exchange takes over when it stops.
func (n *Node) partnerIsActive(ctx context.Context, err error) bool {
	switch status.Code(err) {
	case codes.Unimplemented:
		return true
	case codes.FailedPrecondition:
		ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
		defer cancel()
		return n.partnerTakes(ctx)
	}
	return false
}

func (n *Node) pause(ctx context.Context) { sleep.For(ctx, n.config.TakeoverAfter/10) }

// settings returns the configuration for an exchange that accepts requests only under its lease, and only after the
// partner's lease has expired. confirmed is when this exchange last extended the partner's lease. left means that the
// partner has given it up.
func (n *Node) settings(confirmed time.Time, left bool) exchange.Config {
	c := n.base
	c.Lease = &n.lease
	c.Leave = func(backlog uint64) {
		n.lease.End()
		if n.failed.Load() {
			return
		}
		n.mu.Lock()
		n.role, n.backlog = pb.PairRole_PAIR_ROLE_LEAVING, backlog
		n.mu.Unlock()
		ctx, cancel := context.WithTimeout(context.Background(), n.config.TakeoverAfter/2)
		defer cancel()
		if _, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_LEAVING); err != nil {
			n.log.Warn("asking the other exchange to take over failed", "error", err)
			return
		}
		// Let waiting requests be forwarded before this exchange writes its checkpoint and disconnects its clients.
		for sleep.For(ctx, 10*time.Millisecond) {
			if n.partnerTakes(ctx) {
				return
			}
		}
	}
	c.Yield = func(ctx context.Context, fenced time.Time) error {
		if left && fenced.Sub(confirmed) < n.config.TakeoverAfter { // after that, the partner may have restarted unnoticed
			return nil
		}
		until := fenced.Add(n.config.TakeoverAfter / 3 * 21 / 20) // the shards may have extended the lease until then
		if by := confirmed.Add(n.config.TakeoverAfter * 21 / 20); by.After(until) {
			until = by
		}
		wait := time.NewTimer(time.Until(until))
		defer wait.Stop()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-wait.C:
			return nil
		}
	}
	return c
}

// open starts the exchange from its own outbox and checkpoints. If another exchange has written since, the error wraps
// errSuperseded. It never discards its own records because the shards have lost some.
func (n *Node) open(ctx context.Context) (*exchange.Exchange, error) {
	n.become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	fresh := exchange.Unused(n.base) && !n.base.Init
	if fresh {
		// After a power failure the partner may come up while the shards are awaited. Its outbox may hold the only copy
		// of records, so it goes first.
		if err := exchange.ReachShards(ctx, n.settings(time.Time{}, false)); err != nil {
			return nil, err
		}
		if answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE); err == nil && answer.Priority>>priorityRandomBits > 0 &&
			answer.Role != pb.PairRole_PAIR_ROLE_STANDBY {
			return nil, fmt.Errorf("%w: only the other exchange has an outbox", errSuperseded)
		}
	}
	x, err := exchange.Open(ctx, n.settings(time.Time{}, false))
	if errors.Is(err, exchange.ErrDiverged) {
		if other, askErr := exchange.Succeeded(ctx, n.base); other && askErr == nil {
			err = fmt.Errorf("%w: %w", errSuperseded, err)
		}
	}
	if err != nil && fresh { // an outbox that never traded must not outrank the partner's at the next start
		if _, retireErr := exchange.Retire(ctx, n.base); retireErr != nil {
			n.log.Warn("the unused outbox stays", "error", retireErr)
		}
	}
	return x, err
}

// retire sets this exchange's old outbox aside, and reports the records that are lost with it.
func (n *Node) retire(ctx context.Context) error {
	lost, err := exchange.Retire(ctx, n.base)
	n.lost.Add(lost.Records)
	if lost.Records > 0 {
		n.log.Error("records were lost when the other exchange took over", "records", lost.Records, "orders", lost.Orders, "client_order_ids", lost.Sample, "money", lost.Money, "kept", lost.Kept)
	}
	return err
}

// standBy follows the active exchange until it falls silent, and then takes over.
func (n *Node) standBy(ctx context.Context) (*exchange.Exchange, error) {
	n.become(pb.PairRole_PAIR_ROLE_STARTING, nil)
	for logged := ""; ; {
		err := n.retire(ctx)
		if err == nil {
			break
		}
		if !errors.Is(err, exchange.ErrShards) && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			n.log.Warn("the old outbox cannot be set aside yet", "error", err)
		}
		if n.pause(ctx); ctx.Err() != nil {
			return nil, nil
		}
	}
	s, err := exchange.Follow(ctx, n.settings(time.Time{}, false))
	if err != nil {
		return nil, err
	}
	n.become(pb.PairRole_PAIR_ROLE_STANDBY, s)
	if err := n.host.StandBy(s); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if n.config.OnStandby != nil {
		n.config.OnStandby(s)
	}
	for {
		select {
		case <-ctx.Done():
			return nil, s.Close()
		case <-s.Failed():
			return nil, errors.Join(s.Err(), s.Close())
		case <-n.hurry:
		case <-time.After(n.sleepFor()):
		}
		if !n.heard() {
			// The partner may run alone, or not know this exchange's address yet.
			answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STANDBY)
			if n.partnerIsActive(ctx, err) || err == nil && answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE {
				n.postpone()
				sleep.For(ctx, n.config.TakeoverAfter/6)
				continue
			}
		}
		if !n.silent() || !n.reachesShards(ctx, s) || n.awaitsBacklog(s.Published()) || n.lacksDurable(s.Published()) {
			// A takeover needs the shards. Meanwhile the old active exchange may come back, and continue with records
			// that only it has.
			continue
		}
		confirmed, left, yes := n.activateIfSilent()
		if !yes {
			continue
		}
		began := time.Now()
		n.log.Warn("taking over", "left", left, "silence", time.Since(confirmed))
		n.base.Shards = s.Shards() // the shards may have new instruments and members
		taking, cancel := context.WithCancel(context.WithoutCancel(ctx))
		forget := context.AfterFunc(ctx, func() { time.AfterFunc(takeoverGrace, cancel) })
		x, err := s.TakeOver(taking, n.settings(confirmed, left))
		forget()
		cancel()
		if err == nil {
			n.lease.Extend(began.Add(n.config.TakeoverAfter / 3)) // opening the streams proves that nobody has fenced this exchange
			n.takeover.Store(int64(time.Since(confirmed)))
			n.log.Warn("taken over", "took", time.Since(began), "global_seq", x.Recovery().GlobalSeq)
		} else if !errors.Is(err, exchange.ErrDiverged) && !errors.Is(err, exchange.ErrConfig) && !errors.Is(err, exchange.ErrTerms) {
			err = fmt.Errorf("%w: %w", exchange.ErrShards, err) // such as a connection that broke: try again
		}
		return x, err
	}
}

// takeoverGrace is how long a takeover may go on after the node was told to stop. One that ends halfway can leave
// streams that end unevenly, and a later start would refuse to cut them.
const takeoverGrace = 5 * time.Second

// reachesShards reports whether the standby could fence all shards. If it fenced only some, the other exchange would
// stop and give up its backlog, and this one could not start.
func (n *Node) reachesShards(ctx context.Context, s *exchange.Standby) bool {
	reaching, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/20)
	defer cancel()
	if !s.Reaches(reaching, n.config.TakeoverAfter) {
		return false
	}
	asking, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter+prepareMax/2)
	defer cancel()
	asked := time.Now()
	err := s.Writable(asking)
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case err == nil:
		n.wait.waited += time.Since(asked) // see awaitsBacklog
	case ctx.Err() == nil && time.Since(n.unwritable) > time.Minute:
		n.unwritable = time.Now()
		n.log.Error("the other exchange is silent, but this one cannot take over", "because", err)
	}
	return err == nil
}

// silent reports whether the active exchange has left, or has been silent for too long. The standby itself may have
// been frozen, so it must have been awake for longer than the longest heartbeat interval.
func (n *Node) silent() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.noticedSilence() && n.untilDue() <= 0 {
		n.noticed = time.Now()
	}
	return n.silentLocked()
}

func (n *Node) silentLocked() bool { return n.away || n.noticedSilence() && n.untilDue() <= 0 }

// noticedSilence reports whether the standby has noticed the present silence. The caller holds mu.
func (n *Node) noticedSilence() bool { return n.noticed.After(n.confirmed) }

// untilDue returns the time until the standby must notice the silence or, if it has, until it may take over. The caller
// holds mu.
func (n *Node) untilDue() time.Duration {
	listen := n.idleInterval() + n.config.TakeoverAfter/20
	if n.noticedSilence() {
		return listen - time.Since(n.noticed)
	}
	return n.silenceMax() - listen - time.Since(n.confirmed)
}

// postpone restarts the count of the active exchange's silence.
func (n *Node) postpone() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.confirmed, n.left = time.Now(), false
}

// heard reports whether this standby has had a heartbeat from an active partner.
func (n *Node) heard() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known
}

const (
	// fencedMax caps the doublings of the takeover delay, which doubles each time the exchange is fenced.
	fencedMax = 3
	// fencedFor is how long the longer delay lasts.
	fencedFor = 2 * time.Minute
)

// noteFenced records that the partner took over while this exchange was running.
func (n *Node) noteFenced() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.fencedAt) > fencedFor {
		n.fenced = 0
	}
	n.fenced, n.fencedAt = min(n.fenced+1, fencedMax), time.Now()
}

// silenceMax returns how long the active exchange may be silent. The caller holds mu.
func (n *Node) silenceMax() time.Duration {
	after := n.config.TakeoverAfter * 21 / 20
	if time.Since(n.fencedAt) > fencedFor {
		return after
	}
	return after << n.fenced
}

// sleepFor returns how long a standby can sleep unless it is called. It polls while the active exchange is away,
// overdue or not yet heard from.
func (n *Node) sleepFor() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	often := n.sleepMin()
	if !n.known || n.away {
		return often
	}
	return min(max(n.untilDue(), often), n.config.TakeoverAfter)
}

func (n *Node) sleepMin() time.Duration { return n.config.TakeoverAfter / 20 }

// activateIfSilent makes this exchange the active one if the partner is silent. From then on it extends no lease of the
// partner. confirmed is when it last did, and left means that the partner has given up its lease.
func (n *Node) activateIfSilent() (confirmed time.Time, left, yes bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.silentLocked() {
		return n.confirmed, false, false
	}
	n.take(pb.PairRole_PAIR_ROLE_ACTIVE)
	n.backlog, n.durable, n.pendingDurable = 0, 0, 0
	return n.confirmed, n.left, true
}

// trade serves requests until ctx ends, which is not an error, or until the exchange fails or hands over.
func (n *Node) trade(ctx context.Context, x *exchange.Exchange) error {
	if x == nil {
		return nil
	}
	n.become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	n.use(x)
	var err error
	if n.lease.Left() < n.config.TakeoverAfter/5 {
		err = n.renewLease(ctx, x)
	}
	if err == nil {
		x.Router().ActivateElected() // before any request; x had no lease when it started
		err = n.host.Start(x)
	}
	if err == nil && n.config.OnActive != nil {
		n.config.OnActive(x)
	}
	n.scheduleRenewal(n.interval())
	for err == nil && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-x.Failed():
			err = x.Err()
		case left := <-n.handover:
			left <- time.Now()
			err = errHandover
		case <-n.unsure.C:
			err = n.renewLease(ctx, x)
			n.scheduleRenewal(n.interval())
		}
	}
	if err == nil {
		err = n.awaitSuccessor(x)
	}
	n.failed.Store(err != nil && !errors.Is(err, errHandover))
	n.use(nil)
	closed, closeErr := x.Close()
	if ctx.Err() != nil {
		n.undelivered = x.Undelivered()
	}
	n.base.Shards = x.Client().CurrentMap() // the shards may have new instruments and members
	n.log.Info("stopped", "global_seq", closed.State.GlobalSeq, "everything_delivered", closed.Drained)
	return errors.Join(err, closeErr)
}

// awaitSuccessor keeps an exchange trading after it was told to stop, until the partner could take over at once and
// without loss. While the shards accept no records, the partner could not start, and nobody would trade. It gives up
// after exchange.Config.CloseWait, or after TakeoverAfter if there is no standby.
func (n *Node) awaitSuccessor(x *exchange.Exchange) error {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(n.base.CloseWait, exchange.DefaultCloseWait))
	defer cancel()
	ready := make(chan struct{})
	go func() {
		defer close(ready)
		for alone := time.Now(); ; n.pause(ctx) {
			asked := time.Now()
			err := n.prepared(ctx)
			if time.Since(asked) > n.config.TakeoverAfter { // the partner answered until just now
				alone = time.Now()
			}
			if err == nil || ctx.Err() != nil || time.Since(alone) > n.config.TakeoverAfter {
				return
			}
		}
	}()
	for {
		select {
		case <-ready:
			return nil
		case <-x.Failed():
			return x.Err()
		case <-time.After(n.config.TakeoverAfter / 12):
			if err := n.renewLease(ctx, x); err != nil {
				return err
			}
		}
	}
}

// scheduleRenewal runs renewLease when the lease is two heartbeat intervals old. By then a heartbeat is overdue, and a
// third of TakeoverAfter or more is left to ask the shards.
func (n *Node) scheduleRenewal(interval time.Duration) {
	n.unsure.Reset(max(n.lease.Left()-n.config.TakeoverAfter+2*interval, n.config.TakeoverAfter/12))
}

// renewLease extends the lease through the shards, unless the standby has done so lately. It fails if another exchange has
// taken over.
func (n *Node) renewLease(ctx context.Context, x *exchange.Exchange) error {
	if n.lease.Left() > n.config.TakeoverAfter*2/3 {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
	defer cancel()
	asked := time.Now()
	err := x.Writes(asking)
	switch {
	case err == nil:
		n.lease.Extend(asked.Add(n.config.TakeoverAfter / 3))
	case errors.Is(err, subscriber.ErrFenced):
		n.lease.End()
		return err
	case !n.lease.Holds() && ctx.Err() == nil:
		n.log.Error("requests are rejected: neither the standby nor the shards answer", "error", err)
	}
	return nil
}

// use sets the active exchange. Call it with nil before closing that exchange.
func (n *Node) use(x *exchange.Exchange) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.active = x
}

// published returns the active exchange's last global sequence number. It does not take the router's lock, because a
// settlement can take longer than TakeoverAfter, and heartbeats must go on meanwhile.
func (n *Node) published() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.active == nil {
		return 0
	}
	return n.active.Published()
}
