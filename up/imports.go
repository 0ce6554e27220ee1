package up

// SQL reads imported trades only from their lake. An import that is killed leaves that lake behind its store, and up completes it.
//
// Meanwhile up locks the cluster's directory itself, and not the imports' lock file. So an import waits for up instead of being
// refused, and status does not take up for an import. Each side takes its own lock first, and then looks at the other's.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/updir"
)

const (
	// importsPoll is how often up looks whether an import has run.
	importsPoll = time.Second
	// completionPoll is how often an import looks whether up has completed the lake.
	completionPoll = 50 * time.Millisecond
	// importsWait is how long incomplete lakes delay the start of SQL.
	importsWait = 30 * time.Second
)

var errBusy = errors.New("another process works on the cluster")

// keepImports completes the lakes of interrupted imports until ctx ends. It calls looked after each round. It tries once
// at the start, and once after each import, which writes to its lock file.
func (u *up) keepImports(ctx context.Context, p *output.Printer, looked func()) {
	triedAfter := make(map[string]time.Time)
	for {
		for _, dir := range updir.ImportDirs(u.Dir) {
			imported := modTime(updir.ImportLock(dir))
			if last, hasTried := triedAfter[dir]; hasTried && last.Equal(imported) {
				continue
			}
			err := u.completeImports(ctx, p, dir)
			if errors.Is(err, errBusy) || errors.Is(err, outbox.ErrLocked) || ctx.Err() != nil {
				continue
			}
			triedAfter[dir] = imported
			if err != nil {
				u.Log.Error("SQL may lack trades of an interrupted import", "error", err, "remedy", updir.ImportCommand(dir)+" --list")
			}
		}
		looked()
		if !sleep.Together(ctx, importsPoll) {
			return
		}
	}
}

// modTime returns the zero time for a missing file.
func modTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// completeImports exports what the lake in dir lacks, and then lists it. It leaves a copy of a cluster alone.
func (u *up) completeImports(ctx context.Context, p *output.Printer, dir string) error {
	lock, err := lockDirectory(dir)
	if errors.Is(err, fs.ErrNotExist) { // it was forgotten
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if updir.IsImporting(dir) {
		return errBusy
	}
	if updir.HasWholeLake(dir) {
		return nil
	}
	listed, err := u.loadFile()
	if err != nil {
		return err
	}
	if !u.isClusterOfImports(dir, listed) {
		return nil
	}
	missing, _ := updir.MissingRecords(dir)
	if needed := int64(missing)*record.Size + enginesRoomBytes; !files.HasRoom(dir, needed) {
		return fmt.Errorf("completing the lake in %s could fill the disk: it needs %d MiB of free space", dir, needed>>20)
	}
	e := u.engineIn(dir, "")
	e.label = filepath.Base(dir) + ": "
	e.setImportTerms()
	p.Note("%sAn import was interrupted. Completing its lake.", e.label)
	if _, err := e.prepare(ctx, p); err != nil { // it stores what is only in the outbox
		return err
	}
	if err := e.runExporter(ctx, new(struct{}), "--once", "--only-records", "--data-dir", dir, "--lake", e.lake()); err != nil {
		return err
	}
	if _, err := listLake(dir); err != nil {
		return err
	}
	p.Note("%sThe lake has all that is stored. To see whether the import has ended, run: %s --list", e.label, updir.ImportCommand(dir))
	return nil
}

// isClusterOfImports is false for a copy, and for a cluster whose entry has shards, because that has an exporter.
func (u *up) isClusterOfImports(dir string, listed []clusters.Cluster) bool {
	if updir.IsUnclaimed(dir, listed) {
		return updir.WasImportedInto(dir)
	}
	return slices.ContainsFunc(listed, func(c clusters.Cluster) bool { return c.HasEnded() && u.homeOf(c) == dir })
}

// lockDirectory returns errBusy if another process has the lock.
func lockDirectory(dir string) (*os.File, error) {
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	isTaken, err := files.TryLock(lock)
	if !isTaken {
		return nil, errors.Join(cmp.Or(err, errBusy), lock.Close())
	}
	return lock, nil
}

// awaitCompletion waits until up has left dir. The caller holds the imports' lock, so up does not come back.
func awaitCompletion(ctx context.Context, dir string) error {
	for {
		lock, err := lockDirectory(dir)
		if err == nil {
			return lock.Close()
		}
		if !errors.Is(err, errBusy) { // dir is new, or up cannot lock it either
			return nil
		}
		if !sleep.For(ctx, completionPoll) {
			return ctx.Err()
		}
	}
}
