package connect

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/connectivity"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	steeringName = "countinghouse_active_exchange"
	// preferMax is how long calls wait for the active exchange to be found, once another one has answered.
	preferMax = 250 * time.Millisecond
	// redialsMax is how often a single address is dialed again in that time. Each connection may reach either exchange.
	redialsMax = 7
	// holdMax is how long new sessions wait for an active exchange after a change of roles. It is longer than a handover.
	holdMax = 500 * time.Millisecond
	// seekPauseMax is the longest pause between two searches of a client that is connected to a standby.
	seekPauseMax = 15 * time.Second
)

func init() { balancer.Register(steeringBuilder{}) }

type steeringBuilder struct{}

// Name implements balancer.Builder.
func (steeringBuilder) Name() string { return steeringName }

// Build implements balancer.Builder.
func (steeringBuilder) Build(conn balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	s := &steering{conn: conn, wanted: make(chan struct{}, 1)}
	s.alive, s.stop = context.WithCancel(context.Background())
	return s
}

// steering is a gRPC balancer that sends all new calls on one route: to the active exchange, if it finds one.
type steering struct {
	*exchanges
	conn   balancer.ClientConn
	alive  context.Context
	stop   context.CancelFunc
	wanted chan struct{} // signalled by a call while there is no route
	seen   newestBranch
}

// UpdateClientConnState implements balancer.Balancer.
func (s *steering) UpdateClientConnState(state balancer.ClientConnState) error {
	if s.exchanges == nil {
		s.exchanges = state.ResolverState.Attributes.Value(exchangesKey{}).(*exchanges)
		go s.run()
	}
	return nil
}

// ResolverError implements balancer.Balancer. A fixed list has no errors.
func (*steering) ResolverError(error) {}

// UpdateSubConnState implements balancer.Balancer. gRPC calls route.onState instead.
func (*steering) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}

// ExitIdle implements balancer.Balancer.
func (s *steering) ExitIdle() { signal(s.wanted) }

// Close implements balancer.Balancer.
func (s *steering) Close() { s.stop() }

// Pick implements balancer.Picker while the connection is idle.
func (s *steering) Pick(balancer.PickInfo) (balancer.PickResult, error) {
	s.ExitIdle()
	return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
}

func (s *steering) publish(state connectivity.State, picker balancer.Picker) {
	s.conn.UpdateState(balancer.State{ConnectivityState: state, Picker: picker})
}

func (s *steering) run() {
	for s.alive.Err() == nil {
		s.publish(connectivity.Connecting, base.NewErrPicker(balancer.ErrNoSubConnAvailable))
		for r := s.connect(); r != nil; r = s.successor(r) {
			s.publish(connectivity.Ready, r)
			go s.cutIfHung(r)
		}
		select {
		case <-s.wanted: // of a call that has had a route since
		default:
		}
		s.publish(connectivity.Idle, s)
		select {
		case <-s.wanted:
		case <-s.alive.Done():
		}
	}
}

// connect returns a route as soon as any exchange answers, or nil when the balancer is closed.
func (s *steering) connect() *route {
	for pause := reconnectMin; ; pause = min(2*pause, reconnectMax) {
		r, err := s.search(s.alive, s.addresses)
		if err == nil {
			return s.redial(r)
		}
		s.publish(connectivity.TransientFailure, base.NewErrPicker(err))
		if !sleep.For(s.alive, jittered(pause)) {
			return nil
		}
	}
}

// redial looks for the active exchange behind a single address before the first call, because a session stays where it
// began. It returns r, or closes it for a better route.
func (s *steering) redial(r *route) *route {
	ctx, cancel := context.WithTimeout(r.alive, preferMax)
	defer cancel()
	for i := 0; i < redialsMax && len(s.addresses) == 1 && !r.active.Load() && ctx.Err() == nil; i++ {
		if better := s.seek(ctx, s.addresses); better != nil {
			r.close(nil)
			return better
		}
	}
	return r
}

// successor waits until r's exchange is not active and another one is. It then retires r, and returns a route to the
// other. It returns nil if r breaks first.
func (s *steering) successor(r *route) (next *route) {
	for pause := reconnectMin; next == nil; {
		var again <-chan time.Time
		if !r.active.Load() {
			again = time.After(jittered(pause))
		}
		select {
		case <-r.alive.Done():
			return nil
		case <-r.changed:
			pause = reconnectMin
		case <-r.doubt:
			next = s.resolveDoubt(r)
		case <-again:
			next, pause = s.seek(r.alive, s.besides(r.address)), min(pause*3/2, seekPauseMax)
		}
	}
	r.retired.Store(true)
	return next
}

// resolveDoubt returns a new route to whichever exchange is active. If it finds none, it lets r take sessions again.
func (s *steering) resolveDoubt(r *route) *route {
	ctx, cancel := context.WithTimeout(r.alive, holdMax)
	defer cancel()
	for again := true; again; again = sleep.For(ctx, jittered(reconnectMin)) {
		if next := s.seek(ctx, s.addresses); next != nil {
			return next
		}
	}
	r.holds.Store(false)
	s.publish(connectivity.Ready, r)
	return nil
}

// besides returns the addresses that may lead to another exchange than address did.
func (x *exchanges) besides(address string) []string {
	if others := slices.DeleteFunc(slices.Clone(x.addresses), func(a string) bool { return a == address }); len(others) > 0 {
		return others
	}
	return x.addresses
}

// seek makes one attempt to reach an active exchange. It returns nil if there is none.
func (s *steering) seek(ctx context.Context, addresses []string) *route {
	r, err := s.search(ctx, addresses)
	if err == nil && !r.active.Load() {
		r.close(nil)
		return nil
	}
	return r
}

// search dials the addresses together. It returns a route to an active exchange, or else to the first that answers.
func (s *steering) search(ctx context.Context, addresses []string) (*route, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	routes, errs := make([]*route, len(addresses)), make([]error, len(addresses))
	var all sync.WaitGroup
	for i, address := range addresses {
		all.Go(func() {
			switch routes[i], errs[i] = s.open(ctx, address); {
			case errs[i] != nil:
			case routes[i].active.Load():
				cancel()
			default:
				time.AfterFunc(preferMax, cancel)
			}
		})
	}
	all.Wait()
	if routes = slices.DeleteFunc(routes, func(r *route) bool { return r == nil }); len(routes) == 0 {
		return nil, cmp.Or(cmp.Or(errs...), errors.New("no exchange to connect to: give at least one host:port"))
	}
	best := routes[max(0, slices.IndexFunc(routes, func(r *route) bool { return r.active.Load() }))]
	for _, r := range routes {
		if r != best {
			r.close(nil)
		}
	}
	return best, nil
}

// jittered keeps the clients of an exchange from dialing in step.
func jittered(d time.Duration) time.Duration { return d*4/5 + rand.N(d*2/5) }
