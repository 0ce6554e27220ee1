package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"runtime/debug"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
	"github.com/countinghouse/countinghouse/internal/writer/sidecar"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// Local is an engine's directory, as "up" lays it out, for a command that publishes from this process.
type Local struct {
	Dir      string
	Currency string // if the cluster is new
	Log      *slog.Logger
	Stderr   io.Writer
}

// localBacklogBytes is enough for a caller that waits for each request to be durable.
const localBacklogBytes = 35 << 20

// Run restores the store if only its lake is left, calls work with the open writer, and then completes the lake.
func (l Local) Run(ctx context.Context, p *output.Printer, work func(calls pb.SidecarServer, shards, lake string) error) error {
	if err := foreign.CheckNotRetired(filepath.Dir(l.Dir)); err != nil {
		return err
	}
	e := &localEngine{stderr: l.Stderr}
	e.Dir, e.Log, e.BacklogBytes = l.Dir, l.Log, localBacklogBytes
	e.log = program.Log{Level: "warn", Format: "text"}
	if err := e.restore(ctx, p); err != nil {
		return err
	}
	if foreign.LacksStore(l.Dir) {
		e.Currency = l.Currency
	}
	w, err := e.OpenWriter(ctx)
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
