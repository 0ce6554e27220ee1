// Package pair runs one of the two exchanges of a cluster. The active exchange accepts requests. The standby follows
// it, and takes over when it falls silent.
//
// Both are never active at once, and a standby does not give up records that were undelivered for more than a second
// unless a person says so. Package internal/pairrules has these rules and the reasons. A Node gives it events, and
// carries out its actions.
package pair

import (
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
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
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
	// Displace lets the pair's first start fence a live exchange that is not of this pair. Otherwise it waits.
	Displace bool
	// OnActive, if set, is called whenever this exchange becomes active, and OnStandby whenever it becomes the standby.
	OnActive  func(*exchange.Exchange)
	OnStandby func(*exchange.Standby)
	Log       *slog.Logger // default: nothing is logged
}

// Node is one of the two exchanges.
type Node struct {
	pb.UnimplementedPairServer
	pb.UnimplementedTakeoverServer
	config  Config
	log     *slog.Logger
	host    Host            // set by Run
	base    exchange.Config // set by Run, without Lease and Yield
	conn    *grpc.ClientConn
	partner pb.PairClient
	names   *hosts.Book // caches the partner's address in case DNS fails
	lease   router.Lease
	lineage lineage
	process uint64 // see pb.HeartbeatRequest
	known   acquaintance
	quit    context.CancelCauseFunc // ends Run, which sets it

	mu      sync.Mutex
	rules   *pairrules.Machine
	standby *exchange.Standby
	active  *exchange.Exchange // until it leaves

	owed        atomic.Uint64 // for keepOwed
	owedChanged chan struct{}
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
		config: c, log: c.Log, names: hosts.New(nil, nil), rules: pairrules.New(c.TakeoverAfter), process: max(rand.Uint64(), 1),
		handover: make(chan chan<- time.Time), owedChanged: make(chan struct{}, 1),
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

// partnerTakes reports whether the partner accepts requests.
func (n *Node) partnerTakes(ctx context.Context) bool {
	answer, err := grpc_health_v1.NewHealthClient(n.conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: server.ActiveService})
	return err == nil && answer.Status == grpc_health_v1.HealthCheckResponse_SERVING
}

// Undelivered is exchange.Exchange.Undelivered for the exchange that was active when Run ended. Call it after Run.
func (n *Node) Undelivered() error { return n.undelivered }

// Close ends the connection to the partner.
func (n *Node) Close() error { return n.conn.Close() }

// signal sends to a channel of capacity one, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (n *Node) step(e pairrules.Event) pairrules.Action {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stepLocked(e)
}

// stepLocked applies an event, and carries out the actions that do not block. It returns the remaining one, or nil.
func (n *Node) stepLocked(e pairrules.Event) (rest pairrules.Action) {
	before := n.rules.Role()
	for _, action := range n.rules.Step(e, time.Now()) {
		switch a := action.(type) {
		case pairrules.ExtendLease:
			n.lease.Extend(a.Until)
		case pairrules.EndLease:
			n.lease.End()
		case pairrules.Wake:
			signal(n.hurry)
		case pairrules.Remember:
			n.owed.Store(a.Owed)
			signal(n.owedChanged)
		default:
			rest = a
		}
	}
	if before != pairrules.Active && n.rules.Role() == pairrules.Active {
		signal(n.acts)
	}
	return rest
}

// locked returns the result of a query that needs mu.
func locked[T any](n *Node, query func() T) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return query()
}

func (n *Node) isActive() bool { return locked(n, n.rules.Role) == pairrules.Active }

func (n *Node) become(role pb.PairRole, s *exchange.Standby) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.standby = s
	n.stepLocked(pairrules.Become{Role: pairrules.Role(role)})
}

