package record

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"unsafe"
)

// Records of an order flow resemble the records before them. A packed record stores only the differences and takes a
// sixth to a quarter of the size:
//
//	offset  size  field
//	     0     8  a word: bits 0–6 the type, bit 7 FlagLast, bits 8+4i … 11+4i the length
//	              in bytes, 0 to 8, of difference i; the rest 0
//	     8  0–96  12 differences: of GlobalSeq and Time to the record before, of the body's ten
//	              words to the last record of the same type (of those whose type has the same
//	              low four bits); to 0 where there is none
//
// Words are little-endian. A difference d is taken modulo 2^64, written as 2d, or as −2d−1 if it is negative, without
// leading zero bytes. Version, seq and instrument are not stored: the reader knows them. Records are not packed if one
// has an unexpected version, seq or instrument, or an unknown bit in its first word. Otherwise packing would silently
// repair damaged records.
//
// A packed batch is the unchanged batch header, with the checksum of the whole batch, and the packed records.

// words is a record viewed as 16 words. Twelve are stored as differences; the reader derives the other four.
type words [Size / 8]uint64

const (
	wordSeq    = 1
	wordGlobal = 2
	wordTime   = 3
	wordName   = 4 // two of them
	wordBody   = HeaderSize / 8

	packedDiffs     = 2 + BodySize/8
	packedHeadBytes = 8
	packedHeadBits  = 8 + 4*packedDiffs // bits that may be set
	// packedWindow is how many bytes from a record's start a reader may touch, whatever
	// lengths the head states. It reads whole words.
	packedWindow = packedHeadBytes + 0xf*packedDiffs + 8
)

// PackedSizeMin is the minimum size of a packed record in bytes.
const PackedSizeMin = packedHeadBytes

const (
	packedLast  = 1 << 7
	packedTypes = packedLast - 1
	// firstWord is the mask of the bits that may be set in a record's first word, besides its version.
	firstWord = packedTypes<<8 | uint64(FlagLast)<<16
	// lengthTops masks the top bit of each 4-bit length. If a valid length (0 to 8) has its top bit set, it has no
	// other.
	lengthTops = 0x888888888888 << 8
)

// lengthMask maps a length to a mask of a word's low bytes. A length above 8 is read as
// 8 and then rejected.
var lengthMask = func() (m [16]uint64) {
	for i := 1; i < len(m); i++ {
		m[i] = ^uint64(0) >> (64 - 8*min(i, 8))
	}
	return m
}()

// references holds the last record for each value of a type's low four bits.
type references [1 << 4]*words

func newReferences(zero *words) (r references) {
	for i := range r {
		r[i] = zero
	}
	return r
}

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

// PackRecords appends rs to dst in packed form and returns the result. It returns false
// if rs cannot be packed, for example because they are not of one instrument and
// consecutive in seq. rs must not be empty.
func PackRecords(dst []byte, rs []Record) ([]byte, bool) {
	start, first := len(dst), (*words)(unsafe.Pointer(&rs[0]))
	var zero words
	refs := newReferences(&zero)
	before, odd := &zero, uint64(0)
	for i := range rs {
		if cap(dst)-len(dst) < packedWindow {
			dst = growPacked(dst, len(rs)-i)
		}
		r := (*words)(unsafe.Pointer(&rs[i]))
		ref := &refs[r[0]>>8%uint64(len(refs))]
		n := packRecord((*[packedWindow]byte)(dst[len(dst):cap(dst)]), r, before, *ref)
		dst = dst[:len(dst)+n]
		before, *ref = r, r
		odd |= (r[0]^Version)&^firstWord | (r[wordSeq] - first[wordSeq] - uint64(i)) |
			(r[wordName] ^ first[wordName]) | (r[wordName+1] ^ first[wordName+1])
	}
	if odd != 0 {
		return dst[:start], false
	}
	return dst, true
}

// growPacked makes room for the given number of records of the usual size, and for one
// of the maximum size.
func growPacked(dst []byte, records int) []byte {
	const usual = 32
	out := make([]byte, len(dst), len(dst)+usual*records+packedWindow)
	copy(out, dst)
	return out
}

// packRecord writes r to out and returns its packed size. A loop or a branch would
// double its time.
func packRecord(out *[packedWindow]byte, r, before, ref *words) int {
	head, at := r[0]>>8&packedTypes|r[0]>>16&uint64(FlagLast)*packedLast, uint64(packedHeadBytes)
	put := func(shift int, d uint64) {
		d = d<<1 ^ uint64(int64(d)>>63)
		binary.LittleEndian.PutUint64(out[at:], d)
		n := uint64(bits.Len64(d)+7) / 8
		head |= n << shift
		at += n
	}
	put(8, r[wordGlobal]-before[wordGlobal])
	put(12, r[wordTime]-before[wordTime])
	put(16, r[wordBody]-ref[wordBody])
	put(20, r[wordBody+1]-ref[wordBody+1])
	put(24, r[wordBody+2]-ref[wordBody+2])
	put(28, r[wordBody+3]-ref[wordBody+3])
	put(32, r[wordBody+4]-ref[wordBody+4])
	put(36, r[wordBody+5]-ref[wordBody+5])
	put(40, r[wordBody+6]-ref[wordBody+6])
	put(44, r[wordBody+7]-ref[wordBody+7])
	put(48, r[wordBody+8]-ref[wordBody+8])
	put(52, r[wordBody+9]-ref[wordBody+9])
	binary.LittleEndian.PutUint64(out[:], head)
	return int(at)
}

