package sharddir

import (
	"encoding/binary"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

const (
	trimHeaderSize = 208
	trimEnded      = 1 << 31
	// WhereBytesMax is the maximum length of Trim.Where in bytes.
	WhereBytesMax = 256
)

// Trim records that the oldest records of a stream were removed from the shard. It keeps a copy of the stream's first
// record, which defines the instrument. The bytes, little-endian, in manifests and in the Raft log:
//
//	offset size  field
//	     0    8  seq of the last trimmed record
//	     8    8  global sequence number of that record
//	    16    8  maximum time of the trimmed records
//	    24    4  chain up to seq, see sstable.ChainBatch
//	    28    4  bytes of where n, at most WhereBytesMax; the highest bit is Ended
//	    32   48  minimum and maximum of their order ids, trade ids and accounts; zero for none
//	    80  128  the stream's first record
//	   208    n  where
type Trim struct {
	Seq       uint64 // the last trimmed record; 0 for none
	GlobalSeq uint64 // of that record
	MaxTime   int64
	Chain     uint32
	IDs       sstable.IDRanges
	First     record.Record
	Where     string // where the records are kept now, for error messages
	Ended     bool   // the instrument was delisted after the record Seq
}

// Append appends the bytes of t to b.
func (t *Trim) Append(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(b, t.Seq)
	b = le.AppendUint64(b, t.GlobalSeq)
	b = le.AppendUint64(b, uint64(t.MaxTime))
	b = le.AppendUint32(b, t.Chain)
	n := uint32(len(t.Where))
	if t.Ended {
		n |= trimEnded
	}
	b = le.AppendUint32(b, n)
	for _, r := range t.IDs {
		b = le.AppendUint64(le.AppendUint64(b, r.Min), r.Max)
	}
	b = append(b, t.First.Bytes()...)
	return append(b, t.Where...)
}

// ParseTrim reads what Append has written at the start of b, and returns the bytes after
// it. Errors wrap record.ErrCorrupt.
func ParseTrim(b []byte) (t Trim, rest []byte, err error) {
	if len(b) < trimHeaderSize {
		return Trim{}, nil, fmt.Errorf("%w: a trim of %d bytes", record.ErrCorrupt, len(b))
	}
	le := binary.LittleEndian
	t = Trim{Seq: le.Uint64(b), GlobalSeq: le.Uint64(b[8:]), MaxTime: int64(le.Uint64(b[16:])), Chain: le.Uint32(b[24:])}
	n := le.Uint32(b[28:])
	t.Ended, n = n&trimEnded != 0, n&^trimEnded
	for i := range t.IDs {
		t.IDs[i] = sstable.IDRange{Min: le.Uint64(b[32+16*i:]), Max: le.Uint64(b[40+16*i:])}
	}
	copy(t.First.Bytes(), b[80:])
	b = b[trimHeaderSize:]
	if t.Seq == 0 || n > WhereBytesMax || int(n) > len(b) {
		return Trim{}, nil, fmt.Errorf("%w: a trim up to seq %d, with a text of %d bytes", record.ErrCorrupt, t.Seq, n)
	}
	t.Where = string(b[:n])
	return t, b[n:], nil
}
