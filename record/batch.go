package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

const (
	// BatchHeaderSize is the number of bytes before a batch's records.
	BatchHeaderSize = 64
	// BatchVersion is the batch version that this package writes and reads.
	BatchVersion = 1
	// MaxBatchRecords bounds a batch: 8192 records are 1 MiB.
	MaxBatchRecords = 8192
	// MaxBatchBytes is the size of the largest batch.
	MaxBatchBytes = BatchHeaderSize + MaxBatchRecords*Size
)

const batchMagic = "CHB1"

// Castagnoli is the CRC32C table used for every checksum of this project.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is a checked batch. It shares the memory of the bytes it was parsed from, which must not change while it is in
// use. A batch from CheckPacked is still packed: it has no Records, see ReadPart.
type Batch struct {
	Instrument Symbol
	Epoch      uint64
	FirstSeq   uint64
	CRC        uint32
	Records    []Record // 1 … MaxBatchRecords, seq ascending from FirstSeq; nil if the batch is packed
	Bytes      []byte   // header and records, packed or not

	// Of a packed batch only:

	ends  *[2]Record // the first and the last record
	parts []unpacker // the state at the start of each part but the first
}

// Packed reports whether b comes from CheckPacked.
func (b *Batch) Packed() bool { return b.ends != nil }

// Len returns the number of records.
func (b *Batch) Len() int {
	if b.Packed() {
		return int(b.ends[1].Seq-b.FirstSeq) + 1
	}
	return len(b.Records)
}

// Size returns the number of bytes of the batch when it is not packed.
func (b *Batch) Size() int { return BatchHeaderSize + b.Len()*Size }

// Ends returns the first and the last record. They must not be changed.
func (b *Batch) Ends() (first, last *Record) {
	if b.Packed() {
		return &b.ends[0], &b.ends[1]
	}
	return &b.Records[0], &b.Records[len(b.Records)-1]
}

// LastSeq returns the seq of the last record.
func (b *Batch) LastSeq() uint64 { return b.FirstSeq + uint64(b.Len()) - 1 }

// HeaderCRC returns the state of the batch's checksum before the first record.
func (b *Batch) HeaderCRC() uint32 { return batchCRC(b.Bytes[:BatchHeaderSize]) }

func (b *Batch) checkCRC(got uint32) error {
	if got != b.CRC {
		return fmt.Errorf("batch %s seq %d: %w: CRC32C is %08x, the header says %08x", b.Instrument, b.FirstSeq, ErrCorrupt, got, b.CRC)
	}
	return nil
}

// AppendBatch appends a batch of the given records to dst and returns the result. The
// records must be valid, of one instrument, and consecutive in seq. Only AppendBatch
// computes a batch's checksum.
func AppendBatch(dst []byte, epoch uint64, rs []Record) ([]byte, error) {
	if len(rs) == 0 || len(rs) > MaxBatchRecords {
		return dst, fmt.Errorf("batch: %d records; a batch has 1 to %d", len(rs), MaxBatchRecords)
	}
	if epoch == 0 {
		return dst, fmt.Errorf("batch: epoch 0; epochs start at 1")
	}
	if err := CheckRun(rs, rs[0].Instrument, rs[0].Seq); err != nil {
		return dst, err
	}
	start := len(dst)
	var h [BatchHeaderSize]byte
	copy(h[0:], batchMagic)
	binary.LittleEndian.PutUint16(h[4:], BatchVersion)
	binary.LittleEndian.PutUint16(h[6:], BatchHeaderSize)
	copy(h[8:], rs[0].Instrument[:])
	binary.LittleEndian.PutUint64(h[24:], epoch)
	binary.LittleEndian.PutUint64(h[32:], rs[0].Seq)
	binary.LittleEndian.PutUint32(h[40:], uint32(len(rs)))
	dst = append(dst, h[:]...)
	dst = append(dst, SliceBytes(rs)...)
	binary.LittleEndian.PutUint32(dst[start+44:], batchCRC(dst[start:]))
	return dst, nil
}

