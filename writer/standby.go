//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// loadWait is how long a standby waits for a shard before it tries again to load its state.
const loadWait = 5 * time.Second

// standby is pairing.Standby. It follows the journal for the catalog and the streams' ends, so that a takeover needs no
// other shard.
type standby struct {
	*succession.Mirror
	paired *Paired
	config recorder.Config
	client *client.Client
	ready  *recorder.Successor // owns client

	end     context.CancelFunc
	running sync.WaitGroup
	failed  chan struct{}
	failure error // set before failed is closed
}

func (p *Paired) follow(ctx context.Context) (_ *standby, err error) {
	s := &standby{paired: p, config: *p.config(), failed: make(chan struct{})}
	p.options.heedLake(ctx, &s.config) // now, so that a takeover waits for no exporter
	s.config.Client.LookAhead = true
	if s.client, err = client.New(s.config.Shards, s.config.Client); err != nil {
		return nil, err
	}
	alive, end := context.WithCancel(context.Background())
	s.end = end
	s.running.Go(func() { s.config.Follow(alive, s.client) })
	if err := s.begin(ctx); err != nil {
		s.stop()
		return nil, errors.Join(err, s.client.Close())
	}
	s.running.Go(func() {
		if err := s.Run(alive); err != nil {
			s.failure = fmt.Errorf("%w: %w", recorder.ErrShards, err) // so the driver follows again, from a new state
			close(s.failed)
		}
	})
	return s, nil
}

// begin catches up, and refuses options with which a takeover would fail.
func (s *standby) begin(ctx context.Context) error {
	given, err := s.config.Succession(s.client, nil)
	if err != nil {
		return err
	}
	given.Track = s.load
	s.Mirror = succession.NewMirror(given, s)
	if err := s.Begin(ctx); err != nil {
		return err
	}
	if err := s.paired.options.checkAgainst(s.state()); err != nil {
		return err
	}
	s.ready, err = recorder.NewSuccessor(s.config, s.client, s.Mirror)
	return err
}

// checkAgainst returns the error with which a writer would refuse to continue a state, which may be nil.
func (o *Options) checkAgainst(state *engine.State) (err error) {
	var w Writer
	w.money, err = o.money()
	if err != nil || state == nil {
		return err
	}
	if !state.Mark.IsSequenceMark() {
		return fmt.Errorf("%w: its records are not from a Writer or a sidecar", ErrOtherEngine)
	}
	return errors.Join(w.adoptMoney(o, state.Mark.AccountOpened()), o.engineName().mayFollow(state.Terms[engine.Accounts].Engine))
}

func (s *standby) load(ctx context.Context) (t succession.Tracked, err error) {
	cache := &engine.Cache{Path: filepath.Join(s.paired.options.Dir, engine.CacheName)}
	var read atomic.Uint64
	err = sleep.UnlessStuck(ctx, loadWait, read.Load, func(ctx context.Context) (err error) {
		t, err = engine.LoadTracker(ctx, s.client, cache, func() { read.Add(1) })
		return err
	})
	return t, err
}

// state returns nil before the first record. The Mirror must not be running.
func (s *standby) state() *engine.State {
	t, isLoaded := s.Tracked().(*engine.Tracker)
	if !isLoaded || t.GlobalSeq() == 0 {
		return nil
	}
	t.History = s.History()
	return t.State
}

// Show and Exclusive implement succession.View. Nobody queries a standby's state.
func (*standby) Show(succession.Books)   {}
func (*standby) Exclusive(change func()) { change() }

func (s *standby) Client() *client.Client  { return s.client }
func (s *standby) Serve() error            { return s.paired.seat.Stand() }
func (s *standby) History() lineage.Name   { return s.Lag().History }
func (s *standby) Published() uint64       { return s.Lag().Applied }
func (s *standby) Failed() <-chan struct{} { return s.failed }
func (s *standby) Err() error              { return s.failure }

func (s *standby) Obstacle() error {
	if s.Lag().Heard.IsZero() {
		return errors.New("the standby has not read the shards yet: see its log")
	}
	return s.Mirror.Obstacle()
}

func (s *standby) Writable(ctx context.Context) error {
	_, err := s.Mirror.Writable(ctx)
	return err
}

func (s *standby) TakeOver(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	defer s.Close()
	s.stop()
	if s.failure != nil {
		return nil, s.failure
	}
	return s.paired.open(ctx, turn{takesOver: true, config: s.ready.TakingOver(s.config), state: s.state()}, yield)
}

func (s *standby) stop() {
	s.end()
	s.running.Wait()
}

func (s *standby) Close() error {
	s.stop()
	return s.ready.Close()
}

// Lag returns how far this process has followed, if it is the standby.
func (p *Paired) Lag() (lag succession.Lag, standsBy bool) {
	s, standsBy := p.Driver.Status().Standby.(*standby)
	if standsBy {
		lag = s.Lag()
	}
	return lag, standsBy
}
