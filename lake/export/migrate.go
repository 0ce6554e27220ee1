package export

import (
	"context"

	"github.com/countinghouse/countinghouse/lake/migrate"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// migrate runs package migrate, unless that has finished on this lake. It logs errors: the records are whole in any case,
// and the next call goes on.
func (x *Exporter) migrate(ctx context.Context) {
	if x.IsStandby() { // two would rewrite the same files
		return
	}
	wasMigrated := x.isMigrated.Swap(true) // first, so that findPlace can take it back meanwhile
	if wasMigrated {
		return
	}
	m := migrate.Migration{
		Lake: x.Lake, Log: x.Log, Load: x.loadNow, List: x.list, Commit: x.retried, Terms: x.namedTerms,
		Rename: func(ctx context.Context, t *tables.Table, f warehouse.File, names map[string]string) error {
			return x.compactGroup(ctx, t, []warehouse.File{f}, names, x.continuous)
		},
	}
	isDone, err := m.Run(ctx)
	if !isDone {
		x.isMigrated.Store(false)
	}
	if err != nil && ctx.Err() == nil {
		x.metrics.upkeepFailures.Inc()
		x.Log.Warn("the lake of an earlier release is not migrated yet", "error", err)
	}
}
