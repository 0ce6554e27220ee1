package sharddir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

const (
	manifestMagic      = "CHINSTR1"
	manifestVersion    = 1
	manifestHeaderSize = 256
	manifestTableSize  = 48
	manifestTablesMax  = 1 << 16
	manifestBytesMax   = manifestHeaderSize + manifestTablesMax*manifestTableSize + trimHeaderSize + WhereBytesMax + 4
)

// Table describes a table of an instrument, as its manifest names it.
type Table struct {
	First, Last      uint64
	Size             int64
	MinTime, MaxTime int64
	CRC              uint32 // CRC32C of the file
	Chain            uint32 // CRC32C of the instrument's records up to Last, see sstable.ChainBatch
}

// Manifest is an instrument's state at one Raft index, as a file. Its tables hold every untrimmed record up to LastSeq.
// The file MANIFEST, little-endian:
//
//	offset size  field
//	     0    8  magic "CHINSTR1"
//	     8    2  version, 1
//	    10    2  header size, 256
//	    12    4  tables n, at most manifestTablesMax
//	    16   16  instrument
//	    32    8  Raft index of the last entry that changed the instrument
//	    40    8  epoch
//	    48    8  last seq
//	    56    8  global sequence number of the last record
//	    64    8  time of the first record
//	    72    8  time of the last record
//	    80    4  chain up to last seq, see sstable.ChainBatch
//	    84    4  bytes of the trim t; 0 if nothing was trimmed
//	    88   40  zero
//	   128  128  the last record; zero when last seq is 0
//	   256  48n  tables in order of seq, see below
//	256+48n   t  the trim, see Trim
//	          4  CRC32C of all bytes before
//
// Table, 48 bytes:
//
//	offset size  field
//	     0    8  first seq
//	     8    8  last seq
//	    16    8  bytes of the file
//	    24    8  minimum time
//	    32    8  maximum time
//	    40    4  CRC32C of the whole table file
//	    44    4  chain up to its last seq
type Manifest struct {
	Instrument             record.Symbol
	Index                  uint64 // of the last entry that changed the instrument
	Epoch                  uint64
	LastSeq, LastGlobalSeq uint64
	FirstTime, LastTime    int64
	Chain                  uint32
	LastRecord             *record.Record // nil when LastSeq is 0
	Trim                   *Trim          // nil if nothing was trimmed
	// Tables follow each other without a gap. The first one may begin with records that
	// Trim covers.
	Tables []Table
}

func (m *Manifest) encode() []byte {
	le := binary.LittleEndian
	b := make([]byte, manifestHeaderSize, manifestHeaderSize+len(m.Tables)*manifestTableSize+4)
	copy(b, manifestMagic)
	le.PutUint16(b[8:], manifestVersion)
	le.PutUint16(b[10:], manifestHeaderSize)
	le.PutUint32(b[12:], uint32(len(m.Tables)))
	copy(b[16:], m.Instrument[:])
	for i, v := range []uint64{m.Index, m.Epoch, m.LastSeq, m.LastGlobalSeq, uint64(m.FirstTime), uint64(m.LastTime)} {
		le.PutUint64(b[32+8*i:], v)
	}
	le.PutUint32(b[80:], m.Chain)
	if m.LastRecord != nil {
		copy(b[128:], m.LastRecord.Bytes())
	}
	for i := range m.Tables {
		t := &m.Tables[i]
		for _, v := range []uint64{t.First, t.Last, uint64(t.Size), uint64(t.MinTime), uint64(t.MaxTime)} {
			b = le.AppendUint64(b, v)
		}
		b = le.AppendUint32(b, t.CRC)
		b = le.AppendUint32(b, t.Chain)
	}
	if m.Trim != nil {
		n := len(b)
		b = m.Trim.Append(b)
		le.PutUint32(b[84:], uint32(len(b)-n))
	}
	return appendCRC(b)
}

func appendCRC(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, record.Castagnoli))
}

