package store

import (
	"encoding/binary"
	"hash/fnv"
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
