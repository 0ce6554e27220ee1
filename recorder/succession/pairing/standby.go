package pairing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/loss"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	"github.com/countinghouse/countinghouse/recorder/presence"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// retire sets this exchange's old outbox aside, and reports the records that are lost with it.
func (d *Driver) retire(ctx context.Context) error {
	lost, err := d.Site.Retire(ctx)
	d.lost.Add(lost.Records)
	LogLoss(d.Log, lost)
	return err
}

// LogLoss reports the records of a retired outbox that storage lacks, if there are any.
func LogLoss(log *slog.Logger, lost loss.Loss) {
	if lost.Records > 0 {
		log.Error("records were lost when the other exchange took over", "records", lost.Records, "orders", lost.Orders, "client_order_ids", lost.Sample, "money", lost.Money, "kept", lost.Kept)
	}
}

// standBy follows the active exchange until it falls silent, and then takes over.
func (d *Driver) standBy(ctx context.Context) (Active, error) {
	d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
	for logged := ""; ; {
		err := d.retire(ctx)
		if err == nil {
			break
		}
		if errors.Is(err, succession.ErrConfig) {
			return nil, err
		}
		if !errors.Is(err, succession.ErrShards) && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			d.Log.Warn("the old outbox cannot be set aside yet", "error", err)
		}
		if d.pause(ctx); ctx.Err() != nil {
			return nil, nil
		}
	}
	s, err := d.Site.Follow(ctx)
	if err != nil {
		return nil, err
	}
	d.Become(pb.PairRole_PAIR_ROLE_STANDBY, s)
	if err := s.Serve(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return d.watch(ctx, s)
}

// watch takes over when the rules say so. It closes s unless it takes over.
func (d *Driver) watch(ctx context.Context, s Standby) (Active, error) {
	for said := (complaints{host: d.Host, log: d.Log}); ; {
		switch d.await(ctx, locked(d, func() time.Duration { return d.rules.TickIn(d.Host.Now()) }), d.hurry, s.Failed()); {
		case ctx.Err() != nil:
			return nil, s.Close()
		case isClosed(s.Failed()):
			return nil, errors.Join(s.Err(), s.Close())
		}
		d.forgetForeign(s.History())
		if !locked(d, d.rules.Heard) {
			// The partner may run alone, or not know this exchange's address yet.
			answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_STANDBY)
			if d.partnerIsActive(ctx, err) || err == nil && answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE {
				d.step(pairrules.PartnerActive{})
				d.Host.Sleep(ctx, d.TakeoverAfter/6)
				continue
			}
		}
		if _, probe := d.step(pairrules.Tick{}).(pairrules.Probe); !probe {
			said.message = ""
			continue
		}
		end, err := d.probe(ctx, s)
		if err != nil {
			said.say("the other exchange is silent, but this one cannot take over", "because", err)
			continue
		}
		switch a := d.step(pairrules.Probed{Applied: s.Published(), End: end.Stored, Noted: end.Overdue}).(type) {
		case pairrules.TakeOver:
			return d.takeOver(ctx, s, a)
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
	host    task.Host
	log     *slog.Logger
	message string
	due     time.Time
}

func (c *complaints) say(message string, args ...any) {
	switch now := c.host.Now(); {
	case message != c.message:
		c.message, c.due = message, now.Add(complainAfter)
	case now.After(c.due):
		c.due = now.Add(complainEvery)
		c.log.Error(message, args...)
	}
}

// probe fails unless a takeover could succeed. One that failed halfway would stop the other exchange, and cost its backlog.
func (d *Driver) probe(ctx context.Context, s Standby) (succession.JournalEnd, error) {
	reaching, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter/20)
	defer cancel()
	if !s.Reaches(reaching, d.TakeoverAfter) {
		return succession.JournalEnd{}, succession.ErrShards
	}
	asking, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter+prepareMax/2)
	defer cancel()
	return s.Probe(asking)
}

func (d *Driver) takeOver(ctx context.Context, s Standby, t pairrules.TakeOver) (Active, error) {
	began := d.Host.Now()
	d.Log.Warn("taking over", "left", t.Wait.Left, "silence", d.Host.Since(t.Wait.Confirmed), "published", t.Published)
	taking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	d.Host.Go(func() {
		defer cancel()
		d.Host.Wait(taking, task.Forever, ctx.Done())
		d.Host.Sleep(taking, takeoverGrace)
	})
	x, err := s.TakeOver(taking, d.yield(t.Wait))
	if err == nil {
		d.step(pairrules.Confirmed{Asked: began}) // its own fence proves that nobody had fenced this exchange
		d.takeover.Store(int64(d.Host.Since(t.Wait.Confirmed)))
		d.Log.Warn("taken over", "took", d.Host.Since(began), "global_seq", x.Published())
	} else if !slices.ContainsFunc(verdicts, func(verdict error) bool { return errors.Is(err, verdict) }) {
		err = fmt.Errorf("%w: %w", succession.ErrShards, err) // such as a connection that broke: try again
	}
	return x, err
}

// verdicts are the errors of a takeover that another attempt would meet again.
var verdicts = []error{presence.ErrOccupied, journal.ErrDiverged, succession.ErrConfig, succession.ErrReplica, succession.ErrUnbegun, succession.ErrTerms}

// takeoverGrace is how long a takeover may go on after the node was told to stop. One that ends halfway can leave
// streams that end unevenly, and a later start would refuse to cut them.
const takeoverGrace = 5 * time.Second
