package query

import (
	"bytes"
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
	// fetchBytesMax bounds the memory of the files that are being fetched. A larger file is fetched alone.
	fetchBytesMax = 128 << 20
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

// use keeps one of the lake's files at pathOf(f) until the caller calls done.
func (cl *cluster) use(ctx context.Context, f *warehouse.File) (done func(), err error) {
	if _, local := localPath(f.Path); local && !cl.remote {
		return func() {}, nil
	}
	done, err = cl.engine.copies.Use(ctx, cl.pathOf(f), f.Bytes, func() error {
		memory := min(f.Bytes, fetchBytesMax)
		if err := cl.engine.fetching.Acquire(ctx, memory); err != nil {
			return err
		}
		defer cl.engine.fetching.Release(memory)
		content, err := cl.Lake.ReadFile(ctx, *f)
		if err != nil {
			return err
		}
		return os.WriteFile(cl.pathOf(f), content, 0o600)
	})
	if errors.Is(err, filecache.ErrFull) {
		err = fmt.Errorf("%w: %s: %w", ErrTooLarge, f.Path, err)
	}
	return done, err
}

// dropCopies removes the copies of files that have left the lake.
func (cl *cluster) dropCopies() {
	current := make(map[string]bool)
	for _, files := range cl.lake.files {
		for i := range files {
			current[cl.pathOf(&files[i])] = true
		}
	}
	cl.engine.copies.KeepOnly(cl.stem, current)
}

// decoder yields the records of a file, as tables.Table.Read does.
type decoder func(r io.ReaderAt, size int64, yield func(*record.Record) error) error

// readFile returns the content of one of the lake's files.
func (cl *cluster) readFile(ctx context.Context, f warehouse.File) ([]byte, error) {
	done, err := cl.use(ctx, &f)
	if err != nil {
		return nil, err
	}
	defer done()
	return os.ReadFile(cl.pathOf(&f))
}

// readRecords yields the records of one of the lake's files.
func (cl *cluster) readRecords(ctx context.Context, read decoder, f *warehouse.File, yield func(*record.Record) error) error {
	content, err := cl.readFile(ctx, *f)
	if err != nil {
		return err
	}
	if err := read(bytes.NewReader(content), int64(len(content)), yield); err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}
