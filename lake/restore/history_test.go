package restore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func succeeds(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func lakeOfShards(t *testing.T, s *laketest.Shards) *warehouse.Lake {
	t.Helper()
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	succeeds(t, err)
	_, err = export.New(export.Config{Client: s.Client, Lake: l}).Once(t.Context())
	succeeds(t, err)
	return l
}

// restoreAt does what the command does, with a client of its own.
func restoreAt(t *testing.T, l *warehouse.Lake, to *laketest.Shards, shard string, at uint64) error {
	t.Helper()
	contents, err := readback.Load(t.Context(), l)
	succeeds(t, err)
	cut, err := contents.Cut(t.Context(), readback.Point{GlobalSeq: at})
	succeeds(t, err)
	c, err := client.New(to.Map(), client.Options{})
	succeeds(t, err)
	defer c.Close()
	_, err = restore.Run(t.Context(), restore.Config{Client: c, Lake: l, Cut: cut, Shard: shard, Fence: at != 0})
	return err
}

func TestARestoreNamesItsShards(t *testing.T) {
	long.Scenario(t)
	ours, theirs := lineage.New(0xa, 0), lineage.New(0xb, 0)
	lakeOf := func(name lineage.Name, shift int64) *warehouse.Lake {
		s, records := laketest.StartShards(t, 1), laketest.Day(t, 1, 200)
		for i := range records {
			records[i].Time += shift
		}
		if s.Store(t, records); name != "" {
			r := &storagepb.NameRequest{History: string(name)}
			succeeds(t, s.Client.NameShard(t.Context(), "s1", r), s.Client.NameShard(t.Context(), "s2", r))
		}
		return lakeOfShards(t, s)
	}
	own, foreign, to := lakeOf(ours, 0), lakeOf(theirs, 0), laketest.StartShards(t, 1)
	nameOf := func(shard string) lineage.Name {
		st, err := to.Client.Leader(t.Context(), shard)
		succeeds(t, err)
		return st.GetIdentity().Name()
	}
	succeeds(t, restoreAt(t, own, to, "", 150), restoreAt(t, own, to, "", 150))
	if got := nameOf("s1"); !got.Continues(ours) || got.Shared(ours) > 150 || nameOf("s2") != got {
		t.Errorf("after a restore to a point: %q and %q", got, nameOf("s2"))
	}
	if err := restoreAt(t, foreign, to, "", 0); !errors.Is(err, lineage.ErrForeign) {
		t.Errorf("another history's lake: %v", err)
	}
	if err := restoreAt(t, own, to, "", 0); err != nil || nameOf("s1") != ours || nameOf("s2") != ours {
		t.Errorf("after a restore of the rest: %q, %v", nameOf("s1"), err)
	}

	succeeds(t, to.RenewShard(t.Context(), "s1", []string{"IF2501", record.AccountStream}))
	for _, l := range []*warehouse.Lake{foreign, lakeOf("", 1)} {
		if err := restoreAt(t, l, to, "s1", 0); !errors.Is(err, restore.ErrNotEmpty) || nameOf("s1") != "" {
			t.Errorf("one shard from another history's lake: %v", err)
		}
	}
	if err := restoreAt(t, lakeOf("", 0), to, "s1", 0); err != nil || nameOf("s1") != ours {
		t.Errorf("one shard from a lake without a name: %q, %v", nameOf("s1"), err)
	}
}

// Only the lake has the older records, and only the outbox the newer ones. Nobody prepares the shard.
func TestTheJournalsShardIsRestoredAlone(t *testing.T) {
	long.Scenario(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s := laketest.StartShards(t, 1)
	earlier := s.StartExchange(t)
	laketest.Trade(t, earlier, 50)
	succeeds(t, earlier.WaitDrained(ctx))
	_, err := earlier.Close()
	succeeds(t, err)
	x := s.StartExchange(t)
	laketest.Trade(t, x, 50)
	succeeds(t, x.WaitDrained(ctx))
	l := lakeOfShards(t, s)
	laketest.Trade(t, x, 50)
	succeeds(t, x.WaitDrained(ctx), s.RenewShard(ctx, "s1", []string{"IF2501", record.AccountStream}))
	laketest.Trade(t, x, 50)
	succeeds(t, restoreAt(t, l, s, "s1", 0), x.WaitDurable(ctx, x.Published()), x.WaitDrained(ctx))
	want, err := x.State()
	succeeds(t, err)
	rebuilt, err := exchange.Rebuild(ctx, s.Client, exchange.RebuildOptions{})
	succeeds(t, err)
	if d := rebuilt.State.Diff(want); len(d) > 0 {
		t.Error(d)
	}
}