// cutCRC checks the CRC in the last four bytes of b and cuts it off. It also checks
// magic and version, from 1 up to the given one, which all files of this package have in the same place.
func cutCRC(b []byte, headerSize int, magic string, version uint16) ([]byte, error) {
	if len(b) < headerSize+4 {
		return nil, fmt.Errorf("%w: %d bytes; the header alone has %d", record.ErrCorrupt, len(b), headerSize)
	}
	if string(b[:8]) != magic {
		return nil, fmt.Errorf("%w: magic %q, not %q", record.ErrCorrupt, b[:8], magic)
	}
	body := b[:len(b)-4]
	if got, want := crc32.Checksum(body, record.Castagnoli), binary.LittleEndian.Uint32(b[len(body):]); got != want {
		return nil, fmt.Errorf("%w: CRC32C is %08x, stored is %08x", record.ErrCorrupt, got, want)
	}
	if v := binary.LittleEndian.Uint16(b[8:]); v == 0 || v > version {
		return nil, fmt.Errorf("%w %d (this build reads version %d)", record.ErrVersion, v, version)
	}
	return body, nil
}

// parseManifest is the inverse of encode. It checks everything that can be checked
// without reading the tables. Errors wrap record.ErrCorrupt or record.ErrVersion.
func parseManifest(b []byte) (*Manifest, error) {
	b, err := cutCRC(b, manifestHeaderSize, manifestMagic, manifestVersion)
	if err != nil {
		return nil, err
	}
	le := binary.LittleEndian
	n, trimmed := int64(le.Uint32(b[12:])), int64(le.Uint32(b[84:]))
	if have := int64(len(b) - manifestHeaderSize); le.Uint16(b[10:]) != manifestHeaderSize || n*manifestTableSize+trimmed != have {
		return nil, fmt.Errorf("%w: header of %d bytes, %d tables and a trim of %d in %d bytes", record.ErrCorrupt, le.Uint16(b[10:]), n, trimmed, have)
	}
	m := &Manifest{
		Index: le.Uint64(b[32:]), Epoch: le.Uint64(b[40:]),
		LastSeq: le.Uint64(b[48:]), LastGlobalSeq: le.Uint64(b[56:]),
		FirstTime: int64(le.Uint64(b[64:])), LastTime: int64(le.Uint64(b[72:])),
		Chain: le.Uint32(b[80:]),
	}
	copy(m.Instrument[:], b[16:32])
	if m.LastSeq > 0 {
		m.LastRecord = new(record.Record)
		copy(m.LastRecord.Bytes(), b[128:manifestHeaderSize])
	}
	tables := int64(len(b)) - trimmed
	if trimmed > 0 {
		t, rest, err := ParseTrim(b[tables:])
		if err != nil {
			return nil, err
		}
		if len(rest) > 0 {
			return nil, fmt.Errorf("%w: %d bytes after the trim", record.ErrCorrupt, len(rest))
		}
		m.Trim = &t
	}
	for t := b[manifestHeaderSize:tables]; len(t) > 0; t = t[manifestTableSize:] {
		m.Tables = append(m.Tables, Table{
			First: le.Uint64(t), Last: le.Uint64(t[8:]), Size: int64(le.Uint64(t[16:])),
			MinTime: int64(le.Uint64(t[24:])), MaxTime: int64(le.Uint64(t[32:])),
			CRC: le.Uint32(t[40:]), Chain: le.Uint32(t[44:]),
		})
	}
	return m, m.check()
}

