package warehouse

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestThinnedSnapshotsAreFoundByTime(t *testing.T) {
	long.Scenario(t)
	l := open(t, t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		const commits, limit, recent = 40, 10, 5
		began := time.Now()
		for n := range uint64(commits) {
			if trades := appendTrade(t, l, n+1); n == 1 {
				tag := table.NewSetSnapshotRefUpdate("audit", trades.CurrentSnapshot().SnapshotID, table.TagRef, 0, 0, 0)
				_, _, err := l.CommitTable(t.Context(), ID(tables.Trades), nil, []table.Update{tag})
				must(t, err)
			}
			time.Sleep(time.Minute)
		}
		trades, err := l.Table(t.Context(), tables.Trades)
		must(t, err)
		_, err = l.Thin(t.Context(), trades, recent*time.Minute, limit)
		must(t, err, trades.Refresh(t.Context()))
		trades, err = Expire(t.Context(), trades, time.Hour)
		must(t, err)
		if left := len(trades.Metadata().Snapshots()) - recent - 1; left > limit || left < limit/2 || trades.SnapshotByName("audit") == nil {
			t.Errorf("%d old snapshots are left beside the tagged one", left)
		}
		if trades.SnapshotByName(guardTag) == nil {
			t.Error("the table has gaps, and no guard")
		}
		for n := range commits {
			s := trades.SnapshotAsOf(began.Add(time.Duration(n)*time.Minute).UnixMilli(), true)
			if s == nil {
				t.Fatalf("no snapshot as of minute %d", n)
			}
			files, err := trades.Scan(table.WithSnapshotID(s.SnapshotID)).PlanFiles(t.Context())
			if behind := n + 1 - len(files); err != nil || behind < 0 || behind > 2*commits/limit || behind > 0 && n >= commits-recent {
				t.Errorf("%d files as of minute %d: %v", len(files), n, err)
			}
		}
	})
}
