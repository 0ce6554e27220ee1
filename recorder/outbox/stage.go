package outbox

import (
	"fmt"
	"time"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

const (
	// stageRecords is the size of a piece of the stage. It stays in the processor's cache.
	stageRecords = 256
	// scarceRecords is the most that Reserve grants once half of the reserve is used up. An order needs more than that,
	// because it leaves a headroom for cancels.
	scarceRecords = 4096
	// roomRetry is the pause after a write for which not even the reserve had room.
	roomRetry = 10 * time.Millisecond
)

// stage is where a transaction is written on a file system that may refuse a store to a mapping. A caller that fills a
// slot could not recover from that, but Commit can: it copies the transaction to the files, and may repeat that.
type stage struct {
	piece   []record.Record   // behind Writer.slots
	unused  [][]record.Record // at most one
	refused bool              // a store was refused since the reserve was last whole
}

// turnStage is turn for a staged writer.
func (w *Writer) turnStage() bool {
	s, room := w.stage, w.preallocator.room.Load()
	if room <= w.globalSeq {
		return false
	}
	if n := min(int(w.globalSeq-w.committed), w.at); n > 0 {
		w.earlier = append(w.earlier, part{slots: w.slots[w.at-n:]})
	}
	full := s.piece
	if s.piece = nil; len(s.unused) > 0 && len(w.earlier) <= 1 { // otherwise the open transaction still has that one
		s.piece = s.unused[0]
		clear(s.piece)
	} else {
		s.piece = make([]record.Record, stageRecords)
	}
	if s.unused = s.unused[:0]; full != nil {
		s.unused = append(s.unused, full)
	}
	w.slots, w.at = s.piece[:min(stageRecords, room-w.globalSeq)], 0
	return true
}

// commitStage is Commit for a staged writer.
func (w *Writer) commitStage(n int) {
	w.slots[w.at-1].SetLast()
	w.earlier = append(w.earlier, part{slots: w.slots[w.at-min(n, w.at) : w.at]})
	if files.Faults(w.copyStage) {
		w.stage.refused, w.room = true, 0
		w.insist()
	}
	clear(w.earlier)
	w.earlier, w.committed, *w.witness.counter = w.earlier[:0], w.globalSeq, w.globalSeq
	if number := w.control.header.number(w.globalSeq); number != w.current {
		w.current = number
		w.preallocator.writing.Store(number)
	}
	w.bell.Ring()
}

// eachRun divides the open transaction into runs that lie in one segment.
func (w *Writer) eachRun(do func(s *segment, slot uint64, run []record.Record)) {
	h, g := &w.control.header, w.committed+1
	for _, p := range w.earlier {
		for rest := p.slots; len(rest) > 0; {
			slot := h.slot(g)
			n := min(uint64(len(rest)), h.segmentRecords-slot)
			do(w.preallocator.ready(h.number(g)), slot, rest[:n])
			rest, g = rest[n:], g+n
		}
	}
}

func (w *Writer) copyStage() {
	w.eachRun(func(s *segment, slot uint64, run []record.Record) {
		for i := range run {
			files.Storing(files.StepRecord)
			s.slots[slot+uint64(i)] = run[i]
			files.Storing(files.StepCheck)
			s.checks[slot+uint64(i)] = seal.Word(&run[i])
		}
	})
	files.Storing(files.StepPublish)
	w.published.Store(w.globalSeq)
}

// insist writes the open transaction with system calls. It has taken effect already, so insist waits if there is no room
// at all. Any other error ends the process, as the refused store would have.
func (w *Writer) insist() {
	for err := w.writeStage(); err != nil; err = w.writeStage() {
		if !files.IsFull(err) {
			panic(fmt.Errorf("outbox %s: %w", w.dir, err)) //nolint:forbidigo // a transaction that has taken effect cannot fail
		}
		time.Sleep(roomRetry)
	}
	w.preallocator.reserveLeft.Store(files.ReserveLeft(w.dir))
	w.preallocator.wake()
}

func (w *Writer) writeStage() (err error) {
	w.eachRun(func(s *segment, slot uint64, run []record.Record) {
		checks := make([]uint64, len(run))
		for i := range run {
			checks[i] = seal.Word(&run[i])
		}
		if err == nil {
			err = s.put(w.dir, slot, run, checks)
		}
	})
	if err != nil {
		return err
	}
	return w.control.publish(w.globalSeq)
}

// put stores records and their check words from a slot on.
func (s *segment) put(dir string, slot uint64, rs []record.Record, checks []uint64) error {
	path := segmentPath(dir, s.number)
	files.Storing(files.StepRecord)
	if err := files.Put(path, s.data, int(slotOffset(slot)), record.SliceBytes(rs)); err != nil {
		return err
	}
	words := unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(checks))), len(checks)*checkBytes)
	files.Storing(files.StepCheck)
	return files.Put(path, s.data, segmentHeader+len(s.slots)*record.Size+int(slot)*checkBytes, words)
}

// affordable returns the last record that the reserve allows.
func (w *Writer) affordable() uint64 {
	s, whole := w.stage, w.options.reserveBytes()
	left := w.preallocator.reserveLeft.Load()
	switch s.refused = s.refused && left < whole; {
	case !s.refused, left >= whole/2:
		return ^uint64(0)
	case left > 0:
		return w.committed + scarceRecords
	}
	return w.committed
}
