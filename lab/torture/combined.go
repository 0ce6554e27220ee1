package torture

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// spoilEvery is the longest pause between two answers that spoilAnswers hits.
const spoilEvery = 40 * time.Millisecond

// loneCopy is three faults at once: one member lags, one starts from an old copy, and the leader cannot open its store.
// Only that one has the last acknowledged records.
func (in *incident) loneCopy(ctx context.Context) bool {
	if in.t.Replicas != 3 || !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	leader, ok := in.t.leader(ctx, in.s)
	members := in.t.cluster.Of(in.s.name)
	others := slices.DeleteFunc(slices.Clone(members), func(m localcluster.Member) bool { return m.ID == leader.ID })
	if _, noBirth := os.Stat(filepath.Join(leader.DataDir, "BIRTH")); !ok || len(others) != 2 || noBirth != nil {
		return false
	}
	lagging, copied := others[0], others[1]
	old := copied.DataDir + ".old"
	if !in.whilePaused(copied, func() bool { return in.worked(os.CopyFS(old, os.DirFS(copied.DataDir))) }) {
		return false
	}
	in.event("%s lags, %s goes back, and %s is damaged", lagging.ID, copied.ID, leader.ID)
	lift := in.t.net.Impose(blackhole, around(lagging.ID, in.peers(lagging), true, true)...)
	sleep.For(ctx, in.between(leaderWait, downMax))
	done := in.whileKilled(ctx, leader, func() bool {
		return in.whileKilled(ctx, copied, func() bool {
			lift()
			return in.worked(os.RemoveAll(copied.DataDir)) && in.worked(os.Rename(old, copied.DataDir)) && in.worked(spoilCurrent(leader.DataDir))
		})
	})
	return done && !slices.ContainsFunc(members, func(m localcluster.Member) bool { return !in.awaitSound(ctx, m) })
}

// spoilCurrent leaves a member alone that was killed between two stores: only a person could say which one is live.
func spoilCurrent(dir string) error {
	if stores, err := datadir.Stores(vfs.Default, dir); len(stores) != 1 {
		return err
	}
	return diskfault.FlipBit(filepath.Join(dir, datadir.CurrentFile), 9)
}

// spoiledAnswers turns answers of all members into errors and time-outs, in half of the cases while one repairs itself.
func (in *incident) spoiledAnswers(ctx context.Context) bool {
	spoiling, stop := context.WithTimeout(ctx, in.between(lastingMin, lastingMax))
	defer stop()
	network := *in
	network.random = in.t.random(streamFault + in.number + 1<<31)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { network.spoilAnswers(spoiling) })
	if in.random.IntN(2) == 0 {
		in.flipStopped(ctx)
	}
	return true
}

func (in *incident) spoilAnswers(ctx context.Context) {
	in.event("begins")
	defer in.event("lifted")
	var held sync.WaitGroup
	defer held.Wait()
	for sleep.For(ctx, in.between(0, spoilEvery)) {
		m := in.anyMember()
		callers := append(in.peers(m), in.t.hosts...)
		caller, isError := callers[in.random.IntN(len(callers))], in.random.IntN(8) > 0
		if isError {
			in.t.net.Cut(m.ID, caller)
			continue
		}
		lift := in.t.net.Impose(blackhole, netfault.Link{From: m.ID, To: caller})
		held.Go(func() {
			sleep.For(ctx, attemptTimeout)
			lift()
		})
	}
}
