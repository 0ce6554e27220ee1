// Package held reads the records that an outbox still holds when an exchange starts.
package held

import (
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// History reads the records that an outbox still holds, for the recovery. It is for one goroutine.
type History struct {
	dir    string
	cursor string
	Reader *outbox.Reader
	// CursorsAtOpen has each shard's cursor from when the history was opened. Comparisons use it, because an external
	// subscriber may since have delivered more than the shards held when they were asked.
	CursorsAtOpen map[string]uint64
	reading       sync.Mutex
}

// Open creates a cursor that keeps the outbox's records until Close. The name must be among the outbox's
// TemporaryCursors, or a killed process would keep the outbox from ever recycling.
func Open(dir, cursor string, m *client.Map) (*History, error) {
	reader, err := outbox.OpenReader(dir, cursor)
	if err != nil {
		return nil, err
	}
	h := &History{dir: dir, cursor: cursor, Reader: reader}
	if h.CursorsAtOpen, err = h.Delivered(m); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// Close removes the cursor, so that the records can be recycled.
func (h *History) Close() error {
	err := h.Reader.Close()
	return errors.Join(err, outbox.RemoveCursor(h.dir, h.cursor))
}

// Delivered returns, for each shard, the global sequence number up to which all its records are durable.
func (h *History) Delivered(m *client.Map) (map[string]uint64, error) {
	list, err := outbox.ListCursors(h.dir)
	if err != nil {
		return nil, err
	}
	byName := make(map[string]uint64, len(list))
	for _, c := range list {
		byName[c.Name] = c.GlobalSeq
	}
	cursors := make(map[string]uint64, len(m.Shards))
	for i := range m.Shards {
		name := m.Shards[i].Name
		cursors[name] = byName[subscriber.CursorName(name)]
	}
	return cursors, nil
}

// WaitingSince returns, for each shard that lags, the time of the first record after its cursor in CursorsAtOpen.
func (h *History) WaitingSince() map[string]int64 {
	times := make(map[string]int64, len(h.CursorsAtOpen))
	for shard, globalSeq := range h.CursorsAtOpen {
		if r, ok := h.Reader.At(globalSeq + 1); ok {
			times[shard] = r.Time
		}
	}
	return times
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

// Acknowledged returns the lowest and the highest of CursorsAtOpen.
func (h *History) Acknowledged() (lowest, highest uint64) {
	cursors := slices.Collect(maps.Values(h.CursorsAtOpen))
	return slices.Min(cursors), slices.Max(cursors)
}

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
