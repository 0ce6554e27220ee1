package sharddir

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

const (
	quietMagic      = "CHQUIET1"
	quietVersion    = 1
	quietHeaderSize = 10
	quietBytesMax   = 1 << 30
	// QuietRecordsMax is the most records that a stream may have in the file QUIET.
	QuietRecordsMax = 256
	// entryBytesMax is the size of the largest manifest in a list.
	entryBytesMax = manifestHeaderSize + manifestTableSize + trimHeaderSize + WhereBytesMax + 4
)

// Quiet is the whole state of a stream that has too few records to deserve a directory. The file QUIET holds all such
// streams. If a stream also has a directory, that counts only if its manifest has a higher index. Little-endian:
//
//	offset size  field
//	     0    8  magic "CHQUIET1"
//	     8    2  version, 1
//	    10       the list of streams
//	          4  CRC32C of all bytes before
//
// A list is compressed with DEFLATE, and ordered by name. Each stream has the length of its manifest in 4 bytes, the
// manifest, and its untrimmed records. If there are any, the manifest describes them as one table.
type Quiet struct {
	*Manifest                 // without tables
	Records   []record.Record // all that are not trimmed
}

// Intact reports whether the records lead from the trim to the manifest's last seq and chain.
func (q Quiet) Intact() bool {
	seq, chain := q.begin()
	return seq+uint64(len(q.Records)) == q.LastSeq && crc32.Update(chain, record.Castagnoli, record.SliceBytes(q.Records)) == q.Chain
}

// appendList appends a list of n streams to b.
func appendList(b []byte, n int, at func(int) Quiet) []byte {
	out := bytes.NewBuffer(b)
	w := newListWriter(out)
	writeEntries(w, n, at)
	_ = w.Close()
	return out.Bytes()
}

// newListWriter returns a writer that cannot fail.
func newListWriter(out *bytes.Buffer) *flate.Writer {
	w, _ := flate.NewWriter(out, flate.BestSpeed) // the level is valid
	return w
}

func writeEntries(w *flate.Writer, n int, at func(int) Quiet) {
	var entry []byte
	for i := range n {
		q := at(i)
		m := *q.Manifest
		if len(q.Records) > 0 {
			m.Tables = []Table{{First: q.Records[0].Seq, Last: m.LastSeq, Size: int64(len(q.Records)) * record.Size, Chain: m.Chain}}
		}
		encoded := m.encode()
		entry = append(binary.LittleEndian.AppendUint32(entry[:0], uint32(len(encoded))), encoded...)
		_, _ = w.Write(entry)
		_, _ = w.Write(record.SliceBytes(q.Records))
	}
}

// parseList is the inverse of appendList, for at most limit streams. Errors wrap record.ErrCorrupt or record.ErrVersion.
func parseList(b []byte, limit int) (list []Quiet, err error) {
	r := bufio.NewReader(flate.NewReader(bytes.NewReader(b)))
	for scratch := make([]byte, entryBytesMax); ; {
		if _, err := r.Peek(1); errors.Is(err, io.EOF) {
			return list, nil
		}
		q, err := readEntry(r, scratch)
		if n := len(list); err == nil && (n == limit || n > 0 && list[n-1].Instrument.Compare(q.Instrument) >= 0) {
			err = errors.New("it is out of order, or one too many")
		}
		if errors.Is(err, record.ErrVersion) {
			return nil, fmt.Errorf("stream %d of a list: %w", len(list)+1, err)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: stream %d of a list: %w", record.ErrCorrupt, len(list)+1, err)
		}
		list = append(list, q)
	}
}

func readEntry(r io.Reader, scratch []byte) (q Quiet, err error) {
	if _, err := io.ReadFull(r, scratch[:4]); err != nil {
		return q, err
	}
	n := binary.LittleEndian.Uint32(scratch)
	if n > entryBytesMax {
		return q, fmt.Errorf("a manifest of %d bytes", n)
	}
	if _, err := io.ReadFull(r, scratch[:n]); err != nil {
		return q, err
	}
	if q.Manifest, err = parseManifest(scratch[:n]); err != nil {
		return q, err
	}
	q.Tables = nil
	trimmed, _ := q.begin()
	q.Records = make([]record.Record, min(q.LastSeq-trimmed, QuietRecordsMax))
	if _, err := io.ReadFull(r, record.SliceBytes(q.Records)); err != nil {
		return q, err
	}
	if !q.Intact() {
		return q, fmt.Errorf("the records of %s do not match its manifest", q.Instrument)
	}
	return q, record.CheckRun(q.Records, q.Instrument, trimmed+1)
}

// QuietFile is the content of a file QUIET.
type QuietFile []byte

// EncodeQuiet returns the file for n streams, which at must return in the order of their names. It keeps no records.
func EncodeQuiet(n int, at func(int) Quiet) QuietFile {
	return appendCRC(appendList(binary.LittleEndian.AppendUint16([]byte(quietMagic), quietVersion), n, at))
}

// Write replaces the file QUIET in dir. It returns the file's entry in the listing of a snapshot.
func (f QuietFile) Write(fs vfs.FS, dir string) (ListedFile, error) {
	return listed(QuietName, f), durable.ReplaceFile(fs, fs.PathJoin(dir, QuietName), f)
}

// readQuiet returns the streams in the file QUIET, if dir has one.
func readQuiet(fs vfs.FS, dir string) (map[record.Symbol]Quiet, error) {
	path := fs.PathJoin(dir, QuietName)
	b, err := durable.ReadFile(fs, path, quietBytesMax)
	if oserror.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []Quiet
	if b, err = cutCRC(b, quietHeaderSize, quietMagic, quietVersion); err == nil {
		list, err = parseList(b[quietHeaderSize:], StreamsMax)
	}
	if err != nil {
		return nil, fmt.Errorf("file %s: %w", path, err)
	}
	streams := make(map[record.Symbol]Quiet, len(list))
	for _, q := range list {
		streams[q.Instrument] = q
	}
	return streams, nil
}

// withoutDir returns an instrument's newest state that is not in a directory: q, its entry in QUIET, or else its stub.
// The manifest is nil if it has neither.
func (s *State) withoutDir(in *Instrument, q Quiet) Quiet {
	if q.Manifest != nil && q.Index > in.Since {
		return q
	}
	return Quiet{Manifest: s.Stubs.Resume(in.Symbol, in.Since)}
}

// replaces reports whether q counts instead of dir, the instrument's directory. If in doubt it does not, so that the
// check of the directory names the damage.
func (q Quiet) replaces(fs vfs.FS, dir string, in *Instrument) bool {
	if q.Manifest == nil || q.LastSeq < in.DurableSeq {
		return false
	}
	m, err := readManifest(fs, dir, in.Symbol)
	return oserror.IsNotExist(err) || err == nil && m.Index <= q.Index
}
