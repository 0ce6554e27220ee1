package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/presence"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/recovery/task"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// JournalEnd is what the journal tells a successor. It is zero unless the journal is open.
type JournalEnd = succession.JournalEnd

// ReadJournalEnd asks the journal's shard. After Config.StorageWait the error wraps ErrShards.
func ReadJournalEnd(ctx context.Context, config Config) (end JournalEnd, err error) {
	return ask(ctx, config, func(c *succession.Config, _ *files) (JournalEnd, error) { return c.JournalEnd(ctx) })
}

// NoteOverdue tells a successor that this exchange has published up to a position, and is late with the delivery. It has
// no effect unless the journal is open, and this exchange is its writer.
func (x *Exchange) NoteOverdue(ctx context.Context, published uint64) error {
	return x.writer.NoteOverdue(ctx, published)
}

// Writable is client.Client.Writable for the shards that a takeover needs.
func (s *Standby) Writable(ctx context.Context) error {
	_, err := s.mirror.Writable(ctx)
	return err
}

// Writable is client.Client.Writable for the shards that a successor needs.
func (x *Exchange) Writable(ctx context.Context) error {
	_, err := x.writer.Writable(ctx)
	return err
}

// Stoppable returns an error unless the records up to published become durable before ctx ends, and storage would let a
// successor start.
func (x *Exchange) Stoppable(ctx context.Context, published uint64) error {
	if err := x.delivery.WaitDurable(ctx, published); err != nil {
		return errors.New("some records are only in its outbox: bring back the journal's shard, or the subscriber")
	}
	if err := x.Writable(ctx); err != nil {
		return fmt.Errorf("no successor could start, because storage accepts no records: %w", err)
	}
	return nil
}

// Probe returns the journal's end. It fails if Obstacle or Writable does.
func (s *Standby) Probe(ctx context.Context) (JournalEnd, error) {
	return s.mirror.Probe(ctx)
}

// Obstacle returns an error if the standby's shard map lacks a stream with records. A takeover would fence the other
// exchange, and then fail. Obstacle does not block.
func (s *Standby) Obstacle() error {
	return s.mirror.Obstacle()
}

// Writes asks the journal's shard whether this exchange is still the writer. If another has taken over, the
// error wraps subscriber.ErrFenced.
func (x *Exchange) Writes(ctx context.Context) error {
	return x.writer.Writes(ctx)
}

// AwaitVacancy returns once no writer from an incarnation on has been alive for silence.
func AwaitVacancy(ctx context.Context, config Config, incarnation uint64, silence time.Duration) error {
	return config.connected(ctx, func(c *client.Client) (err error) {
		for err = ErrOccupied; errors.Is(err, ErrOccupied); {
			err = presence.Watch(ctx, task.Host{}, c, incarnation, silence)
		}
		return err
	})
}