// Run runs the exchange on host until ctx ends or a fatal error. It sets Lease, Yield, Leave, FetchCheckpoint,
// MayDisplace, OnFence and PartnerKnowsJournal of c.
func (n *Node) Run(ctx context.Context, c exchange.Config, host Host) error {
	defer close(n.ended)
	if err := checkMovable(c.OutboxDir); err != nil {
		return err
	}
	c.FetchCheckpoint, c.PartnerKnowsJournal = n.fetch, n.partnerKnowsJournal
	c.MayDisplace, c.OnFence = n.mayDisplace, n.lineage.fenced
	n.base, n.host = c, host
	ctx, n.quit = context.WithCancelCause(ctx)
	defer n.quit(nil)
	dir := exchange.CheckpointDir(c)
	n.checkpoints.Store(&dir)
	running, cancel := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx; see awaitSuccessor
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	background.Go(func() { n.sendHeartbeats(running) })
	background.Go(func() { n.names.Run(running) })
	if err := n.readDisk(); err != nil {
		return err
	}
	background.Go(func() { n.keepOwed(running) })
	err := n.alternate(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, errThird) {
		return cause
	}
	return err
}

// alternate takes one role after the other.
func (n *Node) alternate(ctx context.Context) error {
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
		case n.mustDeliver(ctx, x, err):
			n.log.Warn("this exchange starts again", "because", x.Undelivered())
			n.become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			if err := n.readDisk(); err != nil {
				return err
			}
			first = n.awaitTurn(ctx)
		case errors.Is(err, exchange.ErrOccupied):
			n.become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			n.awaitStranger(ctx, err)
			first = opening && n.awaitTurn(ctx)
		case errors.Is(err, errHandover):
		case opening && x == nil && errors.Is(err, exchange.ErrShards):
			// The partner takes over if it reaches the shards. Otherwise nobody has taken over, and this exchange's
			// outbox is still valid.
			n.log.Warn("this exchange can not start yet", "because", err)
			n.become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			sleep.For(ctx, 2*n.config.TakeoverAfter)
			first = n.awaitTurn(ctx)
		case errors.Is(err, errSuperseded) || errors.Is(err, errOwed) || errors.Is(err, subscriber.ErrFenced) || errors.Is(err, exchange.ErrShards):
			if errors.Is(err, subscriber.ErrFenced) {
				n.step(pairrules.Fenced{})
			}
			n.log.Warn("this exchange stands by", "because", err)
		case err != nil:
			return err
		}
	}
	return nil
}

// readDisk tells the rules what an earlier run has left.
func (n *Node) readDisk() error {
	last, err := exchange.LastIncarnation(n.base)
	if err != nil {
		return err
	}
	owed, err := readOwed(n.base.OutboxDir)
	if err == nil {
		n.step(pairrules.Start{Incarnation: last, Random: max(rand.Uint32(), 1), Owed: owed})
	}
	return err
}

// awaitTurn is startsActive, but an exchange with an outbox stands by only once the partner takes requests, or has
// taken over and now fails to reach the shards. A standby gives up its outbox, and the partner's start may fail for lack
// of records that only this outbox has.
func (n *Node) awaitTurn(ctx context.Context) (active bool) {
	priority := n.request(pb.PairRole_PAIR_ROLE_STARTING).Priority
	opening := uint64(0) // the priority of the partner's process that was seen active
	for ; !n.startsActive(ctx); n.pause(ctx) {
		asking, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
		yields := !pairrules.HasOutbox(priority) || n.partnerTakes(asking)
		if cancel(); yields {
			return false
		}
		switch answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STARTING); {
		case err != nil:
		case answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE:
			opening = answer.Priority
		case answer.Role == pb.PairRole_PAIR_ROLE_STARTING && answer.Priority == opening && opening > priority:
			// Any other failure ends the process, and the next has another priority.
			if yes, err := exchange.Succeeded(ctx, n.base); yes && err == nil {
				return false
			}
		}
	}
	return true
}

