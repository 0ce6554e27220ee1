//go:build linux

package writer

import (
	"context"
	"reflect"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// The tests call the writer as users do, through package countinghouse. This file lets them look inside, and cause faults.

const MarkRecords = markRecords

// Inside takes a *countinghouse.Writer.
func Inside(public any) *Writer {
	return (*Writer)(reflect.ValueOf(public).Elem().FieldByName("inner").UnsafePointer())
}

func (w *Writer) Recorder() *recorder.Foreign { return w.recorder }
func (w *Writer) Outbox() *outbox.Writer      { return w.outbox }
func (w *Writer) Cache() *engine.Cache        { return &w.cache }
func (w *Writer) Mu() *sync.Mutex             { return &w.mu }
func (w *Writer) Owners() []engine.Owner      { return w.owners.list }

func (w *Writer) ForgetOwners()                   { clear(w.owners.of) }
func (w *Writer) ForgetLastSeq(instrument string) { w.streams[instrument].seq-- }

// StageNote gives the transaction's first event a text in notes, as v0.6 stored it.
func (e *Encoder) StageNote(topic record.Topic, text string) { e.stagePieces(0, topic, text) }

// SetGate says whether a writer with an embedded node stores records of feature.OneForm.
func (w *Writer) SetGate(isOpen bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gate.isOpen = isOpen
}

// HighestLevel returns that of the records in the outbox.
func (w *Writer) HighestLevel() (level feature.Level) {
	for sequence := range w.Sequence() {
		for _, r := range engine.RecentWindow(w.outbox, sequence+1).Transactions[sequence+1] {
			level = max(level, feature.Of(&r))
		}
	}
	return level
}

// ForgetLabels stores the staged transaction, and the marks from there on, as v0.8 did.
func (e *Encoder) ForgetLabels() { e.labelling, e.coverage = labelling{}, catalog.Coverage{} }

// Coverage returns what the writer's next mark says.
func (w *Writer) Coverage() catalog.Coverage {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.coverage
}

// Kept returns the number of entries that the writer has for listed instruments.
func (w *Writer) Kept() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.restate()
	return len(w.streams) + len(w.longNames) + len(w.described)
}

// Halt stops the writer, without the work of Close.
func (w *Writer) Halt() {
	w.stop(ErrClosed)
	w.keeping.Wait()
}

// RetireOutbox is the step of a start after storage has shown another writer's records.
func RetireOutbox(ctx context.Context, dir, shards string) error {
	return (&Options{Dir: dir}).retireOutbox(ctx, shards, recorder.ErrDiverged)
}
