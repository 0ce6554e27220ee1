// Package held reads the records that an outbox still holds when an exchange starts, and checks them against the shards.
package held

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/history"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/shards/placement"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// History reads the records that an outbox still holds, for the recovery. It is for one goroutine.
type History struct {
	dir    string
	cursor string
	Reader *outbox.Reader
	owners placement.Rules[string]
	// CursorsAtOpen has each shard's cursor from when the history was opened. Comparisons use it, because an external
	// subscriber may since have delivered more than the shards held when they were asked.
	CursorsAtOpen map[string]uint64
	// RedeliverThrough is the global sequence number up to which records that the shards have lost are redelivered; 0 for none.
	RedeliverThrough uint64
}

// Open creates a cursor that keeps the outbox's records until Close. The name must be among the outbox's
// TemporaryCursors, or a killed process would keep the outbox from ever recycling.
func Open(dir, cursor string, m *client.Map) (*History, error) {
	reader, err := outbox.OpenReader(dir, cursor)
	if err != nil {
		return nil, err
	}
	h := &History{dir: dir, cursor: cursor, Reader: reader}
	for i := range m.Shards {
		h.owners.Add(m.Shards[i].Name, m.Shards[i].Instruments, m.Shards[i].Patterns)
	}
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

// Oldest returns, for each shard that lags, the time of the first record after its cursor in CursorsAtOpen.
func (h *History) Oldest() map[string]int64 {
	times := make(map[string]int64, len(h.CursorsAtOpen))
	for shard, globalSeq := range h.CursorsAtOpen {
		if r, ok := h.Reader.At(globalSeq + 1); ok {
			times[shard] = r.Time
		}
	}
	return times
}

// ErrIncomplete means that the outbox has lost records, so that it cannot be replayed without the shards.
var ErrIncomplete = succession.ErrIncomplete

// All returns every record after a global sequence number. The source fails with ErrIncomplete if one is lost.
func (h *History) All(after uint64) (rebuild.Source, error) {
	return h.source(after, &outboxSource{h: h, strict: true})
}

// Kept returns the records that the outbox still has, delivered or not.
func (h *History) Kept() (rebuild.Source, error) { return h.source(0, &outboxSource{h: h}) }

func (h *History) source(after uint64, s *outboxSource) (rebuild.Source, error) {
	if err := h.Reader.Seek(max(after, h.Reader.Cursor())); err != nil {
		return nil, err
	}
	return s, nil
}

// Undelivered returns the undelivered records after a global sequence number.
func (h *History) Undelivered(after uint64, cursors map[string]uint64) (rebuild.Source, error) {
	lowest := h.Reader.Published()
	for _, globalSeq := range cursors {
		lowest = min(lowest, globalSeq)
	}
	return h.source(max(after, lowest), &outboxSource{h: h, cursors: cursors})
}

// chunkRecords is how many records are read at once.
const chunkRecords = 1 << 14

type outboxSource struct {
	h       *History
	cursors map[string]uint64 // nil for all records
	strict  bool              // a void is an error
	records []record.Record
	at      int
}

// Next returns the next wanted record.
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
		if wanted, err := s.wanted(r); wanted || err != nil {
			return r, err
		}
	}
}

func (s *outboxSource) wanted(r *record.Record) (bool, error) {
	switch void := outbox.Void(r); {
	case void && s.strict:
		return false, fmt.Errorf("%w: it lacks record %d", ErrIncomplete, r.GlobalSeq)
	case void || s.cursors == nil:
		return !void, nil
	}
	shard, ok := s.h.owners.Owner(r.Instrument.String())
	if !ok {
		return false, fmt.Errorf("%w: the outbox holds %s seq %d, but the shard map gives %s to no shard: correct the shard map",
			subscriber.ErrDiverged, r.Instrument, r.Seq, r.Instrument)
	}
	return r.GlobalSeq > s.cursors[shard], nil
}

// Compare checks, before anything is delivered, that outbox and shards have the same history. If records are
// undelivered, it reads everything stored from the first of them on, because another exchange may have reused their
// numbers in any stream. known is from a checkpoint, if there is one. A long backlog takes long to compare, so wait
// limits only the time without progress; after that the error wraps sleep.ErrStuck.
func (h *History) Compare(ctx context.Context, c *client.Client, stored history.Ends, known subscriber.Known, wait time.Duration) error {
	err := succession.CompareShards(ctx, history.Source{Shards: c}, records{h.Reader, h}, stored, wait)
	if err == nil { // a shard that was restored from a backup gets the last records again, if the outbox still has them
		h.RedeliverThrough, err = subscriber.RewindAll(ctx, h.dir, c.Map(), h.CursorsAtOpen, stored.LastSeqs(), known)
	}
	return succession.Diverged(err)
}

// Acknowledged returns the lowest and the highest of CursorsAtOpen.
func (h *History) Acknowledged() (lowest, highest uint64) {
	cursors := slices.Collect(maps.Values(h.CursorsAtOpen))
	return slices.Min(cursors), slices.Max(cursors)
}

// records is a History as succession.Records.
type records struct {
	*outbox.Reader
	*History
}

func (r records) Oldest() uint64 { return r.Cursor() }

func (r records) At(globalSeq uint64) (*record.Record, bool) {
	own, has := r.Reader.At(globalSeq)
	return own, has && !outbox.Void(own)
}
