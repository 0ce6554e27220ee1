package subscriber

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Subscriber holds a sender for each shard. Its methods are safe for concurrent use; call Run
// only once.
type Subscriber struct {
	config  Config
	shards  *client.Map // when it was made
	senders []*sender
	outbox  *position
	moved   func() // see connect
	grown   func() <-chan struct{}
	// onStop, if set, is called when delivery stops for good.
	onStop func(error)
}

// New opens the cursor, which keeps the outbox from recycling undelivered records. It does not connect to a
// shard.
func New(c Config) (*Subscriber, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	s := &Subscriber{config: c, shards: c.Client.Map(), moved: func() {}, grown: func() <-chan struct{} { return nil }}
	var err error
	if s.outbox, err = s.openPosition(); err != nil {
		return nil, err
	}
	for _, shard := range s.shards.Shards {
		sd := &sender{shard: shard.Name}
		sd.cursor.Store(s.outbox.Cursor())
		s.senders = append(s.senders, sd)
	}
	return s, nil
}

// connect has the senders call moved whenever the cursor has moved, and lets idle ones wait instead of polling. grown
// returns a channel that is closed at the next record or sooner. Call connect before Run.
func (s *Subscriber) connect(moved func(), grown func() <-chan struct{}) {
	s.moved, s.grown = moved, grown
}

// Run delivers records until ctx ends, or an error is permanent. What is not durable by then stays in the outbox for the
// next Subscriber.
func (s *Subscriber) Run(ctx context.Context) error {
	o := s.config.Options
	watch := &observer{Subscriber: s, byShard: make(map[string]*sender)}
	for _, sd := range s.senders {
		watch.byShard[sd.shard] = sd
	}
	p := &journal.Pipeline{
		Config: &journal.Config{
			Storage: journal.Remote{Client: s.config.Client, SearchTimeout: o.OpenTimeout, AnswerTimeout: o.AckTimeout},
			History: s.config.History, Incarnation: s.config.Incarnation, Log: s.config.Log,
			BatchRecords: o.BatchRecords, Linger: o.Linger, Window: o.Window, CheckEvery: o.AckTimeout, RetryMin: o.RetryMin, RetryMax: o.RetryMax,
		},
		Shards: journal.ShardNames(s.shards), Outbox: s.outbox, Known: s.checkpointed, Observer: watch, Epochs: epochFile(s.config.OutboxDir),
	}
	err := p.Run(ctx)
	for _, sd := range s.senders {
		sd.stop(StateStopped)
	}
	return errors.Join(err, s.outbox.close())
}

// checkpointed returns the streams' ends at the newest checkpoint.
func (s *Subscriber) checkpointed() Known {
	if g, err := ReadGrant(s.config.OutboxDir); err == nil { // the exchange renews it before it trims the journal
		return g.Known
	}
	return s.config.Known
}
