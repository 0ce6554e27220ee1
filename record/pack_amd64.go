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

// hasAVX512 reports whether the processor can compress and expand bytes, as AMD's can since Zen 4 and Intel's since Ice Lake.
var hasAVX512 = cpu.X86.HasAVX512VBMI2 && cpu.X86.HasAVX512VBMI && cpu.X86.HasAVX512BW && cpu.X86.HasAVX512CD && cpu.X86.HasAVX512VL &&
	cpu.X86.HasAVX2 && cpu.X86.HasBMI2 && cpu.X86.HasPOPCNT

func pack(h *history, rs []Record, out []byte) (done, used int, odd uint64) {
	switch {
	case hasAVX512:
		return packAVX512(h, rs, out)
	case cpu.X86.HasAVX2:
		return packAVX2(h, rs, out)
	}
	return packPortable(h, rs, out)
}

func unpack(h *history, rs []Record, in []byte) (done, used int, odd uint64) {
	switch {
	case hasAVX512:
		return unpackAVX512(h, rs, in)
	case cpu.X86.HasAVX2:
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

// packAVX512 does what packPortable does.
//
//go:noescape
func packAVX512(h *history, rs []Record, out []byte) (done, used int, odd uint64)

// unpackAVX512 does what unpackAVX2 does.
//
//go:noescape
func unpackAVX512(h *history, rs []Record, in []byte) (done, used int, odd uint64)
