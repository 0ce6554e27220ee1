package outbox

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Reader follows an outbox from a named, persistent cursor. Its methods are for one goroutine, except Published.
type Reader struct {
	dir      string
	control  *control
	h        *header
	cursor   *openCursor
	position uint64     // the last record read
	checked  uint64     // PeekWhole has verified check words up to here
	mapped   []*segment // ascending, from the cursor's up to the furthest read
	current  *segment   // the one that holds position+1, nil if not known
	err      error
}

// OpenReader opens the cursor of that name in the outbox in dir, and creates it
// before the oldest record kept if it does not exist. The reader's position is
// the cursor. It returns an error that wraps ErrNotFound while there is no
// outbox, and ErrCursorInUse while another reader has the cursor.
func OpenReader(dir, cursor string) (*Reader, error) {
	dir = filepath.Clean(dir)
	c, err := openControl(dir, unix.PROT_READ)
	if err != nil {
		return nil, err
	}
	lock, err := files.Lock(filepath.Join(dir, cursorLockName))
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	// A writer that recovers holds the lock, and may have changed the base.
	if c.header, err = readHeader(c.data); err != nil {
		return nil, fmt.Errorf("outbox: %s: %w", c.path, err)
	}
	if err := ensureCursor(dir, cursor, &c.header); err != nil {
		return nil, err
	}
	f, err := holdCursor(dir, cursor)
	if err != nil {
		return nil, err
	}
	cur, err := mapCursor(f)
	if err != nil {
		f.Close()
		return nil, err
	}
	return &Reader{dir: dir, control: c, h: &c.header, cursor: cur, position: cur.value}, nil
}

// Peek returns the published records after the position, up to the end of their segment, including voids. It returns
// nil if there are none, or if Err returns an error. The records are in mapped memory and must not be modified. They
// stay valid until the cursor passes them or the reader is closed.
func (r *Reader) Peek() []record.Record {
	published := r.control.published.Load()
	if published <= r.position || r.err != nil {
		return nil
	}
	next := r.position + 1
	number := r.h.number(next)
	if r.current == nil || r.current.number != number {
		if r.current, r.err = r.segment(number); r.err != nil {
			return nil
		}
	}
	i := r.h.slot(next)
	return r.current.slots[i:min(r.h.segmentRecords, i+published-r.position)]
}

// PeekWhole is Peek for readers that forward records. It returns at most most records, verifies their check words, and
// stops before the first damaged one. If that is the next record, Err returns an error that wraps ErrDamaged and names
// the file and offset. Each record is verified once, in about 4 ns.
func (r *Reader) PeekWhole(most int) []record.Record {
	rs := r.Peek()
	rs = rs[:min(len(rs), most)]
	first := r.h.slot(r.position + 1)
	for i := r.checked - min(r.checked, r.position); i < uint64(len(rs)); i++ {
		g := r.position + 1 + i
		if err := r.current.checkWhole(first+i, g); err != nil {
			if i == 0 {
				r.err = r.damaged(r.current, err)
			}
			return rs[:i]
		}
		r.checked = g
	}
	return rs
}

func (r *Reader) damaged(s *segment, err error) error {
	return fmt.Errorf("outbox: %s: %w", segmentPath(r.dir, s.number), err)
}

// At returns the published record with that global sequence number, if it is intact and the cursor has not passed it.
func (r *Reader) At(globalSeq uint64) (*record.Record, bool) {
	if globalSeq <= r.cursor.value || globalSeq > r.control.published.Load() || r.err != nil {
		return nil, false
	}
	s, err := r.segment(r.h.number(globalSeq))
	if err == nil {
		if damage := s.checkWhole(r.h.slot(globalSeq), globalSeq); damage != nil {
			err = r.damaged(s, damage)
		}
	}
	if err != nil {
		r.err = err
		return nil, false
	}
	return &s.slots[r.h.slot(globalSeq)], true
}

// segment returns a mapped segment at or after the cursor's.
func (r *Reader) segment(number uint64) (*segment, error) {
	at := len(r.mapped)
	for i, s := range r.mapped {
		if s.number == number {
			return s, nil
		}
		if s.number > number {
			at = i
			break
		}
	}
	s, err := mapSegment(r.dir, r.h, number, unix.PROT_READ, unix.MAP_POPULATE)
	if err != nil {
		return nil, err
	}
	r.mapped = append(r.mapped, nil)
	copy(r.mapped[at+1:], r.mapped[at:])
	r.mapped[at] = s
	return s, nil
}

// Err returns the error that stopped Peek, PeekWhole and Wait, or nil. The error is permanent.
func (r *Reader) Err() error { return r.err }

