package storagenode_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// loseQuorum stops all members, and takes the data of all but the survivor away.
func (c *cluster) loseQuorum(survivor *member) {
	c.t.Helper()
	for _, m := range c.members {
		m.stop()
		if m == survivor {
			continue
		}
		if err := os.Rename(m.dir, m.dir+".away"); err != nil {
			c.t.Fatal(err)
		}
	}
}

// enlist adds a member to the shard and makes it a voter.
func (c *cluster) enlist(id string) *member {
	c.t.Helper()
	m := c.join(id)
	eventually(c.t, id+" is a voter", func() bool {
		admin := c.leader().admin()
		if _, err := admin.AddLearner(testContext(c.t), &storagepb.AddLearnerRequest{Id: id, Address: m.address}); err != nil {
			return false
		}
		_, err := admin.Promote(testContext(c.t), &storagepb.PromoteRequest{Id: id})
		return err == nil
	})
	return m
}

func TestRecoveryFromALostQuorum(t *testing.T) {
	long.Scenario(t)
	for _, snapshot := range []bool{false, true} {
		t.Run(fmt.Sprintf("snapshot=%t", snapshot), func(t *testing.T) {
			c := newCluster(t, 3, nil)
			last := write(t, c.leader(), "A", 1, 500, 50)
			c.same("A", last)
			survivor := c.followers()[0]
			if snapshot {
				takeSnapshot(t, survivor)
				last = write(t, c.leader(), "A", 2, 100, 10)
				c.same("A", last)
			}
			c.loseQuorum(survivor)
			survivor.config.Recover = "lost-two"
			survivor.restart()
			if got := write(t, c.leader(), "A", 3, 100, 10); got != last+100 {
				t.Fatalf("last seq %d, want %d: something is lost or twice", got, last+100)
			}
			c.enlist("m3")
			c.enlist("m4")
			last = write(t, c.leader(), "A", 4, 100, 10)
			c.same("A", last)
			st := status(t, survivor)
			if st.Timeline != 1 || st.Recovery.GetToken() != "lost-two" || len(st.Recovery.Abandoned) != 2 || len(st.Members) != 3 {
				t.Errorf("%v", st)
			}
			// The same token does nothing at later starts.
			survivor.stop()
			survivor.restart()
			last = write(t, c.leader(), "A", 5, 100, 10)
			c.same("A", last)
			if st := status(t, c.leader()); st.Timeline != 1 || len(st.Members) != 3 {
				t.Errorf("%v", st)
			}
		})
	}
}

// Abandoned members come back with their data and a quorum of their own. Each of them
// ends as soon as it reaches the survivor. The records of the recovered shard do not
// change. A client that knows the recovered shard accepts none of them as its leader.
func TestAbandonedMembersComeBack(t *testing.T) {
	c := newCluster(t, 3, nil)
	last := write(t, c.leader(), "A", 1, 200, 50)
	c.same("A", last)
	survivor, old := c.members[0], c.members[1:]
	addresses := &client.Map{Cluster: clusterName, Shards: []client.Shard{{Name: shardName, Instruments: []string{"A", "B", "C"}}}}
	for _, m := range c.members {
		addresses.Shards[0].Members = append(addresses.Shards[0].Members, client.Member{ID: m.id, Address: m.address})
	}
	cl, err := client.New(addresses, client.Options{AttemptTimeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	c.loseQuorum(survivor)
	survivor.config.Recover = "t"
	survivor.restart()
	last = write(t, c.leader(), "A", 2, 100, 10)
	if st, err := cl.Leader(testContext(t), shardName); err != nil || st.Id != survivor.id || st.Timeline != 1 {
		t.Fatalf("%v, %v", st, err)
	}

	survivor.stop() // so that the others elect a leader first
	for _, m := range old {
		if err := os.Rename(m.dir+".away", m.dir); err != nil {
			t.Fatal(err)
		}
		m.restart()
	}
	var pretender *member
	eventually(t, "the abandoned members have a leader of their own", func() bool {
		for _, m := range old {
			if m.leads() {
				pretender = m
				return true
			}
		}
		return false
	})
	ctx := testContext(t)
	_, err = pretender.ingest().OpenStream(client.WithTimeline(ctx, 1), &storagepb.OpenStreamRequest{Instrument: "A", Epoch: 9 << 32})
	wantRefusal(t, err, rpcerr.ErrAbandoned)
	found := make(chan string, 1)
	go func() {
		st, err := cl.OpenStream(testContext(t), record.MustSymbol("A"), 9<<32)
		if err != nil || st.LastSeq != last {
			found <- "the client opened " + errText(err)
			return
		}
		found <- ""
	}()
	survivor.restart()
	var ended sync.WaitGroup
	for _, m := range old {
		ended.Go(func() {
			select {
			case err := <-m.fatal:
				if !strings.Contains(err.Error(), "recovered from a lost quorum without member "+m.id) {
					t.Error(err)
				}
				m.stop() // as the end of its process does
			case <-time.After(testTimeout):
				t.Errorf("%s goes on", m.id)
			}
		})
	}
	ended.Wait()
	if what := <-found; what != "" {
		t.Error(what)
	}
	// An abandoned member with its old data can not join the shard again either.
	back := old[0]
	back.fatal = make(chan error, 1)
	back.config.OnFatal = func(err error) { back.fatal <- err }
	for len(back.fatal) > 0 {
		<-back.fatal
	}
	survivor.stop() // otherwise the member ends before it serves
	back.restart()
	survivor.restart()
	leader := c.leader()
	if _, err := leader.admin().AddLearner(testContext(t), &storagepb.AddLearnerRequest{Id: back.id, Address: back.address}); err != nil {
		t.Fatal(err)
	}
	if err := <-back.fatal; !strings.Contains(err.Error(), "join under another id") {
		t.Error(err)
	}
	if got := write(t, leader, "A", 10<<16, 10, 10); got != last+10 {
		t.Errorf("last seq %d, want %d", got, last+10)
	}
	got, err := scan(t, leader, &storagepb.ScanRequest{Instrument: "A"})
	if err != nil || !bytes.Equal(got, record.SliceBytes(records("A", 1, int(last)+10))) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

func errText(err error) string {
	if err == nil {
		return "another stream"
	}
	return err.Error()
}

// No member is recovered while the others can elect a leader, alone or with it.
func TestNoRecoveryWhileThereIsAQuorum(t *testing.T) {
	c := newCluster(t, 3, patient)
	last := write(t, c.leader(), "A", 1, 100, 50)
	c.same("A", last)
	m := c.followers()[0]
	m.stop()
	m.config.Recover = "mistake"
	if err := m.start(nil); !errors.Is(err, replica.ErrNoRecovery) || !strings.Contains(err.Error(), "has a quorum") {
		t.Fatalf("%v", err)
	}
	other := c.followers()[0]
	c.leader().stop() // one of three answers, and this member would be the second
	if err := m.start(nil); !errors.Is(err, replica.ErrNoRecovery) || !strings.Contains(err.Error(), other.id+" answer") {
		t.Fatalf("%v", err)
	}
	m.config.Recover = ""
	m.restart()
	if got := write(t, c.leader(), "A", 2, 10, 10); got != last+10 {
		t.Errorf("last seq %d", got)
	}
}
