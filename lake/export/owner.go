package export

// A lake holds one history. The last table is created first, with the names of the history and of its first record.
// Only one exporter can create it, and the others find that out before they have written anything.

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// claim begins the lake if the batch is the first one. It fails unless the batch may go into the lake.
func (x *Exporter) claim(ctx context.Context) error {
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
	return last, x.checkRows(last)
}

// load returns a table that may get rows of the batch. A commit fails if the table has got rows since, or was replaced.
func (x *Exporter) load(ctx context.Context, t *tables.Table) (*table.Table, error) {
	if t == tables.TermsTable {
		return x.loadLast(ctx)
	}
	loaded, err := x.make(ctx, t)
	if err != nil {
		return nil, err
	}
	if _, err := x.loadLast(ctx); err != nil { // after make, so that a later rollback fails the commit
		return nil, err
	}
	return loaded, x.checkRows(loaded)
}

// checkRows returns errOvertaken if a table has rows in the batch's place that may be of another history. Then place
// compares them with the shards.
func (x *Exporter) checkRows(t *table.Table) error {
	has, err := warehouse.TableState(t)
	switch {
	case err != nil:
		return err
	case has.Through <= x.batch.After:
		return nil
	case has.History == x.follower.History():
		return nil
	case slices.Contains(x.ahead, has.Last):
		return nil
	}
	return errOvertaken
}
