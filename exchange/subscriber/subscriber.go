package subscriber

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/record"
)

// Subscriber holds a sender for each shard. Its methods are safe for concurrent use; call Run
// only once.
type Subscriber struct {
	config  Config
	senders []*sender
	former  []*outbox.Reader // see openFormer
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
	s := &Subscriber{config: c}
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
	o := s.config.Options
	sd := &sender{
		shard: shard.Name, incarnation: s.config.Incarnation, options: o, storage: s.config.Storage,
		ahead: s.config.Ahead, moved: func() {}, reader: reader, streams: map[record.Symbol]*stream{}, foreign: map[record.Symbol]bool{},
		batcher: batcher{size: o.BatchRecords, linger: o.Linger},
		last:    math.MaxUint32, through: math.MaxUint64,
		known: s.config.Known,
		log:   s.config.Log, held: make(chan map[record.Symbol]uint64, 1), lookAt: time.Now().Add(o.AckTimeout),
	}
	for _, name := range shard.Instruments {
		sym := record.MustSymbol(name)
		sd.streams[sym] = &stream{sym: sym}
	}
	sd.cursor.raise(reader.Cursor())
	s.senders = append(s.senders, sd)
	return nil
}

// connect has the senders call moved whenever a cursor has moved, and lets idle ones wait instead of polling. grown
// returns a channel that is closed at the next record or sooner. Call connect before Run.
func (s *Subscriber) connect(moved func(), grown func() <-chan struct{}) {
	for _, sd := range s.senders {
		sd.moved, sd.grown = moved, grown
	}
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
	errs := make([]error, len(s.senders))
	var wg sync.WaitGroup
	for i, sd := range s.senders {
		wg.Go(func() {
			errs[i] = sd.run(ctx)
			if errs[i] != nil && s.onStop != nil {
				s.onStop(sd.shard, errs[i])
			}
		})
	}
	wg.Wait()
	return errors.Join(append(errs, s.closeReaders())...)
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
