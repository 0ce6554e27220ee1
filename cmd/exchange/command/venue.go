package command

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/pair"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/sites"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// followPause is the pause before a replica's standby begins again.
const followPause = time.Second

// venue is host.Program: an exchange, alone or of a pair, at a site that trades or is a replica.
type venue struct {
	*flags
	cmd     *cobra.Command
	l       net.Listener
	process context.Context // ends when the process stops
	config  exchange.Config
	server  *server.Server
	pair    *pair.Node // nil without a partner

	rulebook rulebook

	mu    sync.Mutex
	warm  *exchange.Standby // nil unless the site is a replica, or has just been one
	fault error             // why there is none
}

// Trade implements host.Program.
func (v *venue) Trade(ctx context.Context, drained func()) (err error) {
	config, warm := v.current(), v.swap(nil, nil)
	config.Drained = drained
	if warm != nil && warm.Err() != nil {
		warm, _ = nil, warm.Close() // the start reads the same records, and says what is wrong
	}
	if v.pair == nil {
		err = v.tradeAlone(ctx, config, warm)
	} else if err = errors.Join(v.pair.RunFrom(ctx, config, v.server, warm), v.pair.Undelivered()); v.process.Err() == nil {
		v.pair.Rest()
	}
	if errors.Is(err, succession.ErrUnbegun) {
		v.server.Withdraw()
	}
	return err
}

// current returns the configuration with the newest shard map.
func (v *venue) current() exchange.Config {
	if m, err := v.mapFile(v.config.Log).Read(); err == nil { // the client reports a file that has become unreadable
		v.config.Shards = m
	}
	return v.config
}

func (v *venue) tradeAlone(ctx context.Context, config exchange.Config, warm *exchange.Standby) error {
	x, err := pair.OpenAlone(ctx, config, warm)
	if err != nil {
		return err
	}
	v.stoppable.use(x)
	if err = v.server.Start(x); err == nil {
		opened(v.cmd, x, v.l)
		select {
		case <-ctx.Done():
			config.Log.Info("stopping")
		case <-x.Failed():
			err = x.Err()
		}
	}
	v.stoppable.use(nil)
	v.server.Withdraw()
	closed, closeErr := x.Close()
	config.Log.Info("stopped", "global_seq", closed.State.GlobalSeq, "everything_delivered", closed.Drained)
	if err == nil { // a failure has a remedy of its own
		err = x.Undelivered()
	}
	return errors.Join(err, closeErr)
}

// StandBy implements host.Program. It begins again after errors, because the follower may mend their cause.
func (v *venue) StandBy(ctx context.Context) error {
	v.config.Init, v.config.AcceptLoss = false, false // they were meant for the first start
	for logged := ""; ; {
		err := v.standBy(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, recorder.ErrConfig), errors.Is(err, recorder.ErrOtherEngine):
			return err
		case err.Error() != logged:
			logged = err.Error()
			v.config.Log.Warn("the replica's standby begins again", "because", err)
		}
		if failed := v.swap(nil, err); failed != nil {
			_ = failed.Close() // it has failed already
		}
		sleep.For(ctx, followPause)
	}
}

func (v *venue) standBy(ctx context.Context) error {
	config, follow := v.current(), exchange.Follow
	if err := host.Retire(ctx, config.Config); err != nil {
		return err
	}
	if v.pair != nil {
		follow = v.pair.Replica
	}
	s, err := follow(ctx, config)
	if err != nil {
		return err
	}
	v.swap(s, nil)
	if err := v.server.StandBy(s); err != nil {
		return err
	}
	standing(v.cmd, s, v.l)
	sleep.Until(ctx, s.Failed())
	return s.Err()
}

func (v *venue) swap(warm *exchange.Standby, fault error) (before *exchange.Standby) {
	v.mu.Lock()
	defer v.mu.Unlock()
	before, v.warm, v.fault = v.warm, warm, fault
	return before
}

// Warm implements host.Program.
func (v *venue) Warm() sites.Warm {
	v.mu.Lock()
	s, fault := v.warm, v.fault
	v.mu.Unlock()
	if s == nil {
		return sites.Warm{Obstacle: errors.Join(errors.New("its exchange has no state yet"), fault)}
	}
	stats := s.Stats()
	warm := sites.Warm{
		History: s.History(), Applied: s.Published(), Checkpoint: stats.Checkpoint.Newest, Ends: s.Ends, Obstacle: s.Obstacle(),
		Delisted: func(sym record.Symbol) bool { _, is := s.Router().FormerTick(sym); return is },
	}
	if _, _, warm.Fault = v.rulebook.read(); warm.Fault == nil && stats.FaultyFile {
		warm.Fault = errors.New("it does not fit the listed instruments or the shard map: see the exchange's log")
	}
	if warm.Fault == nil {
		warm.Changes = func() error { return v.rulebook.compare(s.Router()) }
	}
	return warm
}

// sums is host.Options.Rulebook.
func (v *venue) sums() (terms, calendar uint64) {
	terms, calendar, _ = v.rulebook.read()
	return terms, calendar
}

func (v *venue) close() error {
	if v.pair != nil {
		v.pair.End()
	}
	if warm := v.swap(nil, nil); warm != nil {
		return warm.Close()
	}
	return nil
}