// startsActive asks the partner whether this exchange should start as the active one. It does if there is no answer.
func (n *Node) startsActive(ctx context.Context) bool {
	for end := time.Now().Add(n.rules.Patience()); time.Now().Before(end) && ctx.Err() == nil; n.pause(ctx) {
		answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STARTING)
		if n.partnerIsActive(ctx, err) {
			return false
		}
		n.mu.Lock()
		active, decided := n.rules.StartsActive(answerOf(answer))
		n.mu.Unlock()
		if decided {
			return active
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
// partner's lease has expired.
func (n *Node) settings(wait pairrules.Wait) exchange.Config {
	c := n.base
	c.Lease, c.Leave = &n.lease, func(uint64) { n.leave() }
	c.Yield = func(ctx context.Context, fenced time.Time) error {
		if left := time.Until(wait.Until(n.rules.Timing, fenced, n.incarnation())); left > 0 && !sleep.For(ctx, left) {
			return ctx.Err()
		}
		return nil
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
		if err := exchange.ReachShards(ctx, n.settings(pairrules.Wait{})); err != nil {
			return nil, err
		}
		if answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE); err == nil && pairrules.HasOutbox(answer.Priority) &&
			answer.Role != pb.PairRole_PAIR_ROLE_STANDBY {
			return nil, fmt.Errorf("%w: only the other exchange has an outbox", errSuperseded)
		}
	}
	if err := n.checkOwed(ctx); err != nil {
		return nil, err
	}
	x, err := exchange.Open(ctx, n.settings(pairrules.Wait{}))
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

// incarnation returns the incarnation with which this exchange has last fenced, or 0.
func (n *Node) incarnation() uint64 {
	last, _ := exchange.LastIncarnation(n.base) // without it, a handover waits out the lease
	return last
}

// trade serves requests until ctx ends, which is not an error, or until the exchange fails or hands over.
func (n *Node) trade(ctx context.Context, x *exchange.Exchange) error {
	if x == nil {
		return nil
	}
	n.step(pairrules.Opened{Inherited: x.Recovery().Outbox.Published, Incarnation: n.incarnation()})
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
	n.scheduleRenewal(n.rules.Interval())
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
			n.scheduleRenewal(n.rules.Interval())
		}
	}
	if err == nil {
		err = n.awaitSuccessor(x)
	}
	n.failed.Store(err != nil && !errors.Is(err, errHandover))
	closed, closeErr := x.Close() // calls leave
	if ctx.Err() != nil {
		n.undelivered = x.Undelivered()
	}
	n.base.Shards = x.Client().CurrentMap() // the shards may have new instruments and members
	n.log.Info("stopped", "global_seq", closed.State.GlobalSeq, "everything_delivered", closed.Drained)
	return errors.Join(err, closeErr)
}

// scheduleRenewal sets when renewLease runs next, given the time between heartbeats.
func (n *Node) scheduleRenewal(interval time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.unsure.Reset(n.rules.RenewIn(interval, time.Now()))
}

// renewLease extends the lease through the shards, unless the standby has done so lately. It fails if another exchange has
// taken over.
func (n *Node) renewLease(ctx context.Context, x *exchange.Exchange) error {
	n.mu.Lock()
	ask, due := n.stepLocked(pairrules.Renew{Position: n.position()}).(pairrules.AskStorage)
	n.mu.Unlock()
	if !due {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, n.rules.StorageLease())
	defer cancel()
	asked := time.Now()
	var err error
	if ask.Note > 0 {
		err = x.NoteOverdue(asking, ask.Note)
	}
	if err == nil {
		err = x.Writes(asking)
	}
	switch {
	case err == nil:
		n.step(pairrules.Confirmed{Asked: asked})
	case errors.Is(err, subscriber.ErrFenced):
		n.lease.End()
		return err
	case !n.lease.Holds() && ctx.Err() == nil:
		n.log.Error("requests are rejected: neither the standby nor the shards answer", "error", err)
	}
	return nil
}

// use sets the active exchange. Call it with nil before that exchange closes its outbox.
func (n *Node) use(x *exchange.Exchange) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.active, n.standby = x, nil
}

// position returns how far the active exchange is. The caller holds mu. It does not take the router's lock, because a
// settlement can take longer than TakeoverAfter, and heartbeats must go on meanwhile.
func (n *Node) position() pairrules.Position {
	if n.active == nil {
		return pairrules.Position{}
	}
	return pairrules.Position{Published: n.active.Published(), Durable: n.active.Durable()}
}
