package query

// DuckDB checks no checksum, so it gets only files that the engine has checked. Any other file is left to scanFunction,
// which checks it when its rows are wanted, and fails the statement if it is damaged.

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// checkedFilesMax bounds the files whose checks an engine remembers.
	checkedFilesMax = 1 << 18
	// aheadBytesMax bounds the files of a table that are checked before a statement runs. With a limit, it may never read the later ones.
	aheadBytesMax = 256 << 20
)

// check fails unless a file of a lake in a directory is whole.
func (cl *cluster) check(ctx context.Context, f *warehouse.File) error {
	path := cl.pathOf(f)
	err := cl.engine.checked.Check(path, func() error { return cl.Lake.CheckFile(ctx, *f) })
	if damage, is := errors.AsType[warehouse.Damage](err); is {
		damage.Path = path // and not its URL
		err = damage
	}
	return cl.noteDamage(err)
}

// noteDamage makes the next statement load the lake again if a file of it is damaged: the exporter may replace that file.
// It adds the remedy to the error.
func (cl *cluster) noteDamage(err error) error {
	err = warehouse.WithRemedy(err)
	if errors.Is(err, warehouse.ErrDamaged) {
		cl.lakeIsDamaged.Store(true)
	}
	return err
}

// checkAhead reports for each of some files whether DuckDB's own reader may get it.
func (cl *cluster) checkAhead(ctx context.Context, files []warehouse.File) (isWhole []bool) {
	isWhole = make([]bool, len(files))
	if cl.remote {
		return isWhole
	}
	var checking errgroup.Group
	checking.SetLimit(runtime.GOMAXPROCS(0))
	bytes := int64(0)
	for i := range files {
		f := &files[i]
		bytes += f.Bytes
		if cl.engine.checked.Has(cl.pathOf(f)) {
			isWhole[i] = true
			continue
		}
		if bytes > cl.engine.aheadBytesMax || ctx.Err() != nil {
			break // the scan gets all later files, so that they keep their order
		}
		checking.Go(func() error {
			isWhole[i] = cl.check(ctx, f) == nil
			return nil
		})
	}
	_ = checking.Wait() // the scan reports the errors
	return isWhole
}

// areFewWhole reports whether DuckDB's own reader may get all files of a small table. Those take no time to check.
func (c *cut) areFewWhole(t *tables.Table) bool {
	return len(c.few[t]) == 0 || !slices.Contains(c.of.checkAhead(context.Background(), c.few[t]), false)
}

// checkLive fails if a file with rows from the shards is damaged. The next statement then reads them from the shards again.
func (cl *cluster) checkLive(files []*ownFile) error {
	for _, f := range files {
		err := cl.engine.checked.Check(f.path, func() error {
			_, err := f.read()
			return err
		})
		if err != nil {
			cl.liveIsDamaged.Store(true)
			return err
		}
	}
	return nil
}

// read returns the file's content, if that is what was written.
func (f *ownFile) read() ([]byte, error) {
	content, err := os.ReadFile(f.path)
	if err == nil && crc32.Checksum(content, record.Castagnoli) != f.sum {
		err = warehouse.Damage{Path: f.path, Changed: true}
	}
	if err != nil {
		return nil, fmt.Errorf("a temporary file: %w: run the statement again, in a new transaction, and check the disk of TMPDIR", err)
	}
	return content, nil
}

// forgetDamaged drops what statements have found damaged, so that refresh reads it again.
func (cl *cluster) forgetDamaged() {
	if cl.lakeIsDamaged.Swap(false) {
		cl.lake.metadata, cl.lake.checked = "", time.Time{}
	}
	if cl.liveIsDamaged.Swap(false) {
		cl.dropLive()
	}
}
