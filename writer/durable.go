//go:build linux

package writer

import "sort"

// endingsMax bounds the transactions that endings tells apart. Beyond that, the last ending stands for all that follow, so the durable
// sequence number moves in one step there.
const endingsMax = 1 << 20

// ending is where a transaction of the engine ends.
type ending struct{ position, sequence uint64 }

// endings turns the durable position into the engine's number.
type endings struct {
	durable uint64   // the engine's number of the last transaction that is known to be durable
	all     []ending // oldest first
	passed  int      // how many of all are durable
}

// isCrowded reports whether the next add needs room, which a call of advance may provide.
func (e *endings) isCrowded() bool { return len(e.all) == cap(e.all) }

func (e *endings) add(next ending) {
	if e.isCrowded() && e.passed >= len(e.all)/2 {
		e.all, e.passed = e.all[:copy(e.all, e.all[e.passed:])], 0
	}
	if len(e.all)-e.passed >= endingsMax {
		e.all = e.all[:len(e.all)-1]
	}
	e.all = append(e.all, next)
}

// advance takes the durable position, and returns the engine's number of the last transaction up to it.
func (e *endings) advance(position uint64) uint64 {
	waiting := e.all[e.passed:]
	count := sort.Search(len(waiting), func(i int) bool { return waiting[i].position > position })
	if count > 0 {
		e.durable, e.passed = waiting[count-1].sequence, e.passed+count
	}
	return e.durable
}

// noteEnding notes that a new transaction has just been published. The caller holds mu.
func (w *Writer) noteEnding(position, sequence uint64) {
	if w.endings.isCrowded() {
		w.endings.advance(w.recorder.Durable())
	}
	w.endings.add(ending{position, sequence})
}

// DurableSequence returns the engine's number of the last durable transaction, 0 for none.
func (w *Writer) DurableSequence() uint64 {
	position := w.recorder.Durable()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.endings.advance(position)
}

// NoteAnswer must precede an answer that accepts transactions and is not durable. A standby waits for those.
func (w *Writer) NoteAnswer() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered.Store(w.outbox.Published())
}
