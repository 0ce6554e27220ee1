package record

// SalvagePage fills rs from the page at the start of b, whose length and checksum are lost, and returns the page's
// length. first is the seq of its first record. Damaged input gives an error that wraps ErrCorrupt, or wrong records.
func SalvagePage(rs []Record, instrument Symbol, first uint64, b []byte) (int, error) {
	if n := copy(SliceBytes(rs), b); n > 0 && n == len(rs)*Size && rs[0].Seq == first && rs[0].Instrument == instrument {
		return n, nil // the page is not packed
	}
	var u unpacker
	u.begin(instrument, first, b)
	err := u.next(rs)
	return len(b) - len(u.rest), err
}
