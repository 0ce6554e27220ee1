package storagenode_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func withSite(was lineage.Name, site *storagepb.Site) *storagepb.NameRequest {
	r := naming(was, ours)
	r.Site = site
	return r
}

func TestOnlyAFollowerOpensTheJournalOfAReplica(t *testing.T) {
	_, cl, storage := journalCluster(t)
	epoch := writeJournal(t, storage, transaction("A", 1, 3)).Epoch
	open := func(follower bool) error {
		epoch++
		_, err := storage.Open(t.Context(), &storagepb.JournalOpenRequest{Epoch: epoch, Follower: follower})
		return err
	}
	if err := open(true); !errors.Is(err, rpcerr.ErrFenced) {
		t.Errorf("a follower at a site that trades: %v", err)
	}
	replica := withSite("", &storagepb.Site{Revision: 1, Replica: true})
	succeeds(t, cl.NameShard(t.Context(), shardName, replica), cl.NameShard(t.Context(), shardName, replica), open(true))
	if err := open(false); !errors.Is(err, rpcerr.ErrFenced) {
		t.Errorf("an exchange at a replica: %v", err)
	}
	if err := cl.NameShard(t.Context(), shardName, withSite(ours, &storagepb.Site{Revision: 1})); !errors.Is(err, rpcerr.ErrGap) {
		t.Errorf("a promotion that has not seen the replica's role: %v", err)
	}
	succeeds(t, cl.NameShard(t.Context(), shardName, withSite(ours, &storagepb.Site{Revision: 2})), open(false))
}

func TestOnlyAReplicaGivesUpItsJournal(t *testing.T) {
	_, cl, storage := journalCluster(t)
	writeJournal(t, storage, transaction("A", 1, 3))
	branch, _ := ours.Branch(7, 1)
	empty := func(name lineage.Name) error {
		r := naming(ours, name)
		r.Empty = true
		return cl.NameShard(t.Context(), shardName, r)
	}
	succeeds(t, cl.NameShard(t.Context(), shardName, naming("", ours)))
	if err := empty(branch); !errors.Is(err, rpcerr.ErrInvalid) {
		t.Errorf("at a site that trades: %v", err)
	}
	succeeds(t, cl.NameShard(t.Context(), shardName, withSite(ours, &storagepb.Site{Revision: 1, Replica: true})))
	if err := empty(lineage.New(99, 0)); !errors.Is(err, rpcerr.ErrInvalid) {
		t.Errorf("for another history: %v", err)
	}
	succeeds(t, empty(branch))
	if state, err := storage.State(t.Context()); err != nil || state.Seq != 0 || state.GetIdentity().Name() != branch || !state.Site().GetReplica() {
		t.Errorf("%v: %v", state, err)
	}
}

func TestTheSiteMovesWithTheJournal(t *testing.T) {
	w, site := newTwoShards(t, 1), &storagepb.Site{Revision: 1, Id: 5, Term: 3}
	succeeds(t, w.writer.NameShard(t.Context(), "s1", withSite("", site)))
	w.finish(moveJournal)
	if got := w.state().Site(); !proto.Equal(got, site) {
		t.Errorf("%v, and before the move %v", got, site)
	}
	if err := w.writer.NameShard(t.Context(), "s1", withSite(ours, &storagepb.Site{Revision: 2, Replica: true})); err == nil {
		t.Error("the shard that the journal has left takes a role")
	}
}

// emptiedShard has given up the third of its records, for a branch.
func emptiedShard(t *testing.T) (c *cluster, cl *client.Client, before *journal.State, branch lineage.Name) {
	c, cl, storage := journalCluster(t)
	before = writeJournal(t, storage, transaction("A", 1, 3))
	branch, _ = ours.Branch(7, 2)
	empty := naming(ours, branch)
	empty.Empty = true
	succeeds(t, cl.NameShard(t.Context(), shardName, naming("", ours)),
		cl.NameShard(t.Context(), shardName, withSite(ours, &storagepb.Site{Revision: 1, Replica: true})), cl.NameShard(t.Context(), shardName, empty))
	for _, m := range c.members {
		eventually(t, m.id+" has kept its files", func() bool { return slices.Equal(m.asides(), []string{"aside-until-2"}) })
	}
	return c, cl, before, branch
}

func TestTheFilesOfAnEmptiedShardGoOnlyWhenItHasTheirRecords(t *testing.T) {
	long.Scenario(t)
	for fork, want := range map[uint64][]string{1: {"aside-differs-1"}, 2: nil} {
		t.Run(fmt.Sprint("promoted at ", fork), func(t *testing.T) {
			t.Parallel()
			c, cl, _, branch := emptiedShard(t)
			promoted, _ := branch.Branch(8, fork)
			succeeds(t, cl.NameShard(t.Context(), shardName, naming(branch, promoted)))
			to, err := cl.Deliver(t.Context(), shardName)
			succeeds(t, err)
			succeeds(t, to.Send(&storagepb.Delivery{Epoch: to.Position.Epoch + 1, Before: 5, Through: 5}))
			for _, m := range c.members {
				eventually(t, fmt.Sprint(m.id, " keeps ", want), func() bool { return slices.Equal(m.asides(), want) })
			}
		})
	}
}

// The other site may be lost before this one has copied its records again.
func TestAnEmptiedShardCanBePutBack(t *testing.T) {
	c, cl, before, _ := emptiedShard(t)
	for _, m := range c.members {
		m.stop()
		succeeds(t, os.Rename(m.dir, m.dir+".emptied"), os.Rename(filepath.Join(m.dir+".emptied", "aside-until-2"), m.dir))
	}
	c.members[0].config.Recover = "the-other-site-is-lost"
	c.members[0].restart()
	restarted, err := client.New(cl.Map(), client.Options{AttemptTimeout: time.Minute})
	succeeds(t, err)
	defer restarted.Close()
	state, err := restarted.Journal(t.Context())
	if err != nil || state.End != before.End || state.GetIdentity().Name() != ours {
		t.Errorf("%v: %v", state, err)
	}
}
