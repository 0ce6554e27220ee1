package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/storagenode/directio"
)

// Scrub reads from the disk everything that the next Open will check. It calls pace after each piece, without holding a
// lock. Damage is a *CorruptError; see Damage.
func (w *WAL) Scrub(pace func(bytes int) error) error {
	w.mu.RLock()
	segs := slices.Clone(w.segs)
	end := w.active().end // the log may grow faster than it is read
	w.mu.RUnlock()
	c := scrubber{w: w}
	for i, s := range segs {
		if err := c.ends(s); err != nil {
			return err
		}
		for at := int64(frameStart); at < end || i < len(segs)-1; {
			n, err := c.frames(s, at)
			if err != nil {
				return err
			}
			if n == 0 {
				break
			}
			if err := pace(int(n)); err != nil {
				return err
			}
			at += n
		}
	}
	return nil
}

// Damage returns damage that a read or Scrub has found in a segment that is still part of the log, or nil.
func (w *WAL) Damage() error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	for _, s := range w.segs {
		if found := s.damage.Load(); found != nil {
			return found
		}
	}
	return nil
}

// LeaveDamage continues the log in a fresh segment if the active one is damaged. It returns the index up to which the
// log must be deleted to be rid of all damaged segments, or 0.
func (w *WAL) LeaveDamage() (through uint64, err error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.usable(); err != nil {
		return 0, err
	}
	if w.active().damage.Load() != nil {
		if err := w.startSegment(); err != nil {
			return 0, err
		}
	}
	for _, s := range w.segs {
		if s.damage.Load() != nil && s.count() > 0 {
			through = s.header.firstIndex + s.count() - 1
		}
	}
	return through, nil
}

// note remembers damage, including a sector that cannot be read, and returns it.
func (s *segment) note(err error) error {
	var found *CorruptError
	switch {
	case errors.As(err, &found):
	case errors.Is(err, unix.EIO), errors.Is(err, io.EOF):
		found = &CorruptError{File: s.path, Reason: err.Error()}
	default:
		return err
	}
	s.damage.Store(found)
	return found
}

type scrubber struct {
	w   *WAL
	buf []byte
}

// read returns bytes of a file, past the page cache where possible. They are valid until the next call.
func (c *scrubber) read(path string, from, to int64) ([]byte, error) {
	f, err := c.w.fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	begin := from &^ (directio.Align - 1)
	size := int(to-begin+directio.Align-1) &^ (directio.Align - 1)
	if len(c.buf) < size {
		c.buf = directio.Buffer(size)
	}
	n, err := directio.Uncached(f).ReadAt(c.buf[:size], begin)
	if int64(n) < to-begin {
		return nil, fmt.Errorf("read at offset %d: %w", from, err)
	}
	return c.buf[from-begin : to-begin], nil
}

// ends checks a segment's header. For the active one it also checks size and marker, and the header of its successor.
func (c *scrubber) ends(s *segment) error {
	w := c.w
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.usable(); err != nil || !slices.Contains(w.segs, s) {
		return err
	}
	if err := c.header(s.header.id); err != nil || s != w.active() {
		return s.note(err)
	}
	if err := c.header(s.header.id + 1); err != nil && !errors.Is(err, os.ErrNotExist) {
		return s.note(err) // leaving s writes that header anew
	}
	if info, err := s.file.Stat(); err == nil && info.Size() < s.header.fileBytes {
		return s.note(&CorruptError{File: s.path, Offset: info.Size(), Reason: "the file was cut short"})
	}
	if s.room() < frameHeaderSize {
		return nil
	}
	b, err := c.read(s.path, s.end, s.end+frameHeaderSize)
	if m, ok := parseMarker(b, s.header.salt); err == nil && (!ok || m.group != s.group) {
		err = &CorruptError{File: s.path, Offset: s.end, Reason: "the marker of the log's end is missing"}
	}
	return s.note(err)
}

func (c *scrubber) header(id uint64) error {
	path := c.w.fs.PathJoin(c.w.dir, segmentName(id))
	b, err := c.read(path, 0, headerSize)
	if err == nil {
		_, err = parseSegmentHeader(path, id, b)
	}
	return err
}

// frames checks some frames of s, and returns their size. It returns 0 at the segment's end, or if s has left the log.
func (c *scrubber) frames(s *segment, from int64) (int64, error) {
	w := c.w
	w.mu.RLock()
	to := s.end
	if err := w.open(); err != nil || from >= to || !slices.Contains(w.segs, s) {
		w.mu.RUnlock()
		return 0, err
	}
	if i, _ := slices.BinarySearch(s.offsets, uint32((from+directio.BulkBytes)/frameAlign)); i < len(s.offsets) {
		to = int64(s.offsets[i]) * frameAlign
	}
	s.reading.RLock()
	w.mu.RUnlock()
	b, err := c.read(s.path, from, to)
	s.reading.RUnlock()
	for len(b) > 0 {
		f, ok := parseHeader(b, s.header.salt)
		if !ok || !bodyOK(b, &f, s.header.salt) {
			err = &CorruptError{File: s.path, Offset: to - int64(len(b)), Reason: "a frame does not match its checksum"}
			break
		}
		b = b[f.size():]
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	if s.end < to { // the log's end was deleted meanwhile
		return 0, nil
	}
	return to - from, s.note(err)
}
