package sharddir

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

const (
	// ListingName is the name of the file that lists a snapshot directory's files.
	ListingName = "SNAPSHOT"

	listingHead     = "countinghouse snapshot 1"
	listingBytesMax = 1 << 28
)

// Listing is the content of a snapshot directory, as its SNAPSHOT file lists it.
type Listing struct {
	Index uint64 // Raft index of the snapshot
	Files []ListedFile
}

// ListedFile is one file of a snapshot directory.
type ListedFile struct {
	Path string // relative to the directory, separated by '/'
	Size int64  // bytes
	CRC  uint32 // CRC32C of the whole file
}

// Bytes returns the total size of the files, without SNAPSHOT itself.
func (l *Listing) Bytes() int64 {
	var n int64
	for i := range l.Files {
		n += l.Files[i].Size
	}
	return n
}

// Write sorts the files and writes the SNAPSHOT file of dir. From then on the directory
// counts as whole, so all other files must be there.
func (l *Listing) Write(fs vfs.FS, dir string) error {
	if err := durable.SyncDir(fs, fs.PathJoin(dir, instrumentsDir)); err != nil {
		return err
	}
	slices.SortFunc(l.Files, func(a, b ListedFile) int { return strings.Compare(a.Path, b.Path) })
	return durable.ReplaceFile(fs, fs.PathJoin(dir, ListingName), l.encode())
}

func listed(path string, b []byte) ListedFile {
	return ListedFile{Path: path, Size: int64(len(b)), CRC: crc32.Checksum(b, record.Castagnoli)}
}

func listedPath(sym record.Symbol, name string) string {
	return instrumentsDir + "/" + dirName(sym) + "/" + name
}

// encode writes the listing as text, lines that end in a line feed:
//
//	countinghouse snapshot 1
//	index <Raft index of the cut>
//	<CRC32C, 8 hexadecimal digits> <bytes> <path>     for each file but SNAPSHOT, by path
//	crc <CRC32C of all lines before>
func (l *Listing) encode() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s\nindex %d\n", listingHead, l.Index)
	for _, f := range l.Files {
		fmt.Fprintf(&b, "%08x %d %s\n", f.CRC, f.Size, f.Path)
	}
	return append(b.Bytes(), crcLine(b.Bytes())...)
}

func crcLine(before []byte) []byte {
	return fmt.Appendf(nil, "crc %08x\n", crc32.Checksum(before, record.Castagnoli))
}

func endsWithItsCRC(b []byte) bool {
	at := bytes.LastIndex(b, []byte("\ncrc ")) + 1
	return bytes.Equal(b[at:], crcLine(b[:at]))
}

// parseListing is the inverse of encode. It accepts only what encode would write.
func parseListing(b []byte) (Listing, error) {
	var l Listing
	lines := bufio.NewScanner(bytes.NewReader(b))
	for n := 0; lines.Scan(); n++ {
		line := lines.Text()
		switch {
		case n == 0 && line != listingHead && endsWithItsCRC(b):
			return Listing{}, fmt.Errorf("snapshot %w: %q", record.ErrVersion, line)
		case n == 0:
		case n == 1:
			_, _ = fmt.Sscanf(line, "index %d", &l.Index)
		case !strings.HasPrefix(line, "crc "):
			var f ListedFile
			if _, err := fmt.Sscanf(line, "%x %d %s", &f.CRC, &f.Size, &f.Path); err == nil && f.inside() {
				l.Files = append(l.Files, f)
			}
		}
	}
	if !bytes.Equal(l.encode(), b) { // a damaged or missing line, or a wrong checksum
		return Listing{}, fmt.Errorf("%w: its lines do not match its checksum", record.ErrCorrupt)
	}
	return l, nil
}

// inside reports whether the path stays within the directory.
func (f *ListedFile) inside() bool {
	for part := range strings.SplitSeq(f.Path, "/") {
		if part == "" || part == "." || part == ".." || strings.Contains(part, "\\") {
			return false
		}
	}
	return f.Size >= 0
}

