package record

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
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
// leading zero bytes. Readers accept such bytes, and Repack may pass them on. Version, seq and instrument are not stored:
// the reader knows them. Records are not packed if one has an unexpected version, seq or instrument, or an unknown bit in
// its first word. Otherwise packing would silently repair damaged records.

// words is a record viewed as 16 words. Twelve are stored as differences; the reader derives the other four.
type words [Size / 8]uint64

const (
	wordSeq       = 1
	wordGlobalSeq = 2
	wordTime      = 3
	wordName      = 4 // two of them
	wordBody      = HeaderSize / 8

	packedDiffs     = 2 + BodySize/8
	packedHeadBytes = 8
	packedHeadBits  = 8 + 4*packedDiffs // bits that may be set
	// packedWindow is how many bytes from a record's start a reader may touch, whatever
	// lengths the head states. AVX2 reads 16 bytes from the last pair, AVX-512 64 from the fifth difference.
	packedWindow = packedHeadBytes + 0xf*packedDiffs + 8
)

// PackedSizeMin is the minimum size of a packed record in bytes.
const PackedSizeMin = packedHeadBytes

// packedSizeUsual is a little more than the mean size of an exchange's packed records.
const packedSizeUsual = 32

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

// history is what the next record is packed against. The assembly code knows its layout.
type history struct {
	// header holds Version, the next record's seq, and the previous record's other header words.
	header [wordBody]uint64
	// bodies holds the last body for each value of a type's low four bits.
	bodies [1 << 4][BodySize / 8]uint64
}

// begin prepares an unused history for a run of records that starts at seq first.
func (h *history) begin(instrument Symbol, first uint64) {
	h.header[0], h.header[wordSeq] = Version, first
	*(*Symbol)(unsafe.Pointer(&h.header[wordName])) = instrument
}

// PackRecords appends rs to dst in packed form and returns the result. It returns false
// if rs cannot be packed, for example because they are not of one instrument and
// consecutive in seq. rs must not be empty.
func PackRecords(dst []byte, rs []Record) ([]byte, bool) {
	start := len(dst)
	var h history
	h.begin(rs[0].Instrument, rs[0].Seq)
	for len(rs) > 0 {
		if cap(dst)-len(dst) < packedWindow {
			dst = growPacked(dst, len(rs))
		}
		done, used, odd := pack(&h, rs, dst[len(dst):cap(dst)])
		if odd != 0 {
			return dst[:start], false
		}
		rs, dst = rs[done:], dst[:len(dst)+used]
	}
	return dst, true
}

// Repack is PackRecords for what PackedReader.Take has returned, and takes about two thirds of the time with AVX2.
//
// A packed record depends only on the record before it and on the last one of its type. So Repack packs the first
// record of each type again, and copies all others.
func Repack(dst []byte, rs []Record, packed []byte) []byte {
	var h history
	bit := func(t Type) uint { return 1 << (t % Type(len(h.bodies))) }
	var ahead uint // the types whose first record is still to come
	for i := range rs {
		ahead |= bit(rs[i].Type)
	}
	done := 0 // bytes of packed
	for i, at := 0, 0; ahead != 0; i++ {
		end := at + packedSize(binary.LittleEndian.Uint64(packed[at:]))
		if t := bit(rs[i].Type); ahead&t != 0 {
			if i > 0 {
				h.header[wordGlobalSeq], h.header[wordTime] = rs[i-1].GlobalSeq, uint64(rs[i-1].Time)
			}
			dst = slices.Grow(append(dst, packed[done:at]...), packedWindow)
			_, used, _ := pack(&h, rs[i:i+1], dst[len(dst):cap(dst)]) // h has no seq or instrument to check against
			dst, done, ahead = dst[:len(dst)+used], end, ahead&^t
		}
		at = end
	}
	return append(dst, packed[done:]...)
}

// packedSize returns the bytes of a packed record with a valid head. The multiplication sums the lengths in the top byte.
func packedSize(head uint64) int {
	const low = 0x0f0f0f0f0f0f00
	return packedHeadBytes + int((head&low+head>>4&low)*0x0101010101010101>>56)
}

// packPortable packs records while out has packedWindow bytes left. It returns the number of records and of bytes. odd
// is not 0 if one of the records cannot be packed; it is written all the same, which Repack relies on.
func packPortable(h *history, rs []Record, out []byte) (done, used int, odd uint64) {
	for ; done < len(rs) && len(out)-used >= packedWindow; done++ {
		r := (*words)(unsafe.Pointer(&rs[done]))
		odd |= (r[0]^Version)&^firstWord | (r[wordSeq] ^ h.header[wordSeq]) |
			(r[wordName] ^ h.header[wordName]) | (r[wordName+1] ^ h.header[wordName+1])
		h.header[wordSeq]++
		used += packRecord(h, r, (*[packedWindow]byte)(out[used:]))
	}
	return done, used, odd
}

// growPacked makes room for the given number of records of the usual size, and for one
// of the maximum size.
func growPacked(dst []byte, records int) []byte {
	out := make([]byte, len(dst), len(dst)+packedSizeUsual*records+packedWindow)
	copy(out, dst)
	return out
}

