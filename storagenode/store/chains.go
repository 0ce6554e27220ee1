package store

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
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

// lacksChecked bounds the streams whose chains Lacks computes, since each may cost the read of a table.
const lacksChecked = 4

// Lacks reports whether s, a later state of the shard, is known to lack records of the earlier one. What a shard can forget
// is its last entries, so Lacks compares the streams that changed last. FSM goroutine only.
func (s *Shard) Lacks(earlier *Shard) bool {
	if s.Moves().GetIndex() != earlier.Moves().GetIndex() { // a stream may have left, and be on its way back
		return false
	}
	var ends []Stats
	for _, in := range earlier.owned.Load().sorted {
		if st := in.stats(); st.LastSeq > 0 && s.owned.Load().bySymbol[in.sym] != nil {
			ends = append(ends, st)
		}
	}
	slices.SortFunc(ends, func(a, b Stats) int { return cmp.Compare(b.Index, a.Index) })
	return slices.ContainsFunc(ends[:min(len(ends), lacksChecked)], func(end Stats) bool {
		in := s.owned.Load().bySymbol[end.Instrument]
		if v := in.view.Load(); v.lastSeq <= end.LastSeq {
			return v.lastSeq < end.LastSeq || v.chain != end.Chain
		}
		at, err := in.describe(end.LastSeq)
		return err == nil && at.Seq == end.LastSeq && at.Chain != end.Chain
	})
}
