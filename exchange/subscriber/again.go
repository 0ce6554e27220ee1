package subscriber

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// errShardLostRecords ends a session when the shard lacks records that it had acknowledged. The next session reopens all
// streams and redelivers them.
var errShardLostRecords = errors.New("the shard lacks records that it had acknowledged, as after a restore")

// Known holds the last seq of each stream at a global sequence number, as a checkpoint does.
// The zero value stands for an empty history.
type Known struct {
	GlobalSeq uint64            `json:"global"`
	LastSeqs  map[string]uint64 `json:"last_seqs"` // by stream
}

// NewKnown returns a Known for streams that ended at lastSeqs at a global sequence number.
func NewKnown(globalSeq uint64, lastSeqs map[record.Symbol]uint64) Known {
	k := Known{GlobalSeq: globalSeq, LastSeqs: make(map[string]uint64, len(lastSeqs))}
	for sym, seq := range lastSeqs {
		k.LastSeqs[sym.String()] = seq
	}
	return k
}

// heldAll reports whether a shard still has all records up to k.
func (k *Known) heldAll(held map[record.Symbol]client.OpenResult) bool {
	for sym, end := range held {
		if end.LastSeq < k.LastSeqs[sym.String()] {
			return false
		}
	}
	return k.GlobalSeq > 0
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
	first := make(map[record.Symbol]uint64) // by stream, the first seq that the shard lacks and the outbox has
	var differs error
	all := known.heldAll(held)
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
		first[r.Instrument] = r.Seq
		again++
		return true, more
	}); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	if differs != nil {
		return 0, differs
	}
	waiting(r, held, acked, first)
	var gaps []gap
	for sym, end := range held {
		have := end.LastSeq
		next := max(acked[sym], have) + 1
		if kept, ok := first[sym]; ok {
			next = kept
		}
		if next > have+1 {
			gaps = append(gaps, gap{sym, have + 1, next - 1})
		}
	}
	if len(gaps) > 0 {
		return again, missing(shard, gaps)
	}
	return again, nil
}

// waiting adds to first the lost records that lie after the cursor. The cursor can be behind
// acknowledged records, because it waits for earlier records of other streams.
func waiting(r *outbox.Reader, held map[record.Symbol]client.OpenResult, acked, first map[record.Symbol]uint64) {
	wanted := 0
	for sym, seq := range acked {
		if first[sym] == 0 && seq > held[sym].LastSeq {
			wanted++
		}
	}
	for globalSeq := r.Cursor() + 1; wanted > 0; globalSeq++ {
		own, ok := r.At(globalSeq)
		if !ok {
			return
		}
		if sym := own.Instrument; !outbox.Void(own) && first[sym] == 0 && own.Seq > held[sym].LastSeq && own.Seq <= acked[sym] {
			first[sym] = own.Seq
			wanted--
		}
	}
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
			sym := record.MustSymbol(name)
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

// gap is a run of records that neither a shard nor the outbox has.
type gap struct {
	sym         record.Symbol
	first, last uint64 // seq
}

// gapsNamed is how many streams an error names.
const gapsNamed = 5

func missing(shard string, gaps []gap) error {
	slices.SortFunc(gaps, func(a, b gap) int {
		return cmp.Or(cmp.Compare(b.last-b.first, a.last-a.first), a.sym.Compare(b.sym))
	})
	total := uint64(0)
	var names []string
	for i, g := range gaps {
		if total += g.last - g.first + 1; i < gapsNamed {
			names = append(names, fmt.Sprintf("%s seq %d to %d", g.sym, g.first, g.last))
		}
	}
	if more := len(gaps) - gapsNamed; more > 0 {
		names = append(names, fmt.Sprintf("and of %d more streams", more))
	}
	return fmt.Errorf("%w: shard %s has lost %d records that the outbox no longer has: %s: restore the shard's data, "+
		"or give up what followed: "+journal.AdviceStartEmpty, ErrMissing, shard, total, strings.Join(names, ", "))
}

// again rewinds the sender to the first record that the shard has lost. ends are the ends of
// the streams, in the same order.
func (sd *sender) again(streams []*stream, ends []client.OpenResult) error {
	held, acked := make(map[record.Symbol]client.OpenResult, len(ends)), make(map[record.Symbol]uint64, len(ends))
	for i, s := range streams {
		held[s.sym], acked[s.sym] = ends[i], s.durable
		s.durable = ends[i].LastSeq
	}
	n, err := Rewind(sd.reader, sd.shard, sd.reader.Cursor(), held, acked, sd.known)
	sd.known = Known{} // after a later loss, scan everything that is retained
	if err == nil && n > 0 && sd.log != nil {
		sd.log.Warn("the shard lacks records that it had acknowledged: they are delivered again", "shard", sd.shard, "records", n, "from", sd.reader.Cursor()+1)
	}
	return err
}

// look checks once per AckTimeout that the shard still has the records it acknowledged.
// Otherwise a loss on an idle stream would go unnoticed.
func (sd *sender) look(ctx context.Context) error {
	select {
	case held := <-sd.held:
		sd.lookAt = time.Now().Add(sd.options.AckTimeout)
		asked := sd.asked
		sd.asked = nil
		for sym, seq := range asked {
			if held != nil && held[sym] < seq {
				sd.begun = false
				return errShardLostRecords
			}
		}
	default:
	}
	if sd.asked != nil || time.Now().Before(sd.lookAt) {
		return nil
	}
	sd.asked = make(map[record.Symbol]uint64)
	for sym, s := range sd.streams {
		sd.asked[sym] = s.durable
	}
	sd.looking.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, sd.options.OpenTimeout)
		defer cancel()
		held, err := sd.storage.Held(ctx, sd.shard)
		if err != nil {
			held = nil
		}
		sd.held <- held
	})
	return nil
}

// heldBy returns the last seq of each stream of a shard, see Storage.Held.
func heldBy(ctx context.Context, c *client.Client, shard string) (map[record.Symbol]uint64, error) {
	answer, err := c.Instruments(ctx, shard, client.Replica{})
	if err != nil {
		return nil, err
	}
	held, err := heldIn(answer.Instruments)
	if err != nil {
		return nil, fmt.Errorf("shard %s: %w", shard, err)
	}
	return held, nil
}

func heldIn(streams []*storagepb.InstrumentStats) (map[record.Symbol]uint64, error) {
	held := make(map[record.Symbol]uint64, len(streams))
	for _, st := range streams {
		sym, err := record.MakeSymbol(st.Instrument)
		if err != nil {
			return nil, err
		}
		if !Restored(st.Epoch) {
			held[sym] = st.LastSeq
		}
	}
	return held, nil
}
