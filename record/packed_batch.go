package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

// A packed batch is the unchanged batch header, with the checksum of the unpacked batch, and the packed records.

// PackBatch appends b to dst in packed form and returns the result. It returns false if
// b cannot be packed.
func PackBatch(dst []byte, b *Batch) ([]byte, bool) {
	if len(b.Records) == 0 || b.Records[0].Seq != b.FirstSeq || b.Records[0].Instrument != b.Instrument {
		return dst, false
	}
	out, ok := PackRecords(append(dst, b.Bytes[:BatchHeaderSize]...), b.Records)
	if !ok {
		return dst, false
	}
	return out, true
}

// PackedLen returns the number of records that a packed batch claims to have, or 0 if it has no header.
func PackedLen(packed []byte) int {
	if len(packed) < BatchHeaderSize {
		return 0
	}
	return int(binary.LittleEndian.Uint32(packed[40:]))
}

// UnpackBatch returns the unpacked batch in new memory, checked as ParseBatch does. Errors wrap ErrCorrupt or
// ErrVersion.
func UnpackBatch(packed []byte) (Batch, error) {
	b, count, err := parsePackedHeader(packed)
	if err != nil {
		return Batch{}, err
	}
	raw := uncleared(BatchHeaderSize + count*Size)
	copy(raw, packed[:BatchHeaderSize])
	rs, err := View(raw[BatchHeaderSize:])
	if err != nil {
		return Batch{}, err
	}
	if err := unpackAll(rs, b.Instrument, b.FirstSeq, slices.Clip(packed[BatchHeaderSize:])); err != nil {
		return Batch{}, err
	}
	return ParseBatch(raw)
}

// CheckPacked makes every check that UnpackBatch makes, with the same errors, but leaves the batch packed. The result
// shares packed's memory and has no Records.
func CheckPacked(packed []byte) (Batch, error) {
	b, count, err := parsePackedHeader(packed)
	if err != nil {
		return Batch{}, err
	}
	b.ends, b.parts = new([2]Record), make([]unpacker, 0, (count-1)/PartRecords)
	r := b.reader(0, count)
	defer r.Close()
	crc := b.HeaderCRC()
	var invalid error // returned last: a checksum mismatch takes precedence
	for seq := b.FirstSeq; r.left > 0; {
		if seq != b.FirstSeq && (seq-b.FirstSeq)%PartRecords == 0 {
			b.parts = append(b.parts, r.u)
		}
		rs, err := r.Next()
		if err != nil {
			return Batch{}, err
		}
		crc = crc32.Update(crc, Castagnoli, SliceBytes(rs))
		if invalid == nil {
			invalid = CheckRun(rs, b.Instrument, seq)
		}
		if seq == b.FirstSeq {
			b.ends[0] = rs[0]
		}
		b.ends[1] = rs[len(rs)-1]
		seq += uint64(len(rs))
	}
	if err := cmp.Or(r.u.end(), b.checkCRC(crc), invalid); err != nil {
		return Batch{}, err
	}
	return b, nil
}

// parsePackedHeader is parseBatchHeader for a packed batch.
func parsePackedHeader(packed []byte) (b Batch, count int, err error) {
	if b, count, err = parseBatchHeader(packed); err != nil {
		return Batch{}, 0, err
	}
	if rest := len(packed) - BatchHeaderSize; rest < count*packedHeadBytes || rest > count*Size {
		return Batch{}, 0, fmt.Errorf("packed batch: %w: count %d in %d bytes", ErrCorrupt, count, rest)
	}
	return b, count, nil
}

// uncleared returns size bytes of uninitialised memory. Clearing it would add a tenth to the time of filling it.
func uncleared(size int) []byte {
	var b strings.Builder // does not clear the memory it allocates, and nobody else has its string
	b.Grow(size)
	b.WriteByte(0) // an empty string need not point to the memory
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}

// pieceRecords is how many records a PackedReader unpacks at once. Their 16 KiB stay in the L1 cache.
const pieceRecords = 128

// PartRecords is the number of records per part of a packed batch. A reader can start at the beginning of any part.
const PartRecords = 8 * pieceRecords

// PackedReader reads records of a packed batch, piece by piece. Only one goroutine may use it.
type PackedReader struct {
	piece [pieceRecords]Record
	u     unpacker
	left  int // records
}

var packedReaders = sync.Pool{New: func() any { return new(PackedReader) }}

// ReadPart returns a reader of part i of a batch from CheckPacked: up to PartRecords records, from record
// i × PartRecords on, which must exist. The caller must close it.
func (b *Batch) ReadPart(i int) *PackedReader {
	return b.reader(i, min(PartRecords, b.Len()-i*PartRecords))
}

func (b *Batch) reader(part, count int) *PackedReader {
	r := packedReaders.Get().(*PackedReader)
	if part == 0 {
		r.u.begin(b.Instrument, b.FirstSeq, slices.Clip(b.Bytes[BatchHeaderSize:]))
	} else {
		r.u = b.parts[part-1]
	}
	r.left = count
	return r
}

// Next returns the next records, or none after the last. They are valid until Next or Close is called. Next verifies no
// checksum. An error wraps ErrCorrupt and means that the batch has changed since it was checked.
func (r *PackedReader) Next() ([]Record, error) {
	rs, _, err := r.Take(pieceRecords)
	return rs, err
}

// Take is Next for at most n records, n ≥ 1. It also returns their bytes in the batch, for Repack.
func (r *PackedReader) Take(n int) (rs []Record, packed []byte, err error) {
	rs, packed = r.piece[:min(n, r.left, pieceRecords)], r.u.rest
	if err := r.u.next(rs); err != nil {
		return nil, nil, err
	}
	r.left -= len(rs)
	return rs, packed[:len(packed)-len(r.u.rest)], nil
}

// Close recycles the reader, which must not be used again.
func (r *PackedReader) Close() {
	r.u = unpacker{}
	packedReaders.Put(r)
}
