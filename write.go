//go:build linux

package countinghouse

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/writer"
)

// Errors of a Writer; test with errors.Is. A Publish that fails has stored nothing.
var (
	// ErrInvalid means that something cannot be stored and exported exactly. The error names the field.
	ErrInvalid = writer.ErrInvalid
	// ErrConflict means that something else is stored under the sequence number or the instrument's name, or that
	// the account has another owner.
	ErrConflict = writer.ErrConflict
	// ErrSequence means that a repeated transaction cannot be compared, because only the lake still has it.
	ErrSequence = writer.ErrSequence
	// ErrFull means that the backlog or the journal has no room, because storage is down or slower than the engine.
	// Publish the same transaction again later.
	ErrFull = writer.ErrFull
	// ErrFenced means that another writer has taken over. What was not durable by then does not count.
	ErrFenced = writer.ErrFenced
	// ErrOccupied means that the cluster has a writer that is alive; see WriterOptions.Displace.
	ErrOccupied = writer.ErrOccupied
	// ErrOtherEngine means that the cluster belongs to an engine of another name, or to the exchange of Countinghouse.
	ErrOtherEngine = writer.ErrOtherEngine
	// ErrClosed means that Close was called.
	ErrClosed = writer.ErrClosed
)

// Writer stores the transactions of your own matching engine. It is safe for concurrent use, and needs Linux.
type Writer struct {
	inner *writer.Writer
}

// Publish stores the entries as one transaction, under the engine's own sequence number. It copies them to mapped
// memory and does not wait for storage. They survive a crash of the process at once, and the loss of the machine once
// they are durable; see WaitDurable. While a new writer's files grow, a large burst may wait up to 2 seconds for the disk.
//
// Sequence numbers must rise, from 1 on. They may have gaps; each gap costs one more record. A transaction needs
// at least one entry: skip the number of an input that had no effect.
//
// If the number is not above Sequence, Publish stores nothing. It returns nil if the stored transaction has the same
// entries, and ErrConflict if not. It finds a recent transaction in Dir, and waits for storage only for an older one.
//
// An entry that lists its instrument waits for that instrument's shard, for up to 30 seconds.
func (w *Writer) Publish(sequence uint64, entries ...Entry) error {
	return w.inner.Publish(sequence, writer.Entries{Len: len(entries), Stage: entryList(entries).stage})
}

// PublishAt is Publish with the engine's own time for the transaction, instead of the present.
func (w *Writer) PublishAt(sequence uint64, at time.Time, entries ...Entry) error {
	return w.inner.PublishAt(sequence, at, writer.Entries{Len: len(entries), Stage: entryList(entries).stage})
}

// Sequence returns the engine's number of the last published transaction, 0 for none. Right after OpenWriter, that
// transaction and all before it are durable, and no later one will appear: the engine continues after it.
func (w *Writer) Sequence() uint64 { return w.inner.Sequence() }

// DurableSequence returns the engine's number of the last durable transaction, 0 for none. The engine may drop its input up
// to there. It does not wait.
func (w *Writer) DurableSequence() uint64 { return w.inner.DurableSequence() }

// Engine returns the name of the cluster's engine, or "" if it has none; see WriterOptions.Engine.
func (w *Writer) Engine() string { return w.inner.Engine() }

// WaitDurable blocks until all transactions that were published before the call are on the disks of a quorum.
func (w *Writer) WaitDurable(ctx context.Context) error { return w.inner.WaitDurable(ctx) }

// Stoppable returns an error unless all that is published becomes durable before ctx ends, and storage would let
// the next writer start. A writer that has stopped is stoppable.
func (w *Writer) Stoppable(ctx context.Context) error { return w.inner.Stoppable(ctx) }

// Done is closed when the writer has stopped for good, because it was closed or fenced, or storage has failed.
func (w *Writer) Done() <-chan struct{} { return w.inner.Done() }

// Err returns why Done is closed, and nil before that.
func (w *Writer) Err() error { return w.inner.Err() }

// Shards returns the path of the shard map, for followers, the exporter and the commands.
func (w *Writer) Shards() string { return w.inner.Shards() }

// WriterStats describe a Writer at one instant. A position counts records, as in the feed and in SQL's global_seq.
type WriterStats struct {
	Sequence  uint64 // see Writer.Sequence
	Published uint64 // position of the last published record
	Durable   uint64 // position up to which all records are durable
	Delivered uint64 // position up to which the instruments' shards have their records too
	Refused   uint64 // calls of Publish that failed with ErrFull
	Delay     error  // why delivery is held up, nil while it runs
}

// Stats returns the current statistics.
func (w *Writer) Stats() WriterStats { return WriterStats(w.inner.Stats()) }

// Collector returns the Prometheus metrics of delivery and journal, which are those of the exchange, and one of the clock.
func (w *Writer) Collector() prometheus.Collector { return w.inner.Collector() }

// Backup says how far the lake is.
type Backup struct {
	Exported   uint64 // position up to which it is complete; 0 if no exporter has said so
	LagRecords uint64 // durable records that it lacks
	Problem    string // why it is stuck or not whole; empty if no reason is known

	UnfinishedRows uint64 // that the exporter has yet to rewrite with their texts, fees and quantity; their records are whole
}

// Backup asks storage how far the lake is. It waits for the journal's shard until ctx ends.
func (w *Writer) Backup(ctx context.Context) (Backup, error) {
	b, err := w.inner.Backup(ctx)
	return Backup(b), err
}
