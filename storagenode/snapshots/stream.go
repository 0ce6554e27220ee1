package snapshots

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"path"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
)

// A snapshot is sent as one stream of bytes:
//
//	offset size  field
//	     0    8  magic "CHSNAP1\n"
//	     8    4  n, the length of the header, little-endian; at most streamHeaderBytesMax
//	    12    n  Header as JSON
//	  12+n    …  the content of each file, in the header's order, without gaps; SNAPSHOT is the last
const (
	streamMagic          = "CHSNAP1\n"
	streamHeaderBytesMax = 128 << 20
	streamFilesMax       = 1 << 20
	bufferBytesMax       = 1 << 20 // size of a read or write
)

// Header identifies the snapshot and lists the files that follow.
type Header struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	Shard   string `json:"shard"`
	ID      string `json:"id"` // the sender's id for the snapshot
	Files   []File `json:"files"`
	// Terms is Meta.Terms.
	Terms raftlog.Terms `json:"terms,omitempty"`
}

// File is one file of a snapshot.
type File struct {
	Path string `json:"path"` // relative, separated by '/'
	Size int64  `json:"size"` // bytes
	CRC  uint32 `json:"crc"`  // CRC32C
}

const streamVersion = 1

// Encode returns the bytes of the stream before the first file.
func (h *Header) Encode() ([]byte, error) {
	body, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	if len(h.Files) > streamFilesMax || len(body) > streamHeaderBytesMax {
		return nil, fmt.Errorf("snapshot %s: a list of %d files in %d bytes; up to %d files in %d bytes can be sent: divide the shard's instruments",
			h.ID, len(h.Files), len(body), streamFilesMax, streamHeaderBytesMax)
	}
	out := make([]byte, 0, len(streamMagic)+4+len(body))
	out = append(out, streamMagic...)
	out = binary.LittleEndian.AppendUint32(out, uint32(len(body)))
	return append(out, body...), nil
}

// ReadHeader reads and checks what Encode wrote, and returns its size.
func ReadHeader(r io.Reader) (*Header, int64, error) {
	fixed := make([]byte, len(streamMagic)+4)
	if _, err := io.ReadFull(r, fixed); err != nil {
		return nil, 0, fmt.Errorf("snapshot stream: %w", noEOF(err))
	}
	if string(fixed[:len(streamMagic)]) != streamMagic {
		return nil, 0, fmt.Errorf("snapshot stream: %w: magic %q, not %q", record.ErrCorrupt, fixed[:len(streamMagic)], streamMagic)
	}
	n := binary.LittleEndian.Uint32(fixed[len(streamMagic):])
	if n > streamHeaderBytesMax {
		return nil, 0, fmt.Errorf("snapshot stream: %w: header of %d bytes; at most %d are allowed", record.ErrCorrupt, n, streamHeaderBytesMax)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, 0, fmt.Errorf("snapshot stream: header: %w", noEOF(err))
	}
	h := new(Header)
	if err := json.Unmarshal(body, h); err != nil {
		return nil, 0, fmt.Errorf("snapshot stream: header: %w: %w", record.ErrCorrupt, err)
	}
	return h, int64(len(fixed)) + int64(n), h.check()
}

func (h *Header) check() error {
	if h.Version < streamVersion {
		return fmt.Errorf("snapshot stream: %w: version %d", record.ErrCorrupt, h.Version)
	}
	if h.Version > streamVersion {
		return fmt.Errorf("snapshot stream: %w %d (this build reads version %d)", record.ErrVersion, h.Version, streamVersion)
	}
	if len(h.Files) > streamFilesMax {
		return fmt.Errorf("snapshot stream: %w: %d files", record.ErrCorrupt, len(h.Files))
	}
	for _, f := range h.Files {
		if !localPath(f.Path) || f.Size < 0 {
			return fmt.Errorf("snapshot stream: %w: file %q of %d bytes", record.ErrCorrupt, f.Path, f.Size)
		}
	}
	return nil
}

// localPath reports whether p stays inside the directory it is relative to.
func localPath(p string) bool {
	return p != "." && filepath.IsLocal(p) && path.Clean(p) == p && !strings.Contains(p, "\\")
}

// noEOF turns io.EOF into io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Held says that a receiver has the first bytes of a file.
type Held struct {
	File  int // index in Header.Files
	Bytes int64
}

