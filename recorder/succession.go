package recorder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/succession"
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
func (r *Recorder) NoteOverdue(ctx context.Context, published uint64) error {
	return r.writer.NoteOverdue(ctx, published)
}

// Writable is client.Client.Writable for the shards that a successor needs.
func (r *Recorder) Writable(ctx context.Context) error {
	_, err := r.writer.Writable(ctx)
	return err
}

// Stoppable returns an error unless the records up to published become durable before ctx ends, and storage would let a
// successor start.
func (r *Recorder) Stoppable(ctx context.Context, published uint64) error {
	if err := r.delivery.WaitDurable(ctx, published); err != nil {
		return errors.New("some records are only in its outbox: bring back the journal's shard, or the subscriber")
	}
	if err := r.Writable(ctx); err != nil {
		return fmt.Errorf("no successor could start, because storage accepts no records: %w", err)
	}
	return nil
}

// Writes asks the journal's shard whether this exchange is still the writer. If another has taken over, the
// error wraps subscriber.ErrFenced.
func (r *Recorder) Writes(ctx context.Context) error {
	return r.writer.Writes(ctx)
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
