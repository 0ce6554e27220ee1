package subscriber

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Subscriber holds a sender for each shard. Its methods are safe for concurrent use; call Run
// only once.
type Subscriber struct {
	config  Config
	shards  *client.Map // when it was made
	senders []*sender
	former  []*outbox.Reader // see openFormer
	moved   func()           // see connect
	grown   func() <-chan struct{}
	// onStop, if set, is called when delivery stops for good.
	onStop func(error)
}

// New opens the senders' cursors, which keep the outbox from recycling undelivered records. It does not connect to a
// shard.
func New(c Config) (*Subscriber, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	s := &Subscriber{config: c, shards: c.Client.Map(), moved: func() {}, grown: func() <-chan struct{} { return nil }}
	for i := range s.shards.Shards {
		if err := s.addSender(i); err != nil {
			return nil, errors.Join(err, s.closeReaders())
		}
	}
	if err := s.openFormer(); err != nil {
		return nil, errors.Join(err, s.closeReaders())
	}
	return s, nil
}

func (s *Subscriber) addSender(i int) error {
	shard := &s.shards.Shards[i]
	reader, err := outbox.OpenReader(s.config.OutboxDir, CursorName(shard.Name))
	if err != nil {
		return fmt.Errorf("subscriber: shard %s: %w", shard.Name, err)
	}
	sd := &sender{shard: shard.Name, reader: reader}
	sd.cursor.Store(reader.Cursor())
	s.senders = append(s.senders, sd)
	return nil
}

// connect has the senders call moved whenever a cursor has moved, and lets idle ones wait instead of polling. grown
// returns a channel that is closed at the next record or sooner. Call connect before Run.
func (s *Subscriber) connect(moved func(), grown func() <-chan struct{}) {
	s.moved, s.grown = moved, grown
}

// report stores the error that has stopped delivery. It writes the note to every cursor, because the exchange may
// not be watching a new shard's cursor yet.
func (s *Subscriber) report(openCount uint64, err error) {
	for _, r := range s.readers() {
		r.SetNote(openCount, encodeReport(err))
	}
}

// Run delivers records until ctx ends, or an error is permanent. What is not durable by then stays in the outbox for the
// next Subscriber.
func (s *Subscriber) Run(ctx context.Context) error {
	o := s.config.Options
	watch := &observer{Subscriber: s, byShard: make(map[string]*sender), whole: s.position()}
	for _, sd := range s.senders {
		watch.byShard[sd.shard] = sd
	}
	p := &journal.Pipeline{
		Config: &journal.Config{
			Storage: journal.Remote{Client: s.config.Client, SearchTimeout: o.OpenTimeout, AnswerTimeout: o.AckTimeout},
			History: s.config.History, Incarnation: s.config.Incarnation, Log: s.config.Log,
			BatchRecords: o.BatchRecords, Linger: o.Linger, Window: o.Window, CheckEvery: o.AckTimeout, RetryMin: o.RetryMin, RetryMax: o.RetryMax,
		},
		Shards: journal.ShardNames(s.shards), Outbox: watch.whole, Known: s.checkpointed, Observer: watch, Epochs: epochFile(s.config.OutboxDir),
	}
	err := p.Run(ctx)
	for _, sd := range s.senders {
		sd.stop(StateStopped)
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