// packRecord writes r to out and returns its packed size. A loop or a branch would
// double its time.
func packRecord(h *history, r *words, out *[packedWindow]byte) int {
	head, at := r[0]>>8&packedTypes|r[0]>>16&uint64(FlagLast)*packedLast, uint64(packedHeadBytes)
	put := func(shift int, word uint64, last *uint64) {
		d := word - *last
		*last = word
		d = d<<1 ^ uint64(int64(d)>>63)
		binary.LittleEndian.PutUint64(out[at:], d)
		n := uint64(bits.Len64(d)+7) / 8
		head |= n << shift
		at += n
	}
	body := &h.bodies[head%uint64(len(h.bodies))]
	put(8, r[wordGlobalSeq], &h.header[wordGlobalSeq])
	put(12, r[wordTime], &h.header[wordTime])
	put(16, r[wordBody], &body[0])
	put(20, r[wordBody+1], &body[1])
	put(24, r[wordBody+2], &body[2])
	put(28, r[wordBody+3], &body[3])
	put(32, r[wordBody+4], &body[4])
	put(36, r[wordBody+5], &body[5])
	put(40, r[wordBody+6], &body[6])
	put(44, r[wordBody+7], &body[7])
	put(48, r[wordBody+8], &body[8])
	put(52, r[wordBody+9], &body[9])
	binary.LittleEndian.PutUint64(out[:], head)
	return int(at)
}

// unpackAll fills rs from packed, which must hold nothing else. first is the seq of the first record. It may read beyond
// packed, within its capacity. Damaged input gives an error that wraps ErrCorrupt, or wrong records: the caller must
// verify a checksum.
func unpackAll(rs []Record, instrument Symbol, first uint64, packed []byte) error {
	var u unpacker
	u.begin(instrument, first, packed)
	if err := u.next(rs); err != nil {
		return err
	}
	return u.end()
}

// unpacker unpacks records piece by piece.
type unpacker struct {
	h    history
	rest []byte
}

// begin prepares an unused unpacker.
func (u *unpacker) begin(instrument Symbol, first uint64, packed []byte) {
	u.h.begin(instrument, first)
	u.rest = packed
}

// next fills rs with the next records. Damaged input gives an error that wraps ErrCorrupt, or wrong records.
func (u *unpacker) next(rs []Record) error {
	done, used, odd := unpack(&u.h, rs, u.rest[:cap(u.rest)])
	if done < len(rs) && used < len(u.rest) {
		// Less than a window is left: the last records are read from a padded copy.
		var padded [2 * packedWindow]byte
		n := copy(padded[:], u.rest[used:])
		moreDone, moreUsed, moreOdd := unpack(&u.h, rs[done:], padded[:n+packedWindow-1])
		done, used, odd = done+moreDone, used+moreUsed, odd|moreOdd
	}
	if done < len(rs) || used > len(u.rest) || odd != 0 {
		return fmt.Errorf("packed records: %w: the lengths of %d records do not fit %d bytes", ErrCorrupt, len(rs), len(u.rest))
	}
	u.rest = u.rest[used:]
	return nil
}

// end returns an error if bytes follow the last record.
func (u *unpacker) end() error {
	if len(u.rest) != 0 {
		return fmt.Errorf("packed records: %w: %d bytes behind the last one", ErrCorrupt, len(u.rest))
	}
	return nil
}

// unpackPortable unpacks records while in has packedWindow bytes left. It returns the number of records and of bytes.
// odd is not 0 if a head was invalid.
func unpackPortable(h *history, rs []Record, in []byte) (done, used int, odd uint64) {
	for ; done < len(rs) && len(in)-used >= packedWindow; done++ {
		r := (*words)(unsafe.Pointer(&rs[done]))
		r[wordSeq], r[wordName], r[wordName+1] = h.header[wordSeq], h.header[wordName], h.header[wordName+1]
		h.header[wordSeq]++
		head := binary.LittleEndian.Uint64(in[used:])
		used += unpackRecord(h, r, (*[packedWindow]byte)(in[used:]), head)
		odd |= head>>packedHeadBits | head&(head<<1|head<<2|head<<3)&lengthTops
	}
	return done, used, odd
}

// unpackRecord reads what packRecord has written and returns its size. Invalid lengths give nonsense, but never a read
// outside in.
func unpackRecord(h *history, r *words, in *[packedWindow]byte, head uint64) int {
	r[0] = Version | head&packedTypes<<8 | head/packedLast&1*uint64(FlagLast)<<16
	at := uint64(packedHeadBytes)
	next := func(shift int, last *uint64) uint64 {
		n := head >> shift & 0xf
		d := binary.LittleEndian.Uint64(in[at:]) & lengthMask[n]
		at += n
		*last += d>>1 ^ -(d & 1)
		return *last
	}
	body := &h.bodies[head%uint64(len(h.bodies))]
	r[wordGlobalSeq] = next(8, &h.header[wordGlobalSeq])
	r[wordTime] = next(12, &h.header[wordTime])
	r[wordBody] = next(16, &body[0])
	r[wordBody+1] = next(20, &body[1])
	r[wordBody+2] = next(24, &body[2])
	r[wordBody+3] = next(28, &body[3])
	r[wordBody+4] = next(32, &body[4])
	r[wordBody+5] = next(36, &body[5])
	r[wordBody+6] = next(40, &body[6])
	r[wordBody+7] = next(44, &body[7])
	r[wordBody+8] = next(48, &body[8])
	r[wordBody+9] = next(52, &body[9])
	return int(at)
}
