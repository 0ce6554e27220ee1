// Package held reads the records that an outbox still holds when an exchange starts.
package held

import (
	"errors"
	"io"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/outbox"
)

// History reads the records that an outbox still holds, for the recovery. It is for one goroutine.
type History struct {
	dir    string
	cursor string
	Reader *outbox.Reader
	// acknowledged is outbox.DeliveryCursor from when the history was opened. Comparisons use it, because an external
	// subscriber may since have delivered more than storage held when it was asked.
	acknowledged uint64
	reading      sync.Mutex
}

// Open creates a cursor that keeps the outbox's records until Close. The name must be among the outbox's
// TemporaryCursors, or a killed process would keep the outbox from ever recycling.
func Open(dir, cursor string) (*History, error) {
	delivery, err := outbox.ViewCursor(dir, outbox.DeliveryCursor)
	if err != nil {
		return nil, err
	}
	reader, err := outbox.OpenReader(dir, cursor)
	if err != nil {
		return nil, err
	}
	return &History{dir: dir, cursor: cursor, Reader: reader, acknowledged: delivery.GlobalSeq()}, nil
}

// Close removes the cursor, so that the records can be recycled.
func (h *History) Close() error {
	err := h.Reader.Close()
	return errors.Join(err, outbox.RemoveCursor(h.dir, h.cursor))
}

// WaitingSince returns the time of the first record after Acknowledged, or 0 if there is none.
func (h *History) WaitingSince() int64 {
	if r, ok := h.Reader.At(h.acknowledged + 1); ok {
		return r.Time
	}
	return 0
}

// Kept returns the records that the outbox still has, delivered or not.
func (h *History) Kept() (ordered.Source, error) {
	if err := h.Reader.Seek(h.Reader.Cursor()); err != nil {
		return nil, err
	}
	return &outboxSource{h: h}, nil
}

// chunkRecords is how many records are read at once.
const chunkRecords = 1 << 14

type outboxSource struct {
	h       *History
	records []record.Record
	at      int
}

// Next returns the next record that is not void.
func (s *outboxSource) Next() (*record.Record, error) {
	for {
		if s.at == len(s.records) {
			s.h.Reader.Advance(s.at)
			s.records, s.at = s.h.Reader.PeekWhole(chunkRecords), 0
			if len(s.records) == 0 {
				if err := s.h.Reader.Err(); err != nil {
					return nil, err
				}
				return nil, io.EOF
			}
		}
		r := &s.records[s.at]
		s.at++
		if !outbox.Void(r) {
			return r, nil
		}
	}
}

// Acknowledged returns how far the records were durable when the history was opened.
func (h *History) Acknowledged() uint64 { return h.acknowledged }

// Oldest implements journal.Kept.
func (h *History) Oldest() uint64 { return h.Reader.Cursor() }

// At implements journal.Kept.
func (h *History) At(globalSeq uint64) (*record.Record, bool) {
	h.reading.Lock()
	defer h.reading.Unlock()
	r, has := h.Reader.At(globalSeq)
	return r, has && !outbox.Void(r)
}

// Err implements journal.Kept.
func (h *History) Err() error {
	h.reading.Lock()
	defer h.reading.Unlock()
	return h.Reader.Err()
}
