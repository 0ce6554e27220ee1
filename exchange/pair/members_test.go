package pair

import (
	"context"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// The shard map names only a member that has been replaced since. The exchanges keep what they have learned from the
// shard when they change roles.
func TestHandoversAfterAllMembersWereReplaced(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter, w.membersEvery = 3*time.Second, 20*time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var refusal error // of the last handover
	until := func(what string, holds func() bool) {
		t.Helper()
		for !holds() {
			if !sleep.For(ctx, 10*time.Millisecond) {
				t.Fatalf("%s: never; the last handover: %v\n%s\n\n%s", what, refusal, w.logs[0], w.logs[1])
			}
		}
	}
	w.start(ctx, &running)
	x := w.fund()
	active, _, other := w.connect(x)
	awaitStandby(t, other)

	admin, err := client.New(w.direct, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	old := w.direct.Shards[0].Members[0].ID
	joined, err := w.cluster.JoinNode(ctx, "s1", "joined")
	if err == nil {
		_, err = admin.AddLearner(ctx, "s1", joined.ID, joined.Address, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	until("promotion", func() bool { _, err := admin.Promote(ctx, "s1", joined.ID, 0); return err == nil })
	until("both exchanges learn the member", func() bool {
		s, follows := w.nodes[1-active].driver.Status().Standby.(following)
		return follows && !reflect.DeepEqual(s.Shards(), w.shards) && !reflect.DeepEqual(x.Client().CurrentMap(), w.shards)
	})
	until("transfer", func() bool { _, err := admin.TransferLeadership(ctx, "s1", joined.ID); return err == nil })
	until("removal", func() bool { _, err := admin.Remove(ctx, "s1", old, 0); return err == nil })
	if err := w.cluster.KillNode(old); err != nil {
		t.Fatal(err)
	}

	for reference := uint64(1); reference <= 2; reference++ {
		_, conn, _ := w.connect(x)
		until("handover", func() bool {
			_, err := pb.NewPairClient(conn).Handover(ctx, &pb.HandoverRequest{})
			if ctx.Err() == nil {
				refusal = err
			}
			return err == nil
		})
		until("another exchange", func() bool { return w.awaitActive() != x })
		x = w.awaitActive()
		if r := x.Router().Deposit(1, 1, reference); r.Reason != risk.OK {
			t.Fatal(r.Reason)
		}
		if err := x.WaitDrained(ctx); err != nil {
			t.Fatal(err)
		}
	}
}
