package subscriber

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/shards/placement"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Known holds the last seq of each stream at a global sequence number, as a checkpoint does.
// The zero value stands for an empty history.
type Known = journal.Known

// NewKnown returns a Known for streams that ended at lastSeqs at a global sequence number.
func NewKnown(globalSeq uint64, lastSeqs map[record.Symbol]uint64) Known {
	return journal.NewKnown(globalSeq, lastSeqs)
}

// Differ returns an ErrDiverged that lists the fields in which a shard's record differs from
// the outbox's record with the same global sequence number.
func Differ(shard string, stored, own *record.Record) error {
	return journal.Differ(shard, stored, own)
}

// Rewind moves a sender's cursor back if its shard has lost acknowledged records, for example
// in a restore, and the outbox still has them. It returns their number. Records after upTo do
// not count: they may have been acknowledged after the shard was asked. held is the current
// end of each stream, and acked the last seq known to have been acknowledged. The error wraps
// ErrMissing, and names the records, if the outbox lacks some. It wraps ErrDiverged if a
// LastRecord differs from the outbox's. If the shard has everything in known, only later
// records of the outbox are scanned.
func Rewind(
	r *outbox.Reader, shard string, upTo uint64, held map[record.Symbol]client.OpenResult, acked map[record.Symbol]uint64, known Known,
) (again uint64, err error) {
	lacks, all := make(map[record.Symbol]journal.Gap), known.GlobalSeq > 0
	for sym, end := range held {
		if all = all && end.LastSeq >= known.LastSeqs[sym.String()]; end.LastSeq < acked[sym] {
			lacks[sym] = journal.Gap{First: end.LastSeq + 1, Last: acked[sym]}
		}
	}
	var differs error
	if _, err := r.Rewind(func(r *record.Record) (yes, more bool) {
		end, ours := held[r.Instrument]
		more = !all || r.GlobalSeq > known.GlobalSeq
		if !ours || outbox.Void(r) || r.Seq < end.LastSeq || r.GlobalSeq > upTo {
			return false, more
		}
		if r.Seq == end.LastSeq {
			if last := end.LastRecord; last != nil && *last != *r {
				differs = Differ(shard, last, r)
			}
			return false, more
		}
		lacks[r.Instrument] = journal.Gap{First: end.LastSeq + 1, Last: r.Seq}
		again++
		return true, more
	}); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	if differs != nil {
		return 0, differs
	}
	_, err = journal.CheckKept(&kept{Reader: r}, shard, lacks)
	return again, err
}

// cursorPause is how often RewindAll checks whether a cursor has been released.
const cursorPause = 20 * time.Millisecond

// RewindAll rewinds all shards before a Process starts on the outbox in dir. It returns the
// global sequence number up to which records will be redelivered, or 0. stored is the last seq
// of each stream. acked is each shard's cursor from before stored was read; it is rewound too.
// The Process of an earlier exchange may still hold and move the cursors for a moment.
func RewindAll(
	ctx context.Context, dir string, m *client.Map, acked map[string]uint64, stored map[record.Symbol]uint64, known Known,
) (again uint64, err error) {
	for i := range m.Shards {
		shard := &m.Shards[i]
		reader, err := outbox.OpenReader(dir, CursorName(shard.Name))
		for errors.Is(err, outbox.ErrCursorInUse) && sleep.For(ctx, cursorPause) {
			reader, err = outbox.OpenReader(dir, CursorName(shard.Name))
		}
		if err != nil {
			return 0, err
		}
		if len(shard.Patterns) > 0 {
			kept, err := streamsBehind(reader)
			if err != nil {
				return 0, errors.Join(err, reader.Close())
			}
			shard = m.Naming(maps.Keys(kept)).Shard(shard.Name)
		}
		held := make(map[record.Symbol]client.OpenResult, len(shard.Instruments))
		for _, name := range shard.Instruments {
			sym := record.MustSymbol(placement.Stream(name))
			held[sym] = client.OpenResult{LastSeq: stored[sym]}
		}
		delivered := reader.Cursor()
		n, err := Rewind(reader, shard.Name, acked[shard.Name], held, nil, known)
		if n > 0 {
			again, acked[shard.Name] = max(again, delivered), reader.Cursor()
		}
		if err = errors.Join(err, reader.Close()); err != nil {
			return 0, err
		}
	}
	return again, nil
}

// streamsBehind returns the streams of which the outbox has records behind a cursor.
func streamsBehind(reader *outbox.Reader) (map[record.Symbol]bool, error) {
	kept := make(map[record.Symbol]bool)
	_, err := reader.Rewind(func(r *record.Record) (yes, more bool) {
		if !outbox.Void(r) {
			kept[r.Instrument] = true
		}
		return false, true
	})
	return kept, err
}
