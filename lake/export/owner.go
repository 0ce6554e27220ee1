package export

// A lake holds one history. The last table is created first, with the names of the history and of its first record.
// Only one exporter can create it, and the others find that out before they have written anything.
//
// Branches of that history share the lake's records, so each could continue it. The last table names the one that may.
// Another branch first puts its claim there, and then fences every table, before it adds any row. A rival's commit
//   - before the fence leaves rows that the fence finds, and the new branch stops;
//   - after the fence fails, and the rival sees the claim when it loads the table again.

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// claim fails unless the batch may go into the lake. It writes only for the first batch of a lake or of a branch.
func (x *Exporter) claim(ctx context.Context) error {
	if err := x.checkResumed(ctx); err != nil {
		return err
	}
	err := x.repeat(ctx, tables.TermsTable, func(ctx context.Context) (bool, error) {
		err := x.takeClaim(ctx)
		return err == nil, err
	})
	if err != nil || x.claimed.Fenced {
		return err
	}
	clear(x.tables)
	for _, t := range tables.All {
		err := x.repeat(ctx, t, func(ctx context.Context) (bool, error) {
			err := x.fence(ctx, t)
			return err == nil, err
		})
		if err != nil {
			return fmt.Errorf("claim table %s for history %s: %w", t.Name, x.claimed.History.ID(), err)
		}
	}
	return nil
}

// checkResumed compares the lake's last record with the shards again, before a follower's first batch. Until a follower
// has read a record, it cannot notice that a writer goes on from old copies of the volumes.
func (x *Exporter) checkResumed(ctx context.Context) error {
	if x.batch.After != x.resumed.Through {
		return nil
	}
	if _, err := history.Resume(ctx, x.Client, x.resumed.History, x.resumed.Through, x.resumed.Last, nil); err != nil {
		return fmt.Errorf("lake %s: %w", x.Lake.Root(), err)
	}
	return nil
}

// claimant returns the name under which the batch claims the lake. A start stores its cut before it names the branch, so
// a batch with a cut counts as a branch of its own.
func (x *Exporter) claimant() lineage.Name {
	if len(x.cuts) == 0 {
		return x.follower.History()
	}
	cut := x.cuts[len(x.cuts)-1]
	return x.follower.History() + "/" + lineage.New(uint64(cut.Time), cut.From)
}

// takeClaim sets x.claimed. All exporters of a branch share one claim.
func (x *Exporter) takeClaim(ctx context.Context) error {
	if x.id == "" {
		if err := x.begin(ctx); err != nil {
			return err
		}
	}
	last, err := x.loadLast(ctx)
	if err != nil {
		return err
	}
	own := x.claimant()
	if warehouse.ClaimOf(last).History != own {
		last, err = warehouse.ClaimFor(ctx, last, own)
		if err != nil {
			return err
		}
	}
	x.claimed = warehouse.ClaimOf(last)
	if x.claimed.History != own { // a catalog may answer a commit with a later version
		return errClaimed
	}
	return nil
}

// fence shuts other branches out of a table, and fails if it has rows of theirs. The last table notes that all are done.
func (x *Exporter) fence(ctx context.Context, t *tables.Table) error {
	last, err := x.loadClaimed(ctx)
	if err != nil {
		return err
	}
	if t == tables.TermsTable {
		return warehouse.NoteFenced(ctx, last)
	}
	loaded, err := x.Lake.Table(ctx, t)
	if loaded == nil || err != nil { // whoever creates the table sees the claim afterwards
		return err
	}
	fenced, err := warehouse.Fence(ctx, loaded)
	if err != nil {
		return err
	}
	return x.checkRows(ctx, fenced)
}

// begin creates a lake that place has not found. An exporter of the same records may be faster.
func (x *Exporter) begin(ctx context.Context) error {
	money, err := x.follower.MoneyDecimals(ctx)
	if err != nil {
		return err
	}
	own := warehouse.State{Last: x.first, History: x.follower.History()}
	found, err := x.Lake.Begin(ctx, own, money)
	if err != nil {
		return err
	}
	if found.Last != own.Last || found.History != own.History {
		return errOvertaken // place then compares the lake with the shards
	}
	x.id = found.ID
	return nil
}

// loadLast loads the last table. It fails unless the lake is still the one that place has checked. After a rollback, the
// rows between the lake's end and the batch would be missing forever.
func (x *Exporter) loadLast(ctx context.Context) (*table.Table, error) {
	last, err := x.Lake.Table(ctx, tables.TermsTable)
	switch {
	case err != nil:
		return nil, err
	case last == nil:
		return nil, errReplaced
	case warehouse.Adoption(last) != x.adoption:
		return nil, errAdopted
	case warehouse.LakeID(last) != x.id:
		return nil, errReplaced
	}
	through, err := warehouse.Through(last)
	if err != nil {
		return nil, err
	}
	if through < x.batch.After {
		return nil, fmt.Errorf("the lake was emptied or replaced by an old copy: the export begins again after record %d instead of %d", through, x.batch.After)
	}
	return last, x.checkRows(ctx, last)
}

// loadClaimed is loadLast, but also fails if another branch has claimed the lake during the batch.
func (x *Exporter) loadClaimed(ctx context.Context) (*table.Table, error) {
	last, err := x.loadLast(ctx)
	if err != nil {
		return nil, err
	}
	if warehouse.ClaimOf(last).ID != x.claimed.ID {
		return nil, errClaimed
	}
	return last, nil
}

// load returns a table that may get rows of the batch. A commit fails if the table has got rows since, or was fenced or replaced.
func (x *Exporter) load(ctx context.Context, t *tables.Table) (*table.Table, error) {
	if t == tables.TermsTable {
		return x.loadClaimed(ctx)
	}
	loaded, err := x.make(ctx, t)
	if err != nil {
		return nil, err
	}
	if _, err := x.loadClaimed(ctx); err != nil { // after make, so that a later rollback or claim fails the commit
		return nil, err
	}
	return loaded, x.checkRows(ctx, loaded)
}

// checkRows fails if a table has rows in the batch's place that may be of another history. After errOvertaken, place
// compares them with the shards.
func (x *Exporter) checkRows(ctx context.Context, t *table.Table) error {
	has, err := warehouse.TableState(t)
	switch {
	case err != nil:
		return err
	case has.Through <= x.batch.After:
		return nil
	case x.isVoid(has.Through):
		return fmt.Errorf("%w: the lake has rows up to record %d, which these shards have given up: "+
			"if no other cluster exports to it, \"countinghouse lake adopt\" drops the rows of an unfinished export", history.ErrOtherExchange, has.Through)
	case slices.Contains(x.ahead, has.Last):
		return nil
	case has.History != x.follower.History():
		return errOvertaken
	case has.Last == history.NameOf(x.batch.Last):
		return nil
	}
	return history.Follow(x.Client, x.batch.After).Check(ctx, has.Last) // a new branch may still have this history's name
}

// isVoid reports whether a cut in the batch voids a record.
func (x *Exporter) isVoid(globalSeq uint64) bool {
	return slices.ContainsFunc(x.cuts, func(cut *record.HistoryCut) bool { return cut.From < globalSeq && globalSeq <= cut.To })
}
