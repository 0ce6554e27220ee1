package outbox

import (
	"os"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Left alone, the kernel writes half a minute's pages at once, and syncs on the same disk wait behind them. So a filled
// segment goes to the disk in pieces of writebackBytes, one every writebackEvery: 32 MB/s, or 240,000 records.
//
// A writer that is faster than that is hurried. Its segments are reused before the kernel writes most of them, so they
// are left to the kernel.
const (
	writebackBytes = 256 << 10
	writebackEvery = 8 * time.Millisecond
	writebackQueue = 2 // segments; further ones are left to the kernel
)

// noteTurn passes the segments that the writer has filled on to writeBack, unless the writer is hurried.
func (k *preallocator) noteTurn(now time.Time) {
	writing := k.writing.Load()
	if writing == k.turnedTo {
		return
	}
	bytes := int64(writing-k.turnedTo) * segmentBytes(k.h.segmentRecords)
	k.hurried = now.Sub(k.turnedAt) < time.Duration(bytes)*writebackEvery/writebackBytes
	for n := k.turnedTo; n < writing && !k.hurried && len(k.filled) < cap(k.filled); n++ {
		k.filled <- n
	}
	k.turnedTo, k.turnedAt = writing, now
}

// isDistant reports whether the writer will not need a segment soon. Its pages then stay clean until freshen reaches
// them, or the kernel would write them twice: as zeros, and with their records.
func (k *preallocator) isDistant(number uint64) bool {
	between := number - min(number, k.writing.Load()+1)
	return !k.hurried && between*k.h.segmentRecords >= freshRecords
}

// writeBack runs until close. It has a goroutine of its own, because a busy disk can block it.
func (k *preallocator) writeBack() {
	for {
		select {
		case <-k.stop:
			return
		case number := <-k.filled:
			k.writeSegment(number)
		}
	}
}

func (k *preallocator) writeSegment(number uint64) {
	f, err := os.Open(segmentPath(k.dir, number))
	if err != nil {
		return // it has been recycled
	}
	defer f.Close()
	size := segmentBytes(k.h.segmentRecords)
	for at := int64(0); at < size; at += writebackBytes {
		select {
		case <-k.stop:
			return
		case <-time.After(writebackEvery * time.Duration(min(size-at, writebackBytes)) / writebackBytes):
			atomicfile.StartWriteback(f, at, writebackBytes)
		}
	}
}
