package exchange

import (
	"errors"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// fullJournal returns an exchange whose journal is full because s2 is down, and a resting order.
func fullJournal(t *testing.T) (x *Exchange, placed uint64, up func()) {
	t.Helper()
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.JournalBytes, config.CheckpointEvery = recorder.JournalBytesMin, -1
	x = open(t, config)
	fund(t, x)
	placed = restingID(t, x)
	drained(t, x)
	up = down(t, storage, "s2")
	passing := core.NewOrder{Instrument: symbols[1], Account: 2, Side: record.Buy, Offset: record.Open, TimeInForce: record.IOC, Price: lowest(x, symbols[1]), Volume: 1}
	for journalState(t, x).Bytes < recorder.JournalBytesMin {
		for range 2000 {
			x.Router().Submit(&passing)
		}
		if err := x.WaitDurable(bounded(t), x.Published()); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "orders are refused", func() bool {
		refused, _ := errors.AsType[*risk.Error](resting(bounded(t), x, symbols[0]))
		return refused != nil && refused.Reason == risk.BacklogFull && x.Succession().JournalUse().State.Bytes >= recorder.JournalBytesMin
	})
	if start := journalState(t, x).Start; start != 0 {
		t.Fatalf("trimmed up to %d, which the absent shard needs", start)
	}
	return x, placed, up
}

func TestAFullJournalRefusesOrdersButNotCancels(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	x, placed, up := fullJournal(t)
	res := x.Router().Cancel(&core.CancelOrder{Instrument: symbols[0], Account: 1, OrderID: placed})
	if err := x.WaitDurable(bounded(t), res.GlobalSeq); err != nil || res.Reason != risk.OK {
		t.Fatalf("a cancel: %v, %v", res.Reason, err)
	}
	up()
	until(t, "orders are accepted", func() bool { return resting(bounded(t), x, symbols[0]) == nil })
	want := closeDrained(t, x)
	mustEqual(t, "the state from shards and trimmed journal", want, state(t, open(t, testConfig(t, x.config.Shards))))
}

func TestAFullJournalDropsWhatTheLakeHas(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	x, _, up := fullJournal(t)
	exported := x.Durable() / 3
	snapshot, _ := x.router.Snapshot()
	if err := errors.Join(x.WaitDurable(bounded(t), snapshot.GlobalSeq), x.saveCheckpoint(snapshot), x.Client().NoteExported(bounded(t), exported)); err != nil {
		t.Fatal(err)
	}
	until(t, "orders are accepted", func() bool { return resting(bounded(t), x, symbols[0]) == nil })
	if start := journalState(t, x).Start; start == 0 || start > exported {
		t.Errorf("trimmed up to %d, and the lake has %d", start, exported)
	}
	up()
	until(t, "the shard is said to lack records", func() bool { return x.Stats().Senders[1].State == subscriber.StateMissing })
	if err := x.Stats().Senders[1].LastError; !strings.Contains(err.Error(), "restore the shard from the lake") {
		t.Error(err)
	}
	if err := x.Client().Get(bounded(t), symbols[1], client.ByID{Account: 1}, client.Replica{}, func([]record.Record) error { return nil }); err == nil {
		t.Error("a read of that shard is silently incomplete")
	}
	if err := resting(bounded(t), x, symbols[1]); err != nil {
		t.Error(err)
	}
	closeAtOnce(x)
}