// streamReader reads the stream of the files in dir.
type streamReader struct {
	fs    vfs.FS
	dir   string
	begin []byte // the encoded header
	read  int    // bytes of begin that were read
	files []File
	at    int           // index in files
	skip  map[int]int64 // bytes to leave out at a file's beginning, by index
	open  vfs.File      // files[at], nil before its first byte is read
	left  int64         // unread bytes of open

	crc     hash.Hash32 // of the bytes read from open
	damaged func(error) // called when a file is damaged
	err     error       // if set, the stream fails before its first byte
}

// Head returns the bytes of the stream before the first file.
func (r *streamReader) Head() []byte { return r.begin }

// After returns the rest of the stream, without the bytes that the receiver holds.
func (r *streamReader) After(held []Held) (io.Reader, error) {
	last := -1
	r.skip = make(map[int]int64, len(held))
	for _, k := range held {
		if k.File <= last || k.File >= len(r.files) || k.Bytes < 0 || k.Bytes > r.files[k.File].Size {
			return nil, fmt.Errorf("snapshot stream: the receiver claims %d bytes of file %d; there are %d files", k.Bytes, k.File, len(r.files))
		}
		last = k.File
		r.skip[k.File] = k.Bytes
	}
	r.read = len(r.begin)
	return r, nil
}

// Read implements io.Reader.
func (r *streamReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if r.read < len(r.begin) {
		n := copy(p, r.begin[r.read:])
		r.read += n
		return n, nil
	}
	if err := r.next(); err != nil {
		return 0, err
	}
	if int64(len(p)) > r.left {
		p = p[:r.left]
	}
	n, err := r.take(p)
	return n, err
}

// take reads from the current file.
func (r *streamReader) take(p []byte) (int, error) {
	n, err := r.open.Read(p)
	r.left -= int64(n)
	r.crc.Write(p[:n])
	if err = r.check(err); errors.Is(err, record.ErrCorrupt) {
		r.damaged(&FileError{r.files[r.at].Path, err})
	}
	return n, err
}

// check checks the current file against its size and CRC. The receiver would find the
// damage too, but only the sender can do something about it.
func (r *streamReader) check(err error) error {
	f := &r.files[r.at]
	switch {
	case r.left == 0 && r.crc.Sum32() != f.CRC:
		return fmt.Errorf("snapshot file %s: %w: CRC32C is %08x, it was written with %08x", f.Path, record.ErrCorrupt, r.crc.Sum32(), f.CRC)
	case r.left > 0 && errors.Is(err, io.EOF):
		return fmt.Errorf("snapshot file %s: %w: ends %d bytes early", f.Path, record.ErrCorrupt, r.left)
	case durable.IsUnreadable(err):
		return fmt.Errorf("snapshot file %s: %w: %w", f.Path, record.ErrCorrupt, err)
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}

// next opens the next file after the end of the current one, or returns io.EOF.
func (r *streamReader) next() error {
	for r.open == nil || r.left == 0 {
		if r.open != nil {
			r.open.Close()
			r.open = nil
			r.at++
		}
		for r.at < len(r.files) && r.skip[r.at] == r.files[r.at].Size {
			r.at++
		}
		if r.at >= len(r.files) {
			return io.EOF
		}
		if err := r.openNext(); err != nil {
			return err
		}
	}
	return nil
}

// openNext opens the current file and reads the bytes that are left out. It needs them to
// check the file's CRC.
func (r *streamReader) openNext() error {
	f, err := r.fs.Open(r.fs.PathJoin(r.dir, filepath.FromSlash(r.files[r.at].Path)), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	r.open, r.left = f, r.files[r.at].Size
	r.crc.Reset()
	buffer := make([]byte, min(r.skip[r.at], bufferBytesMax))
	for skip := r.skip[r.at]; skip > 0; {
		n, err := r.take(buffer[:min(skip, int64(len(buffer)))])
		if skip -= int64(n); err != nil {
			return err
		}
	}
	return nil
}

// Close implements io.Closer.
func (r *streamReader) Close() error {
	if r.open == nil {
		return nil
	}
	err := r.open.Close()
	r.open, r.at = nil, len(r.files)
	return err
}

// mkdirs creates d, which is root or below it, and adds the directories in between to
// seen.
func mkdirs(fs vfs.FS, root, d string, seen map[string]bool) error {
	if seen[d] {
		return nil
	}
	for p := d; p != root && !seen[p]; p = fs.PathDir(p) {
		seen[p] = true
	}
	return fs.MkdirAll(d, durable.DirMode)
}

// syncDirs makes the names in all of dirs durable.
func syncDirs(fs vfs.FS, dirs map[string]bool) error {
	var syncs durable.Syncer
	for d := range dirs {
		syncs.Dir(fs, d)
	}
	return syncs.Wait()
}
