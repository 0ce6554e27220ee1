package up

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/writer"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// lastExportWait bounds the export at a stop.
const lastExportWait = 40 * time.Second

// localEngine is the directory of one engine, with its embedded node and its lake.
type localEngine struct {
	sidecar.WriterFlags
	log     program.Log
	stderr  io.Writer
	label   string // begins its notes, if there may be other engines
	exports bool   // the exporter was started

	keepHot    time.Duration
	hasMetrics bool
	exporterAt socket.Path // where the exporter serves its metrics, if hasMetrics
}

func (e *localEngine) lake() string { return foreign.LakeIn(realPath(e.Dir)) }

// realPath resolves a directory. A lake's metadata holds its path, which must not depend on the link by which --dir was named.
func realPath(dir string) string {
	resolved, err := filepath.Abs(dir)
	if err == nil {
		resolved, err = filepath.EvalSymlinks(resolved)
	}
	if err != nil { // the writer makes the directory, or reports the error
		return dir
	}
	return resolved
}

// open restores the store if only the lake is there, and opens the writer.
func (e *localEngine) open(ctx context.Context, p *output.Printer) (*writer.Writer, error) {
	if err := e.restore(ctx, p); err != nil {
		return nil, err
	}
	e.IsOfUp = true
	return e.OpenWriter(ctx)
}

// prepare makes or checks the engine's cluster, stores its terms, and returns its name.
func (e *localEngine) prepare(ctx context.Context, p *output.Printer) (string, error) {
	w, err := e.open(ctx, p)
	if err != nil {
		return "", err
	}
	return w.Engine(), w.Close()
}

// child returns another of the project's programs, which logs as this one does.
func (e *localEngine) child(name string, args ...string) (*child, error) {
	path, err := program.Beside(name)
	if err != nil {
		return nil, err
	}
	return newChild(path, append(args, "--log-level", e.log.Level, "--log-format", e.log.Format), e.stderr, e.Log), nil
}

// startExporter keeps an exporter running until ctx ends.
func (e *localEngine) startExporter(ctx context.Context, running *sync.WaitGroup, shards string) error {
	exporter, err := e.child("exporter", "--shards", shards, "--lake", e.lake())
	if err != nil {
		return err
	}
	if e.keepHot != 0 {
		exporter.args = append(exporter.args, "--keep-hot", e.keepHot.String())
	}
	if e.hasMetrics {
		e.exporterAt = exporter.serveMetrics(e.Dir)
	}
	e.exports = true
	running.Go(func() { exporter.keep(ctx) })
	return nil
}

// runExporter runs a command of the exporter to its end, and decodes what it prints. Its progress and errors go to the user.
func (e *localEngine) runExporter(ctx context.Context, result any, args ...string) error {
	return e.runExporterTo(ctx, e.stderr, result, args...)
}

func (e *localEngine) runExporterTo(ctx context.Context, stderr io.Writer, result any, args ...string) error {
	exporter, err := e.child("exporter", append(args, "--output", "json")...)
	if err != nil {
		return err
	}
	exporter.stderr = stderr
	var printed bytes.Buffer
	if err := exporter.run(ctx, &printed); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return json.Unmarshal(printed.Bytes(), result)
}

// restore makes the store from the lake, if only the lake is there.
func (e *localEngine) restore(ctx context.Context, p *output.Printer) error {
	if err := foreign.CheckNotRetired(e.Dir); err != nil {
		return err
	}
	if !foreign.LacksStore(e.Dir) {
		return nil
	}
	head, err := lakehead.Read(e.lake())
	if err != nil {
		return err
	}
	if head.End == 0 {
		return lakehead.CheckMisplaced(e.lake()) // the writer checks too, but leaves an empty store behind
	}
	p.Note("%s has a lake and no store: restoring %s records.", e.Dir, output.Count(head.End))
	reach, err := e.restoreStore(ctx, &withoutFailure{to: e.stderr})
	if _, hasFailed := errors.AsType[*exec.ExitError](err); hasFailed {
		p.Note("%sThe restore has failed: checking and mending the lake.", e.label)
		reach, err = e.restoreMended(ctx)
	}
	if err != nil {
		return fmt.Errorf("restore from the lake: %w", err)
	}
	p.Note("%sRestored up to transaction %d, of %s.", e.label, reach.Sequence, reach.Time.Format(time.RFC3339))
	return nil
}

