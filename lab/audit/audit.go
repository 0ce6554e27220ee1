// Package audit reads all records of a cluster from every replica and checks each against
// what the exchange published.
package audit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// Source reads one replica.
type Source interface {
	// Scan yields the records of an instrument from the member's own store, in order,
	// from seq first to seq last inclusive.
	Scan(ctx context.Context, shard, member string, sym record.Symbol, first, last uint64, yield func([]record.Record) error) error
	// Held returns which records the member holds of the instrument.
	Held(ctx context.Context, shard, member string, sym record.Symbol) (Held, error)
}

// Held says which records of an instrument a replica has.
type Held struct {
	Last uint64 // seq of the last one; 0 for none
	// Trimmed is the seq of the last trimmed record, and TrimmedGlobalSeq its global sequence number; 0 for none.
	Trimmed, TrimmedGlobalSeq uint64
}

// Stream is one instrument's stream and the replicas that hold it.
type Stream struct {
	Shard      string
	Instrument record.Symbol
	Members    []string
}

// Result is the result of an audit. Lost, Duplicated and Differences are zero if
// everything is correct.
type Result struct {
	// Persisted counts the records of all streams, each once.
	Persisted uint64
	// Trimmed counts the trimmed records, which were not compared.
	Trimmed uint64
	// Lost counts the global sequence numbers up to the last published one that are in no stream and that no HistoryCut
	// declares void. It counts only numbers after the last trimmed record.
	Lost uint64
	// Voided counts the missing global sequence numbers that a HistoryCut declares void.
	Voided uint64
	// Duplicated counts records with the global sequence number of another record.
	Duplicated uint64
	// Beyond counts records with an invalid global sequence number: 0, or above the last
	// published one.
	Beyond uint64
	// BytesCompared counts the bytes of other replicas that were compared with the first
	// replica.
	BytesCompared uint64
	// Differences describes differences between replicas and damaged streams. It has at
	// most differencesMax entries. DifferencesTotal counts all.
	Differences      []string
	DifferencesTotal int
}

// Identical reports whether all replicas hold the same whole streams.
func (r *Result) Identical() bool { return r.DifferencesTotal == 0 }

const (
	differencesMax = 20
	windowRecords  = 8192 // records compared at a time
)

// auditor collects the findings of one run.
type auditor struct {
	source  Source
	seen    []uint64 // bitmap of global sequence numbers
	last    uint64   // last published global sequence number
	trimmed uint64   // global sequence number of the last trimmed record
	cuts    map[cut]bool
	result  Result
}

// cut is a range of void global sequence numbers, both ends inclusive.
type cut struct{ first, last uint64 }

// Run compares all replicas of all streams byte by byte and checks every global sequence
// number up to published. It calls progress with the number of records read so far.
// An error means that a replica could not be read, not that it is wrong.
func Run(ctx context.Context, source Source, streams []Stream, published uint64, progress func(records uint64)) (Result, error) {
	a := &auditor{source: source, seen: make([]uint64, published/64+1), last: published, cuts: map[cut]bool{}}
	for _, s := range streams {
		if err := a.stream(ctx, s, progress); err != nil {
			return a.result, fmt.Errorf("audit of %s: %w", s.Instrument, err)
		}
	}
	a.countVoided()
	if a.trimmed < published {
		a.result.Lost = published - a.trimmed - a.seenIn(a.trimmed+1, published) - a.result.Voided
	}
	return a.result, nil
}

// countVoided counts the void numbers without a record. Cuts may overlap, because a cut that
// was not stored as a whole is repeated.
func (a *auditor) countVoided() {
	cuts := slices.SortedFunc(maps.Keys(a.cuts), func(c, d cut) int { return cmp.Compare(c.first, d.first) })
	next := a.trimmed + 1
	for _, c := range cuts {
		first, last := max(c.first, next), min(c.last, a.last)
		if first <= last {
			a.result.Voided += last - first + 1 - a.seenIn(first, last)
			next = last + 1
		}
	}
}

// seenIn counts the numbers from first to last that have a record.
func (a *auditor) seenIn(first, last uint64) (n uint64) {
	for word := first / 64; word <= last/64; word++ {
		in := a.seen[word]
		if word == first/64 {
			in &= math.MaxUint64 << (first % 64)
		}
		if word == last/64 {
			in &= math.MaxUint64 >> (63 - last%64)
		}
		n += uint64(bits.OnesCount64(in))
	}
	return n
}

