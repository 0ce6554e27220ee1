package importer

// Each venue's imports have a cluster of their own in --dir. Readers do not compare those with each other.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// neighbours returns the names of the other clusters of imports in --dir.
func (j *job) neighbours() (names []string) {
	for _, dir := range updir.ImportDirs(j.dir) {
		if name := filepath.Base(dir); name != j.engine {
			names = append(names, name)
		}
	}
	return names
}

// otherVenues are the answers that name a cluster. The first is a new one, so that two venues do not share it.
func (j *job) otherVenues() []tradefile.Answer {
	const prefix = engine.ImportEngine + "-"
	taken, unused := j.neighbours(), prefix+"other"
	for n := 2; slices.Contains(taken, unused); n++ {
		unused = fmt.Sprint(prefix, "other-", n)
	}
	answers := []tradefile.Answer{{If: "they are all of another venue, which has no cluster yet", Flags: []string{"--engine", unused}}}
	for _, name := range taken {
		answers = append(answers, tradefile.Answer{If: "their venue has that cluster", Flags: []string{"--engine", name}})
	}
	return answers
}

// checkNeighbours refuses a file that another cluster has, as after a wrong answer about its venue.
func (j *job) checkNeighbours(ctx context.Context) error {
	files := those(j.files, (*file).addsTrades)
	if j.merge || len(files) == 0 {
		return nil
	}
	for _, name := range j.neighbours() {
		dir := filepath.Join(j.dir, name)
		theirs, err := endedImportsIn(ctx, dir)
		if err != nil {
			return fmt.Errorf("compare with the imports in %s: %w. To import without that, give --merge", dir, err)
		}
		standing := those(theirs.entries, (*entry).stands)
		for _, f := range files {
			if same := those(standing, f.entry().hasSameTrades); len(same) > 0 {
				return fmt.Errorf("%s: the cluster %s has these trades, so they would count twice. If that import was wrong, first run `%s --undo %s`. If both are meant, give --merge",
					f.Name, name, updir.ImportCommand(dir), numbersOf(same))
			}
		}
	}
	return nil
}

// endedImportsIn is ledgerIn, but fails if the lake may lack an import that has ended. A running import's lake is always behind.
func endedImportsIn(ctx context.Context, dir string) (*ledger, error) {
	_, unreadable := lakehead.Read(engine.LakeIn(dir))
	missing, _ := updir.MissingRecords(dir)
	switch {
	case updir.IsImporting(dir):
	case missing > 0:
		return nil, fmt.Errorf("its lake lacks %d records, so first run `%s --list`", missing, updir.ImportCommand(dir))
	case unreadable != nil:
		return nil, unreadable
	}
	return ledgerIn(ctx, dir)
}
