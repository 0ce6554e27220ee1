//go:build linux

package countinghouse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/shards/census"
	"github.com/countinghouse/countinghouse/internal/writer/engine"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Errors of a Writer; test with errors.Is. A Publish that fails has stored nothing.
var (
	// ErrInvalid means that something cannot be stored and exported exactly. The error names the field.
	ErrInvalid = errors.New("invalid")
	// ErrConflict means that something else is stored under the sequence number or the instrument's name, or that
	// the account has another owner.
	ErrConflict = errors.New("conflicts with what is stored")
	// ErrSequence means that a repeated transaction cannot be compared, because only the lake still has it.
	ErrSequence = errors.New("the sequence number is too old")
	// ErrFull means that the backlog or the journal has no room, because storage is down or slower than the engine.
	// Publish the same transaction again later.
	ErrFull = errors.New("countinghouse: the backlog is full: publish this transaction again later")
	// ErrFenced means that another writer has taken over. What was not durable by then does not count.
	ErrFenced = subscriber.ErrFenced
	// ErrOccupied means that the cluster has a writer that is alive; see WriterOptions.Displace.
	ErrOccupied = exchange.ErrOccupied
	// ErrOtherEngine means that the cluster belongs to the exchange of Countinghouse.
	ErrOtherEngine = exchange.ErrOtherEngine
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("countinghouse: the writer is closed")
)

const (
	// EntriesMax is the most entries of one transaction.
	EntriesMax = 1 << 16
	// recordsMax is the most records of one transaction. With a mark they fill the two files that an outbox has ready.
	recordsMax = 2*EntriesMax - 1
	// markRecords is the number of records after which a sequence mark is due. It bounds what a start reads.
	markRecords = 1 << 14
	// storageWait bounds a read of stored records.
	storageWait = 30 * time.Second
	// aheadMax is how far a transaction's time may be ahead of the clock. Records are kept by their times.
	aheadMax = time.Minute
)

// Writer stores the transactions of your own matching engine. It is safe for concurrent use, and needs Linux.
type Writer struct {
	recorder *exchange.Recorder
	outbox   *outbox.Writer
	embedded *engine.Embedded // nil with WriterOptions.Shards
	shards   string
	levels   *census.Levels

	mu sync.Mutex // never held while waiting for storage
	encoder
	sequence uint64 // the engine's number of the last transaction
	unmarked int    // records since the last sequence mark; see package internal/writer/engine
	lastMark record.Record
	latest   int64 // time of the last transaction
	refused  uint64
	now      func() int64
	err      error // why stopped is closed
	owners   owners

	confirmed feature.Level // by the members; see checkLevel
	longNames map[record.Symbol]string
	restatement

	slow   sync.Mutex                    // held by the calls that read storage
	window atomic.Pointer[engine.Window] // of the last comparison

	noted   *engine.State // see note
	notedAt uint64
	cache   engine.Cache

	stopped  chan struct{}
	keeping  sync.WaitGroup
	closing  sync.Once
	closeErr error
}

// Publish stores the entries as one transaction, under the engine's own sequence number. It copies them to mapped
// memory and does not wait for storage. They survive a crash of the process at once, and the loss of the machine once
// they are durable; see WaitDurable.
//
// Sequence numbers must rise, from 1 on. They may have gaps; each gap costs one more record. A transaction needs
// at least one entry: skip the number of an input that had no effect.
//
// If the number is not above Sequence, Publish stores nothing. It returns nil if the stored transaction has the same
// entries, and ErrConflict if not. It finds a recent transaction in Dir, and waits for storage only for an older one.
//
// An entry that a storage node of an earlier release cannot take is refused with ErrInvalid. Before its first wide amount or long
// asset name, a writer asks the nodes. That takes 2 seconds if one is down.
func (w *Writer) Publish(sequence uint64, entries ...Entry) error {
	return w.publish(sequence, 0, entries)
}

// PublishAt is Publish with the engine's own time for the transaction, instead of the present.
func (w *Writer) PublishAt(sequence uint64, at time.Time, entries ...Entry) error {
	const year1971, year2200 = 31_536_000, 7_258_118_400 // an earlier time is a mistake of units
	if s := at.Unix(); s < year1971 || s > year2200 {
		return fmt.Errorf("countinghouse: sequence %d: %w: time %s is not between 1971 and now", sequence, ErrInvalid, at.UTC().Format(time.RFC3339))
	}
	return w.publish(sequence, at.UnixNano(), entries)
}

// publish takes a time in Unix nanoseconds, 0 for the present.
func (w *Writer) publish(sequence uint64, at int64, entries []Entry) error {
	w.mu.Lock()
	stamp, err := w.prepare(sequence, at, entries, false)
	if errors.Is(err, errAskMembers) {
		w.mu.Unlock()
		w.levels.Ask(context.Background())
		w.mu.Lock()
		stamp, err = w.prepare(sequence, at, entries, true)
	}
	if err == nil && sequence <= w.sequence {
		again := w.takeRepeated()
		w.mu.Unlock()
		return w.compare(sequence, at, again)
	}
	if err == nil && w.inAccounts {
		err = w.commitOpenings(sequence, stamp)
	} else if err == nil {
		err = w.commit(sequence, stamp, sequence != w.sequence+1 || w.unmarked >= markRecords)
	}
	w.mu.Unlock()
	return err
}

