package wal

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// loadPieceBytes is the size of one read from a segment. The scan of a piece and the
// read of the next run in parallel.
const loadPieceBytes = 1 << 20

// load reads the start of a file into memory. One goroutine reads, another scans what
// has already been read.
type load struct {
	buf  []byte     // buf[:have] can be scanned; the reader fills the rest
	have int64      // used only by the scanning goroutine
	far  chan int64 // bytes read so far; closed when the reader ends, after err is set
	err  error
}

// startLoad starts reading f into buf. Both are in use until finish returns.
func startLoad(f vfs.File, path string, buf []byte) *load {
	l := &load{buf: buf, far: make(chan int64, len(buf)/loadPieceBytes+1)}
	go func() {
		defer close(l.far)
		for at := 0; at < len(buf); {
			n := min(loadPieceBytes, len(buf)-at)
			if _, err := f.ReadAt(buf[at:at+n], int64(at)); err != nil {
				l.err = fmt.Errorf("wal: read %s: %w", path, err)
				return
			}
			at += n
			l.far <- int64(at)
		}
	}()
	return l
}

// loaded returns a load that is already complete.
func loaded(buf []byte) *load {
	l := &load{buf: buf, have: int64(len(buf)), far: make(chan int64)}
	close(l.far)
	return l
}

// upTo waits until the first n bytes have been read. It returns false if the reader
// ended before.
func (l *load) upTo(n int64) bool {
	for l.have < n {
		have, more := <-l.far
		if !more {
			return false
		}
		l.have = have
	}
	return true
}

// finish waits for the reader and returns its error.
func (l *load) finish() error {
	for l.have = range l.far {
	}
	return l.err
}
