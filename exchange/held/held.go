// Package held reads the records that an outbox still holds when an exchange starts, and checks them against the shards.
package held

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/placement"
	"github.com/countinghouse/countinghouse/internal/sleep"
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

	compared atomic.Uint64 // grows while a comparison advances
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

func (h *History) owner(sym record.Symbol) string {
	shard, _ := h.owners.Owner(sym.String())
	return shard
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
var ErrIncomplete = errors.New("the outbox lost delivered records when the machine went down")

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
func (h *History) Compare(ctx context.Context, c *client.Client, stored streams.Ends, known subscriber.Known, wait time.Duration) error {
	step := func(do func(context.Context) error) error { return sleep.UnlessStuck(ctx, wait, h.compared.Load, do) }
	if err := step(func(ctx context.Context) error { return h.compareLast(ctx, c, stored) }); err != nil {
		return err
	}
	// A shard that was restored from a backup gets the last records again, if the outbox still has them.
	var again uint64
	err := step(func(ctx context.Context) (err error) {
		again, err = subscriber.RewindAll(ctx, h.dir, c.Map(), h.CursorsAtOpen, stored.LastSeqs(), known)
		return err
	})
	if errors.Is(err, subscriber.ErrMissing) {
		err = fmt.Errorf("%w: %w", subscriber.ErrDiverged, err)
	}
	if err != nil {
		return err
	}
	h.RedeliverThrough = again
	waiting, err := h.waiting(stored, h.CursorsAtOpen)
	if err != nil || waiting == (span{}) {
		return err
	}
	return step(func(ctx context.Context) error { return h.compareOverlap(ctx, c, stored, waiting) })
}

// compareOverlap compares the undelivered records with everything stored from the first of them on.
func (h *History) compareOverlap(ctx context.Context, c *client.Client, stored streams.Ends, waiting span) error {
	overlap, err := stored.From(ctx, c, waiting.first, func() { h.compared.Add(1) })
	if errors.Is(err, rebuild.ErrGap) {
		err = fmt.Errorf("%w: %w", subscriber.ErrDiverged, err)
	}
	if err != nil {
		return err
	}
	own, err := h.Undelivered(0, h.CursorsAtOpen)
	if err != nil {
		return err
	}
	src := streams.Open(ctx, c, overlap, own)
	defer src.Close()
	return h.checkOverlap(src, waiting)
}

// span is a range of global sequence numbers, both ends included; zero for none.
type span struct{ first, last uint64 }

// checkOverlap checks that the merged records of outbox and shards are one history: no stream has a gap, and no other
// exchange has reused the outbox's numbers or voided its undelivered records.
func (h *History) checkOverlap(src rebuild.Source, waiting span) error {
	last := make(map[record.Symbol]record.Header)
	for {
		r, err := src.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, record.ErrCorrupt) && !errors.Is(err, outbox.ErrDamaged):
			return fmt.Errorf("%w: %w: another exchange has written since; move the outbox %s away to continue from the shards", subscriber.ErrDiverged, err, h.dir)
		case err != nil:
			return err
		}
		h.compared.Add(1)
		before, known := last[r.Instrument]
		if known && r.Seq != before.Seq+1 {
			return fmt.Errorf("%w: %s has seq %d with global_seq %d and then seq %d with global_seq %d",
				subscriber.ErrDiverged, r.Instrument, before.Seq, before.GlobalSeq, r.Seq, r.GlobalSeq)
		}
		last[r.Instrument] = r.Header
		own, ok := h.Reader.At(r.GlobalSeq)
		inOutbox := ok && !outbox.Void(own)
		if inOutbox && *own != *r {
			return subscriber.Differ(h.owner(r.Instrument), r, own)
		}
		if !inOutbox && r.Type == record.TypeHistoryCut && r.HistoryCut().From < waiting.last && r.HistoryCut().To >= waiting.first {
			return fmt.Errorf("%w: another exchange has voided records %d to %d, of which the outbox %s still holds some; move it away to continue from the shards",
				subscriber.ErrDiverged, r.HistoryCut().From+1, r.HistoryCut().To, h.dir)
		}
	}
}

// waiting returns the range of undelivered records, and checks that they continue each stored stream without a gap.
func (h *History) waiting(stored streams.Ends, cursors map[string]uint64) (span, error) {
	src, err := h.Undelivered(0, cursors)
	if err != nil {
		return span{}, err
	}
	seen := make(map[record.Symbol]bool)
	var w span
	for {
		r, err := src.Next()
		switch {
		case errors.Is(err, io.EOF):
			return w, nil
		case err != nil:
			return span{}, err
		}
		if w.last = r.GlobalSeq; w.first == 0 {
			w.first = r.GlobalSeq
		}
		if seen[r.Instrument] {
			continue
		}
		seen[r.Instrument] = true
		if end := stored[r.Instrument]; r.Seq > end.Seq+1 {
			return span{}, fmt.Errorf("%w: the outbox continues with %s seq %d, but shard %s holds it up to seq %d only: records %d to %d are lost there; "+
				"restore the shard's data", subscriber.ErrDiverged, r.Instrument, r.Seq, h.owner(r.Instrument), end.Seq, end.Seq+1, r.Seq-1)
		}
	}
}

// compareLast compares the last record of every stored stream with the outbox,
// if that still holds it.
func (h *History) compareLast(ctx context.Context, c *client.Client, stored streams.Ends) error {
	last := make(chan record.Record, len(stored))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, end := range stored {
		if end.Seq == 0 || end.GlobalSeq <= h.Reader.Cursor() {
			continue
		}
		g.Go(func() error {
			return c.Scan(ctx, end.Symbol, client.Range{FromSeq: end.Seq, ToSeq: end.Seq}, end.From, func(rs []record.Record) error {
				last <- rs[0]
				h.compared.Add(1)
				return nil
			})
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	close(last)
	for r := range last {
		if own, ok := h.Reader.At(r.GlobalSeq); ok && !outbox.Void(own) && *own != r {
			return subscriber.Differ(h.owner(r.Instrument), &r, own)
		}
	}
	return h.Reader.Err()
}