// prepare checks and stages a transaction, and returns its time. asked is for checkLevel.
func (w *Writer) prepare(sequence uint64, at int64, entries []Entry, asked bool) (int64, error) {
	if w.err != nil {
		return 0, w.err
	}
	var err error
	now := w.now()
	switch {
	case sequence == 0 || sequence > math.MaxInt64:
		err = errors.New("use sequence numbers from 1 to 2^63-1")
	case len(entries) == 0:
		err = errors.New("it has no entries: add one, or skip the number")
	case len(entries) > EntriesMax:
		err = fmt.Errorf("%d entries: a transaction has at most %d", len(entries), EntriesMax)
	case at > now+int64(aheadMax):
		err = fmt.Errorf("its time is %v ahead of this machine's clock", time.Duration(at-now).Round(time.Second))
	default:
		w.begin(w.outbox.Upcoming(), len(entries))
		w.repeats = sequence <= w.sequence
		err = w.encode(entries)
		if err == nil && !w.repeats {
			err = w.checkLevel(asked)
		}
		if err != nil {
			w.discard()
		}
	}
	if err != nil {
		return 0, fmt.Errorf("countinghouse: sequence %d: %w: %w", sequence, ErrInvalid, err)
	}
	if at == 0 {
		at = now
	}
	return at, nil
}

// commit numbers the staged records and publishes them, with a sequence mark if marked is set. The caller holds mu.
func (w *Writer) commit(sequence uint64, at int64, marked bool) error {
	if marked {
		w.stageMark(sequence)
	}
	if w.recorder.JournalFull() || !w.outbox.Reserve(len(w.staged)) && !w.outbox.AwaitRoom(len(w.staged)) {
		if sequence > w.sequence {
			w.refused++
		}
		w.discard()
		return ErrFull
	}
	var r *record.Record
	for i, s := range w.staged {
		r = w.outbox.Next()
		if staged := &w.slots[i]; staged != r {
			staged.GlobalSeq = r.GlobalSeq
			*r = *staged
		}
		s.seq++
		r.Seq, r.Time = s.seq, at
	}
	if w.sequence, w.latest, w.unmarked = sequence, at, w.unmarked+len(w.staged); marked {
		r.SetLast()
		w.unmarked = 0
		w.lastMark = *r // once it is committed, its slot may be recycled
	}
	w.outbox.Commit()
	return nil
}

// mark writes a sequence mark, so that the records before it may be trimmed. The caller holds mu.
func (w *Writer) mark() {
	if w.err == nil && w.unmarked > 0 {
		w.begin(nil, 0)
		_ = w.commit(w.sequence, w.latest, true) // without room, a later call writes it
	}
}

// compare checks a repeated transaction against the stored one.
func (w *Writer) compare(sequence uint64, at int64, again repeated) error {
	window, err := w.windowWith(sequence)
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = fmt.Errorf("%w: continue after %d: %w", ErrSequence, w.Sequence(), err)
	}
	if err != nil {
		return fmt.Errorf("countinghouse: sequence %d is not new, and cannot be compared: %w", sequence, err)
	}
	difference := "the number was skipped"
	if stored, used := window.Transactions[sequence]; used {
		difference = again.difference(stored, at)
	}
	if difference != "" {
		return fmt.Errorf("countinghouse: sequence %d %w: %s; continue after %d", sequence, ErrConflict, difference, w.Sequence())
	}
	return nil
}

func (w *Writer) windowWith(sequence uint64) (window *engine.Window, err error) {
	if window = w.window.Load(); window.Has(sequence) {
		return window, nil
	}
	if window = engine.RecentWindow(w.outbox, sequence); window == nil {
		window, err = w.storedWindow(sequence)
	}
	w.window.Store(window)
	return window, err
}

func (w *Writer) storedWindow(sequence uint64) (*engine.Window, error) {
	w.slow.Lock()
	defer w.slow.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), storageWait)
	defer cancel()
	if err := w.WaitDurable(ctx); err != nil {
		return nil, err
	}
	return engine.ReadWindow(ctx, w.recorder.Client(), sequence)
}

// Sequence returns the engine's number of the last published transaction, 0 for none. Right after OpenWriter, that
// transaction and all before it are durable, and no later one will appear: the engine continues after it.
func (w *Writer) Sequence() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sequence
}

// WaitDurable blocks until all transactions that were published before the call are on the disks of a quorum.
func (w *Writer) WaitDurable(ctx context.Context) error {
	err := w.recorder.WaitDurable(ctx)
	if errors.Is(err, ErrFenced) {
		w.stop(err)
	}
	return err
}

// Stoppable returns an error unless all that is published becomes durable before ctx ends, and storage would let
// the next writer start. A writer that has stopped is stoppable.
func (w *Writer) Stoppable(ctx context.Context) error {
	if w.Err() != nil {
		return nil
	}
	return w.recorder.Stoppable(ctx, w.Stats().Published)
}

// Done is closed when the writer has stopped for good, because it was closed or fenced, or storage has failed.
func (w *Writer) Done() <-chan struct{} { return w.stopped }

// Err returns why Done is closed, and nil before that.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// Shards returns the path of the shard map, for followers, the exporter and the commands.
func (w *Writer) Shards() string { return w.shards }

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
func (w *Writer) Stats() WriterStats {
	delivery := w.recorder.Delivery()
	s := WriterStats{Delivered: delivery.Cursor, Durable: w.recorder.Durable()}
	if delivery.State != subscriber.StateRunning {
		s.Delay = delivery.LastError
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s.Sequence, s.Published, s.Refused = w.sequence, w.outbox.Published(), w.refused
	return s
}

// Collector returns the Prometheus metrics of delivery and journal, which are those of the exchange.
func (w *Writer) Collector() prometheus.Collector { return w.recorder.Collector() }
