package store

import (
	"encoding/binary"
	"hash/fnv"

	"github.com/countinghouse/countinghouse/record"
)

// ChainSum returns a checksum of the name, last seq and chain hash of every stream that has records. Members that have
// applied the same entries have the same sum, so its definition must never change.
func (s *Shard) ChainSum() uint64 {
	sum, b := fnv.New64a(), []byte(nil)
	for _, in := range s.owned.Load().sorted {
		if v := in.view.Load(); v.lastSeq > 0 {
			b = binary.LittleEndian.AppendUint64(append(b[:0], in.sym[:]...), v.lastSeq)
			sum.Write(binary.LittleEndian.AppendUint32(b, v.chain))
		}
	}
	return sum.Sum64()
}

// Comparison says whether a later state of a shard has the records of an earlier one. The zero value proves nothing.
type Comparison int

// The comparisons, from the worst to the best.
const (
	Unreadable Comparison = iota // a stream cannot be read
	Lacking                      // a stream is shorter, or has other records
	Departed                     // all that is still here is the same, but some records were trimmed or have moved
	Holding                      // every record is here
)

// Compare compares every stream of an earlier state of the shard with s. For each that has grown, it reads one table.
// FSM goroutine only.
func (s *Shard) Compare(earlier *Shard) Comparison {
	worst := Holding
	for _, in := range earlier.owned.Load().sorted {
		if end := in.view.Load(); end.lastSeq > 0 && worst > Lacking {
			worst = min(worst, s.compareStream(in.sym, end, earlier.Moves().GetIndex()))
		}
	}
	return worst
}

func (s *Shard) compareStream(sym record.Symbol, end *view, movesIndex uint64) Comparison {
	set, v := s.owned.Load(), new(view)
	if in := set.bySymbol.get(sym); in != nil {
		v = in.view.Load()
	} else if stub := set.stubs.Find(sym); stub != nil {
		v = viewOf(stub, nil)
	}
	chain, err := v.chain, error(nil)
	switch moved := s.Moves().GetIndex() != movesIndex; {
	case v.lastSeq < end.lastSeq && moved: // it may have left, and be on its way back
		return Departed
	case v.lastSeq < end.lastSeq:
		return Lacking
	case v.lastSeq == end.lastSeq:
	case v.trimmed() > end.lastSeq:
		return Departed
	case v.trimmed() == end.lastSeq:
		chain = v.trim.Chain
	default:
		chain, err = v.chainAt(end.lastSeq, func([]record.Record) {})
	}
	switch {
	case err != nil:
		return Unreadable
	case chain != end.chain:
		return Lacking
	}
	return Holding
}

// Lacks reports whether s, a later state of the shard, may lack records of the earlier one; see Compare.
func (s *Shard) Lacks(earlier *Shard) bool { return s.Compare(earlier) != Holding }
