package warehouse

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"
)

// Thin removes snapshots evenly until at most limit are older than a given age, and returns how many it has removed. A query as of
// a time then gets an earlier snapshot than before, never a later one. Snapshots that a branch or tag names stay, and do not count.
func (l *Lake) Thin(ctx context.Context, t *table.Table, older time.Duration, limit int) (removed int, err error) {
	named := make(map[int64]bool)
	unchanged := []table.Requirement{table.AssertTableUUID(t.Metadata().TableUUID())}
	for name, ref := range t.Metadata().Refs() {
		named[ref.SnapshotID] = true
		unchanged = append(unchanged, table.AssertRefSnapshotID(name, new(ref.SnapshotID)))
	}
	before := time.Now().Add(-older).UnixMilli()
	ids := surplus(slices.DeleteFunc(slices.Clone(t.Metadata().Snapshots()), func(s table.Snapshot) bool {
		return named[s.SnapshotID] || s.TimestampMs >= before
	}), limit)
	if len(ids) == 0 || t.CurrentSnapshot() == nil {
		return 0, nil
	}
	var update table.Update = table.NewRemoveSnapshotsUpdate(ids, false)
	if l.own {
		update = thinning{update}
	}
	updates := []table.Update{guardAt(t.CurrentSnapshot().SnapshotID), update}
	if _, _, err := l.CommitTable(ctx, t.Identifier(), unchanged, updates); err != nil {
		return 0, err
	}
	return len(ids), nil
}

// surplus returns the ids of all snapshots but the oldest and the newest of each period. The period doubles until few enough are
// left, so a later call keeps a subset of them.
func surplus(snapshots []table.Snapshot, limit int) (ids []int64) {
	slices.SortFunc(snapshots, func(a, b table.Snapshot) int {
		return cmp.Or(cmp.Compare(a.TimestampMs, b.TimestampMs), cmp.Compare(a.SequenceNumber, b.SequenceNumber))
	})
	for shift := 0; len(snapshots)-len(ids) > limit && shift < 64; shift++ {
		ids = ids[:0]
		for i := 1; i < len(snapshots)-1; i++ {
			if snapshots[i].TimestampMs>>shift == snapshots[i+1].TimestampMs>>shift {
				ids = append(ids, snapshots[i].SnapshotID)
			}
		}
	}
	return ids
}

// thinning is a removal of snapshots after which the others stay in the snapshot log. Iceberg clears the log up to each removed one,
// and engines look up a time in the log.
type thinning struct{ table.Update }

// keepLog returns next with the log entries of all its snapshots, if the updates are a thinning.
func keepLog(before, next table.Metadata, updates []table.Update) (table.Metadata, error) {
	if !slices.ContainsFunc(updates, func(u table.Update) bool { _, is := u.(thinning); return is }) {
		return next, nil
	}
	log := slices.DeleteFunc(slices.Collect(before.SnapshotLogs()), func(e table.SnapshotLogEntry) bool { return next.SnapshotByID(e.SnapshotID) == nil })
	return edited(next, map[string]any{"snapshot-log": log})
}
