package sstable

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// BlockRecords is the number of records in a block.
	BlockRecords = 512
	// BlockSize is the size of a block's records in bytes.
	BlockSize = BlockRecords * record.Size
	// FooterSize is the size of the footer in bytes.
	FooterSize = 256
	// Version is the version of the table format that this package writes and reads.
	Version = 1
	// PageRecords is the number of records that are packed together.
	PageRecords = pageSize / record.Size

	// firstReleaseVersion is the number that release 715613b gave the same layout. 2 is taken too: the next version is 4.
	firstReleaseVersion = 3

	magic           = "CHTABLE1"
	pageSize        = 4096
	blockEntrySize  = 24
	sumSize         = 4
	pageEntrySize   = sumSize + 4
	flagTimesAscend = 1 << 0
	knownFlags      = flagTimesAscend
	maxBlocks       = 1 << 16 // 4 GiB of records, because a page's offset has 32 bits
	footerCRCOffset = FooterSize - 4
	idKinds         = 3
	footerIDsOffset = 152
)

// IDRange is the smallest and the largest id of one kind in a table, or 0, 0 if there
// are none.
type IDRange struct{ Min, Max uint64 }

// has reports whether v is in the range. 0 is not an id.
func (r *IDRange) has(v uint64) bool { return v != 0 && v >= r.Min && v <= r.Max }

// include extends r to cover o.
func (r *IDRange) include(o IDRange) {
	if o.Max != 0 {
		r.add(o.Min)
		r.add(o.Max)
	}
}

func (r *IDRange) add(v uint64) {
	if r.Max == 0 {
		r.Min = v
	}
	r.Min, r.Max = min(r.Min, v), max(r.Max, v)
}

// IDRanges are the ranges of all kinds of ids, indexed by record.IDKind − 1.
type IDRanges [idKinds]IDRange

// Has reports whether id is in the range of its kind. If not, the table does not have
// it.
func (r *IDRanges) Has(id record.ID) bool { return r[id.Kind-1].has(id.Value) }

// Include extends r to cover o.
func (r *IDRanges) Include(o IDRanges) {
	for i := range r {
		r[i].include(o[i])
	}
}

// Note extends r to cover the ids of rs.
func (r *IDRanges) Note(rs []record.Record) {
	var ids [record.MaxIDs]record.ID
	for i := range rs {
		for _, id := range ids[:rs[i].IDs(&ids)] {
			r[id.Kind-1].add(id.Value)
		}
	}
}

// Info describes a table.
type Info struct {
	Instrument    record.Symbol
	FirstSeq      uint64
	LastSeq       uint64
	FirstTime     int64 // Unix nanoseconds, of the first record
	LastTime      int64 // of the last record
	MinTime       int64
	MaxTime       int64
	LastGlobalSeq uint64
	ChainBefore   uint32 // CRC32C of the stream's record bytes before the table
	ChainAfter    uint32
	TimesAscend   bool // no record is older than the one before it
	IDs           IDRanges
	Size          int64  // bytes of the file
	CRC           uint32 // CRC32C of the whole file; set by Finish, 0 from Open
}

// Records returns the number of records.
func (i *Info) Records() uint64 { return i.LastSeq - i.FirstSeq + 1 }

type footer struct {
	Info
	blocks, groups, pages uint32 // pages of ids
	idsOff, idsLen        uint64
	indexOff, indexLen    uint64
	indexCRC, dataCRC     uint32
}

// The index has four parts: the entries of all blocks, of all groups, of the pages of
// records, and the checksums of the pages of ids.

func (f *footer) groupsAt() int { return int(f.blocks) * blockEntrySize }

func (f *footer) pagesAt() int { return f.groupsAt() + int(f.groups)*groupEntrySize }

func (f *footer) idSumsAt() int { return f.pagesAt() + f.recordPages()*pageEntrySize }

func (f *footer) recordPages() int { return int((f.Records()-1)/PageRecords) + 1 }

func (f *footer) encode() []byte {
	b := make([]byte, FooterSize)
	le := binary.LittleEndian
	copy(b, magic)
	le.PutUint16(b[8:], Version)
	le.PutUint16(b[10:], FooterSize)
	le.PutUint16(b[12:], record.Size)
	le.PutUint16(b[14:], BlockRecords)
	copy(b[16:], f.Instrument[:])
	for i, v := range []uint64{f.FirstSeq, f.LastSeq, uint64(f.FirstTime), uint64(f.LastTime), uint64(f.MinTime), uint64(f.MaxTime), f.LastGlobalSeq} {
		le.PutUint64(b[32+8*i:], v)
	}
	var flags uint32
	if f.TimesAscend {
		flags |= flagTimesAscend
	}
	for i, v := range []uint32{f.ChainBefore, f.ChainAfter, f.blocks, f.groups, f.pages, flags} {
		le.PutUint32(b[88+4*i:], v)
	}
	for i, v := range []uint64{f.idsOff, f.idsLen, f.indexOff, f.indexLen} {
		le.PutUint64(b[112+8*i:], v)
	}
	le.PutUint32(b[144:], f.indexCRC)
	le.PutUint32(b[148:], f.dataCRC)
	for i, r := range f.IDs {
		le.PutUint64(b[footerIDsOffset+16*i:], r.Min)
		le.PutUint64(b[footerIDsOffset+16*i+8:], r.Max)
	}
	le.PutUint32(b[footerCRCOffset:], crc32.Checksum(b[:footerCRCOffset], record.Castagnoli))
	return b
}

