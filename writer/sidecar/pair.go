package sidecar

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

type pairFlags struct {
	partner       string
	takeoverAfter time.Duration
}

func (f *pairFlags) bindPair(fs *pflag.FlagSet) {
	fs.StringVar(&f.partner, "partner", "", "host:port of the --listen of the other sidecar of an active/standby pair; or both addresses, of which the one that starts with this host's name is ignored (default: none)")
	fs.DurationVar(&f.takeoverAfter, "takeover-after", pairhost.TakeoverDefault, "how long the active sidecar may be silent before the standby takes over; set the same on both")
}

func (f *flags) completePair() (err error) {
	if f.partner == "" {
		return nil
	}
	f.partner, err = pairhost.PartnerIn(f.partner)
	switch {
	case err != nil:
		return fmt.Errorf("--partner: %w", err)
	case f.Dir == "" || f.Shards == "":
		return errors.New("--partner needs --dir and --shards: give both sidecars the same shards, and each its own directory")
	case f.partner == *f.listen["listen"]:
		return fmt.Errorf("--partner %s is this sidecar's own --listen: give the other one's", f.partner)
	case f.takeoverAfter < pairhost.TakeoverMin || f.takeoverAfter > pairhost.TakeoverMax:
		return fmt.Errorf("--takeover-after %v: use %v to %v", f.takeoverAfter, pairhost.TakeoverMin, pairhost.TakeoverMax)
	}
	return nil
}

// pair is a sidecar's part in an active/standby pair. It is a writer.Seat.
type pair struct {
	*writer.Paired
	seat    *seat
	process context.Context  // ends when the sidecar stops
	relay   *grpc.ClientConn // apart from the heartbeats, which must not queue behind requests
}

// partnerKeepalive drops the connection to a dead machine, whose successor may have another address.
var partnerKeepalive = keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}

// join makes the seat one of a pair.
func (s *seat) join(process context.Context) (leave func(), err error) {
	p, f := &pair{seat: s, process: process}, s.flags
	p.Paired, err = writer.NewPaired(f.Options, pairhost.Config{
		Partner: f.partner, TakeoverAfter: f.takeoverAfter, TLS: s.server.tls,
		Dial:     []grpc.DialOption{connlimit.Reserved(), grpc.WithKeepaliveParams(partnerKeepalive)},
		Services: []string{activeService, pb.Sidecar_ServiceDesc.ServiceName}, // a lone sidecar knows only the second
	}, p)
	if err != nil {
		return nil, exitOf(err)
	}
	if p.relay, err = p.Dial(); err != nil {
		return nil, errors.Join(err, p.Conn.Close())
	}
	s.registry.MustRegister(p.Member, succession.LagCollector(p.Lag))
	s.pair.Store(p)
	return func() {
		p.relay.Close()
		p.Conn.Close()
	}, nil
}

// paired returns nil for a lone sidecar. s may be nil.
func (s *seat) paired() *pair {
	if s == nil {
		return nil
	}
	return s.pair.Load()
}

// trade is seat.Trade.
func (p *pair) trade(ctx context.Context, drained func()) error {
	err := p.Run(ctx, drained)
	if p.process.Err() == nil { // the site becomes a replica
		p.Driver.Rest()
	}
	return exitOf(err)
}

func (p *pair) Sit(w *writer.Writer) error {
	p.seat.registry.MustRegister(w.Collector())
	p.seat.sit(w)
	return p.seat.announce()
}

func (p *pair) Rise() {
	if was := p.seat.taken.Swap(nil); was != nil {
		p.seat.registry.Unregister(was.writer.Collector())
	}
}

func (p *pair) Stand() error {
	p.seat.setHealth(healthpb.HealthCheckResponse_SERVING, "")
	return p.seat.announce()
}

// leased returns the publisher if this sidecar may answer for the cluster now, and otherwise nil.
func (p *pair) leased() *publisher {
	own := p.seat.taken.Load()
	if own == nil || !p.Lease.Holds() {
		return nil
	}
	select {
	case <-own.writer.Done():
		return nil
	default:
		return own
	}
}

// standsBy takes a nil pair too.
func (p *pair) standsBy() bool { return p != nil && p.Driver.Status().Standby != nil }

// partnerTakes asks whether the partner is the active one.
func (p *pair) partnerTakes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, p.Driver.TakeoverAfter)
	defer cancel()
	return p.Driver.Partner.Takes(ctx)
}
