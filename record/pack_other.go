//go:build !amd64

package record

func pack(h *history, rs []Record, out []byte) (done, used int, odd uint64) {
	return packPortable(h, rs, out)
}

func unpack(h *history, rs []Record, in []byte) (done, used int, odd uint64) {
	return unpackPortable(h, rs, in)
}
