package warehouse

import (
	"bytes"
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
	if err := f.Check(io.TeeReader(in, to), out); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// CheckFile reads a data file completely. If it is missing or damaged, the error is a Damage. Any other error proves nothing.
func (l *Lake) CheckFile(ctx context.Context, f File) error {
	if f.HasSum() { // that takes one pass, and so no temporary copy
		return l.copyChecked(ctx, io.Discard, nil, f)
	}
	in, err := l.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	return in.Close()
}

// CopyFile writes the content of a data file to an empty file, which is open for reading too. Its errors are those of CheckFile.
func (l *Lake) CopyFile(ctx context.Context, to *os.File, f File) error {
	return l.copyChecked(ctx, to, to, f)
}

func (l *Lake) copyChecked(ctx context.Context, to io.Writer, again io.ReaderAt, f File) error {
	in, err := l.open(ctx).stream(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return Damage{Path: f.Path, Bytes: f.Bytes, Missing: true}
	}
	if err != nil {
		return err
	}
	defer in.Close()
	return f.Check(io.TeeReader(in, to), again)
}

// Check returns a Damage unless a stream has the file's content. again has the same bytes once the stream has ended.
func (f *File) Check(stream io.Reader, again io.ReaderAt) error {
	sum := crc32.New(record.Castagnoli)
	n, err := io.CopyBuffer(sum, struct{ io.Reader }{stream}, make([]byte, min(max(f.Bytes, 0)+1, 1<<18))) // a WriterTo would ignore the buffer
	if err != nil {
		return err
	}
	return f.check(again, n, sum.Sum32())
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
	return b, f.check(bytes.NewReader(b), int64(len(b)), crc32.Checksum(b, record.Castagnoli))
}

// check compares what was read with what was written.
func (f *File) check(content io.ReaderAt, size int64, sum uint32) error {
	if size != f.Bytes {
		return Damage{Path: f.Path, Bytes: f.Bytes, Found: size}
	}
	m := sumOf.FindStringSubmatch(f.Path)
	if m == nil {
		return f.checkPages(content)
	}
	if want, err := strconv.ParseUint(m[1], 16, 32); err != nil || uint32(want) != sum {
		return Damage{Path: f.Path, Bytes: f.Bytes, Found: size, Changed: true}
	}
	return nil
}
