package warehouse

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strconv"

	"github.com/countinghouse/countinghouse/record"
)

// sumOf matches the CRC32C that Write puts into a file's name. Files that another engine
// has written have none.
var sumOf = regexp.MustCompile(`-([0-9a-f]{8})\.parquet$`)

func withSum(name string, sum uint32) string { return fmt.Sprintf("%s-%08x.parquet", name, sum) }

// Opened is an open data file. It may be read by several goroutines.
type Opened struct {
	io.ReaderAt
	io.Closer
	Bytes int64
}

// OpenFile reads a data file completely, verifies its size and checksum, and returns it open. A file from a bucket is
// copied to a temporary file, which disappears on Close. If the file is missing or damaged, the error is a Damage.
func (l *Lake) OpenFile(ctx context.Context, f File) (*Opened, error) {
	from := l.open(ctx)
	in, err := from.stream(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Damage{Path: f.Path, Bytes: f.Bytes, Missing: true}
	}
	if err != nil {
		return nil, err
	}
	local, isLocal := in.(*os.File)
	out := &Opened{ReaderAt: local, Closer: in, Bytes: f.Bytes}
	to := io.Discard
	if !isLocal {
		defer in.Close()
		temporary, err := unnamedTemp()
		if err != nil {
			return nil, err
		}
		out.ReaderAt, out.Closer, to = temporary, temporary, temporary
	}
	if err := f.copy(to, in); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// CopyFile writes the content of a data file. If the file is missing or damaged, the error is a Damage.
func (l *Lake) CopyFile(ctx context.Context, to io.Writer, f File) error {
	in, err := l.open(ctx).stream(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(Damage{Path: f.Path, Bytes: f.Bytes, Missing: true}, err)
	}
	if err != nil {
		return err
	}
	defer in.Close()
	return f.copy(to, in)
}

func (f *File) copy(to io.Writer, in io.Reader) error {
	sum := crc32.New(record.Castagnoli)
	n, err := io.Copy(io.MultiWriter(sum, to), in)
	if err != nil {
		return err
	}
	return f.check(n, sum.Sum32())
}

// HasSum reports whether an exporter has written a file, and not another engine.
func (f *File) HasSum() bool { return sumOf.MatchString(f.Path) }

// ReadFile returns the content of a data file. If its size or checksum is wrong, the error is a Damage.
func (l *Lake) ReadFile(ctx context.Context, f File) ([]byte, error) {
	b, err := l.Get(ctx, f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(Damage{Path: f.Path, Bytes: f.Bytes, Missing: true}, err)
	}
	if err != nil {
		return nil, err
	}
	return b, f.check(int64(len(b)), crc32.Checksum(b, record.Castagnoli))
}

// check compares what was read with what was written.
func (f *File) check(bytes int64, sum uint32) error {
	if bytes != f.Bytes {
		return Damage{Path: f.Path, Bytes: f.Bytes, Found: bytes}
	}
	m := sumOf.FindStringSubmatch(f.Path)
	if m == nil {
		return nil
	}
	if want, err := strconv.ParseUint(m[1], 16, 32); err != nil || uint32(want) != sum {
		return Damage{Path: f.Path, Bytes: f.Bytes, Found: bytes, Changed: true}
	}
	return nil
}
