package sstable

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/directio"
)

// writeBytes is the size of one write. On a virtual machine, a write costs the
// processor the same 80 µs for 128 KiB as for 512 KiB. Larger writes would delay the
// small writes that commits wait for.
const writeBytes = 2 * directio.BulkBytes

// scratch is the memory of a writer. Writers reuse it, because allocating it would cost
// more than the work done in it.
type scratch struct {
	buf    []byte          // data not written yet, up to writeBytes
	begun  []record.Record // records of an incomplete page
	packed []byte          // the latest page
	index  []byte
	pages  []byte // the pages' entries for the index
	ids    idBuilder
}

// scratchesKept limits how many scratches are kept for later writers. A sync.Pool would
// lose them with each garbage collection, of which there are several per flush.
const scratchesKept = 4

var scratches = make(chan *scratch, scratchesKept)

func newScratch() *scratch {
	select {
	case s := <-scratches:
		return s
	default:
		return &scratch{buf: directio.Buffer(writeBytes)[:0], begun: make([]record.Record, 0, PageRecords)}
	}
}

// release makes the memory available to other writers.
func (s *scratch) release() {
	s.buf, s.begun, s.index, s.pages = s.buf[:0], s.begun[:0], s.index[:0], s.pages[:0]
	s.ids.reset()
	select {
	case scratches <- s:
	default:
	}
}
