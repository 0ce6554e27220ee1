package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const membersWait = 30 * time.Second

// prove seals all streams, kills and restarts all nodes, and reads every record from
// every replica. Then it stops the nodes and verifies their directories.
func (t *torture) prove(ctx context.Context) error {
	t.Progress("sealing the streams")
	var err error
	if t.result.Stored, err = t.work.Seal(ctx); err != nil {
		if ctx.Err() == nil {
			t.found.Add(oracle.Broken, 1, "%v", err)
		}
		return err
	}
	checking, cancel := context.WithTimeout(ctx, membersWait)
	t.checkMembers(checking)
	cancel()
	t.Progress("killing all nodes once more")
	t.cluster.Kill()
	if err := t.startAll(ctx); err != nil {
		return err
	}
	if err := t.readBack(ctx); err != nil {
		return err
	}
	t.Progress("stopping all nodes")
	t.stopAll()
	t.verify()
	t.result.Complete = ctx.Err() == nil
	return ctx.Err()
}

// checkMembers compares the members that the shards report with the expected ones.
func (t *torture) checkMembers(ctx context.Context) {
	c, err := client.New(t.cluster.Map(), client.Options{AttemptTimeout: attemptTimeout})
	if err != nil {
		t.found.Add(oracle.Broken, 1, "shard map: %v", err)
		return
	}
	defer c.Close()
	for _, s := range t.shards {
		st, err := c.Leader(ctx, s.name)
		if errors.Is(ctx.Err(), context.Canceled) {
			return
		}
		if err != nil {
			t.found.Add(oracle.Broken, 1, "shard %s has no leader: %v", s.name, err)
			continue
		}
		var got, want []string
		for _, m := range st.Members {
			got = append(got, fmt.Sprintf("%s at %s, voter %t", m.Id, m.Address, m.Voter))
		}
		for _, m := range t.cluster.Of(s.name) {
			want = append(want, fmt.Sprintf("%s at %s, voter %t", m.ID, m.Address, true))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.found.Add(oracle.Broken, 1, "shard %s has the members %q, not %q", s.name, got, want)
		}
	}
}

func (t *torture) startAll(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, m := range t.cluster.Members() {
		wg.Go(func() { t.startNode(ctx, m.ID) })
	}
	wg.Wait()
	if err := t.cluster.AwaitLeaders(ctx); err != nil {
		if ctx.Err() == nil {
			t.found.Add(oracle.Broken, 1, "after all nodes were killed and started: %v", err)
		}
		return err
	}
	return nil
}

// readBack compares every replica with the ledgers. It fails only if ctx ends.
func (t *torture) readBack(ctx context.Context) error {
	before := t.found.Total()
	for _, s := range t.shards {
		for _, m := range t.cluster.Of(s.name) {
			t.Progress("reading every record from %s", m.ID)
			n, err := t.work.ReadBack(ctx, s.name, client.Member{ID: m.ID, Address: m.Listen})
			t.result.RecordsCompared += n
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case err != nil:
				t.found.Add(oracle.Broken, 1, "%v", err)
			default:
				t.result.ReplicasChecked++
			}
		}
	}
	t.result.ReplicasIdentical = t.found.Total() == before
	return nil
}

func (t *torture) stopAll() {
	var wg sync.WaitGroup
	for _, m := range t.cluster.Members() {
		wg.Go(func() {
			if err := t.cluster.StopNode(m.ID); err != nil {
				t.found.Add(oracle.Broken, 1, "%v", err)
			}
		})
	}
	wg.Wait()
}

// verify checks the directories of the stopped nodes.
func (t *torture) verify() {
	for _, m := range t.cluster.Members() {
		t.Progress("verifying the directory of %s", m.ID)
		if err := oracle.CheckDataDir(vfs.Default, m.DataDir); err != nil {
			t.found.Add(oracle.Broken, 1, "directory of %s: %v", m.ID, err)
			continue
		}
		t.result.Verified++
	}
}
