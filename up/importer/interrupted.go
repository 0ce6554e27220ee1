package importer

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// CheckLedger fails if the lake in a subdirectory of up has an import that is only partly stored, or partly taken back.
func CheckLedger(ctx context.Context, dir string) error {
	l, err := ledgerIn(ctx, dir)
	if err != nil {
		return err
	}
	return l.checkFinished(updir.ImportCommand(dir))
}

// ledgerIn reads the imports of the lake in a subdirectory of up.
func ledgerIn(ctx context.Context, dir string) (*ledger, error) {
	lake := engine.LakeIn(dir)
	head, _ := lakehead.Read(lake) // the callers report a lake that cannot be read
	if head.End == 0 {
		return new(ledger), nil
	}
	if _, err := program.Beside(sqlProgram); err != nil {
		return nil, fmt.Errorf("its imports %w with their files: %w", clusters.ErrUnknown, err)
	}
	j := newJob(new(flags), nil)
	err := j.readLedger(ctx, &store{lake: lake, lakeEnd: head.End}, 0)
	return &j.ledger, err
}

// checkFinished names the ways out of an interrupted run. command is the beginning of a command for the cluster.
func (l *ledger) checkFinished(command string) error {
	if halfDone := l.halfDone(); len(halfDone) > 0 {
		return fmt.Errorf("an --undo or --replace was interrupted, so SQL does not show it. Run it again, or only take its imports back with: %s --undo %s",
			command, numbersOf(halfDone))
	}
	partial := those(l.entries, func(e *entry) bool { return e.stands() && !e.run.isFinished })
	if len(partial) == 0 {
		return nil
	}
	return fmt.Errorf("the import of %s was interrupted, so SQL lacks its trades. Run it again, or take it back with: %s --undo %s",
		partial[0].label(), command, numbersOf(partial))
}
