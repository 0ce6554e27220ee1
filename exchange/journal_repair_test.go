package exchange

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// copyShard copies the data of a shard's first member. The result stops the shard, and puts the copy back.
func copyShard(t *testing.T, storage *localcluster.Cluster, shard string) (putBack func() (up func())) {
	t.Helper()
	data, backup := storage.Of(shard)[0].DataDir, t.TempDir()
	up := down(t, storage, shard)
	if err := copyFiles(backup, data); err != nil {
		t.Fatal(err)
	}
	up()
	return func() func() {
		up := down(t, storage, shard)
		if err := errors.Join(os.RemoveAll(data), copyFiles(data, backup)); err != nil {
			t.Fatal(err)
		}
		return up
	}
}

// startRecoverable starts shards of which s1 can lose its quorum. Both its members have every acknowledged record.
func startRecoverable(t *testing.T) *localcluster.Cluster {
	t.Helper()
	shards := testShards(1)
	shards[0].Replicas = 3
	storage := startShards(t, shards)
	third := storage.Of("s1")[2].ID
	c, err := client.New(storage.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	until(t, "the third member has left", func() bool {
		_, _ = c.TransferLeadership(bounded(t), "s1", storage.Of("s1")[0].ID) // it may lead already
		_, err := c.Remove(bounded(t), "s1", third, 0)
		return err == nil
	})
	return storage
}

// The lost records were all of the journal's own shard, so they leave no gap. Another shard's position reveals them.
func TestALostEndOfTheJournalIsNoticed(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	drained(t, x)
	putBack := copyShard(t, storage, "s1")
	restingID(t, x)
	closeDrained(t, x)
	putBack()()
	y, err := Open(bounded(t), testConfig(t, storage.Map()))
	if err == nil { // the other shard was too slow for the start, and tells its sender
		defer y.Close()
		until(t, "the exchange stops", func() bool { return y.Err() != nil })
		err = y.Err()
	}
	if !errors.Is(err, recorder.ErrDiverged) || !strings.Contains(err.Error(), "--accept-loss") {
		t.Errorf("got %v", err)
	}
}

// Whichever way the journal loses its end, with another shard ahead of it, the outbox repairs it.
func TestTheOutboxRepairsTheJournal(t *testing.T) {
	long.Scenario(t)
	for _, how := range []string{"wiped", "old copy", "lost quorum"} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprint(how, ", restart ", restarts), func(t *testing.T) {
				t.Parallel()
				var storage *localcluster.Cluster
				if how == "lost quorum" {
					storage = startRecoverable(t)
				} else {
					storage = startStorage(t, 1)
				}
				config := testConfig(t, storage.Map())
				x := open(t, config)
				fund(t, x)
				tradeDurably(t, x, 50)
				putBack := copyShard(t, storage, "s1")
				tradeDurably(t, x, 50)
				drained(t, x)
				before := x.Published()
				if restarts {
					closeDrained(t, x)
				}
				switch how {
				case "wiped":
					wipe(t, storage, "s1")
				case "old copy":
					putBack()()
				default:
					putBack()
					loseQuorum(t, storage, storage.Of("s1")[0].ID)
				}
				if restarts {
					x = open(t, config)
				}
				tradeDurably(t, x, 50)
				until(t, "the journal begins again", func() bool { s := journalState(t, x); return s.IsOpen() && s.Start >= before })
				tradeDurably(t, x, 50)
				awaitReplica(t, x.Client(), 0, state(t, x))
			})
		}
	}
}

// Journal and outbox have both lost records that a shard has. Only a person can give those up.
func TestOnlyAPersonVoidsFinalRecords(t *testing.T) {
	long.Scenario(t)
	storage := startRecoverable(t)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	tradeDurably(t, x, 50)
	kept, putBack := x.Published(), copyShard(t, storage, "s1")
	tradeDurably(t, x, 100)
	for range 100 { // s2's position passes all that will be left
		restingID(t, x)
	}
	closeDrained(t, x)
	putBack()
	loseQuorum(t, storage, storage.Of("s1")[0].ID)
	config := testConfig(t, storage.Map())
	if _, err := follow(t, config).TakeOver(bounded(t), config); !errors.Is(err, recorder.ErrDiverged) {
		t.Fatalf("a takeover: %v", err)
	}
	config = testConfig(t, storage.Map())
	mustRefuse(t, config, recorder.ErrDiverged, "--accept-loss")
	config.AcceptLoss = true
	y := open(t, config)
	if cut := y.Recovery().Cut; cut == nil || cut.From < kept {
		t.Fatalf("the journal had the records up to %d, cut %+v", kept, cut)
	}
	until(t, "the journal begins again", func() bool { return journalState(t, y).IsOpen() })
	tradeDurably(t, y, 100)
	want := closeDrained(t, y)
	z := open(t, testConfig(t, storage.Map()))
	mustEqual(t, "the state from storage", want, state(t, z))
	awaitReplica(t, z.Client(), 0, want)
}

// A sealed journal still has what an absent shard lacks.
func TestASealedJournalIsSalvaged(t *testing.T) {
	long.Scenario(t)
	storage := startRecoverable(t)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	up := down(t, storage, "s2")
	tradeDurably(t, x, 100)
	want := state(t, x)
	closeAtOnce(x)
	loseQuorum(t, storage, storage.Of("s1")[0].ID)
	up()
	y := open(t, testConfig(t, storage.Map()))
	mustEqual(t, "the state without the outbox", want, state(t, y))
	until(t, "the journal begins again", func() bool { s := journalState(t, y); return s.IsOpen() && s.Start == want.GlobalSeq })
}

// A takeover opens only the journal. If that is forgotten, the accounts' stream still names the exchange before.
func TestASealedJournalRenewsNoLease(t *testing.T) {
	long.Scenario(t)
	storage := startRecoverable(t)
	x := open(t, external(testConfig(t, storage.Map()))) // no subscriber repairs the journal
	defer closeAtOnce(x)
	if err := x.Writes(bounded(t)); err != nil {
		t.Fatal(err)
	}
	loseQuorum(t, storage, storage.Of("s1")[0].ID)
	if sealed, err := journalState(t, x).IsSealed(), x.Writes(bounded(t)); !sealed || !errors.Is(err, recorder.ErrShards) {
		t.Errorf("sealed %t, %v", sealed, err)
	}
}
