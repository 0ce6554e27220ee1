package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// schemaFor returns the columns that this release writes to a table.
func schemaFor(t *tables.Table, loaded *table.Table, derived bool) *iceberg.Schema {
	money, _ := warehouse.Money(loaded) // a write reports the error
	if derived {
		return t.FinishedSchema(money)
	}
	return t.Schema(money)
}

func lacksColumns(t *tables.Table, loaded *table.Table, derived bool) bool {
	return warehouse.LacksColumns(loaded, schemaFor(t, loaded, derived))
}

// withColumns gives a table the columns that an export needs. If the catalog refuses only the derived ones, the export
// goes on without them, and finishRows reports the cause.
func (x *Exporter) withColumns(ctx context.Context, t *tables.Table, loaded *table.Table) (*table.Table, error) {
	changed, err := x.Lake.AddColumns(ctx, t, loaded, schemaFor(t, loaded, x.foreign))
	if err == nil || errors.Is(err, table.ErrCommitFailed) {
		return changed, err
	}
	x.Log.Debug("the table has not got all its columns", "table", t.Name, "error", err)
	return x.Lake.AddColumns(ctx, t, loaded, schemaFor(t, loaded, false))
}

// addColumns gives a table the columns that it lacks, also if it gets no rows.
func (x *Exporter) addColumns(ctx context.Context, t *tables.Table, derived bool) error {
	loaded, err := x.loadNow(ctx, t)
	if loaded == nil || err != nil {
		return err
	}
	derived = derived || warehouse.HasDerived(loaded)
	if !lacksColumns(t, loaded, derived) {
		return nil
	}
	err = x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error {
		_, err := x.Lake.AddColumns(ctx, t, loaded, schemaFor(t, loaded, derived))
		return err
	})
	if err != nil {
		return fmt.Errorf("add columns to table %s: %w", t.Name, err)
	}
	return nil
}

var errNewColumns = errors.New("they were added just now")

// addDerived returns why a table cannot get its derived columns.
func (x *Exporter) addDerived(ctx context.Context, t *tables.Table, loaded *table.Table) error {
	_, err := x.Lake.AddColumns(ctx, t, loaded, schemaFor(t, loaded, true))
	return err
}

// renameEvent precedes the first trade with its own fees; see warehouse.Lake.RenameEvent.
func (x *Exporter) renameEvent(ctx context.Context) error {
	if !x.forms.HasOwnFees || x.hasRenamed {
		return nil
	}
	delete(x.tables, tables.AssetEntries)
	err := x.repeat(ctx, tables.AssetEntries, func(ctx context.Context) (bool, error) {
		loaded, err := x.make(ctx, tables.AssetEntries)
		if err == nil {
			err = x.Lake.RenameEvent(ctx, loaded)
		}
		return err == nil, err
	})
	if err != nil {
		return fmt.Errorf("rename the column event of table %s: %w", tables.AssetEntries.Name, err)
	}
	x.hasRenamed = true
	return nil
}
