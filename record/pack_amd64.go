package record

import "golang.org/x/sys/cpu"

// Each of a head's bytes 1 to 6 holds the lengths of two neighbouring differences. So one byte shuffle, looked up by
// that byte, moves both between their packed form and two words. An index with its top bit set gives a zero byte.
//
//nolint:unused // the assembly code reads them
var toWords, fromWords = func() (to, from [256][16]byte) {
	for lengths := range to {
		for i := range 16 {
			to[lengths][i], from[lengths][i] = 0x80, 0x80
		}
		at := 0
		for word, n := range []int{min(lengths&0xf, 8), min(lengths>>4, 8)} {
			for i := range n {
				to[lengths][8*word+i], from[lengths][at] = byte(at), byte(8*word+i)
				at++
			}
		}
	}
	return to, from
}()

func pack(h *history, rs []Record, out []byte) (done, used int, odd uint64) {
	if cpu.X86.HasAVX2 {
		return packAVX2(h, rs, out)
	}
	return packPortable(h, rs, out)
}

func unpack(h *history, rs []Record, in []byte) (done, used int, odd uint64) {
	if cpu.X86.HasAVX2 {
		return unpackAVX2(h, rs, in)
	}
	return unpackPortable(h, rs, in)
}

// packAVX2 does what packPortable does.
//
//go:noescape
func packAVX2(h *history, rs []Record, out []byte) (done, used int, odd uint64)

// unpackAVX2 does what unpackPortable does. If a head is invalid, the nonsense in rs may differ.
//
//go:noescape
func unpackAVX2(h *history, rs []Record, in []byte) (done, used int, odd uint64)