// ReadListing reads the SNAPSHOT file of dir.
func ReadListing(fs vfs.FS, dir string) (Listing, error) {
	path := fs.PathJoin(dir, ListingName)
	b, err := durable.ReadFile(fs, path, listingBytesMax)
	if err != nil {
		return Listing{}, err
	}
	l, err := parseListing(b)
	if err != nil {
		return Listing{}, fmt.Errorf("snapshot listing %s: %w", path, err)
	}
	return l, nil
}

// VerifyDir checks a transferred snapshot directory before it is adopted. Every listed
// file must exist with its size and CRC, there must be no other file, and the manifests
// must match the tables. Errors of the file system are returned as they are. All others
// wrap record.ErrCorrupt or record.ErrVersion, and name the file.
func VerifyDir(fs vfs.FS, dir string) (Listing, error) { return VerifyRest(fs, dir, nil) }

// VerifyRest is VerifyDir for a caller that already knows some files to be intact. For
// a file that known accepts, it checks only the size.
func VerifyRest(fs vfs.FS, dir string, known func(ListedFile) bool) (Listing, error) {
	l, err := ReadListing(fs, dir)
	if err != nil {
		return Listing{}, err
	}
	wanted := map[string]bool{ListingName: true}
	for _, f := range l.Files {
		wanted[f.Path] = true
		verify := verifyListed
		if known != nil && known(f) {
			verify = verifySize
		}
		if err := verify(fs, dir, f); err != nil {
			return Listing{}, err
		}
	}
	if err := verifyNoOther(fs, dir, "", wanted); err != nil {
		return Listing{}, err
	}
	return l, verifyManifests(fs, dir)
}

func verifyListed(fs vfs.FS, dir string, f ListedFile) error {
	path := fs.PathJoin(dir, fs.PathJoin(strings.Split(f.Path, "/")...))
	size, crc, err := durable.Checksum(fs, path)
	switch {
	case oserror.IsNotExist(err):
		return fmt.Errorf("snapshot file %s: %w: it is missing; transfer the snapshot again", path, record.ErrCorrupt)
	case err != nil:
		return fmt.Errorf("snapshot: %w", err)
	case size != f.Size || crc != f.CRC:
		return fmt.Errorf("snapshot file %s: %w: %d bytes with CRC32C %08x, listed are %d with %08x; transfer the snapshot again", path, record.ErrCorrupt, size, crc, f.Size, f.CRC)
	}
	return nil
}

func verifySize(fs vfs.FS, dir string, f ListedFile) error {
	path := fs.PathJoin(dir, fs.PathJoin(strings.Split(f.Path, "/")...))
	info, err := fs.Stat(path)
	switch {
	case oserror.IsNotExist(err):
		return fmt.Errorf("snapshot file %s: %w: it is missing; transfer the snapshot again", path, record.ErrCorrupt)
	case err != nil:
		return fmt.Errorf("snapshot: %w", err)
	case info.Size() != f.Size:
		return fmt.Errorf("snapshot file %s: %w: %d bytes, listed are %d; transfer the snapshot again", path, record.ErrCorrupt, info.Size(), f.Size)
	}
	return nil
}

// verifyNoOther returns an error if there is a file that is not listed. Open would treat it as part of the shard.
func verifyNoOther(fs vfs.FS, dir, under string, wanted map[string]bool) error {
	names, err := listDir(fs, fs.PathJoin(dir, under))
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	for _, name := range names {
		path := name
		if under != "" {
			path = under + "/" + name
		}
		info, err := fs.Stat(fs.PathJoin(dir, path))
		if err != nil {
			return fmt.Errorf("snapshot file %s: stat: %w", fs.PathJoin(dir, path), err)
		}
		if info.IsDir() {
			err = verifyNoOther(fs, dir, path, wanted)
		} else if !wanted[path] {
			err = fmt.Errorf("snapshot file %s: %w: it is not listed", fs.PathJoin(dir, path), record.ErrCorrupt)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// verifyManifests checks that the files, each of them intact, belong to one state.
func verifyManifests(fs vfs.FS, dir string) error {
	c := &Checker{FS: fs, shallow: true}
	var first error
	c.Report = func(f Finding) {
		if first == nil {
			first = fmt.Errorf("snapshot file %s: %w: %s", f.File, record.ErrCorrupt, f.What)
		}
	}
	return errors.Join(c.dir(dir), first)
}
