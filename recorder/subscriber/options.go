package subscriber

import (
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Options tune the senders. The zero value of a field means its default.
type Options struct {
	// BatchRecords is the size at which a batch is sent, 1 to
	// record.MaxBatchRecords. Default 100.
	BatchRecords int
	// Linger is how long a batch waits for more records. Default 10 ms.
	Linger time.Duration
	// Window is the maximum number of batches in flight to a shard. Default 8.
	Window int
	// OpenTimeout bounds one search for the leader, after which the error is
	// noted and the search begins anew. Default 5 s.
	OpenTimeout time.Duration
	// AckTimeout is how long a sender waits for an answer before it considers the leader hung and
	// starts a new session. Default 5 s.
	AckTimeout time.Duration
	// RetryMin and RetryMax bound the pause after an error; it doubles. Default 10 ms and 1 s.
	RetryMin, RetryMax time.Duration
}

// Default returns the defaults: batches of 100, 10 ms linger, window 8.
func Default() Options {
	return Options{
		BatchRecords: 100, Linger: 10 * time.Millisecond, Window: 8,
		OpenTimeout: 5 * time.Second, AckTimeout: 5 * time.Second,
		RetryMin: 10 * time.Millisecond, RetryMax: time.Second,
	}
}

// Preset returns the options of that name: "default", which are the defaults, or "production" for high
// rates (1000 records, 5 ms).
func Preset(name string) (Options, error) {
	o := Default()
	switch name {
	case "default":
	case "production":
		o.BatchRecords, o.Linger = 1000, 5*time.Millisecond
	default:
		return o, fmt.Errorf("preset %q: use \"default\" or \"production\"", name)
	}
	return o, nil
}

const (
	windowMax = 1024
	lingerMax = 10 * time.Second
)

// Check reports the first field out of range, as "Field: …".
func (o Options) Check() error {
	switch {
	case o.BatchRecords < 0 || o.BatchRecords > record.MaxBatchRecords:
		return fmt.Errorf("BatchRecords: %d: use 1 to %d", o.BatchRecords, record.MaxBatchRecords)
	case o.Linger < 0 || o.Linger > lingerMax:
		return fmt.Errorf("Linger: %v: use up to %v", o.Linger, lingerMax)
	case o.Window < 0 || o.Window > windowMax:
		return fmt.Errorf("Window: %d: use 1 to %d", o.Window, windowMax)
	}
	return nil
}

func (o *Options) complete() error {
	if err := o.Check(); err != nil {
		return fmt.Errorf("subscriber: %w", err)
	}
	d := Default()
	for _, f := range []struct{ v, def *int }{{&o.BatchRecords, &d.BatchRecords}, {&o.Window, &d.Window}} {
		if *f.v == 0 {
			*f.v = *f.def
		}
	}
	for _, f := range []struct{ v, def *time.Duration }{
		{&o.Linger, &d.Linger}, {&o.OpenTimeout, &d.OpenTimeout}, {&o.AckTimeout, &d.AckTimeout},
		{&o.RetryMin, &d.RetryMin}, {&o.RetryMax, &d.RetryMax},
	} {
		if *f.v == 0 {
			*f.v = *f.def
		}
		if *f.v < 0 {
			return fmt.Errorf("subscriber: options: a duration of %v is negative", *f.v)
		}
	}
	o.RetryMax = max(o.RetryMax, o.RetryMin)
	return nil
}

// Config configures a Subscriber.
type Config struct {
	// OutboxDir is the directory of the outbox.
	OutboxDir string
	// Incarnation goes into the upper half of every epoch: 1 to 2³²−1, higher
	// than any the shards have seen from this exchange.
	Incarnation uint64
	// History is the name of the outbox's history.
	History lineage.Name
	// Client reaches the shards. There is a sender for each shard that its map has when New is called.
	Client  *client.Client
	Options Options
	// Lost, if set, returns how many records the exchange dropped because the outbox was full. It is only for
	// statistics.
	Lost func() uint64
	// Known is what the shards held at some point. The first check for lost records starts there.
	Known Known
	// Log, if set, gets a warning when a shard has lost records.
	Log *slog.Logger
}

// Known holds the last seq of each stream at a global sequence number, as a checkpoint does.
// The zero value stands for an empty history.
type Known = journal.Known

func (c *Config) complete() error {
	switch {
	case c.Client == nil:
		return fmt.Errorf("subscriber: Client must be set")
	case c.Incarnation == 0 || c.Incarnation > math.MaxUint32:
		return fmt.Errorf("subscriber: Incarnation: %d; use 1 to %d", c.Incarnation, uint32(math.MaxUint32))
	}
	return c.Options.complete()
}

// Epoch returns the epoch of a session of an incarnation.
func Epoch(incarnation uint64, session uint32) uint64 { return journal.Epoch(incarnation, session) }

// RestoreEpoch returns the epoch with which a restore opens streams. An exchange of the same
// incarnation can take them over afterwards, because its tenures start at 1.
func RestoreEpoch(incarnation uint64) uint64 { return Epoch(incarnation, 1) }

// Restored reports whether an epoch was set by a restore, so that no exchange has opened the stream since.
func Restored(epoch uint64) bool { return journal.Restored(epoch) }

// LastIncarnation returns the highest incarnation that may have been used before a stream got this
// epoch.
func LastIncarnation(epoch uint64) uint64 { return journal.LastIncarnation(epoch) }

// IncarnationOf returns the incarnation that an epoch belongs to.
func IncarnationOf(epoch uint64) uint64 { return journal.IncarnationOf(epoch) }
