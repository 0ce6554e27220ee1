package replica

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	gometrics "github.com/hashicorp/go-metrics/compat"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// dispatchStop stops the library's main loop once, after it has handed an entry to the followers. The library calls
// nothing but its metrics sink at that point. The sink is global, so tests that use it must not be parallel.
type dispatchStop struct {
	gometrics.BlackholeSink
	reached atomic.Bool
	resume  chan struct{}
}

func (s *dispatchStop) AddSampleWithLabels(key []string, _ float32, _ []gometrics.Label) {
	if slices.Contains(key, "dispatchLog") && !s.reached.Swap(true) {
		<-s.resume
	}
}

// promoteQuickLearner runs promote on an idle shard of three voters, one of them dead. The learner acknowledges its
// promotion before the leader counts it as a voter, and the live follower acknowledges it afterwards.
func promoteQuickLearner(t *testing.T, promote func(*Replica) error) (learner *yesMan, done <-chan error) {
	t.Helper()
	follower, learner := new(yesMan), new(yesMan)
	r := leaderOf(t, func(c *Config) {
		c.Peers = append(c.Peers, datadir.Peer{ID: "dead", Address: "127.0.0.1:9"})
		c.HeartbeatTimeout, c.LeaderLease = 2*time.Second, 2*time.Second // the quorum rests on one follower
	}, follower)
	tr, _ := servePeer(t, transport.Options{})
	answerPeer(t, tr, learner.respond)
	if _, err := r.AddLearner(t.Context(), "learner", string(tr.LocalAddr()), 0); err != nil {
		t.Fatal(err)
	}
	fill(t, r, 1, 1)
	index := r.raft().LastIndex()
	await(t, "the learner has caught up", func() bool { return learner.seen().last == index && r.behind("learner") == "" })

	stop := &dispatchStop{resume: make(chan struct{})}
	if _, err := gometrics.NewGlobal(&gometrics.Config{FilterDefault: true, TimerGranularity: 1}, stop); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { gometrics.NewGlobal(new(gometrics.Config), new(gometrics.BlackholeSink)) })
	follower.reject(true)
	result := make(chan error, 1)
	go func() { result <- promote(r) }()
	func() {
		defer close(stop.resume)
		await(t, "the learner has its promotion", func() bool { return stop.reached.Load() && learner.seen().last > index })
		learner.awaitHeartbeats(t, 2)
	}()
	await(t, "the learner votes", func() bool { return len(votersOf(r.raft().GetConfiguration().Configuration().Servers)) == 4 })
	follower.reject(false)
	await(t, "the follower has the promotion", func() bool { return follower.seen().last > index })
	return learner, result
}

// The library sends a promotion before it counts the learner's acknowledgements. If it misses this one, it learns how
// far the learner is only from the next entry.
func TestPlainLeaderMissesTheAcknowledgementOfAPromotion(t *testing.T) {
	long.Scenario(t)
	learner, done := promoteQuickLearner(t, func(r *Replica) error {
		s, _ := find(r.raft().GetConfiguration().Configuration().Servers, "learner")
		return r.current.Load().await(r.raft().AddVoter(s.ID, s.Address, 0, 0))
	})
	learner.awaitHeartbeats(t, 5)
	if len(done) > 0 {
		t.Errorf("the promotion has ended with %v; the trap was that it waits for the next entry", <-done)
	}
}

func TestAPromotionNeedsNoFurtherWrite(t *testing.T) {
	_, done := promoteQuickLearner(t, func(r *Replica) error {
		_, err := r.Promote(t.Context(), "learner", 0)
		return err
	})
	await(t, "the promotion ends", func() bool { return len(done) > 0 })
	if err := <-done; err != nil {
		t.Error(err)
	}
}
