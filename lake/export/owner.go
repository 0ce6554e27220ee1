package export

// A lake holds one history. The last table is created first, with the names of the history and of its first record.
// Only one exporter can create it, and the others find that out before they have written anything.
//
// Branches of that history share the lake's records, and copies of a cluster even its name, so each could continue the lake.
// Every batch is therefore committed to one table first, the gate, even if it has no rows there. Of two rivals only one
// can do that. The other loads the gate again, finds a last record that its shards lack, and stops.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// admit fails unless the lake has the batch's history. It creates a lake that does not exist.
func (x *Exporter) admit(ctx context.Context) error {
	if err := x.checkResumed(ctx); err != nil {
		return err
	}
	return x.repeat(ctx, tables.TermsTable, func(ctx context.Context) (bool, error) {
		if x.id == "" {
			if err := x.begin(ctx); err != nil {
				return false, err
			}
		}
		_, err := x.loadLast(ctx)
		return err == nil, err
	})
}

// gates returns the tables that get the batch first. The gate is Trades, where most batches have rows anyway. Until that
// exists, which takes an account and its decimals, it is TradingStates. The batch that creates Trades passes both.
func (x *Exporter) gates(ctx context.Context) (_ []*tables.Table, err error) {
	trades := x.tables[tables.Trades]
	if trades == nil {
		err = x.repeat(ctx, tables.Trades, func(ctx context.Context) (_ bool, err error) {
			trades, err = x.Lake.Table(ctx, tables.Trades)
			return err == nil, err
		})
	}
	switch {
	case err != nil:
		return nil, err
	case trades != nil:
		return []*tables.Table{tables.Trades}, nil
	case x.hasAccount(), x.batch.Has(tables.Trades):
		return []*tables.Table{tables.TradingStates, tables.Trades}, nil
	}
	return []*tables.Table{tables.TradingStates}, nil
}

// commitOrder returns the gates, the other tables with rows in the batch, and the last table.
func (x *Exporter) commitOrder(ctx context.Context) ([]*tables.Table, error) {
	order, err := x.gates(ctx)
	for _, t := range tables.All {
		isDue := x.batch.Has(t) || t == tables.TermsTable
		if isDue && !slices.Contains(order, t) {
			order = append(order, t)
		}
	}
	return order, err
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

// load returns a table that may get rows of the batch. A commit fails if the table has got a batch since, or was replaced.
func (x *Exporter) load(ctx context.Context, t *tables.Table) (*table.Table, error) {
	if t == tables.TermsTable {
		last, err := x.loadLast(ctx)
		if err != nil || !lacksColumns(t, last, x.foreign) {
			return last, err
		}
		if _, err := x.withColumns(ctx, t, last); err != nil {
			return nil, err
		}
		return x.loadLast(ctx)
	}
	loaded, err := x.make(ctx, t)
	if err != nil {
		return nil, err
	}
	last, err := x.loadLast(ctx) // after make, so that a later rollback fails the commit
	if err != nil {
		return nil, err
	}
	if warehouse.CheckComplete(last, t, loaded) != nil { // a commit would hide that the table has lost rows
		if loaded, err = x.Lake.CheckHead(ctx, t); loaded == nil || err != nil { // or another exporter has just committed
			return nil, cmp.Or(err, errReplaced)
		}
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
