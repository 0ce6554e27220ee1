package torture

import (
	"context"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	outageMin = time.Second
	outageMax = 8 * time.Second // longer than a lease and a takeover
)

func (t *torture) membersOf(shard string) (ids []string) {
	for _, m := range t.cluster.Of(shard) {
		ids = append(ids, m.ID)
	}
	return ids
}

// outage calls meanwhile while all members of the shard are killed, or else paused. It returns false if the shard's
// membership is changing.
func (in *incident) outage(ctx context.Context, kill bool, meanwhile func()) bool {
	if !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	ids := in.t.membersOf(in.s.name)
	for _, id := range ids {
		defer in.claimWhenFree(id)()
	}
	defer in.event("%v run again", ids)
	if kill {
		in.event("SIGKILL %v", ids)
		in.t.cluster.KillShard(in.s.name)
		defer in.each(ids, func(id string) { in.t.startNode(ctx, id) })
	} else {
		in.event("SIGSTOP %v", ids)
		in.each(ids, func(id string) { in.t.cluster.PauseNode(id) })
		defer in.each(ids, func(id string) { in.t.cluster.ResumeNode(id) })
	}
	meanwhile()
	return true
}

func (in *incident) killShard(ctx context.Context) bool {
	return in.outage(ctx, true, func() { sleep.For(ctx, in.between(outageMin, outageMax)) })
}

func (in *incident) pauseShard(ctx context.Context) bool {
	return in.outage(ctx, false, func() { sleep.For(ctx, in.between(outageMin, outageMax)) })
}

// takeoverWithoutShard kills the active exchange while the instruments' shard is down. The shard stays down until orders
// are durable again, even if the time for faults is over.
func (in *incident) takeoverWithoutShard(ctx context.Context) bool {
	i := slices.IndexFunc(in.t.shards, func(s *shard) bool { return s.name == instrumentShard })
	if i < 0 {
		return false
	}
	in.s = in.t.shards[i]
	checking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	go func() {
		select {
		case <-in.t.aborted:
			cancel()
		case <-checking.Done():
		}
	}()
	return in.outage(ctx, in.random.IntN(2) == 0, func() {
		active, err := in.t.exchanges.AwaitDurable(checking)
		if err == nil {
			release := in.claimWhenFree(localcluster.ExchangeID(active))
			in.restartExchange(ctx, active)
			release()
			_, err = in.t.exchanges.AwaitDurable(checking)
		}
		if err != nil && checking.Err() == nil {
			in.t.found.Add(oracle.Broken, 1, "while shard %s is down: %v", instrumentShard, err)
		}
	})
}
