package warehouse

// Iceberg's Java library before 1.10 has a shortcut for a table with one ref. It takes each snapshot that is no ancestor of the
// current one for rolled back, and deletes the files that this snapshot has added. But a snapshot also ceases to be an ancestor
// when a later one is thinned out. With a second ref, the library deletes only what no snapshot reaches.
//
// Closing the gaps instead would make the engines' incremental scans skip rows without an error.

import (
	"context"
	"maps"

	"github.com/apache/iceberg-go/table"
)

// guardTag is the second ref. A table keeps it for good, because the library counts the refs after its own commit.
const guardTag = "countinghouse-guard"

func guardAt(snapshotID int64) table.Update {
	return table.NewSetSnapshotRefUpdate(guardTag, snapshotID, table.TagRef, 0, 0, 0)
}

// needsGuard reports whether a table has guardTag, or a snapshot that is no ancestor of its current one.
func needsGuard(m table.Metadata) bool {
	parents := make(map[int64]*int64, len(m.Snapshots()))
	for _, s := range m.Snapshots() {
		parents[s.SnapshotID] = s.ParentSnapshotID
	}
	for id := new(orZero(m.CurrentSnapshot()).SnapshotID); id != nil; {
		parent := parents[*id]
		delete(parents, *id)
		id = parent
	}
	return len(parents) > 0 || m.SnapshotByName(guardTag) != nil
}

// Guard gives a table guardTag if it needs that. It moves the tag to the current snapshot, so that it keeps no old files.
func (l *Lake) Guard(ctx context.Context, t *table.Table) (*table.Table, error) {
	current := t.CurrentSnapshot()
	if current == nil || !needsGuard(t.Metadata()) {
		return t, nil
	}
	if orZero(t.SnapshotByName(guardTag)).SnapshotID == current.SnapshotID {
		return t, nil
	}
	if _, _, err := l.CommitTable(ctx, t.Identifier(), unchanged(t), []table.Update{guardAt(current.SnapshotID)}); err != nil {
		return nil, err
	}
	return l.LoadTable(ctx, t.Identifier())
}

// keepGuard returns next with guardTag, if the table needs that before or after a commit. So it does not matter who commits.
func keepGuard(before, next table.Metadata) (table.Metadata, error) {
	current := next.CurrentSnapshot()
	if current == nil || next.SnapshotByName(guardTag) != nil {
		return next, nil
	}
	if !needsGuard(before) && !needsGuard(next) {
		return next, nil
	}
	refs := map[string]table.SnapshotRef{guardTag: {SnapshotID: current.SnapshotID, SnapshotRefType: table.TagRef}}
	maps.Insert(refs, next.Refs())
	return edited(next, map[string]any{"refs": refs})
}
