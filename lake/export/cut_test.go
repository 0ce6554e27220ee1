package export

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// beforeFork returns the start of a day, and its next two transactions. These differ in stream and table.
func beforeFork(t *testing.T) (shared []record.Record, first, second record.Record) {
	day := laketest.Day(t, 1, 20)
	fork := slices.IndexFunc(day, func(r record.Record) bool { return r.Type == record.TypeParticipantState }) - 1
	first, second = day[fork], day[fork+1]
	second.Flags = first.Flags
	return slices.Clip(day[:fork]), first, second
}

// lakeOf returns a function that opens a lake with the records of a cluster.
func lakeOf(t *testing.T, c cluster) (open func() *warehouse.Lake) {
	open = newLake(t, "directory")
	if _, err := newExporter(c.Shards, open()).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	return open
}

// A start stores its cut before it names the branch. In between, the branch has the name of its parent.
func TestACutWithoutANameIsABranch(t *testing.T) {
	long.Scenario(t)
	shared, lost, void := beforeFork(t)
	cut := record.Record{Header: void.Header}
	cut.Type, cut.Seq, cut.GlobalSeq = record.TypeHistoryCut, void.Seq+1, void.GlobalSeq+1
	body := cut.HistoryCut()
	body.From, body.To, body.Records = lost.GlobalSeq-1, void.GlobalSeq, 1
	root := lineage.New(1, 0)
	trunk := clusterOf(t, root, shared)
	parent := clusterOf(t, root, append(shared, lost))
	longParent := clusterOf(t, root, append(shared, lost, void))
	branch := clusterOf(t, root, append(shared, void, cut))

	const never = -1
	for name, c := range map[string]struct {
		loser, winner cluster
		killed        int // the winner makes so many commits before the loser's first
	}{
		"late rows of the parent":           {parent, branch, never},
		"an unfinished batch of the branch": {parent, branch, 1},
		"a late cut":                        {branch, parent, never},
		"an unfinished batch of the parent": {branch, parent, 1},
		"rows that end with a void record":  {branch, longParent, 1},
	} {
		t.Run(name, func(t *testing.T) {
			open := lakeOf(t, trunk)
			err := exportAround(t.Context(), c.loser, open(), 0, func() {
				ctx, kill := context.WithCancel(t.Context())
				defer kill()
				if err := exportAround(ctx, c.winner, open(), c.killed, kill); !errors.Is(err, ctx.Err()) {
					t.Errorf("the second exporter: %v", err)
				}
			})
			if !errors.Is(err, history.ErrOtherExchange) {
				t.Errorf("the first exporter was not refused: %v", err)
			}
			checkWinner(t, open(), c.winner, c.loser)
		})
	}
	t.Run("the branch goes on under its name", func(t *testing.T) {
		open := lakeOf(t, branch)
		next := lost
		next.GlobalSeq = cut.GlobalSeq + 1
		named := clusterOf(t, root+"/"+lineage.New(2, body.From), append(shared, void, cut, next))
		checkWinner(t, open(), named, parent)
	})
}

// A writer that cannot ask the exporter may go on from old copies of all volumes, under the same name.
func TestOldVolumesOvertakeAnIdleExporter(t *testing.T) {
	long.Scenario(t)
	shared, first, second := beforeFork(t)
	root := lineage.New(1, 0)
	original := clusterOf(t, root, append(shared, first))
	first.GlobalSeq, second.GlobalSeq = second.GlobalSeq, first.GlobalSeq
	second.Time = first.Time
	old := clusterOf(t, root, append(shared, second, first))

	open := lakeOf(t, original)
	x := newExporter(original.Shards, open())
	through, err := x.Once(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	x.Client, x.follower = old.Client, history.Follow(old.Client, through) // as if the addresses were the same
	x.follower.Expect(root)
	if _, err := x.Once(t.Context()); !errors.Is(err, history.ErrOtherExchange) {
		t.Errorf("the export was not refused: %v", err)
	}
	checkContent(t, open(), original.records)
}
