package connect

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// probeEvery is how often a route asks its exchange whether it is active. A subscription to the health service would
// hold up the exchange's stop, and would not show that it hangs.
const probeEvery = 250 * time.Millisecond

// A route is one connection to one exchange. It never reconnects, because its address may then lead to the other.
type route struct {
	address string
	seen    *newestBranch
	began   time.Time
	picked  balancer.PickResult
	alive   context.Context
	close   context.CancelCauseFunc // calls under way go on
	changed chan struct{}           // signalled after the first probe, and when active changes
	doubt   chan struct{}           // signalled when holds is set

	link    atomic.Pointer[link]
	heard   atomic.Int64 // when the link last brought bytes, in nanoseconds since began
	asked   atomic.Bool  // a probe is sent and not answered
	active  atomic.Bool
	calls   atomic.Int64 // under way
	holds   atomic.Bool  // new sessions wait, because the exchange has ended one, as it does when its role changes
	retired atomic.Bool  // it gets no new calls, and is watched until the last one ends
}

// open connects to an address and learns the exchange's role. ctx bounds only that.
func (s *steering) open(ctx context.Context, address string) (*route, error) {
	r := &route{address: address, seen: &s.seen, began: time.Now(), changed: make(chan struct{}, 1), doubt: make(chan struct{}, 1)}
	r.alive, r.close = context.WithCancelCause(s.alive)
	// ServerName is the host of each request. A gateway without certificates answers only to its own address.
	sub, err := s.conn.NewSubConn([]resolver.Address{{Addr: address, ServerName: address, Attributes: attributes.New(routeKey{}, r)}}, balancer.NewSubConnOptions{StateListener: r.onState}) //nolint:staticcheck // only more than one address is deprecated
	if err != nil {
		r.close(err)
		return nil, err
	}
	r.picked = balancer.PickResult{SubConn: sub, Done: func(balancer.DoneInfo) { r.calls.Add(-1) }}
	context.AfterFunc(r.alive, sub.Shutdown)
	sub.Connect()
	select {
	case <-r.changed:
	case <-r.alive.Done():
	case <-time.After(2 * connectMax):
		if !r.asked.Load() { // otherwise the exchange is only slow
			r.close(fmt.Errorf("%s does not answer", address))
		}
	case <-ctx.Done():
		r.close(ctx.Err())
	}
	if err := context.Cause(r.alive); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *route) onState(state balancer.SubConnState) {
	switch state.ConnectivityState {
	case connectivity.Connecting:
	case connectivity.Ready:
		r.picked.SubConn.GetOrBuildProducer(r)
	default:
		r.close(cmp.Or(state.ConnectionError, fmt.Errorf("%s has closed the connection", r.address)))
	}
}

// Build implements balancer.ProducerBuilder, which is gRPC's way to make calls on one particular connection.
func (r *route) Build(conn any) (balancer.Producer, func()) {
	go r.keepProbing(conn.(grpc.ClientConnInterface))
	return r, func() {}
}

func (r *route) keepProbing(conn grpc.ClientConnInterface) {
	for first := true; first || sleep.For(r.alive, probeEvery); first = false {
		if active := r.probe(conn); r.active.Swap(active) != active || first {
			signal(r.changed)
		}
		if r.retired.Load() && r.calls.Load() == 0 {
			r.close(nil)
		}
	}
}

func (r *route) probe(conn grpc.ClientConnInterface) (active bool) {
	ctx, cancel := context.WithCancel(r.alive)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{}, grpc_health_v1.Health_Check_FullMethodName)
	if err != nil || stream.SendMsg(&grpc_health_v1.HealthCheckRequest{Service: activeService}) != nil {
		return false
	}
	r.asked.Store(true)
	defer r.asked.Store(false)
	var state grpc_health_v1.HealthCheckResponse
	if stream.RecvMsg(&state) != nil {
		return false
	}
	for _, name := range stream.Trailer().Get(exchangepb.HistoryTrailer) {
		if err := r.seen.admit(r.address, name); err != nil {
			r.close(err)
			return false
		}
	}
	return state.Status == grpc_health_v1.HealthCheckResponse_SERVING
}

// Pick implements balancer.Picker.
func (r *route) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	picked := r.picked
	if call.FullMethodName == exchangepb.OrderEntry_Session_FullMethodName || call.FullMethodName == exchangepb.BatchEntry_Batches_FullMethodName {
		if r.holds.Load() {
			return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
		}
		picked.Done = r.sessionEnded
	}
	r.calls.Add(1)
	return picked, nil
}

func (r *route) sessionEnded(end balancer.DoneInfo) {
	r.calls.Add(-1)
	if status.Code(end.Err) == codes.Unavailable {
		r.holds.Store(true)
		signal(r.doubt)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
