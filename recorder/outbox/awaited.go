package outbox

import (
	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// NoteAwaited tells the readers, also those in other processes, that somebody waits until a record is durable. It is
// only a hint: if it is lost or wrong, delivery is a few milliseconds later or earlier. It is safe for concurrent use.
func (w *Writer) NoteAwaited(globalSeq uint64) {
	globalSeq = min(globalSeq, w.Published())
	awaited := kernel.Word(w.control.data, awaitedOffset)
	files.Faults(func() {
		for noted := awaited.Load(); noted < globalSeq; noted = awaited.Load() {
			awaited.CompareAndSwap(noted, globalSeq)
		}
	})
}

// Awaited returns the highest record that Writer.NoteAwaited was given.
func (r *Reader) Awaited() uint64 { return kernel.Word(r.control.data, awaitedOffset).Load() }
