package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// Local is a cluster of imported trades in a subdirectory of up, for a command that publishes from this process.
type Local struct {
	Dir    string
	Log    *slog.Logger
	Stderr io.Writer
}

// localBacklogBytes is enough for a caller that waits for each request to be durable.
const localBacklogBytes = 35 << 20

// Run restores the store if only its lake is left, and calls work with the open writer. Then it completes the lake, and lists it.
// If it gives way on a full disk, it removes a cluster that it has made itself.
func (l Local) Run(ctx context.Context, p *output.Printer, work func(calls pb.SidecarServer, shards, lake string) error) error {
	root := filepath.Dir(l.Dir)
	if err := foreign.CheckNotRetired(root); err != nil {
		return err
	}
	if _, err := isLakeListed(l.Dir); err != nil {
		return err
	}
	lock, err := lockImports(ctx, l.Dir, fmt.Errorf("%s: another import is running", root))
	if err != nil {
		return err
	}
	defer lock.Close()
	isOwn := !updir.MayExist(l.Dir)
	err = l.fill(ctx, p, work)
	if err == nil {
		return l.list(p)
	}
	if !HasGivenWay(ctx) {
		return err
	}
	if !isOwn {
		return fmt.Errorf("%w. A part may be stored, and the same command does the rest", context.Cause(ctx))
	}
	return errors.Join(fmt.Errorf("%w. Nothing was kept", context.Cause(ctx)), os.RemoveAll(l.Dir))
}

// fill returns once the writer and the exporter have stopped.
func (l Local) fill(ctx context.Context, p *output.Printer, work func(calls pb.SidecarServer, shards, lake string) error) error {
	e := &localEngine{stderr: l.Stderr, log: program.Log{Level: "warn", Format: "text"}}
	e.Dir, e.Log = l.Dir, l.Log
	e.setImportTerms()
	w, err := e.open(ctx, p)
	if err != nil {
		return err
	}
	err = work(sidecar.Publisher(w), w.Shards(), e.lake())
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	debug.FreeOSMemory() // the exporter runs the node again, and this process only waits
	p.Note("Completing the lake.")
	if err := e.runExporter(ctx, new(struct{}), "--once", "--data-dir", l.Dir, "--lake", e.lake()); err != nil {
		return fmt.Errorf("all is stored, but the lake is not complete: run the same command again: %w", err)
	}
	return nil
}

func (l Local) list(p *output.Printer) error {
	isNew, err := listLake(l.Dir)
	if isNew {
		p.Note("A running up shows the trades now. Otherwise start it: countinghouse up --dir %s", shell.Quote(filepath.Dir(l.Dir)))
	}
	return err
}

func (e *localEngine) setImportTerms() {
	e.BacklogBytes = localBacklogBytes
}

// lockImports keeps other imports out of a cluster's directory, and waits while up completes its lake.
func lockImports(ctx context.Context, dir string, taken error) (*os.File, error) {
	lock, err := files.LockSigned(updir.ImportLock(dir), taken)
	if err != nil {
		return nil, err
	}
	if err := awaitCompletion(ctx, dir); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// listLake gives the lake in a subdirectory an entry, unless it has one.
func listLake(dir string) (isNew bool, err error) {
	isListed, err := isLakeListed(dir)
	if isListed || err != nil {
		return false, err
	}
	var u up
	u.Dir = realPath(filepath.Dir(dir))
	if err := u.listImpliedRoot(); err != nil {
		return false, err
	}
	err = clusters.Put(u.list(), importsEntry(filepath.Base(dir)))
	return err == nil, err
}

// listImpliedRoot gives a lone engine its entry before the file gets another. Otherwise a reader of the file would miss that
// engine.
func (u *up) listImpliedRoot() error {
	listed, err := u.loadFile()
	if err != nil {
		return err
	}
	isImplied := !foreign.LacksStore(u.Dir) && updir.IsUnclaimed(u.Dir, listed)
	if !isImplied || indexOfCluster(listed, clusters.Main) >= 0 {
		return nil
	}
	return clusters.Put(u.list(), updir.EntryIn("", clusters.Main))
}

func importsEntry(name string) clusters.Cluster {
	return clusters.Cluster{Name: name, Lake: foreign.LakeIn(name), SQLOnly: true}
}

// isLakeListed reports whether an entry of any name has the lake in a subdirectory. It fails if none has, and the name is taken.
func isLakeListed(dir string) (bool, error) {
	var u up
	u.Dir = realPath(filepath.Dir(dir))
	all, err := u.loadFile()
	if err != nil {
		return false, err
	}
	name := filepath.Base(dir)
	lake := foreign.LakeIn(filepath.Join(u.Dir, name))
	if slices.ContainsFunc(all, func(c clusters.Cluster) bool { return c.LakeDir() != "" && realPath(c.LakeDir()) == realPath(lake) }) {
		return true, nil
	}
	if indexOfCluster(all, name) >= 0 {
		return false, usage(fmt.Errorf("%s has another cluster named %s: give --engine %[2]s-2", u.list(), name))
	}
	return false, nil
}
