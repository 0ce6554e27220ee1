package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lake/query/internal/filecache"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// roomWait is how long a query waits while the files that are being read fill the cache.
	roomWait = 20 * time.Second
)

// ErrTooLarge means that one file of a remote lake, or the files that are being read at once, take more than
// Config.CopyBytes.
var ErrTooLarge = errors.New("the copies of the lake's files need more room than --copies allows")

// pathOf returns where one of the lake's files, or its copy, is on this machine.
func (cl *cluster) pathOf(f *warehouse.File) string {
	if path, local := localPath(f.Path); local && !cl.remote {
		return path
	}
	return cl.stem + strings.ReplaceAll(strings.TrimPrefix(f.Path, cl.Lake.Root()+"/"), "/", "+")
}

// use keeps one of the lake's files at pathOf(f) until the caller calls done. It fails unless the file is whole.
func (cl *cluster) use(ctx context.Context, f *warehouse.File) (done func(), err error) {
	if _, local := localPath(f.Path); local && !cl.remote {
		return func() {}, cl.check(ctx, f)
	}
	path, checked := cl.pathOf(f), cl.engine.checked
	isWhole := func() bool { // only a checksum can tell that a copy is as good as the file in the lake
		return checked.Has(path) || f.HasSum() && checked.Check(path, func() error { return checkCopy(path, f) }) == nil
	}
	if cl.engine.copies.Has(path) && !isWhole() {
		cl.engine.copies.Drop(path)
	}
	done, err = cl.engine.copies.Use(ctx, path, f.Bytes, func() error { return cl.fetch(ctx, f) })
	if errors.Is(err, filecache.ErrFull) {
		return nil, fmt.Errorf("%w: %s: %w", ErrTooLarge, f.Path, err)
	}
	if err != nil {
		return nil, err
	}
	if err := checked.Check(path, func() error { return checkCopy(path, f) }); err != nil { // another statement has kept it from being dropped
		done()
		return nil, fmt.Errorf("the copy %s: %w: run the statement again, and check the disk of TMPDIR", path, err)
	}
	return done, nil
}

func (cl *cluster) fetch(ctx context.Context, f *warehouse.File) error {
	cl.engine.makeRoom(f.Bytes)
	to, err := os.OpenFile(cl.pathOf(f), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(cl.noteDamage(cl.Lake.CopyFile(ctx, to, *f)), to.Close()); err != nil {
		return err
	}
	cl.engine.checked.Add(to.Name())
	return nil
}

func checkCopy(path string, f *warehouse.File) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	return f.Check(in, in)
}

// dropCopies removes the copies of the files that the lake's next state lacks. The cache drops those that this misses
// when it needs their room.
func (cl *cluster) dropCopies(ctx context.Context, next *lakeState) {
	if !cl.remote {
		return
	}
	for t, index := range cl.lake.files {
		gone := make(map[string]bool)
		for f, err := range index.Without(next.files[t].Manifests).Each(ctx, nil) {
			if err != nil || len(gone) == chosenFilesMax {
				break
			}
			if path := cl.pathOf(&f); cl.engine.copies.Has(path) {
				gone[path] = true
			}
		}
		for f, err := range next.files[t].Without(index.Manifests).Each(ctx, func(*warehouse.File) bool { return len(gone) > 0 }) {
			if err == nil {
				delete(gone, cl.pathOf(&f))
			}
		}
		for path := range gone {
			cl.engine.copies.Drop(path)
		}
	}
}

// decoder yields the records of a file, as tables.Table.Read does.
type decoder func(r io.ReaderAt, size int64, yield func(*record.Record) error) error

// openFile opens one of the lake's files, or its copy.
func (cl *cluster) openFile(ctx context.Context, f warehouse.File) (*warehouse.Opened, error) {
	done, err := cl.use(ctx, &f)
	if err != nil {
		return nil, err
	}
	defer done() // an open file outlives its name
	in, err := os.Open(cl.pathOf(&f))
	if err != nil {
		return nil, err
	}
	info, err := in.Stat()
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return &warehouse.Opened{ReaderAt: in, Closer: in, Bytes: info.Size()}, nil
}

// readRecords yields the records of one of the lake's files.
func (cl *cluster) readRecords(ctx context.Context, read decoder, f *warehouse.File, yield func(*record.Record) error) error {
	in, err := cl.openFile(ctx, *f)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := read(in, in.Bytes, yield); err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}
