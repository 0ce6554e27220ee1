// Package migrate mends what the exporters of v0.4 and earlier have written wrongly. An exporter runs it once after its
// start, beside the export. Each step may be interrupted and repeated, and a lake that needs none is not written.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// Migration works through an exporter, so that their commits take turns.
type Migration struct {
	Lake *warehouse.Lake
	Log  *slog.Logger
	// Load returns a table, or nil if it does not exist.
	Load func(context.Context, *tables.Table) (*table.Table, error)
	// List is Load, and also returns the table's index.
	List func(context.Context, *tables.Table) (*table.Table, warehouse.Index, error)
	// Commit calls change with the newest version of a table that exists, and again if another writer was faster.
	Commit func(ctx context.Context, t *tables.Table, change func(context.Context, *table.Table) error) error
	// Terms yields the lake's listings, and the notes with their names.
	Terms func(context.Context, func(*record.Record) error) error
	// Rename replaces a file by one that has names in place of these symbols.
	Rename func(ctx context.Context, t *tables.Table, f warehouse.File, names map[string]string) error
}

// Run migrates the lake, and reports whether nothing is left. A table that fails does not hold up the others.
func (m *Migration) Run(ctx context.Context) (isDone bool, err error) {
	escapesErr := m.mendEscapes(ctx)
	isDone, err = m.mendNames(ctx)
	return isDone && escapesErr == nil, errors.Join(escapesErr, err)
}

// mendEscapes concerns a lake whose location has special characters; see warehouse.Lake.Mend.
func (m *Migration) mendEscapes(ctx context.Context) (failed error) {
	if !m.Lake.MayNeedMending() {
		return nil
	}
	for _, t := range tables.All {
		err := m.Commit(ctx, t, func(ctx context.Context, loaded *table.Table) error {
			mended, err := m.Lake.Mend(ctx, loaded)
			if mended {
				m.Log.Info("mended the escaped names that an earlier release has written; copy the lake again", "table", t.Name)
			}
			return err
		})
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s has escaped names, so copies and other engines may miss files: %w", t.Name, err))
		}
	}
	return failed
}
