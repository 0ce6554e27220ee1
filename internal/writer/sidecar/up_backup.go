package sidecar

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
)

// lastExportWait bounds the export at a stop.
const lastExportWait = 40 * time.Second

// lake returns the lake's path. A lake's metadata holds it, so it must not depend on the link by which --dir was named.
func (u *up) lake() string {
	dir, err := filepath.Abs(u.Dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil { // the writer makes the directory, or reports the error
		dir = u.Dir
	}
	return foreign.LakeIn(dir)
}

// runExporter runs a command of the exporter to its end, and decodes what it prints. Its progress and errors go to the user.
func (u *up) runExporter(ctx context.Context, result any, args ...string) error {
	path, err := program.Beside("exporter")
	if err != nil {
		return err
	}
	var printed bytes.Buffer
	args = append(args, "--output", "json", "--log-level", u.log.Level, "--log-format", u.log.Format)
	if err := newChild(path, args, u.stderr, u.Log).run(ctx, &printed); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return json.Unmarshal(printed.Bytes(), result)
}

// restore makes the store from the lake, if only the lake is there.
func (u *up) restore(ctx context.Context, p *output.Printer) error {
	if !foreign.LacksStore(u.Dir) {
		return nil
	}
	head, err := lakehead.Read(u.lake())
	if err != nil {
		return err
	}
	if head.End == 0 {
		return lakehead.CheckMisplaced(u.lake()) // the writer checks too, but leaves an empty store behind
	}
	p.Note("%s has a lake and no store: restoring %s records.", u.Dir, output.Count(head.End))
	var reach struct {
		Sequence uint64    `json:"sequence"`
		Time     time.Time `json:"time"`
	}
	err = foreign.RestoreStore(u.Dir, func(staging string) error {
		return u.runExporter(ctx, &reach, "restore", "--from", u.lake(), "--data-dir", staging)
	})
	if err != nil {
		return fmt.Errorf("restore from the lake: %w. If it is a torn copy and you have no better one, keep what is whole, and start again: "+
			"countinghouse lake adopt --allow-torn --lake %s", err, shell.Quote(u.lake()))
	}
	p.Note("Restored up to transaction %d, of %s.", reach.Sequence, reach.Time.Format(time.RFC3339))
	return nil
}

// exportRest completes the lake once the writer has closed. The exporter that ran beside the writer cannot do that: it may have
// been down, and the writer adds a last record.
func (u *up) exportRest(p *output.Printer) error {
	if !u.exports {
		return nil
	}
	program.CatchBrokenPipe() // Ctrl-C also ends a tee
	ctx, stop := signal.NotifyContext(context.Background(), program.StopSignals...)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, lastExportWait)
	defer cancel()
	p.Note("Completing the backup, for up to %v. Ctrl-C skips that.", lastExportWait)
	var exported struct {
		Through uint64 `json:"through"`
	}
	if err := u.runExporter(ctx, &exported, "--once", "--data-dir", u.Dir, "--lake", u.lake()); err != nil {
		return u.explainLastExport(err)
	}
	p.Note("The lake has all %s records.", output.Count(exported.Through))
	return nil
}

// explainLastExport says what to do after the export at a stop has failed. It wraps no error, because a cancellation would
// be printed as just "interrupted".
func (u *up) explainLastExport(err error) error {
	places := fmt.Sprintf("--data-dir %s --lake %s", shell.Quote(u.Dir), shell.Quote(u.lake()))
	wasCutShort := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	head, unreadable := lakehead.Read(u.lake())
	if wasCutShort && unreadable == nil {
		return fmt.Errorf("the backup is not known to be whole (%s): records after number %d are only in the store. The next start tries again, and so does: "+
			"exporter --once %s", err.Error(), head.End, places)
	}
	return fmt.Errorf("the backup is not known to be whole (%s): keep the store, which may have the only copy of any record. "+
		"Mend what the exporter has reported above, and check the lake with: countinghouse lake verify %s", err.Error(), places)
}
