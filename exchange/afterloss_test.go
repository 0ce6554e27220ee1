package exchange

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// restingID submits an order that rests, and returns its id.
func restingID(t *testing.T, x *Exchange) uint64 {
	t.Helper()
	r := x.Router().Submit(&core.NewOrder{Instrument: symbols[0], Account: 1, Side: record.Buy, Offset: record.Open, Price: lowest(x, symbols[0]), Volume: 1})
	if r.Status != core.Resting {
		t.Fatalf("%+v", r)
	}
	return r.OrderID
}

// The start after a loss begins a new range of ids. That holds for later starts too, even if no id of it was used.
func TestIDsOfLostOrdersStayUnused(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	offline := func(c Config) Config {
		c.Shards, c.OfflineAfter, c.CloseWait = noStorage(), 50*time.Millisecond, time.Millisecond
		return c
	}
	before := copyOf(t, config)
	lost := restingID(t, open(t, offline(config)))
	closeDrained(t, open(t, before))
	if id := restingID(t, open(t, offline(before))); id <= lost {
		t.Errorf("order %d comes after order %d, which was answered and lost", id, lost)
	}
}

// An exchange that takes itself for superseded gives up its outbox, which may hold the only copy of records.
func TestNobodyHasTakenOver(t *testing.T) {
	long.Scenario(t)
	notSucceeded := func(t *testing.T, config Config) {
		t.Helper()
		if yes, err := recorder.Succeeded(t.Context(), config.Config); yes || err != nil {
			t.Errorf("succeeded: %t, %v", yes, err)
		}
	}
	t.Run("a shard was restored", func(t *testing.T) {
		config := testConfig(t, startStorage(t, 1).Map())
		traded(t, config, 1)
		own, err := recorder.LastIncarnation(config.Config)
		config.Shards = startStorage(t, 1).Map()
		c, err2 := client.New(config.Shards, client.Options{})
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.OpenStream(bounded(t), symbols[0], subscriber.RestoreEpoch(own)); err != nil {
			t.Fatal(err)
		}
		notSucceeded(t, config)
	})
	t.Run("it started without the shards", func(t *testing.T) {
		storage := startStorage(t, 1)
		config := testConfig(t, storage.Map())
		traded(t, config, 1)
		up := down(t, storage, storage.Map().Shards[0].Name)
		config.OfflineAfter = 50 * time.Millisecond
		x := open(t, config)
		up()
		restingID(t, x)
		closeDrained(t, x)
		notSucceeded(t, config)
	})
}

// Shards that are restored to an earlier state need no history cut. What the exchange remembers of later states must go
// all the same, or its next ordinary start would find records missing.
func TestAnAcceptedLossIsForgotten(t *testing.T) {
	long.Scenario(t)
	config := testConfig(t, startStorage(t, 1).Map())
	traded(t, config, 1)
	traded(t, config, 2)
	if err := os.RemoveAll(config.OutboxDir); err != nil {
		t.Fatal(err)
	}
	config.Shards, config.AcceptLoss = startStorage(t, 1).Map(), true
	x := open(t, config)
	if known, err := statefile.Load(config.OutboxDir, config.Shards.Cluster); err != nil || known.GlobalSeq > x.Published() {
		t.Errorf("the state file: %+v, %v", known, err)
	}
	want := closeDrained(t, x)
	config.AcceptLoss = false
	mustEqual(t, "the next start", want, state(t, open(t, config)))
}

// A standby has applied records that are then lost. The next exchange gives their numbers to others, and the standby must
// not go on from its own as if nothing had happened.
func TestAStandbySplicesNoHistories(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	passive.CheckpointEvery = time.Millisecond
	rest := func(orders int) core.State {
		x := open(t, active)
		for range orders {
			restingID(t, x)
		}
		return closeDrained(t, x)
	}
	traded(t, active, 1)
	data, backup := storage.Of("s1")[0].DataDir, t.TempDir()
	up := down(t, storage, "s1")
	if err := copyFiles(backup, data); err != nil {
		t.Fatal(err)
	}
	up()
	s := follow(t, passive)
	defer s.Close()
	lost := rest(5)
	caughtUp(t, s, lost.GlobalSeq)
	await := func(what string, holds func() bool) {
		until(t, "the standby "+what, holds)
	}
	await("saves its state", func() bool { return s.Stats().Checkpoint.Newest == lost.GlobalSeq })
	up = down(t, storage, "s1")
	if err := errors.Join(os.RemoveAll(data), copyFiles(data, backup), os.RemoveAll(active.OutboxDir)); err != nil {
		t.Fatal(err)
	}
	up()
	await("notices the loss", func() bool { return s.mirror.Lag().Lost })

	active.AcceptLoss = true
	want := rest(10)
	await("fails", func() bool {
		select {
		case <-s.Failed():
			return true
		default:
			return false
		}
	})
	if !errors.Is(s.Err(), recorder.ErrDiverged) {
		t.Error(s.Err())
	}
	again := follow(t, passive)
	defer again.Close()
	mustEqual(t, "its next start", want, caughtUp(t, again, want.GlobalSeq))
}
