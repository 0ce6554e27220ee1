package pair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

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
		if errors.Is(err, exchange.ErrConfig) {
			return nil, err
		}
		if !errors.Is(err, exchange.ErrShards) && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			n.log.Warn("the old outbox cannot be set aside yet", "error", err)
		}
		if n.pause(ctx); ctx.Err() != nil {
			return nil, nil
		}
	}
	s, err := exchange.Follow(ctx, n.settings(pairrules.Wait{}))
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
	return n.watch(ctx, s)
}

// watch takes over when the rules say so. It closes s unless it takes over.
func (n *Node) watch(ctx context.Context, s *exchange.Standby) (*exchange.Exchange, error) {
	for said := (complaints{log: n.log}); ; {
		select {
		case <-ctx.Done():
			return nil, s.Close()
		case <-s.Failed():
			return nil, errors.Join(s.Err(), s.Close())
		case <-n.hurry:
		case <-time.After(locked(n, func() time.Duration { return n.rules.TickIn(time.Now()) })):
		}
		if !locked(n, n.rules.Heard) {
			// The partner may run alone, or not know this exchange's address yet.
			answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_STANDBY)
			if n.partnerIsActive(ctx, err) || err == nil && answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE {
				n.step(pairrules.PartnerActive{})
				sleep.For(ctx, n.config.TakeoverAfter/6)
				continue
			}
		}
		if _, probe := n.step(pairrules.Tick{}).(pairrules.Probe); !probe {
			said.message = ""
			continue
		}
		end, err := n.probe(ctx, s)
		if err != nil {
			said.say("the other exchange is silent, but this one cannot take over", "because", err)
			continue
		}
		switch a := n.step(pairrules.Probed{Applied: s.Published(), End: end.Stored, Noted: end.Overdue}).(type) {
		case pairrules.TakeOver:
			return n.takeOver(ctx, s, a)
		case pairrules.Hold:
			s.Need(a.Through)
			said.say(holdMessage(a), "applied", s.Published(), "needed", a.Through)
		}
	}
}

func holdMessage(h pairrules.Hold) string {
	if h.Durable {
		return "no takeover yet, because it would void durable records: check that the shard map lists every shard; " +
			"if a shard has lost them, bring the other exchange back, or give both empty directories and start with --accept-loss"
	}
	return "no takeover yet, because only the other exchange's outbox has its last records: start that exchange or its subscriber, " +
		"or give them up with: countinghouse takeover ADDRESS --accept-loss"
}

// A standby logs why it does not take over after complainAfter, because most reasons pass at once, and then every
// complainEvery.
const complainAfter, complainEvery = 250 * time.Millisecond, 10 * time.Second

type complaints struct {
	log     *slog.Logger
	message string
	due     time.Time
}

func (c *complaints) say(message string, args ...any) {
	switch now := time.Now(); {
	case message != c.message:
		c.message, c.due = message, now.Add(complainAfter)
	case now.After(c.due):
		c.due = now.Add(complainEvery)
		c.log.Error(message, args...)
	}
}

// probe fails unless a takeover could succeed. One that failed halfway would stop the other exchange, and cost its backlog.
func (n *Node) probe(ctx context.Context, s *exchange.Standby) (exchange.JournalEnd, error) {
	reaching, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/20)
	defer cancel()
	if !s.Reaches(reaching, n.config.TakeoverAfter) {
		return exchange.JournalEnd{}, exchange.ErrShards
	}
	asking, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter+prepareMax/2)
	defer cancel()
	return s.Probe(asking)
}

func (n *Node) takeOver(ctx context.Context, s *exchange.Standby, t pairrules.TakeOver) (*exchange.Exchange, error) {
	began := time.Now()
	n.log.Warn("taking over", "left", t.Wait.Left, "silence", time.Since(t.Wait.Confirmed), "published", t.Published)
	n.base.Shards = s.Shards() // the shards may have new instruments and members
	taking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(takeoverGrace, cancel) })()
	x, err := s.TakeOver(taking, n.settings(t.Wait))
	if err == nil {
		n.step(pairrules.Confirmed{Asked: began}) // its own fence proves that nobody had fenced this exchange
		n.takeover.Store(int64(time.Since(t.Wait.Confirmed)))
		n.log.Warn("taken over", "took", time.Since(began), "global_seq", x.Recovery().GlobalSeq)
	} else if !errors.Is(err, exchange.ErrOccupied) && !errors.Is(err, exchange.ErrDiverged) && !errors.Is(err, exchange.ErrConfig) && !errors.Is(err, exchange.ErrTerms) {
		err = fmt.Errorf("%w: %w", exchange.ErrShards, err) // such as a connection that broke: try again
	}
	return x, err
}

// takeoverGrace is how long a takeover may go on after the node was told to stop. One that ends halfway can leave
// streams that end unevenly, and a later start would refuse to cut them.
const takeoverGrace = 5 * time.Second
