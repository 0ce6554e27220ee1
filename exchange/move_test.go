package exchange

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func connectTo(t *testing.T, m *client.Map) *client.Client {
	t.Helper()
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// moveUntil repeats the steps of a move until it has come far enough.
func moveUntil(t *testing.T, c *client.Client, r move.Request, enough func(move.Progress) bool) {
	t.Helper()
	until(t, fmt.Sprintf("the move %+v gets there", r), func() bool {
		p, err := move.Step(bounded(t), c, r)
		if err != nil {
			t.Fatal(err)
		}
		return enough(p)
	})
}

func isDone(p move.Progress) bool { return p.Phase == move.Done }

// allIn returns a map of some shards, in which the first has all streams.
func allIn(m *client.Map, shards ...string) *client.Map {
	out := &client.Map{Cluster: m.Cluster}
	for _, name := range shards {
		out.Shards = append(out.Shards, client.Shard{Name: name, Members: m.Shard(name).Members})
	}
	out.Shards[0].Instruments = []string{"IC2501", "IF2501", "IH2501", record.AccountStream}
	return out
}

// Everything moves to a shard that no running program's map has. The others are deleted.
func TestShardsAreDrainedUnderDurableOrders(t *testing.T) {
	long.Scenario(t)
	storage := startShards(t, append(testShards(1), localcluster.Shard{Name: "s3", Replicas: 1}))
	admin, old, last := connectTo(t, storage.Map()), storage.Map(), allIn(storage.Map(), "s3")
	old.Shards = old.Shards[:2]
	active, passive := testConfig(t, old), testConfig(t, old)
	x := open(t, active)
	fund(t, x)
	standby, reader := follow(t, passive), connectTo(t, old)
	var tailed atomic.Uint64 // Tail checks the seqs
	go reader.Tail(t.Context(), symbols[1], 1, client.Replica{}, func(rs []record.Record) error {
		tailed.Add(uint64(len(rs)))
		return nil
	})
	drained(t, x)
	if why, err := move.Deletable(bounded(t), admin, "s2"); err != nil || !strings.Contains(why, "IC2501, IH2501") {
		t.Errorf("a shard with records: %q, %v", why, err)
	}
	readers := []*client.Client{connectTo(t, old), connectTo(t, allIn(storage.Map(), "s3", "s1", "s2"))}
	for _, r := range []move.Request{
		{From: "s1", To: "s2", Streams: []string{record.AccountStream}}, {From: "s2", To: "s3", All: true},
		{From: "s3", To: "s1", Streams: []string{"IC2501", record.AccountStream}}, {From: "s1", To: "s3", All: true},
	} {
		moveUntil(t, admin, r, func(p move.Progress) bool {
			tradeDurably(t, x, 20)
			for _, c := range readers {
				mustCount(t, c, x.Published())
			}
			return isDone(p)
		})
	}
	for _, shard := range []string{"s1", "s2"} {
		if why, err := move.Deletable(bounded(t), admin, shard); why != "" || err != nil {
			t.Fatalf("%q, %v", why, err)
		}
	}
	seq, err := admin.LastSeq(bounded(t), symbols[1], client.Replica{})
	until(t, "the tail has followed", func() bool { return err == nil && tailed.Load() == seq })
	storage.KillShard("s1")
	for _, c := range []*client.Client{x.Client(), standby.client} {
		until(t, "the deleted shards leave the map", func() bool { return len(c.Adopt(bounded(t), last).Shards) == 0 })
	}
	storage.KillShard("s2")
	until(t, "one sender is left", func() bool { return len(x.Stats().Senders) == 1 })
	tradeDurably(t, x, 20)
	if through := (&succession.Keeper{Writer: x.Succession()}).ShardsThrough(bounded(t), journalState(t, x)); through == 0 {
		t.Error("a deleted shard holds the journal")
	}
	want := closeDrained(t, x)
	active.Shards, passive.Shards = last, last
	x = open(t, active)
	mustEqual(t, "the state after a restart", want, state(t, x))
	tradeDurably(t, x, 20)
	until(t, "no cursor holds the outbox", func() bool { return x.Stats().Outbox.OldestCursor.GlobalSeq == x.Published() })
	want = closeDrained(t, x)
	y, err := standby.TakeOver(bounded(t), passive)
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "the state after a takeover", want, state(t, y))
	tradeDurably(t, y, 20)
	mustRebuild(t, last, closeDrained(t, y))
}

// mustCount checks that a client finds each stream once, and each durable record.
func mustCount(t *testing.T, c *client.Client, want uint64) {
	t.Helper()
	ends, err := history.Of(c).ReadEnds(bounded(t), nil)
	var records uint64
	for sym := range ends {
		err = errors.Join(err, c.Scan(bounded(t), sym, client.Range{}, client.Replica{}, func(rs []record.Record) error {
			records += uint64(len(rs))
			return nil
		}))
	}
	if err != nil || records != want {
		t.Fatalf("%d of %d records in %d streams: %v", records, want, len(ends), err)
	}
}

