package subscriber

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// The test binary stands in for a storage node.
func TestMain(m *testing.M) { testcluster.Main(m) }

// venue is a rig with a grant, a tracker and a Process.
type venue struct {
	*rig
	tracker *Tracker
	*running
}

var ownName, otherName = lineage.New(0xa1, 0), lineage.New(0xb2, 0)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startNodes(t *testing.T) *localcluster.Cluster {
	t.Helper()
	t.Parallel()
	o := localcluster.Options{Args: []string{"--heartbeat-timeout=200ms"}}
	for _, s := range testMap().Shards {
		o.Shards = append(o.Shards, localcluster.Shard{Name: s.Name, Instruments: s.Instruments, Replicas: 1})
	}
	return testcluster.StartWith(t, o).Cluster
}

func newVenue(t *testing.T, nodes *localcluster.Cluster, name lineage.Name) *venue {
	v := &venue{rig: rigOn(t, nodes)}
	v.options = Options{AckTimeout: time.Second, RetryMax: 100 * time.Millisecond}
	v.tracker = v.follow(func(err error) { t.Errorf("delivery has stopped: %v", err) })
	v.regrant(name, Known{})
	return v
}

func (v *venue) regrant(name lineage.Name, known Known) {
	v.name = name
	must(v.rig.t, NewGrant(testMap(), v.writer.OpenCount(), 1, name, known).Write(v.dir))
}

func (v *venue) deliver() *venue {
	v.running = v.carry()
	return v
}

// trade publishes transactions, and waits until both shards have them.
func (v *venue) trade(transactions int) {
	v.rig.t.Helper()
	for range transactions {
		v.publish("A", "C")
	}
	for shard := range 2 {
		v.await(shard, func(s Stats) bool {
			return s.State == StateRunning && s.Cursor == v.writer.Published() && s.Batches > 0 || transactions == 0 && s.State == StateRunning
		})
	}
}

func (v *venue) await(shard int, holds func(Stats) bool) Stats {
	v.rig.t.Helper()
	var all []Stats
	if !wait.Holds(20*time.Second, func() bool { all = v.p.Senders(); return all != nil && holds(all[shard]) }) {
		v.rig.t.Fatalf("sender %d: %+v", shard, all)
	}
	return all[shard]
}

// swap restarts a shard on another volume, "" for an empty one, and returns the old volume.
func (v *venue) swap(shard, volume string) string {
	t := v.rig.t
	data, aside := v.nodes.Of(shard)[0].DataDir, filepath.Join(t.TempDir(), "volume")
	v.nodes.KillShard(shard)
	if must(t, os.Rename(data, aside)); volume != "" {
		must(t, os.Rename(volume, data))
	}
	must(t, v.nodes.StartShard(t.Context(), shard))
	return aside
}

// holds returns what any write to a shard would change.
func (v *venue) holds(shard string) (name lineage.Name, rest string) {
	d, err := v.dial().Deliver(client.Proving(bounded(v.rig.t)), shard)
	must(v.rig.t, err)
	return d.Position.GetIdentity().Name(), fmt.Sprintf("epoch %#x, %x", d.Position.Epoch, d.Position.LastRecords)
}

func (v *venue) journal() *journal.State {
	state, err := v.dial().Journal(bounded(v.rig.t))
	must(v.rig.t, err)
	return state
}

func (v *venue) mustHoldAll() {
	t := v.rig.t
	t.Helper()
	v.compare()
	for _, shard := range []string{"s1", "s2"} {
		if name, _ := v.holds(shard); name != v.name {
			t.Errorf("shard %s is named %q", shard, name)
		}
	}
}

// leftover leaves the nodes empty. It returns a volume of an earlier installation, and what that holds.
func leftover(t *testing.T, nodes *localcluster.Cluster, name lineage.Name, shard string, transactions int) (volume, holds string) {
	v := newVenue(t, nodes, name).deliver()
	v.trade(transactions)
	must(t, v.stop())
	_, holds = v.holds(shard)
	return map[string]string{"s1": v.swap("s1", ""), "s2": v.swap("s2", "")}[shard], holds
}

func isForeign(s Stats) bool {
	return s.State == StateForeign && errors.Is(s.LastError, lineage.ErrForeign)
}

func TestAForeignShardCostsWhatADeadOneCosts(t *testing.T) {
	long.Scenario(t)
	for name, c := range map[string]struct {
		own, other   lineage.Name
		shard        int
		transactions int
	}{
		"named":                  {ownName, otherName, 1, 50},
		"unnamed and shorter":    {ownName, "", 1, 5},
		"unnamed and longer":     {ownName, "", 1, 50},
		"both unnamed":           {"", "", 1, 50},
		"the journal's":          {ownName, otherName, 0, 50},
		"the journal's, unnamed": {ownName, "", 0, 50},
	} {
		t.Run(name, func(t *testing.T) {
			nodes, shard := startNodes(t), testMap().Shards[c.shard].Name
			volume, before := leftover(t, nodes, c.other, shard, c.transactions)
			v := newVenue(t, nodes, c.own).deliver()
			v.trade(20)
			origin, right := v.journal().Origin, v.swap(shard, volume)
			v.publish("A", "C")
			if text := v.await(c.shard, isForeign).LastError.Error(); !strings.Contains(text, c.own.ID()) || !strings.Contains(text, c.other.ID()) || strings.Contains(text, "accept-loss") {
				t.Errorf("it says: %s", text)
			}
			if v.publish("A", "C"); c.shard > 0 {
				v.mustDrain(v.tracker)
			}
			if name, after := v.holds(shard); name != c.other || after != before || !v.journal().IsOpen() {
				t.Errorf("the foreign shard or the journal was changed: %q, %s, %v", name, after, v.journal())
			}
			v.swap(shard, right)
			v.trade(1)
			if v.mustHoldAll(); v.journal().Origin != origin {
				t.Error("the journal was sealed")
			}
		})
	}
}