// ParseBatch checks untrusted bytes in full: framing, checksum, and the version, type,
// instrument and seq of every record. The result shares b's memory. Errors wrap
// ErrCorrupt or ErrVersion.
func ParseBatch(b []byte) (Batch, error) {
	batch, err := TrustBatch(b)
	if err != nil {
		return Batch{}, err
	}
	if err := batch.checkCRC(batchCRC(b)); err != nil {
		return Batch{}, err
	}
	if err := CheckRun(batch.Records, batch.Instrument, batch.FirstSeq); err != nil {
		return Batch{}, err
	}
	return batch, nil
}

// TrustBatch parses bytes that this process has checked before. It verifies neither the
// checksum nor the records.
func TrustBatch(b []byte) (Batch, error) {
	batch, count, err := parseBatchHeader(b)
	if err != nil {
		return Batch{}, err
	}
	if len(b) != BatchHeaderSize+count*Size {
		return Batch{}, fmt.Errorf("batch: %w: %d bytes for %d records, not %d", ErrCorrupt, len(b), count, BatchHeaderSize+count*Size)
	}
	batch.Records, err = View(b[BatchHeaderSize:])
	return batch, err
}

// parseBatchHeader checks the header and returns a batch without Records, and their number.
func parseBatchHeader(b []byte) (Batch, int, error) {
	if len(b) < BatchHeaderSize {
		return Batch{}, 0, fmt.Errorf("batch: %w: %d bytes; the header alone has %d", ErrCorrupt, len(b), BatchHeaderSize)
	}
	if string(b[:4]) != batchMagic {
		return Batch{}, 0, fmt.Errorf("batch: %w: magic %q, not %q", ErrCorrupt, b[:4], batchMagic)
	}
	if v := binary.LittleEndian.Uint16(b[4:]); v != BatchVersion {
		return Batch{}, 0, fmt.Errorf("batch: %w %d (this build reads version %d)", ErrVersion, v, BatchVersion)
	}
	if n := binary.LittleEndian.Uint16(b[6:]); n != BatchHeaderSize {
		return Batch{}, 0, fmt.Errorf("batch: %w: header size %d, not %d", ErrCorrupt, n, BatchHeaderSize)
	}
	out := Batch{
		Epoch:    binary.LittleEndian.Uint64(b[24:]),
		FirstSeq: binary.LittleEndian.Uint64(b[32:]),
		CRC:      binary.LittleEndian.Uint32(b[44:]),
		Bytes:    b,
	}
	copy(out.Instrument[:], b[8:24])
	count := binary.LittleEndian.Uint32(b[40:])
	switch {
	case count == 0 || count > MaxBatchRecords:
		return Batch{}, 0, fmt.Errorf("batch: %w: count %d; a batch has 1 to %d records", ErrCorrupt, count, MaxBatchRecords)
	case out.Epoch == 0:
		return Batch{}, 0, fmt.Errorf("batch: %w: epoch 0; epochs start at 1", ErrCorrupt)
	}
	return out, int(count), nil
}

// batchCRC covers everything but the four bytes it is stored in.
func batchCRC(b []byte) uint32 {
	crc := crc32.Update(0, Castagnoli, b[:44])
	return crc32.Update(crc, Castagnoli, b[48:])
}

// CheckRun returns an error unless rs are valid records of one instrument, with consecutive seqs from first. For a
// valid instrument, errors are those of Record.Check, or wrap ErrCorrupt.
func CheckRun(rs []Record, instrument Symbol, first uint64) error {
	if err := instrument.Check(); err != nil {
		return err
	}
	for i := range rs {
		r := &rs[i]
		if r.validHeader() && r.Instrument == instrument && r.Seq == first+uint64(i) {
			continue
		}
		if err := r.checkHeader(); err != nil {
			return err
		}
		if r.Instrument != instrument {
			if err := r.Instrument.Check(); err != nil {
				return err
			}
			return fmt.Errorf("batch %s: %w: record %d is of instrument %s", instrument, ErrCorrupt, i, r.Instrument)
		}
		if r.Seq != first+uint64(i) {
			return fmt.Errorf("batch %s: %w: record %d has seq %d, expected %d", instrument, ErrCorrupt, i, r.Seq, first+uint64(i))
		}
	}
	return nil
}
