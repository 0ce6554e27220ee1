package sstable

import (
	"hash/crc32"
	"math/bits"

	"github.com/countinghouse/countinghouse/record"
)

// Checksums of adjacent byte strings can be combined without reading the bytes.
// Appending n bytes multiplies the checksum before them, taken as a polynomial over
// GF(2), by x^(8n) modulo the CRC's polynomial.

// crcPowers[k] is x^(2^k) modulo the polynomial, in CRC32C's reflected order.
var crcPowers = func() (p [64]uint32) {
	p[0] = 1 << 30 // x
	for k := 1; k < len(p); k++ {
		p[k] = crcMultiply(p[k-1], p[k-1])
	}
	return p
}()

// crcMultiply returns a × b modulo the polynomial. The top bit is x^0.
func crcMultiply(a, b uint32) uint32 {
	var product uint32
	for ; a != 0; a <<= 1 {
		product ^= b & uint32(int32(a)>>31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}

// CombineCRC returns the CRC32C of two adjacent byte strings. a and b are their
// CRC32Cs, lenB is the length of the second.
func CombineCRC(a, b uint32, lenB int64) uint32 {
	return shiftCRC(a, lenB) ^ b
}

// pageShift[i][v] is shiftCRC over one page for the value v in byte i. The shift is linear, so four lookups replace the
// multiplication that a writer would need for every page.
var pageShift = func() (t [4][256]uint32) {
	power := crcPowers[bits.TrailingZeros(8*pageSize)]
	for i := range t {
		for v := range t[i] {
			t[i][v] = crcMultiply(uint32(v)<<(8*i), power)
		}
	}
	return t
}()

// shiftCRC returns what a contributes to a checksum when n bytes follow it.
func shiftCRC(a uint32, n int64) uint32 {
	if n == pageSize {
		return pageShift[0][byte(a)] ^ pageShift[1][byte(a>>8)] ^ pageShift[2][byte(a>>16)] ^ pageShift[3][a>>24]
	}
	for k := 3; n != 0; k, n = k+1, n>>1 { // a byte is x^8 = x^(2^3)
		if n&1 != 0 {
			a = crcMultiply(a, crcPowers[k])
		}
	}
	return a
}

// ChainBatch returns the chain after b, given the chain before it. The chain is the
// CRC32C of all record bytes of a stream. ChainBatch derives it from the batch's own
// checksum, without reading the records. So the chain reflects what the writer sent,
// and reveals records that change in memory later.
func ChainBatch(chain uint32, b *record.Batch) uint32 {
	return shiftCRC(chain^b.HeaderCRC(), int64(b.Len())*record.Size) ^ b.CRC
}