// The stranger's stream is as long as this venue's, but ends after the journal.
func TestEqualSeqsDoNotVouchForALaterRecord(t *testing.T) {
	long.Scenario(t)
	nodes := startNodes(t)
	volume, _ := leftover(t, nodes, "", "s2", 3)
	v := newVenue(t, nodes, ownName).deliver()
	v.publish("C", "C")
	v.trade(1)
	v.swap("s2", volume)
	if v.await(1, isForeign); !v.journal().IsOpen() {
		t.Error("the journal was sealed")
	}
}

func TestARepairWaitsForAForeignShard(t *testing.T) {
	long.Scenario(t)
	nodes := startNodes(t)
	volume, before := leftover(t, nodes, "", "s2", 50)
	v := newVenue(t, nodes, ownName).deliver()
	v.trade(20)
	must(t, v.stop())
	right := v.swap("s2", volume)
	v.swap("s1", "")
	v.deliver().await(1, isForeign)
	if name, after := v.holds("s2"); name != "" || after != before || v.journal().Epoch != 0 {
		t.Errorf("something was written: %q, %s, %v", name, after, v.journal())
	}
	v.swap("s2", right)
	v.trade(0)
	v.trade(1)
	v.mustHoldAll()
}

func TestARepairShowsAForeignJournal(t *testing.T) {
	long.Scenario(t)
	nodes := startNodes(t)
	volume, _ := leftover(t, nodes, otherName, "s1", 5)
	v := newVenue(t, nodes, ownName).deliver()
	for range 8 { // files of the outbox
		v.trade(128)
	}
	right := v.swap("s1", "")
	v.await(0, func(s Stats) bool { return s.State == StateMissing })
	v.swap("s1", volume)
	if v.await(0, isForeign); v.p.Senders()[1].State == StateForeign {
		t.Error("the other shard is called foreign too")
	}
	v.swap("s1", right)
	v.trade(1)
	v.mustHoldAll()
}

// The first volume has seen more writers than the one that a repair has filled.
func TestAJournalMayReturnAfterARepair(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, startNodes(t), ownName).deliver()
	v.trade(5)
	must(t, v.stop())
	v.deliver().trade(5)
	first := v.swap("s1", "")
	v.trade(5)
	v.trade(5) // through the new journal
	v.swap("s1", first)
	v.trade(5)
	v.mustHoldAll()
}

// The shard's last records have left the journal, so only a checkpoint can vouch for it.
func TestAnEmptyOverlapIsNoEvidence(t *testing.T) {
	v := newVenue(t, startNodes(t), "").deliver()
	v.trade(5)
	for range 3 {
		v.publish("A")
		v.mustDrain(v.tracker)
	}
	v.await(0, func(s Stats) bool { return s.Cursor == 13 })
	must(t, v.stop())
	c := v.dial()
	if state, err := c.TrimJournal(bounded(t), &storagepb.JournalTrimRequest{Through: 12}); err != nil || state.Start < 10 {
		t.Fatal(state, err)
	}
	name := lineage.New(0xa1, 13) // as a migration names it
	must(t, c.NameShard(bounded(t), "s1", &storagepb.NameRequest{History: string(name), Level: uint32(feature.Named)}))
	v.regrant(name, Known{})
	v.deliver().await(1, isForeign)
	v.regrant(name, Known{GlobalSeq: 13, LastSeqs: map[string]uint64{"A": 8, "C": 5}})
	v.trade(0)
	v.mustHoldAll()
}

func TestSendersNameTheirShards(t *testing.T) {
	v := newVenue(t, startNodes(t), "").deliver()
	v.trade(5)
	must(t, v.dial().NameShard(bounded(t), "s1", &storagepb.NameRequest{History: string(ownName), Level: uint32(feature.Named), AllNamed: true}))
	before := v.p.current.Load()
	v.regrant(ownName, Known{})
	v.until("delivery does not restart", func() bool { return v.p.current.Load() != before })
	v.trade(5)
	v.mustHoldAll()
	v.swap("s2", "")
	v.trade(5)
	v.mustHoldAll()
}

// A restore can bring the records only if the retries do not fence it.
func TestARepairWaitsForMissingRecords(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, startNodes(t), ownName).deliver()
	for range 8 { // files of the outbox
		v.trade(128)
	}
	right := v.swap("s1", "")
	if err := v.await(0, func(s Stats) bool { return s.State == StateMissing }).LastError; !strings.Contains(err.Error(), "restore --shard s1") {
		t.Errorf("it says: %v", err)
	}
	if _, holds := v.holds("s1"); holds != "epoch 0x0, " {
		t.Errorf("the empty shard was written to: %s", holds)
	}
	v.swap("s1", right)
	v.trade(1)
	v.mustHoldAll()
}

func TestARestartDuringARepairSupersedesNobody(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, startNodes(t), ownName)
	for range 3 { // each has a higher epoch
		v.deliver().trade(2)
		must(t, v.stop())
	}
	first := v.swap("s1", "")
	v.deliver().publish("A", "C")
	v.mustDrain(v.tracker)
	v.trade(5) // through the new journal
	v.swap("s1", first)
	v.trade(5)
	v.mustHoldAll()
}
