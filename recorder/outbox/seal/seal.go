// Package seal provides the check word of a record in an outbox, and the store that publishes it.
package seal

import (
	"math/bits"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
)

// Odd constants that give each pair of a record's words a weight of its own.
const (
	weight0 = 0x9e3779b97f4a7c15
	weight1 = 0xbf58476d1ce4e5b9
	weight2 = 0x94d049bb133111eb
	weight3 = 0xd6e8feb86659fd93
	weight4 = 0xa0761d6478bd642f
	weight5 = 0xe7037ed1a0b428db
	weight6 = 0x8ebc6af09c88c6e3
	weight7 = 0x589965cc75374cc3
)

// salt makes the check word of a zero record differ from zero.
const salt = 0x6f7574626f780001

// Word returns the check word of a record. It detects a record that was torn by a machine crash. Its multiplications
// are independent, which makes it several times cheaper than a CRC of 128 bytes. The batch's CRC32C guards against
// other corruption.
func Word(r *record.Record) uint64 {
	w := (*[16]uint64)(unsafe.Pointer(r))
	a := pair(w[0], w[8])*weight0 + pair(w[1], w[9])*weight1
	b := pair(w[2], w[10])*weight2 + pair(w[3], w[11])*weight3
	c := pair(w[4], w[12])*weight4 + pair(w[5], w[13])*weight5
	d := pair(w[6], w[14])*weight6 + pair(w[7], w[15])*weight7
	return (a + b) + (c + d) + salt
}

func pair(v, w uint64) uint64 { return v ^ bits.RotateLeft64(w, 29) }

// Number returns the check word of a number.
func Number(v uint64) uint64 { return bits.RotateLeft64(v*weight0, 29) ^ salt }
