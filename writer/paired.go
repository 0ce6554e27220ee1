//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// Seat is told of a Paired's roles.
type Seat interface {
	// Sit passes the writer, which may take requests while the lease holds. Rise takes it back before it is closed.
	Sit(*Writer) error
	Rise()
	// Stand says that this process has become the standby.
	Stand() error
}

// Paired is one of two processes that take turns as the cluster's writer.
type Paired struct {
	*pairhost.Member
	options Options
	first   recorder.Config // see config
	seat    Seat
	drained func() // set by Run
}

// NewPaired returns a process that answers heartbeats at once. It sets Cluster, Displace and Log of c.
func NewPaired(o Options, c pairhost.Config, seat Seat) (*Paired, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if err := o.checkBesideUp(); err != nil {
		return nil, err
	}
	first, err := o.exchangeConfig(o.Shards)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(o.Dir, 0o750), pairhost.CheckMovable(first.OutboxDir)); err != nil {
		return nil, err
	}
	p := &Paired{options: o, first: first.ForEngine(), seat: seat}
	c.Cluster, c.Displace, c.Log = first.Shards.Cluster, o.Displace, p.first.Log
	p.Member, err = pairhost.New(c, site{p.config, p})
	if err != nil {
		return nil, err
	}
	p.first.Client.Detour = &p.Detour
	return p, nil
}

// Run takes one role after the other until ctx ends or a fatal error. drained is recorder.Config.Drained.
func (p *Paired) Run(ctx context.Context, drained func()) error {
	p.drained = drained
	err := p.Member.Run(ctx)
	return errors.Join(err, p.Driver.Undelivered())
}

// config reads shard map and certificates again. If they have become unreadable, it returns those of the start.
func (p *Paired) config() *recorder.Config {
	c, err := p.options.exchangeConfig(p.options.Shards)
	if err != nil || c.Shards.Cluster != p.first.Shards.Cluster {
		return new(p.first)
	}
	c.Client.Detour = &p.Detour
	return new(c.ForEngine())
}

// turn is what a Paired has prepared for one opening of a writer.
type turn struct {
	config recorder.Config
	lake   lakehead.Head
	state  *engine.State // the standby's; nil if it has none

	takesOver bool
}

func (p *Paired) open(ctx context.Context, t turn, yield pairing.Yield) (pairing.Active, error) {
	t.config = p.Leased(t.config, yield)
	t.config.Drained = p.drained
	o := p.options
	o.turn = &t
	w, err := Open(ctx, o)
	if errors.Is(err, ErrInvalid) || errors.Is(err, ErrConflict) || errors.Is(err, ErrOtherEngine) {
		err = settingError{err}
	}
	if err != nil {
		return nil, err
	}
	return &active{Writer: w, seat: p.seat}, nil
}

// settingError tells the driver that another attempt would fail too.
type settingError struct{ error }

func (e settingError) Unwrap() []error { return []error{e.error, recorder.ErrConfig} }

// site is pairing.Site.
type site struct {
	pairhost.Files
	paired *Paired
}

func (s site) Open(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	t := turn{config: *s.paired.config()}
	t.lake = s.paired.options.heedLake(ctx, &t.config)
	return s.paired.open(ctx, t, yield)
}

func (s site) Follow(ctx context.Context) (pairing.Standby, error) {
	following, err := s.paired.follow(ctx)
	if err != nil {
		return nil, fmt.Errorf("stand by: %w", err)
	}
	return following, nil
}

// active is pairing.Active.
type active struct {
	*Writer
	seat        Seat
	undelivered error
}

func (a *active) Serve() error                       { return a.seat.Sit(a.Writer) }
func (a *active) History() lineage.Name              { return a.recorder.Succession().Permit().History }
func (a *active) Published() uint64                  { return a.outbox.Published() }
func (a *active) Durable() uint64                    { return a.recorder.Durable() }
func (a *active) Answered() uint64                   { return a.answered.Load() }
func (a *active) Grown(after uint64) <-chan struct{} { return a.outbox.Grown(after) }
func (a *active) Failed() <-chan struct{}            { return a.stopped }
func (a *active) Undelivered() error                 { return a.undelivered }
func (a *active) Writes(ctx context.Context) error   { return a.recorder.Succession().Writes(ctx) }

// Inherited is 0, because a writer opens only when the records of its last run are durable.
func (*active) Inherited() uint64 { return 0 }

func (a *active) WaitDurable(ctx context.Context, _ uint64) error { return a.Writer.WaitDurable(ctx) }

func (a *active) Writable(ctx context.Context) error {
	_, err := a.recorder.Succession().Writable(ctx)
	return err
}

func (a *active) NoteOverdue(ctx context.Context, globalSeq uint64) error {
	return a.recorder.Succession().NoteOverdue(ctx, globalSeq)
}

func (a *active) Stoppable(ctx context.Context, published uint64) error {
	return a.recorder.Stoppable(ctx, published)
}

func (a *active) Stop() (globalSeq uint64, drained bool, err error) {
	a.seat.Rise()
	err = a.Close()
	drained = a.Durable() >= a.Published()
	if !drained {
		a.undelivered = err
	}
	if errors.Is(err, recorder.ErrUndelivered) {
		err = nil
	}
	return a.Published(), drained, err
}