// restored is the last transaction that a restore has brought back.
type restored struct {
	Sequence uint64    `json:"sequence"`
	Time     time.Time `json:"time"`
}

func (e *localEngine) restoreStore(ctx context.Context, stderr io.Writer) (reach restored, err error) {
	err = foreign.RestoreStore(e.Dir, func(staging string) error {
		return e.runExporterTo(ctx, stderr, &reach, "restore", "--from", e.lake(), "--data-dir", staging)
	})
	return reach, err
}

// restoreMended begins the restore anew after an adoption. That gives up no record, and its error says how to go on.
func (e *localEngine) restoreMended(ctx context.Context) (restored, error) {
	if err := foreign.DiscardRestore(e.Dir); err != nil {
		return restored{}, err
	}
	if err := e.runExporter(ctx, new(struct{}), "lake", "adopt", "--lake", e.lake()); err != nil {
		return restored{}, fmt.Errorf("%w: follow the advice above, and start again", err)
	}
	return e.restoreStore(ctx, e.stderr)
}

// failureLine matches the beginning of the error with which the exporter ends.
var failureLine = regexp.MustCompile(`(?m)^exporter: `)

// withoutFailure passes on a restore's messages, except its error, which advises flags that up does not have.
type withoutFailure struct {
	to        io.Writer
	hasFailed bool
}

func (w *withoutFailure) Write(text []byte) (int, error) {
	if w.hasFailed {
		return len(text), nil
	}
	progress := text
	if at := failureLine.FindIndex(text); at != nil {
		progress, w.hasFailed = text[:at[0]], true
	}
	_, err := w.to.Write(progress)
	return len(text), err
}

// exportRest completes the lake once the writer has closed. The exporter that ran beside the writer cannot do that: it may have
// been down, and the writer adds a last record.
func (e *localEngine) exportRest(p *output.Printer) error {
	if !e.exports {
		return nil
	}
	program.CatchBrokenPipe() // Ctrl-C also ends a tee
	ctx, stop := signal.NotifyContext(context.Background(), program.StopSignals...)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, lastExportWait)
	defer cancel()
	p.Note("%sCompleting the backup, for up to %v. Ctrl-C skips that.", e.label, lastExportWait)
	var exported struct {
		Through uint64 `json:"through"`
	}
	if err := e.runExporter(ctx, &exported, "--once", "--only-records", "--data-dir", e.Dir, "--lake", e.lake()); err != nil {
		return e.explainLastExport(err)
	}
	p.Note("%sThe lake has all %s records.", e.label, output.Count(exported.Through))
	return nil
}

// explainLastExport says what to do after the export at a stop has failed. It wraps no error, because a cancellation would
// be printed as just "interrupted".
func (e *localEngine) explainLastExport(err error) error {
	places := fmt.Sprintf("--data-dir %s --lake %s", shell.Quote(e.Dir), shell.Quote(e.lake()))
	wasCutShort := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	head, unreadable := lakehead.Read(e.lake())
	if wasCutShort && unreadable == nil {
		return fmt.Errorf("the backup is not known to be whole (%s): records after number %d are only in the store. The next start tries again, and so does: "+
			"exporter --once %s", err.Error(), head.End, places)
	}
	return fmt.Errorf("the backup is not known to be whole (%s): keep the store, which may have the only copy of any record. "+
		"Mend what the exporter has reported above, and check the lake with: countinghouse lake verify %s", err.Error(), places)
}
