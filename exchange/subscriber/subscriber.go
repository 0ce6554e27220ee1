package subscriber

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/journal/direct"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Subscriber holds a sender for each shard. Its methods are safe for concurrent use; call Run
// only once.
type Subscriber struct {
	config  Config
	senders []*sender
	former  []*outbox.Reader // see openFormer
	moved   func()           // see connect
	grown   func() <-chan struct{}
	// onStop, if set, is called once for each sender that stops for good, from the sender's goroutine.
	onStop   func(shard string, err error)
	reported sync.Once
}

// New opens the senders' cursors, which keep the outbox from recycling undelivered records. It does not connect to a
// shard.
func New(c Config) (*Subscriber, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	s := &Subscriber{config: c, moved: func() {}, grown: func() <-chan struct{} { return nil }}
	for i := range c.Shards.Shards {
		if err := s.addSender(i); err != nil {
			return nil, errors.Join(err, s.closeReaders())
		}
	}
	return s, nil
}

func (s *Subscriber) addSender(i int) error {
	shard := &s.config.Shards.Shards[i]
	reader, err := outbox.OpenReader(s.config.OutboxDir, CursorName(shard.Name))
	if err != nil {
		return fmt.Errorf("subscriber: shard %s: %w", shard.Name, err)
	}
	sd := &sender{shard: shard.Name, reader: reader}
	sd.cursor.raise(reader.Cursor())
	s.senders = append(s.senders, sd)
	return nil
}

// connect has the senders call moved whenever a cursor has moved, and lets idle ones wait instead of polling. grown
// returns a channel that is closed at the next record or sooner. Call connect before Run.
func (s *Subscriber) connect(moved func(), grown func() <-chan struct{}) {
	s.moved, s.grown = moved, grown
}

// report stores the error of the first sender that stops. It writes the note to every cursor, because the exchange may
// not be watching a new shard's cursor yet.
func (s *Subscriber) report(openCount uint64, err error) {
	s.reported.Do(func() {
		for _, r := range s.readers() {
			r.SetNote(openCount, encodeReport(err))
		}
	})
}

// Run delivers records until ctx ends. A sender that stops for good does not stop
// the others; Run returns their errors, joined, when all have ended. What was
// not acknowledged by then stays in the outbox for the next Subscriber.
func (s *Subscriber) Run(ctx context.Context) error {
	return s.run(ctx, &Grant{Level: feature.Direct}, nil)
}

// run delivers at a grant's level. c reaches the journal.
func (s *Subscriber) run(ctx context.Context, grant *Grant, c *client.Client) error {
	o, storage := s.config.Options, directStorage{s.config.Storage}
	watch := &observer{Subscriber: s, byShard: make(map[string]*sender)}
	for _, sd := range s.senders {
		watch.byShard[sd.shard] = sd
	}
	p := &journal.Pipeline{
		Config: &journal.Config{
			Direct: direct.Adapter{Storage: storage, OpenTimeout: o.OpenTimeout, AckTimeout: o.AckTimeout},
			Level:  grant.Level, History: grant.History, Incarnation: s.config.Incarnation, Log: s.config.Log,
			BatchRecords: o.BatchRecords, Linger: o.Linger, Window: o.Window, CheckEvery: o.AckTimeout, RetryMin: o.RetryMin, RetryMax: o.RetryMax,
		},
		Shards: journal.ShardNames(s.config.Shards), Ahead: s.config.Ahead, Observer: watch, Epochs: epochFile(s.config.OutboxDir),
		Known: func() Known { return s.config.Known },
		Cursor: func(shard string) journal.Outbox {
			sd := watch.byShard[shard]
			sd.own = s.position([]*sender{sd}, sd.reader)
			sd.own.noteOldest()
			return sd.own
		},
	}
	if grant.Level > feature.Direct {
		watch.whole = s.position(s.senders, s.readers()...)
		p.Outbox, p.Known = watch.whole, s.checkpointed
		p.Storage = journal.Remote{Client: c, SearchTimeout: o.OpenTimeout, AnswerTimeout: o.AckTimeout, Appender: storage.Append}
	}
	err := p.Run(ctx)
	for _, sd := range s.senders {
		sd.stop(StateStopped, ErrStopped)
	}
	return errors.Join(err, s.closeReaders())
}

// checkpointed returns the streams' ends at the newest checkpoint.
func (s *Subscriber) checkpointed() Known {
	if g, err := ReadGrant(s.config.OutboxDir); err == nil { // the exchange renews it before it trims the journal
		return g.Known
	}
	return s.config.Known
}

// closeReaders releases the cursors; they stay where they are.
func (s *Subscriber) closeReaders() error {
	var errs []error
	for _, r := range s.readers() {
		errs = append(errs, r.Close())
	}
	return errors.Join(errs...)
}

// WaitDrained returns when everything that was published before the call is
// durable on a quorum of its shard. It fails when ctx ends or a sender stops.
func (s *Subscriber) WaitDrained(ctx context.Context) error {
	target := s.senders[0].reader.Published()
	for _, sd := range s.senders {
		if err := sd.cursor.wait(ctx, target); err != nil {
			return fmt.Errorf("subscriber: shard %s: %w", sd.shard, err)
		}
	}
	return nil
}