// UnpackBatch returns the unpacked batch in new memory, checked as ParseBatch does.
// Errors wrap ErrCorrupt or ErrVersion.
func UnpackBatch(packed []byte) (Batch, error) {
	count, err := packedCount(packed)
	if err != nil {
		return Batch{}, err
	}
	b := unclearedBatch(packed[:BatchHeaderSize], BatchHeaderSize+count*Size)
	rs, err := View(b[BatchHeaderSize:])
	if err != nil {
		return Batch{}, err
	}
	var instrument Symbol
	copy(instrument[:], packed[8:])
	n, err := UnpackRecords(rs, instrument, binary.LittleEndian.Uint64(packed[32:]), slices.Clip(packed[BatchHeaderSize:]))
	if err != nil {
		return Batch{}, err
	}
	if n != len(packed)-BatchHeaderSize {
		return Batch{}, fmt.Errorf("packed batch: %w: %d bytes behind the last of %d records", ErrCorrupt, len(packed)-BatchHeaderSize-n, count)
	}
	return ParseBatch(b)
}

// unclearedBatch returns size bytes: the header, and uninitialised memory. Clearing it
// would add a tenth to the time of filling it.
func unclearedBatch(header []byte, size int) []byte {
	var b strings.Builder // does not clear the memory it allocates, and nobody else has its string
	b.Grow(size)
	b.Write(header)
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}

// packedCount returns the header's record count, or an error if packed cannot hold
// that many.
func packedCount(packed []byte) (int, error) {
	if len(packed) < BatchHeaderSize {
		return 0, fmt.Errorf("packed batch: %w: %d bytes; the header alone has %d", ErrCorrupt, len(packed), BatchHeaderSize)
	}
	count := int(binary.LittleEndian.Uint32(packed[40:]))
	if rest := len(packed) - BatchHeaderSize; count == 0 || count > MaxBatchRecords || rest < count*packedHeadBytes || rest > count*Size {
		return 0, fmt.Errorf("packed batch: %w: count %d in %d bytes", ErrCorrupt, count, rest)
	}
	return count, nil
}

// UnpackRecords fills rs from the start of packed and returns the number of bytes read.
// first is the seq of the first record. UnpackRecords may read beyond packed, within
// its capacity. Damaged input gives an error that wraps ErrCorrupt, or wrong records:
// the caller must verify a checksum.
func UnpackRecords(rs []Record, instrument Symbol, first uint64, packed []byte) (int, error) {
	name := (*[2]uint64)(unsafe.Pointer(&instrument))
	var zero words
	refs := newReferences(&zero)
	before, odd := &zero, uint64(0)
	in, at, skipped := packed[:cap(packed)], 0, 0
	for i := range rs {
		if len(in)-at < packedWindow {
			if skipped+at >= len(packed) {
				return 0, fmt.Errorf("packed records: %w: they end before record %d of %d", ErrCorrupt, i, len(rs))
			}
			skipped += at
			in, at = padded(in[at:]), 0
		}
		r := (*words)(unsafe.Pointer(&rs[i]))
		r[wordSeq], r[wordName], r[wordName+1] = first+uint64(i), name[0], name[1]
		head := binary.LittleEndian.Uint64(in[at:])
		ref := &refs[head%uint64(len(refs))]
		at += unpackRecord(r, (*[packedWindow]byte)(in[at:]), head, before, *ref)
		before, *ref = r, r
		odd |= head>>packedHeadBits | head&(head<<1|head<<2|head<<3)&lengthTops
	}
	if skipped+at > len(packed) || odd != 0 {
		return 0, fmt.Errorf("packed records: %w: the lengths of %d records do not fit %d bytes", ErrCorrupt, len(rs), len(packed))
	}
	return skipped + at, nil
}

// padded returns a copy of b with packedWindow zero bytes after it, so that the last
// records can be read as whole words.
func padded(b []byte) []byte {
	out := make([]byte, len(b)+packedWindow)
	copy(out, b)
	return out
}

// unpackRecord reads what packRecord has written and returns its size. Invalid lengths
// give nonsense, which the batch's checksum reveals, but never a read outside in.
func unpackRecord(r *words, in *[packedWindow]byte, head uint64, before, ref *words) int {
	r[0] = Version | head&packedTypes<<8 | head/packedLast&1*uint64(FlagLast)<<16
	at := uint64(packedHeadBytes)
	next := func(shift int) uint64 {
		n := head >> shift & 0xf
		d := binary.LittleEndian.Uint64(in[at:]) & lengthMask[n]
		at += n
		return d>>1 ^ -(d & 1)
	}
	r[wordGlobal] = before[wordGlobal] + next(8)
	r[wordTime] = before[wordTime] + next(12)
	r[wordBody] = ref[wordBody] + next(16)
	r[wordBody+1] = ref[wordBody+1] + next(20)
	r[wordBody+2] = ref[wordBody+2] + next(24)
	r[wordBody+3] = ref[wordBody+3] + next(28)
	r[wordBody+4] = ref[wordBody+4] + next(32)
	r[wordBody+5] = ref[wordBody+5] + next(36)
	r[wordBody+6] = ref[wordBody+6] + next(40)
	r[wordBody+7] = ref[wordBody+7] + next(44)
	r[wordBody+8] = ref[wordBody+8] + next(48)
	r[wordBody+9] = ref[wordBody+9] + next(52)
	return int(at)
}
