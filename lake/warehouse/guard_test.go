package warehouse

import (
	"maps"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestATableWithGapsAmongItsSnapshotsHasASecondRef(t *testing.T) {
	for name, change := range map[string]func(*Lake, *table.Table) error{
		"the exporter starts": func(l *Lake, trades *table.Table) error {
			_, err := l.Guard(t.Context(), trades)
			return err
		},
		"another engine expires all old snapshots": func(l *Lake, trades *table.Table) error {
			first := []int64{trades.Metadata().Snapshots()[0].SnapshotID}
			_, _, err := l.CommitTable(t.Context(), trades.Identifier(), nil, []table.Update{table.NewRemoveSnapshotsUpdate(first, false)})
			return err
		},
		"another engine removes the tag": func(l *Lake, trades *table.Table) error {
			_, err := l.Guard(t.Context(), trades)
			must(t, err)
			_, _, err = l.CommitTable(t.Context(), trades.Identifier(), nil, []table.Update{table.NewRemoveSnapshotRefUpdate(guardTag)})
			return err
		},
	} {
		l := open(t, t.TempDir())
		trades := thinnedWithoutGuard(t, l)
		must(t, change(l, trades), trades.Refresh(t.Context()))
		if refs := maps.Collect(trades.Metadata().Refs()); len(refs) != 2 || refs[guardTag].SnapshotID != trades.CurrentSnapshot().SnapshotID {
			t.Errorf("%s: the refs are %v", name, refs)
		}
	}
}

// thinnedWithoutGuard returns a table of trades as v0.8 leaves it.
func thinnedWithoutGuard(t *testing.T, l *Lake) *table.Table {
	appendTrade(t, l, 1)
	second := appendTrade(t, l, 2).CurrentSnapshot().SnapshotID
	trades := appendTrade(t, l, 3)
	if needsGuard(trades.Metadata()) {
		t.Error("a table without gaps needs the tag")
	}
	thinned, err := table.UpdateTableMetadata(trades.Metadata(), []table.Update{table.NewRemoveSnapshotsUpdate([]int64{second}, false)}, "")
	must(t, err)
	own := l.Catalog.(*ownCatalog)
	version, err := own.listed(l.open(t.Context()), ID(tables.Trades))
	must(t, err)
	_, _, err = own.write(t.Context(), ID(tables.Trades), thinned, version+1)
	must(t, err, trades.Refresh(t.Context()))
	return trades
}
