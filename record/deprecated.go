package record

// PackedSizeLeast has a new name.
//
// Deprecated: Use [PackedSizeMin].
const PackedSizeLeast = PackedSizeMin

// UnpackRecords fills rs from the start of packed, and returns the number of bytes used. first is the seq of the first
// record. The caller must verify a checksum.
//
// Deprecated: Use [UnpackBatch] or [Page.Unpack].
func UnpackRecords(rs []Record, instrument Symbol, first uint64, packed []byte) (int, error) {
	var u unpacker
	u.begin(instrument, first, packed)
	err := u.next(rs)
	return len(packed) - len(u.rest), err
}
