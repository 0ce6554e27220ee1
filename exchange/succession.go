package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// JournalEnd is what the journal tells a successor. It is zero unless the journal is open.
type JournalEnd struct {
	Stored  uint64 // the global sequence number of its last record
	Overdue uint64 // of the writer's last call of Exchange.NoteOverdue
	Writer  uint64 // its incarnation
}

func journalEndOf(s *storagepb.JournalState) JournalEnd {
	return JournalEnd{Stored: s.End, Overdue: s.Published, Writer: subscriber.IncarnationOf(s.Epoch)}
}

// ReadJournalEnd asks the journal's shard. After Config.StorageWait the error wraps ErrShards.
func ReadJournalEnd(ctx context.Context, config Config) (end JournalEnd, err error) {
	if err := config.complete(); err != nil {
		return end, err
	}
	c, disconnect, err := config.connect(ctx)
	if err != nil {
		return end, err
	}
	ctx, cancel := context.WithTimeout(ctx, config.StorageWait)
	defer cancel()
	state, err := c.Journal(ctx)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrShards, err)
	} else if state.IsOpen() {
		end = journalEndOf(state)
	}
	return end, errors.Join(err, disconnect())
}

// NoteOverdue tells a successor that this exchange has published up to a position, and is late with the delivery. It has
// no effect unless the journal is open, and this exchange is its writer.
func (x *Exchange) NoteOverdue(ctx context.Context, published uint64) error {
	state, err := x.client.Journal(ctx)
	if err == nil && state.IsOpen() && subscriber.IncarnationOf(state.Epoch) == x.incarnation.Load() && state.Published != published {
		_, err = x.client.NotePublished(ctx, state.Epoch, published)
	}
	return err
}

// Writable is client.Client.Writable for the shards that a takeover needs.
func (s *Standby) Writable(ctx context.Context) error {
	_, err := writable(ctx, s.client)
	return err
}

// Writable is client.Client.Writable for the shards that a successor needs.
func (x *Exchange) Writable(ctx context.Context) error {
	_, err := writable(ctx, x.client)
	return err
}

// Stoppable returns an error unless the records up to published become durable before ctx ends, and storage would let a
// successor start.
func (x *Exchange) Stoppable(ctx context.Context, published uint64) error {
	if err := x.WaitDurable(ctx, published); err != nil {
		return errors.New("some records are only in its outbox: bring back the journal's shard, or the subscriber")
	}
	if err := x.Writable(ctx); err != nil {
		return fmt.Errorf("no successor could start, because storage accepts no records: %w", err)
	}
	return nil
}

// Probe returns the journal's end. It fails if Obstacle or Writable does.
func (s *Standby) Probe(ctx context.Context) (JournalEnd, error) {
	if err := s.Obstacle(); err != nil {
		return JournalEnd{}, err
	}
	return writable(ctx, s.client)
}

func writable(ctx context.Context, c *client.Client) (JournalEnd, error) {
	state, err := c.Journal(ctx)
	switch {
	case err != nil:
		return JournalEnd{}, err
	case state.IsOpen():
		return journalEndOf(state), c.Writable(ctx, *c.JournalShard())
	}
	return JournalEnd{}, c.Writable(ctx, c.Map().Shards...)
}

// Obstacle returns an error if the standby's shard map lacks a stream with records. A takeover would fence the other
// exchange, and then fail. Obstacle does not block.
func (s *Standby) Obstacle() error {
	for _, sym := range *s.unmapped.Load() {
		if s.client.ShardOf(sym.String()) == nil {
			return fmt.Errorf("the standby knows no shard for %s: check that the shard map lists every shard", sym)
		}
	}
	return nil
}

func (s *Standby) noteUnmapped() {
	var unmapped []record.Symbol
	for sym, seq := range s.rebuilt.LastSeqs() {
		if seq > 0 && s.client.ShardOf(sym.String()) == nil && !s.rebuilt.Delisted(sym) {
			unmapped = append(unmapped, sym)
		}
	}
	s.unmapped.Store(&unmapped)
}

// noteNewStreams is noteUnmapped for the streams that some records begin or list. It forgets those that have a shard or are
// delisted by now.
func (s *Standby) noteNewStreams(records []*record.Record) {
	unmapped := *s.unmapped.Load()
	for len(unmapped) > 0 && (s.client.ShardOf(unmapped[0].String()) != nil || s.rebuilt.Delisted(unmapped[0])) {
		unmapped = unmapped[1:]
	}
	for _, r := range records {
		if (r.Seq == 1 || r.Type == record.TypeInstrumentListed) && s.client.ShardOf(r.Instrument.String()) == nil {
			unmapped = append(unmapped, r.Instrument)
		}
	}
	s.unmapped.Store(&unmapped)
}