// parseFooter decodes b, the last FooterSize bytes of a file of the given size. It
// checks every field that follows from others. Errors wrap record.ErrCorrupt or
// record.ErrVersion.
func parseFooter(b []byte, size int64) (*footer, error) {
	le := binary.LittleEndian
	switch {
	case len(b) != FooterSize || size < FooterSize:
		return nil, fmt.Errorf("%w: %d bytes; the footer alone has %d", record.ErrCorrupt, size, FooterSize)
	case string(b[:8]) != magic:
		return nil, fmt.Errorf("%w: footer magic %q, not %q", record.ErrCorrupt, b[:8], magic)
	}
	if got, want := crc32.Checksum(b[:footerCRCOffset], record.Castagnoli), le.Uint32(b[footerCRCOffset:]); got != want {
		return nil, fmt.Errorf("%w: footer CRC32C is %08x, stored is %08x", record.ErrCorrupt, got, want)
	}
	if version := le.Uint16(b[8:]); version != Version && version != firstReleaseVersion {
		return nil, fmt.Errorf("table %w %d (this build reads version %d and %d)", record.ErrVersion, version, Version, firstReleaseVersion)
	}
	if le.Uint16(b[10:]) != FooterSize || le.Uint16(b[12:]) != record.Size || le.Uint16(b[14:]) != BlockRecords {
		return nil, fmt.Errorf("table %w: footer %d, record %d, block %d", record.ErrVersion, le.Uint16(b[10:]), le.Uint16(b[12:]), le.Uint16(b[14:]))
	}
	f := &footer{}
	copy(f.Instrument[:], b[16:32])
	u64 := func(off int) uint64 { return le.Uint64(b[off:]) }
	u32 := func(off int) uint32 { return le.Uint32(b[off:]) }
	f.FirstSeq, f.LastSeq, f.LastGlobalSeq = u64(32), u64(40), u64(80)
	f.FirstTime, f.LastTime, f.MinTime, f.MaxTime = int64(u64(48)), int64(u64(56)), int64(u64(64)), int64(u64(72))
	f.ChainBefore, f.ChainAfter = u32(88), u32(92)
	f.blocks, f.groups, f.pages = u32(96), u32(100), u32(104)
	f.idsOff, f.idsLen, f.indexOff, f.indexLen = u64(112), u64(120), u64(128), u64(136)
	f.indexCRC, f.dataCRC = u32(144), u32(148)
	for i := range f.IDs {
		f.IDs[i] = IDRange{u64(footerIDsOffset + 16*i), u64(footerIDsOffset + 16*i + 8)}
	}
	flags := u32(108)
	if flags&^uint32(knownFlags) != 0 {
		return nil, fmt.Errorf("table %w: flags %#x", record.ErrVersion, flags)
	}
	f.TimesAscend = flags&flagTimesAscend != 0
	f.Size = size
	return f, f.check()
}

// check returns an error unless the fields agree with each other and with the size of
// the file.
func (f *footer) check() error {
	if err := f.Instrument.Check(); err != nil {
		return err
	}
	if f.FirstSeq == 0 || f.LastSeq < f.FirstSeq {
		return fmt.Errorf("%w: footer says seqs %d to %d", record.ErrCorrupt, f.FirstSeq, f.LastSeq)
	}
	count, body := f.LastSeq-f.FirstSeq+1, uint64(f.Size-FooterSize)
	blocks := (count-1)/BlockRecords + 1
	if count > body/record.PackedSizeMin || blocks > maxBlocks || f.idsLen > body || f.idsOff > body {
		return fmt.Errorf("%w: footer says %d records and %d bytes of ids in a file of %d bytes", record.ErrCorrupt, count, f.idsLen, f.Size)
	}
	groups, pages := (blocks-1)/groupBlocks+1, (f.idsLen+pageSize-1)/pageSize
	switch {
	case uint64(f.blocks) != blocks || uint64(f.groups) != groups || uint64(f.pages) != pages:
		return fmt.Errorf("%w: footer says %d blocks, %d groups, %d pages; %d, %d, %d expected", record.ErrCorrupt, f.blocks, f.groups, f.pages, blocks, groups, pages)
	case f.indexOff != f.idsOff+f.idsLen,
		f.indexLen != uint64(f.idSumsAt())+pages*sumSize,
		body != f.indexOff+f.indexLen:
		return fmt.Errorf("%w: the footer's sections do not fill the file of %d bytes", record.ErrCorrupt, f.Size)
	}
	return nil
}

// CorruptError says which part of a table is damaged. It wraps record.ErrCorrupt.
type CorruptError struct {
	File     string
	Offset   int64
	Block    int    // −1 if the damage is not in a block of records
	FirstSeq uint64 // the unreadable records; 0, 0 for none
	LastSeq  uint64
	What     string
}

// Error states the file, the offset, the block and the lost records.
func (e *CorruptError) Error() string {
	s := fmt.Sprintf("table %s: corrupt at offset %d: %s", e.File, e.Offset, e.What)
	if e.Block >= 0 {
		s += fmt.Sprintf(" (block %d)", e.Block)
	}
	if e.LastSeq != 0 {
		s += fmt.Sprintf("; records seq %d to %d can not be read here", e.FirstSeq, e.LastSeq)
	}
	return s
}

// Unwrap returns record.ErrCorrupt.
func (e *CorruptError) Unwrap() error { return record.ErrCorrupt }
