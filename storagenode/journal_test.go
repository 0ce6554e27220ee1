package storagenode_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/journal/journaltest"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// journalCluster returns three members with an open journal.
func journalCluster(t *testing.T) (*cluster, *client.Client, journal.Storage) {
	t.Helper()
	c := newCluster(t, 3, func(cfg *replica.Config) {
		patient(cfg)
		cfg.Instruments = symbols("A", "B", record.AccountStream)
	})
	shard := client.Shard{Name: shardName, Instruments: []string{"A", "B", record.AccountStream}}
	for _, m := range c.members {
		shard.Members = append(shard.Members, client.Member{ID: m.id, Address: m.address})
	}
	cl, err := client.New(&client.Map{Cluster: clusterName, Shards: []client.Shard{shard}}, client.Options{AttemptTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	j, err := journaltest.Begin(t.Context(), cl, 0, shardName)
	if err != nil {
		t.Fatal(err)
	}
	return c, cl, j.Storage
}

// writeJournal opens the journal anew, appends rs, and returns the journal's state.
func writeJournal(t *testing.T, s journal.Storage, rs []record.Record) *journal.State {
	t.Helper()
	must := func(state *journal.State, err error) *journal.State {
		if err != nil {
			t.Fatal(err)
		}
		return state
	}
	state := must(s.Open(t.Context(), &storagepb.JournalOpenRequest{Epoch: must(s.State(t.Context())).Epoch + 1}))
	link, err := s.Append(t.Context())
	must(nil, err)
	defer link.Close()
	for e := (frame.Encoder{Tip: frame.Tip{Seq: state.Seq, End: state.End, Origin: state.Origin}}); len(rs) > 0; {
		batch, n, err := e.Encode(state.Epoch, rs)
		must(nil, errors.Join(err, link.Send([][]byte{batch})))
		rs = rs[n:]
	}
	return must(s.State(t.Context()))
}

func transaction(name string, first uint64, n int) []record.Record {
	rs := records(name, first, n)
	rs[n-1].SetLast()
	return rs
}

func TestTheJournalShowsWholeTransactions(t *testing.T) {
	long.Scenario(t)
	c, cl, s := journalCluster(t)
	read := func(after uint64) (got []record.Record) {
		if _, err := cl.ReadJournal(t.Context(), client.JournalRange{After: after}, func(rs []record.Record) error { got = append(got, rs...); return nil }); err != nil {
			t.Fatal(err)
		}
		return got
	}
	want := slices.Concat(transaction("A", 1, 3), transaction("A", 4, 20_000), transaction("A", 20_004, 2))
	writeJournal(t, s, want[:3])
	if state := writeJournal(t, s, records("B", 4, 10_000)); state.End != 3 || len(read(0)) != 3 {
		t.Fatalf("an unfinished transaction shows: %v", state)
	}
	writeJournal(t, s, want[3:20_003])
	writeJournal(t, s, want[20_003:])
	if _, err := cl.TransferLeadership(t.Context(), shardName, c.followers()[0].id); err != nil {
		t.Fatal(err)
	}
	for _, after := range []uint64{0, 3, 9_000, 20_003, 20_005} {
		if got := read(after); !slices.Equal(got, want[after:]) {
			t.Errorf("after %d: %d records, or others than the %d wanted", after, len(got), len(want[after:]))
		}
	}
	for enough, end := range map[uint64]int{2: 3, 3: 3, 4: 20_003, 20_003: 20_003, 20_004: 20_005, 1 << 60: 20_005} {
		var got []record.Record
		_, err := cl.ReadJournal(t.Context(), client.JournalRange{After: 1, Enough: enough}, func(rs []record.Record) error {
			got = append(got, rs...)
			return nil
		})
		if err != nil || !slices.Equal(got, want[1:end]) {
			t.Errorf("record %d is enough: %d records, want %d: %v", enough, len(got), end-1, err)
		}
	}
	other := records("B", 3, 1)[0]
	if _, err := cl.ReadJournal(t.Context(), client.JournalRange{After: 3, Last: other}, nil); !errors.Is(err, client.ErrRewritten) {
		t.Errorf("a reader of another history: %v", err)
	}
	for _, trim := range []struct {
		through  uint64
		keepFrom int64
		start    uint64
	}{{20_005, 1, 0}, {9_000, 0, 3}, {20_004, 0, 20_003}, {1 << 60, 0, 20_005}} {
		state, err := cl.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: trim.through, KeepFromTime: trim.keepFrom})
		if err != nil || state.Start != trim.start || !slices.Equal(read(trim.start), want[trim.start:]) {
			t.Errorf("%+v: %v, %v", trim, state, err)
		}
	}
}

func TestADeliveryIsOneEntry(t *testing.T) {
	c, cl, s := journalCluster(t)
	const epoch = 5 << 32
	deliver := func(epoch, first uint64, names ...string) error {
		link, _, err := s.Deliver(t.Context(), shardName)
		if err != nil {
			t.Fatal(err)
		}
		defer link.Close()
		d := &storagepb.Delivery{Epoch: epoch, Through: first + 9}
		for _, name := range names {
			b, err := record.ParseBatch(batch(t, name, epoch, first, 10))
			if err != nil {
				t.Fatal(err)
			}
			packed, _ := record.PackBatch(nil, &b)
			d.Batches = append(d.Batches, packed)
		}
		return link.Send(d)
	}
	before, err := cl.Position(t.Context(), shardName)
	if err := errors.Join(err, deliver(epoch, 1, "A", "B")); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, deliver(epoch, 11, "A", "A"), rpcerr.ErrCorrupt)
	wantRefusal(t, deliver(epoch, 11, record.JournalStream), rpcerr.ErrCorrupt)
	wantRefusal(t, deliver(epoch-1, 11, "A"), rpcerr.ErrFenced)
	if at, err := cl.Position(t.Context(), shardName); err != nil || at.CompleteThrough != 10 || at.AppliedIndex != before.AppliedIndex+1 {
		t.Errorf("%v, %v; before: %v", at, err, before)
	}
	c.same("A", 10)
	c.same("B", 10)
	_, err = cl.AssignInstruments(t.Context(), shardName, []string{"A", "B", record.JournalStream})
	wantRefusal(t, err, rpcerr.ErrInvalid)
}

// A reader waits only seconds for a message, however slow its link is.
func TestTheJournalComesInSmallMessages(t *testing.T) {
	c, _, s := journalCluster(t)
	rs, random := transaction("A", 1, 60_000), rand.New(rand.NewPCG(1, 1))
	for i := range rs {
		rs[i].Time = random.Int64() // which does not pack
	}
	writeJournal(t, s, rs)
	stream, err := storagepb.NewJournalClient(c.leader().conn()).Read(testContext(t), &storagepb.JournalReadRequest{})
	if err != nil {
		t.Fatal(err)
	}
	const messageBytesMax = 256 << 10
	for total := 0; total <= messageBytesMax; {
		message, err := stream.Recv()
		if err != nil || len(message.Pages) > messageBytesMax {
			t.Fatalf("after %d bytes, a message of %d: %v", total, len(message.GetPages()), err)
		}
		total += len(message.Pages)
	}
}
