//go:build linux

package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// The errors of package countinghouse that come from the recorder.
var (
	ErrFenced      = subscriber.ErrFenced
	ErrOccupied    = recorder.ErrOccupied
	ErrOtherEngine = recorder.ErrOtherEngine
)

const (
	// recordsMax is the most records of one transaction. With a mark they fill the two files that an outbox has ready.
	recordsMax = 2*EntriesMax - 1
	// markRecords is the number of records after which a sequence mark is due. It bounds what a start reads.
	markRecords = 1 << 14
	// storageWait bounds a read of stored records.
	storageWait = 30 * time.Second
	// aheadMax is how far a transaction's time may be ahead of the clock. Records are kept by their times.
	aheadMax = time.Minute
)

// Writer does the work of a countinghouse.Writer, whose methods state what callers can rely on.
type Writer struct {
	recorder *recorder.Foreign
	outbox   *outbox.Writer
	embedded *engine.Embedded // nil with Options.Shards
	shards   string
	lease    *lease.Lease     // nil for a lone writer
	tls      *identity.Source // nil without TLS

	mu sync.Mutex // never held while waiting for storage
	Encoder
	sequence uint64 // the engine's number of the last transaction
	unmarked int    // records since the last sequence mark; see package writer/engine
	lastMark record.Record
	latest   int64 // time of the last transaction
	refused  uint64
	now      func() int64
	err      error // why stopped is closed
	endings  endings
	gate     gate
	answered atomic.Uint64 // see NoteAnswer; written with mu held

	longNames map[record.Symbol]string
	restatement

	engineName engineName
	skipped    []InstrumentError // see relist
	log        *slog.Logger

	slow   sync.Mutex                    // held by the calls that read storage
	window atomic.Pointer[engine.Window] // of the last comparison

	noted           *engine.State // see note
	notedAt         uint64
	ticksSinceNoted int
	cache           engine.Cache

	stopped  chan struct{}
	keeping  sync.WaitGroup
	closing  sync.Once
	closeErr error
}

// Publish stores a new transaction, or compares a repeated one.
func (w *Writer) Publish(sequence uint64, entries Entries) error {
	return w.publish(&position{sequence: sequence}, 0, entries)
}

// PublishAt is Publish with the engine's own time for the transaction, instead of the present.
func (w *Writer) PublishAt(sequence uint64, at time.Time, entries Entries) error {
	if err := CheckTime(sequence, at); err != nil {
		return err
	}
	return w.publish(&position{sequence: sequence}, at.UnixNano(), entries)
}

// PublishWith is Publish with options. It returns the transaction's number.
func (w *Writer) PublishWith(ctx context.Context, o PublishOptions, entries Entries) (sequence uint64, err error) {
	if err := cmp.Or(o.Check(), context.Cause(ctx)); err != nil {
		return 0, err
	}
	var at int64
	if !o.Time.IsZero() {
		at = o.Time.UnixNano()
	}
	p := position{sequence: o.Sequence, isNext: o.Sequence == 0, after: o.After}
	if err := w.publish(&p, at, entries); err != nil {
		return 0, err
	}
	if !o.Durable {
		return p.sequence, nil
	}
	if err := w.WaitDurable(ctx); err != nil {
		return 0, fmt.Errorf("countinghouse: sequence %d is not durable, so %w: %w", p.sequence, ErrUnknownOutcome, err)
	}
	return p.sequence, nil
}

// position is where a transaction is to stand among the engine's.
type position struct {
	sequence uint64
	isNext   bool    // the writer chooses the number
	after    *uint64 // nil if it may follow any
}

// follow completes the position for a writer whose last number is given.
func (p *position) follow(last uint64) error {
	if p.isNext {
		p.sequence = last + 1
	}
	if isNew := p.sequence > last; isNew && p.after != nil && *p.after != last {
		return HoleError(p.sequence, *p.after, last)
	}
	return nil
}

// publish takes a time in Unix nanoseconds, 0 for the present.
func (w *Writer) publish(p *position, at int64, entries Entries) error {
	w.mu.Lock()
	if err := p.follow(w.sequence); err != nil {
		w.mu.Unlock()
		return err
	}
	sequence := p.sequence
	stamp, err := w.prepare(sequence, at, entries)
	if err == nil && len(w.unlisted) > 0 && !w.repeats {
		unlisted := w.unlisted
		w.discard()
		w.mu.Unlock()
		if err := w.listForEvents(unlisted); err != nil {
			return fmt.Errorf("countinghouse: sequence %d: %w", sequence, err)
		}
		return w.publish(p, at, entries) // now each is listed or delisted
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

// prepare checks and stages a transaction, and returns its time.
func (w *Writer) prepare(sequence uint64, at int64, entries Entries) (int64, error) {
	if w.err != nil {
		return 0, w.err
	}
	if err := CheckSequence(sequence); err != nil {
		return 0, err
	}
	var err error
	now := w.now()
	switch {
	case entries.Len == 0:
		err = errors.New("it has no entries: add one, or skip the number")
	case entries.Len > EntriesMax:
		err = fmt.Errorf("%d entries: a transaction has at most %d", entries.Len, EntriesMax)
	case at > now+int64(aheadMax):
		err = fmt.Errorf("its time is %v ahead of this machine's clock", time.Duration(at-now).Round(time.Second))
	default:
		w.begin(w.outbox.Upcoming(), entries.Len)
		w.repeats, w.imports = sequence <= w.sequence, engine.IsForImports(w.engineName.Name)
		w.isEarlier = !w.gate.isOpen
		err = entries.Stage(&w.Encoder)
		if err == nil {
			err = w.stageLabels()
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
		w.gate.wasPassed = w.gate.wasPassed || r.Type.HasEarlierForm()
		if r.Type == record.TypeDelisting {
			w.retire(s, r.Delisting())
		}
	}
	if sequence > w.sequence {
		w.noteEnding(r.GlobalSeq, sequence)
	}
	if w.sequence, w.latest, w.unmarked = sequence, at, w.unmarked+len(w.staged); marked {
		r.SetLast()
		w.unmarked = 0
		w.lastMark = *r // once it is committed, its slot may be recycled
	}
	w.coverage = w.nextCoverage()
	w.outbox.Commit()
	return nil
}

// mark writes a sequence mark, so that the records before it may be trimmed. The caller holds mu.
func (w *Writer) mark() {
	if w.err == nil && w.unmarked > 0 && w.lease.Holds() { // after a takeover, a mark would count as a lost record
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

// Sequence returns the engine's number of the last published transaction, 0 for none.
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

// Stall returns for how long records have waited while none has become durable.
func (w *Writer) Stall() time.Duration { return w.recorder.Stall() }

// Shards returns the path of the shard map, for followers, the exporter and the commands.
func (w *Writer) Shards() string { return w.shards }

// Stats returns the current statistics.
func (w *Writer) Stats() Stats {
	delivery := w.recorder.Delivery()
	s := Stats{Delivered: delivery.Cursor, Durable: w.recorder.Durable()}
	if delivery.State != subscriber.StateRunning {
		s.Delay = delivery.LastError
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s.Sequence, s.Published, s.Refused = w.sequence, w.outbox.Published(), w.refused
	return s
}