// stream audits one instrument, one window of records at a time.
func (a *auditor) stream(ctx context.Context, s Stream, progress func(uint64)) error {
	held, err := a.lengths(ctx, s)
	if err != nil {
		return err
	}
	last := held.Last
	a.result.Trimmed += held.Trimmed
	a.trimmed = max(a.trimmed, held.TrimmedGlobalSeq)
	reference := make([]record.Record, 0, min(last, windowRecords))
	for first := held.Trimmed + 1; first <= last; first += windowRecords {
		end := min(last, first+windowRecords-1)
		reference = reference[:0]
		err := a.source.Scan(ctx, s.Shard, s.Members[0], s.Instrument, first, end, func(rs []record.Record) error {
			reference = append(reference, rs...)
			return nil
		})
		if err != nil {
			return fmt.Errorf("member %s: %w", s.Members[0], err)
		}
		a.count(s, first, end, reference)
		for _, member := range s.Members[1:] {
			if err := a.compare(ctx, s, member, first, end, reference); err != nil {
				return fmt.Errorf("member %s: %w", member, err)
			}
		}
		progress(a.result.Persisted)
	}
	return nil
}

// lengths returns the length of the first member's stream, and reports members whose
// stream has another length. It uses the highest trim point of any member.
func (a *auditor) lengths(ctx context.Context, s Stream) (Held, error) {
	var reference Held
	for i, member := range s.Members {
		held, err := a.source.Held(ctx, s.Shard, member, s.Instrument)
		if err != nil {
			return Held{}, fmt.Errorf("member %s: %w", member, err)
		}
		if i == 0 {
			reference = held
		} else if held.Last != reference.Last {
			a.differ("%s: %s holds %d records, %s holds %d", s.Instrument, s.Members[0], reference.Last, member, held.Last)
		}
		reference.Trimmed, reference.TrimmedGlobalSeq = max(reference.Trimmed, held.Trimmed), max(reference.TrimmedGlobalSeq, held.TrimmedGlobalSeq)
	}
	return reference, nil
}

// count checks the numbers of a window of the first member's records.
func (a *auditor) count(s Stream, first, last uint64, rs []record.Record) {
	a.result.Persisted += uint64(len(rs))
	if uint64(len(rs)) != last-first+1 {
		a.differ("%s: %s yields %d records from seq %d to %d", s.Instrument, s.Members[0], len(rs), first, last)
	}
	for i := range rs {
		r := &rs[i]
		if r.Seq != first+uint64(i) || r.Instrument != s.Instrument {
			a.differ("%s: %s has %s seq %d in place of seq %d", s.Instrument, s.Members[0], r.Instrument, r.Seq, first+uint64(i))
		}
		a.mark(r.GlobalSeq)
		if r.Type == record.TypeHistoryCut {
			a.cuts[cut{r.HistoryCut().From + 1, r.HistoryCut().To}] = true
		}
	}
}

func (a *auditor) mark(globalSeq uint64) {
	if globalSeq == 0 || globalSeq > a.last {
		a.result.Beyond++
		return
	}
	word, bit := &a.seen[globalSeq/64], uint64(1)<<(globalSeq%64)
	if *word&bit != 0 {
		a.result.Duplicated++
	}
	*word |= bit
}

// compare compares a member's window with the first member's, byte by byte.
func (a *auditor) compare(ctx context.Context, s Stream, member string, first, last uint64, want []record.Record) error {
	rest := want
	err := a.source.Scan(ctx, s.Shard, member, s.Instrument, first, last, func(rs []record.Record) error {
		n := min(len(rs), len(rest))
		if !bytes.Equal(record.SliceBytes(rs[:n]), record.SliceBytes(rest[:n])) {
			i := 0
			for bytes.Equal(record.SliceBytes(rs[i:i+1]), record.SliceBytes(rest[i:i+1])) {
				i++
			}
			a.differ("%s: %s and %s differ from seq %d on", s.Instrument, s.Members[0], member, rest[i].Seq)
		}
		if n < len(rs) {
			a.differ("%s: %s has more than %s after seq %d", s.Instrument, member, s.Members[0], last)
		}
		a.result.BytesCompared += uint64(n) * record.Size
		rest = rest[n:]
		return nil
	})
	if err == nil && len(rest) > 0 {
		a.differ("%s: %s lacks %d records from seq %d on that %s has", s.Instrument, member, len(rest), rest[0].Seq, s.Members[0])
	}
	return err
}

func (a *auditor) differ(format string, args ...any) {
	a.result.DifferencesTotal++
	if len(a.result.Differences) < differencesMax {
		a.result.Differences = append(a.result.Differences, fmt.Sprintf(format, args...))
	}
}
