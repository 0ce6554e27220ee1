package query

import (
	"errors"
	"os"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The foreign lake is as long as the one that the engine has checked.
func TestSQLDoesNotJoinTwoHistories(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	l, err := warehouse.Open(ctx, dir, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	fill := func(id uint64) *laketest.Shards {
		s := laketest.StartShards(t, 1)
		s.Store(t, laketest.Day(t, 1, 100))
		name := &storagepb.NameRequest{History: string(lineage.New(id, 0))}
		err := errors.Join(os.RemoveAll(dir), s.Client.NameShard(ctx, "s1", name), s.Client.NameShard(ctx, "s2", name))
		if _, exported := export.New(export.Config{Client: s.Client, Lake: l}).Once(ctx); err != nil || exported != nil {
			t.Fatal(err, exported)
		}
		return s
	}
	e := openEngine(t, Config{Lake: l, Client: fill(1).Client}).engine
	if err := takeTogether(e.listed[0], ctx)[0]; err != nil {
		t.Fatal(err)
	}
	fill(2)
	for range 2 {
		if err := takeTogether(e.listed[0], ctx)[0]; !errors.Is(err, lineage.ErrForeign) {
			t.Errorf("got %v", err)
		}
	}
}