// check returns an error unless the tables cover the records after Trim, up to LastSeq,
// without a gap, and LastRecord is the record at LastSeq.
func (m *Manifest) check() error {
	if err := m.Instrument.Check(); err != nil {
		return err
	}
	last, chain := m.begin()
	for i := range m.Tables {
		t := &m.Tables[i]
		if t.First != last+1 || t.Last < t.First || t.Size <= 0 {
			return fmt.Errorf("%w: table of seq %d to %d, %d bytes, after seq %d", record.ErrCorrupt, t.First, t.Last, t.Size, last)
		}
		last, chain = t.Last, t.Chain
	}
	if last != m.LastSeq || chain != m.Chain {
		return fmt.Errorf("%w: tables end at seq %d, chain %08x; the manifest says %d, %08x", record.ErrCorrupt, last, chain, m.LastSeq, m.Chain)
	}
	if t := m.Trim; t != nil && (t.Seq > last || t.Seq == last && t.Chain != chain) {
		return fmt.Errorf("%w: trimmed up to seq %d, chain %08x, of a stream that ends with %d, %08x", record.ErrCorrupt, t.Seq, t.Chain, last, chain)
	}
	return m.checkLastRecord()
}

func (m *Manifest) checkLastRecord() error {
	r := m.LastRecord
	if r == nil {
		return nil
	}
	err := r.Check()
	if errors.Is(err, record.ErrVersion) {
		return err
	}
	isLast := r.Seq == m.LastSeq && r.Instrument == m.Instrument && r.GlobalSeq == m.LastGlobalSeq && r.Time == m.LastTime
	if err != nil || !isLast {
		return fmt.Errorf("%w: the copy of the last record is not the one at seq %d", record.ErrCorrupt, m.LastSeq)
	}
	return nil
}

// begin returns the seq and the chain before the first table. The chain is 0 if only the
// table's file has it.
func (m *Manifest) begin() (seq uint64, chain uint32) {
	switch {
	case m.Trim == nil:
		return 0, 0
	case len(m.Tables) == 0:
		return m.Trim.Seq, m.Trim.Chain
	}
	return min(m.Tables[0].First-1, m.Trim.Seq), 0
}

// Write replaces the manifest in dir, the instrument's directory. It returns the file's
// entry in the listing of a snapshot.
func (m *Manifest) Write(fs vfs.FS, dir string) (ListedFile, error) {
	if len(m.Tables) > manifestTablesMax {
		return ListedFile{}, fmt.Errorf("%d tables; a manifest names at most %d", len(m.Tables), manifestTablesMax)
	}
	b := m.encode()
	return listed(listedPath(m.Instrument, ManifestName), b), durable.ReplaceFile(fs, fs.PathJoin(dir, ManifestName), b)
}

// Listed returns what Write would return.
func (m *Manifest) Listed() ListedFile {
	return listed(listedPath(m.Instrument, ManifestName), m.encode())
}

// Link puts the manifest into dir, the instrument's directory in a snapshot, and returns the file's entry in the
// listing. If the manifest in the directory live has the same bytes, Link shares that file: it was synced before it got
// its name, and Write never changes it in place. The caller must sync dir.
func (m *Manifest) Link(fs vfs.FS, live, dir string) (ListedFile, error) {
	b, path := m.encode(), fs.PathJoin(dir, ManifestName)
	if err := fs.Link(fs.PathJoin(live, ManifestName), path); err != nil && !oserror.IsNotExist(err) {
		return ListedFile{}, fmt.Errorf("manifest %s: link: %w", path, err)
	}
	// Compare after linking, because a flush may replace the live manifest at any time. Reading the file also keeps a
	// damaged manifest out of the snapshot.
	if linked, err := durable.ReadFile(fs, path, int64(len(b))); err != nil || !bytes.Equal(linked, b) {
		return m.Write(fs, dir)
	}
	return listed(listedPath(m.Instrument, ManifestName), b), nil
}

func readManifest(fs vfs.FS, dir string, sym record.Symbol) (*Manifest, error) {
	path := fs.PathJoin(dir, ManifestName)
	b, err := durable.ReadFile(fs, path, manifestBytesMax)
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(b)
	if err != nil {
		return nil, fmt.Errorf("manifest %s: %w", path, err)
	}
	if m.Instrument != sym {
		return nil, fmt.Errorf("manifest %s: %w: it is of instrument %s", path, record.ErrCorrupt, m.Instrument)
	}
	return m, nil
}