// Position returns the global sequence number of the last record read.
func (r *Reader) Position() uint64 { return r.position }

// Published returns the global sequence number of the last published record.
func (r *Reader) Published() uint64 { return r.control.published.Load() }

// Cursor returns the global sequence number of the last record that the reader is done with.
func (r *Reader) Cursor() uint64 { return r.cursor.value }

// Advance moves the position n records on; they must have been peeked.
func (r *Reader) Advance(n int) { r.position += uint64(n) }

// Seek sets the position, so that globalSeq+1 is read next. globalSeq must be between the cursor and Published.
func (r *Reader) Seek(globalSeq uint64) error {
	if published := r.Published(); globalSeq < r.cursor.value || globalSeq > published {
		return fmt.Errorf("outbox %s: seek to %d: the cursor is at %d and %d is published", r.dir, globalSeq, r.cursor.value, published)
	}
	r.position, r.checked = globalSeq, globalSeq
	return nil
}

// SetCursor marks all records up to globalSeq as done, so that their segments can be recycled. The cursor survives the
// process. A value that is lower than the cursor or not yet published is ignored. The position follows if it was
// behind.
func (r *Reader) SetCursor(globalSeq uint64) {
	if globalSeq <= r.cursor.value || globalSeq > r.Published() {
		return
	}
	r.cursor.set(globalSeq)
	r.position = max(r.position, globalSeq)
	r.unmapBefore(r.h.number(globalSeq + 1))
}

// Rewind moves cursor and position back to before the earliest retained record for which wanted returns yes; see
// Options.Keep. It reports whether there was one. It calls wanted for the records behind the cursor, newest first,
// while more is true. It also stops at a damaged record.
func (r *Reader) Rewind(wanted func(*record.Record) (yes, more bool)) (bool, error) {
	if r.err != nil {
		return false, r.err
	}
	lock, err := files.Lock(filepath.Join(r.dir, cursorLockName)) // keeps segments from being recycled
	if err != nil {
		return false, err
	}
	defer lock.Close()
	numbers, err := listSegments(r.dir)
	if err != nil || len(numbers) == 0 {
		return false, err
	}
	first := uint64(0)
	for g, more := r.cursor.value, true; more && g >= r.h.first(numbers[0]); g-- {
		s, err := r.segment(r.h.number(g))
		if err != nil || s.checkWhole(r.h.slot(g), g) != nil {
			break
		}
		yes, next := wanted(&s.slots[r.h.slot(g)])
		if more = next; yes {
			first = g
		}
	}
	if first != 0 {
		r.cursor.back(first - 1)
		r.position, r.checked, r.current = first-1, first-1, nil
	}
	r.unmapBefore(r.h.number(r.cursor.value + 1))
	return first != 0, nil
}

func (r *Reader) unmapBefore(number uint64) {
	n := 0
	for n < len(r.mapped) && r.mapped[n].number < number {
		if r.mapped[n] == r.current {
			r.current = nil
		}
		files.Unmap(r.mapped[n].data)
		n++
	}
	if n > 0 {
		r.mapped = append(r.mapped[:0], r.mapped[n:]...)
	}
}

const (
	waitSpins    = 200 // polls without a pause: about a microsecond
	waitYields   = 20  // polls that yield to other goroutines
	waitSleepMin = 20 * time.Microsecond
	waitSleepMax = time.Millisecond
)

// Wait blocks until there is a record after the position, ctx ends, or Err returns an error. It spins for about a
// microsecond, then yields, then sleeps for intervals that double from 20 µs to 1 ms. So it follows a busy outbox
// within a microsecond, and an idle one costs about 1000 wake-ups a second. The writer pays nothing.
func (r *Reader) Wait(ctx context.Context) error {
	sleep, look := waitSleepMin, 0
	var timer *time.Timer
	for {
		switch {
		case r.err != nil:
			return r.err
		case r.control.published.Load() > r.position:
			return nil
		case look < waitSpins:
			look++
			continue
		case look < waitSpins+waitYields:
			look++
			runtime.Gosched()
			continue
		}
		if timer == nil {
			timer = time.NewTimer(sleep)
			defer timer.Stop()
		} else {
			timer.Reset(sleep)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		sleep = min(2*sleep, waitSleepMax)
	}
}

// Close releases the cursor, which stays where it is, and the mapped records.
func (r *Reader) Close() error {
	if r.cursor == nil {
		return fmt.Errorf("outbox %s: reader: %w", r.dir, ErrClosed)
	}
	r.unmapBefore(^uint64(0))
	err := r.cursor.close()
	r.cursor = nil
	r.err = fmt.Errorf("outbox %s: reader: %w", r.dir, ErrClosed)
	return err
}
