package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// stepped is a catalog that calls do when left more commits have been tried, ahead of the next one.
type stepped struct {
	warehouse.Catalog
	left int
	do   func()
}

func (c *stepped) LoadTable(ctx context.Context, id table.Identifier) (*table.Table, error) {
	t, err := c.Catalog.LoadTable(ctx, id)
	if err != nil {
		return nil, err
	}
	return table.New(id, t.Metadata(), t.MetadataLocation(), t.FS, c), nil
}

func (c *stepped) CommitTable(ctx context.Context, id table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	if c.left == 0 {
		c.do()
	}
	c.left--
	if ctx.Err() != nil {
		return nil, "", ctx.Err()
	}
	return c.Catalog.CommitTable(ctx, id, requirements, updates)
}

// exportAround exports a cluster, and calls do after so many commits.
func exportAround(ctx context.Context, c cluster, l *warehouse.Lake, commits int, do func()) error {
	l.Catalog = &stepped{l.Catalog, commits, do}
	_, err := newExporter(c.Shards, l).Once(ctx)
	return err
}

func clusterOf(t *testing.T, name lineage.Name, records []record.Record) cluster {
	c := cluster{laketest.StartShards(t, 1), records}
	c.Store(t, records)
	for _, shard := range c.Map().Shards {
		if err := c.Client.NameShard(t.Context(), shard.Name, &storagepb.NameRequest{History: string(name)}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestTwoBranchesContinueOneLake(t *testing.T) {
	long.Scenario(t)
	shared, resume, stop := beforeFork(t)
	root, fork := lineage.New(1, 0), len(shared)
	stop.GlobalSeq = resume.GlobalSeq
	trunk := clusterOf(t, root, shared)
	parent := clusterOf(t, root, append(shared, resume))
	branch := clusterOf(t, root+"/"+lineage.New(2, uint64(fork)), append(shared, stop))
	clone := clusterOf(t, root, append(shared, stop))
	sibling := clusterOf(t, root+"/"+lineage.New(3, uint64(fork)), append(shared, resume))
	atFork := func(t *testing.T, kind string) (open func() *warehouse.Lake) {
		open = newLake(t, kind)
		if _, err := newExporter(trunk.Shards, open()).Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		return open
	}

	const never = -1
	for _, c := range []struct {
		name, kind    string
		first, second cluster
		// The first exporter pauses after so many commits. Meanwhile the second one makes so many, and is killed.
		paused, killed int
		firstWins      bool
	}{
		{"late rows of the parent", "directory", parent, branch, 0, never, false},
		{"late rows of the parent", "catalog", parent, branch, 0, never, false},
		{"an unfinished batch of the branch", "directory", parent, branch, 0, 1, false},
		{"an unfinished batch of the parent", "directory", branch, parent, 0, 2, false},
		{"a whole batch of the parent", "directory", branch, parent, 0, never, false},
		{"late rows of a sibling", "directory", branch, sibling, 0, never, false},
		{"a sibling behind the gate", "directory", branch, sibling, 1, never, true},
		{"late rows of a copy", "directory", clone, parent, 0, never, false},
		{"a copy behind the gate", "directory", parent, clone, 1, never, true},
	} {
		t.Run(fmt.Sprint(c.name, " in a ", c.kind), func(t *testing.T) {
			open := atFork(t, c.kind)
			err := exportAround(t.Context(), c.first, open(), c.paused, func() {
				ctx, kill := context.WithCancel(t.Context())
				defer kill()
				err := exportAround(ctx, c.second, open(), c.killed, kill)
				want := ctx.Err()
				if c.firstWins {
					want = history.ErrOtherExchange
				}
				if !errors.Is(err, want) {
					t.Errorf("the second exporter: %v", err)
				}
			})
			winner, loser, want := c.second, c.first, history.ErrOtherExchange
			if c.firstWins {
				winner, loser, want = c.first, c.second, nil
			}
			if !errors.Is(err, want) {
				t.Errorf("the first exporter: %v, want %v", err, want)
			}
			checkWinner(t, open(), winner, loser)
		})
	}
	t.Run("exporters of one branch pass the gate together", func(t *testing.T) {
		open := atFork(t, "directory")
		err := exportAround(t.Context(), branch, open(), 1, func() {
			if err := exportAround(t.Context(), branch, open(), 2, func() { t.Error("a third commit for two tables") }); err != nil {
				t.Error(err)
			}
		})
		if err != nil {
			t.Error(err)
		}
		checkWinner(t, open(), branch, parent)
	})
	t.Run("an adoption drops the rows that have stopped a branch", func(t *testing.T) {
		open := atFork(t, "directory")
		err := exportAround(t.Context(), branch, open(), 0, func() {
			ctx, kill := context.WithCancel(t.Context())
			defer kill()
			_ = exportAround(ctx, parent, open(), 2, kill)
		})
		if !errors.Is(err, history.ErrOtherExchange) {
			t.Fatal(err)
		}
		survey, err := open().Survey(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := survey.Adopt(t.Context(), func(string) {}); err != nil {
			t.Fatal(err)
		}
		if _, err := newExporter(branch.Shards, open()).Once(t.Context()); err != nil {
			t.Error(err)
		}
		checkWinner(t, open(), branch, parent)
	})
}

func TestCopiesWithoutAnAccountContinueOneLake(t *testing.T) {
	long.Scenario(t)
	day := laketest.Day(t, 1, 20)
	find := func(kind record.Type, globalSeq uint64) record.Record {
		r := day[slices.IndexFunc(day, func(r record.Record) bool { return r.Type == kind })]
		r.GlobalSeq, r.Flags = globalSeq, record.FlagLast
		return r
	}
	root, listed, again := lineage.New(1, 0), find(record.TypeInstrumentListed, 1), find(record.TypeInstrumentListed, 2)
	again.Seq++
	open := lakeOf(t, clusterOf(t, root, []record.Record{listed}))
	winner := clusterOf(t, root, []record.Record{listed, again})
	loser := clusterOf(t, root, []record.Record{listed, find(record.TypeAccountOpened, 2)})
	err := exportAround(t.Context(), loser, open(), 0, func() {
		if _, err := newExporter(winner.Shards, open()).Once(t.Context()); err != nil {
			t.Error(err)
		}
	})
	if !errors.Is(err, history.ErrOtherExchange) {
		t.Errorf("the first exporter was not refused: %v", err)
	}
	checkWinner(t, open(), winner, loser)
}