// The fence of a takeover in the middle of a move goes along with the journal.
func TestRestartAndTakeoverDuringAMove(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	admin, active, passive := connectTo(t, storage.Map()), testConfig(t, storage.Map()), testConfig(t, allIn(storage.Map(), "s2", "s1"))
	x := open(t, active)
	fund(t, x)
	tradeDurably(t, x, 500)
	drained(t, x)
	r := move.Request{From: "s1", To: "s2", Streams: []string{record.AccountStream}, BytesPerSecond: record.Size}
	moveUntil(t, admin, r, func(p move.Progress) bool { return p.Copied > 0 })
	want := closeDrained(t, x)
	x = open(t, active)
	mustEqual(t, "the state after a restart", want, state(t, x))
	tradeDurably(t, x, 20)
	fenced := journalState(t, x).Epoch
	y, err := follow(t, passive).TakeOver(bounded(t), passive)
	if err != nil {
		t.Fatal(err)
	}
	closeDrained(t, y)
	before, err := admin.Journal(bounded(t))
	r.BytesPerSecond = 0
	moveUntil(t, admin, r, isDone)
	if after, _ := admin.Journal(bounded(t)); err != nil || !after.IsOpen() || after.Epoch != before.Epoch || after.Chain != before.Chain || after.Epoch <= fenced {
		t.Errorf("the journal was %v, and is %v: %v", before, after, err)
	}
	if err := resting(bounded(t), x, symbols[0]); err == nil {
		t.Error("the fenced exchange answers a durable order")
	}
	closeAtOnce(x)
	y = open(t, passive)
	tradeDurably(t, y, 20)
	mustRebuild(t, storage.Map(), closeDrained(t, y))
}

// The source has another timeline than the target. No exchange runs meanwhile, and the next one has a separate subscriber.
func TestAMovedJournalStaysOpenAndIsRepaired(t *testing.T) {
	long.Scenario(t)
	storage := startRecoverable(t)
	admin, config := connectTo(t, storage.Map()), testConfig(t, storage.Map())
	loseQuorum(t, storage, storage.Of("s1")[0].ID)
	x := open(t, config)
	fund(t, x)
	tradeDurably(t, x, 50)
	closeDrained(t, x)
	moveUntil(t, admin, move.Request{From: "s1", To: "s2", Streams: []string{record.AccountStream}}, isDone)
	if journal, err := admin.Journal(bounded(t)); !journal.IsOpen() || journal.Timeline != 0 {
		t.Fatalf("the journal is %v, %v", journal, err)
	}
	carry(t, config)
	x = open(t, external(config))
	moveUntil(t, admin, move.Request{From: "s2", To: "s1", Streams: []string{"IC2501"}}, func(p move.Progress) bool {
		tradeDurably(t, x, 10)
		return isDone(p)
	})
	putBack := copyShard(t, storage, "s2")
	tradeDurably(t, x, 50)
	drained(t, x)
	before := x.Published()
	putBack()()
	tradeDurably(t, x, 50)
	until(t, "the journal begins again", func() bool { s := journalState(t, x); return s.IsOpen() && s.Start >= before })
	mustCount(t, admin, closeDrained(t, x).GlobalSeq)
}

// A start with an older map learns of a move's target while it runs.
func TestWithAJournalAShardMayAppearDuringAStart(t *testing.T) {
	long.Scenario(t)
	whole := startStorage(t, 1).Map()
	traded(t, testConfig(t, whole), 1)
	config := testConfig(t, &client.Map{Cluster: whole.Cluster, Shards: whole.Shards[:1:1]})
	config.Instruments.Instruments = config.Instruments.Instruments[:1]
	if err := config.complete(); err != nil {
		t.Fatal(err)
	}
	x, err := start(t.Context(), config, connectTo(t, whole), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	tradeDurably(t, x, 50)
	mustRebuild(t, whole, closeDrained(t, x))
}

// The new shard must not wait for the next regular checkpoint and trim, or what moves there could not be read.
func TestAShardThatJoinsAYoungJournalBecomesComplete(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	config := testConfig(t, startStorage(t, 1).Map())
	config.CheckpointEvery = time.Hour
	x := withYoungJournal(t, config)
	x.Client().Extend(startShards(t, []localcluster.Shard{{Name: "s3", Replicas: 1}}).Map())
	until(t, "the new shard is complete", func() bool {
		at, _ := x.Client().Position(bounded(t), "s3")
		return at.GetCompleteThrough() == x.Published()
	})
}
