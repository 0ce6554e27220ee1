package pair

import (
	"context"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// site is pairing.Site on package exchange.
type site struct {
	*Node
	pairhost.Files
}

// leased returns the configuration for an exchange that accepts requests only under its lease.
func (n *Node) leased(yield pairing.Yield) exchange.Config {
	c := *n.base.Load()
	c.Config = n.member.Leased(c.Config, yield)
	return c
}

func (s site) Open(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	if warm := s.takeWarm(); warm != nil {
		return following{warm, s.Node}.TakeOver(ctx, yield)
	}
	return s.opened(exchange.Open(ctx, s.leased(yield)))
}

func (n *Node) opened(x *exchange.Exchange, err error) (pairing.Active, error) {
	if err != nil {
		return nil, err
	}
	return trading{x, n, new(atomic.Bool)}, nil
}

func (s site) Follow(ctx context.Context) (pairing.Standby, error) {
	if warm := s.takeWarm(); warm != nil {
		return following{warm, s.Node}, nil
	}
	standby, err := exchange.Follow(ctx, s.leased(nil))
	if err != nil {
		return nil, err
	}
	return following{standby, s.Node}, nil
}

// trading is pairing.Active.
type trading struct {
	*exchange.Exchange
	node     *Node
	isServed *atomic.Bool // the host has it
}

func (x trading) Inherited() uint64 { return x.Recovery().Outbox.Published }

func (x trading) Answered() uint64 {
	switch {
	case x.node.config.Answered == nil:
		return x.Published()
	case !x.isServed.Load(): // the host would speak of its last exchange
		return 0
	}
	return x.node.config.Answered()
}

func (x trading) Serve() error {
	x.Router().ActivateElected() // before any request; x had no lease when it started
	err := x.node.host.Start(x.Exchange)
	x.isServed.Store(true)
	if err == nil && x.node.config.OnActive != nil {
		x.node.config.OnActive(x.Exchange)
	}
	return err
}

func (x trading) Stop() (globalSeq uint64, drained bool, err error) {
	closed, err := x.Close()
	x.node.useShards(x.Client().CurrentMap())
	return closed.State.GlobalSeq, closed.Drained, err
}

// following is pairing.Standby.
type following struct {
	*exchange.Standby
	node *Node
}

func (s following) Serve() error {
	err := s.node.host.StandBy(s.Standby)
	if err == nil && s.node.config.OnStandby != nil {
		s.node.config.OnStandby(s.Standby)
	}
	return err
}

func (s following) TakeOver(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	s.node.useShards(s.Shards())
	return s.node.opened(s.Standby.TakeOver(ctx, s.node.leased(yield)))
}
