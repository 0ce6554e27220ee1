package storagenode_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// copyVolume returns a function that gives a member its present files again.
func (w *twoShards) copyVolume(m *member) (putBack func()) {
	backup := w.TempDir()
	m.stop()
	w.must(os.CopyFS(backup, os.DirFS(m.dir)))
	m.restart()
	return func() {
		m.stop()
		w.must(errors.Join(os.RemoveAll(m.dir), os.Rename(backup, m.dir)))
		m.restart()
	}
}

// awaitProblem takes turns until one fails with a text. The move must not end meanwhile.
func (w *twoShards) awaitProblem(text string) {
	w.Helper()
	eventually(w, text, func() bool {
		err := w.leaderOf(w.s2).running.Load().server.MoveTurn(w.Context())
		st, statusErr := client.CallMoves(w.Context(), w.as(identity.Operator, ""), "s2", storagepb.MovesClient.Status, nil)
		if w.must(statusErr); st.Arriving == nil {
			w.Fatalf("the move has ended; want %q", text)
		}
		return err != nil && strings.Contains(st.Problem, text)
	})
}

// The target goes back to a time when it had a part of the stream, or none, and the source has dropped its own copy.
func TestALostTakeoverEndsOnlyWithTheSourcesChain(t *testing.T) {
	long.Scenario(t)
	for name, c := range map[string]struct {
		copied             int
		calledOff, differs bool
	}{"a part": {copied: 2}, "nothing": {}, "called off": {copied: 2, calledOff: true}, "other records": {copied: 2, differs: true}} {
		t.Run(name, func(t *testing.T) {
			w := newTwoShards(t, 1)
			w.deliver("s1", 5, "A")
			r := move.Request{From: "s1", To: "s2", Streams: []string{"A"}, BytesPerSecond: 10 * record.Size} // a record a turn
			eventually(t, "the move begins", func() bool { return w.step(r).Phase == move.Copying })
			for range c.copied {
				w.turn()
			}
			putBack := w.copyVolume(w.s2.members[0])
			w.finish(r)
			putBack()
			callOff := func() {
				_, err := move.CallOff(t.Context(), w.operator, "s1", "s2")
				w.must(err)
			}
			if w.step(r); c.calledOff {
				callOff()
			}
			w.awaitProblem(fmt.Sprintf("has lost %d records of A", 5-c.copied))
			if p := w.step(r); p.Phase == move.Done {
				t.Fatalf("%+v", p)
			}

			rest := records("A", 1, 5)[c.copied:]
			if c.differs {
				rest[2].Time++
			}
			to, err := w.writer.Deliver(t.Context(), "s2")
			w.must(err)
			raw, err := record.AppendBatch(nil, to.Position.Epoch+1, rest)
			w.must(err)
			b, err := record.ParseBatch(raw)
			w.must(err)
			packed, _ := record.PackBatch(nil, &b)
			if w.must(to.Send(&storagepb.Delivery{Epoch: b.Epoch, Batches: [][]byte{packed}})); c.differs {
				w.awaitProblem("are not those that left")
				callOff()
			}
			w.finish(r)
		})
	}
}

// The source is still frozen, but lacks the frames that the target took after its first takeover.
func TestAJournalThatIsTakenOverTwiceIsSealed(t *testing.T) {
	long.Scenario(t)
	w := newTwoShards(t, 1)
	putBack := w.copyVolume(w.s2.members[0])
	eventually(t, "the move begins", func() bool { return w.step(moveJournal).Phase == move.Copying })
	end := w.freeze().End
	w.turn()
	writeJournal(t, w.journal.Storage, transaction("A", end+1, 1))
	putBack()
	w.operator, w.writer = w.as(identity.Operator, ""), w.as(identity.Exchange, "")
	leaving, err := client.CallMoves(t.Context(), w.operator, "s1", storagepb.MovesClient.Status, nil)
	w.must(err)
	leaving.Leaving.Peer = &storagepb.Peer{Shard: "s1", Members: map[string]string{"s1-0": w.shards.Shards[0].Members[0].Address}}
	_, err = client.CallMoves(t.Context(), w.operator, "s2", storagepb.MovesClient.Accept, leaving.Leaving)
	w.must(err)
	w.finish(moveJournal)
	if state := w.state(); !state.IsSealed() {
		t.Errorf("record %d was durable, and the journal is %v", end+1, state)
	}
}

func TestAMoveStaysWithinOneHistory(t *testing.T) {
	own, other := lineage.New(1, 0), lineage.New(2, 0)
	for _, target := range []lineage.Name{"", other} {
		w := newTwoShards(t, 1)
		name := func(shard string, name lineage.Name) {
			w.must(w.writer.NameShard(t.Context(), shard, &storagepb.NameRequest{History: string(name), Level: uint32(feature.Named)}))
		}
		w.deliver("s1", 5, "A")
		name("s1", own)
		r := move.Request{From: "s1", To: "s2", Streams: []string{"A"}}
		eventually(t, "the move begins", func() bool { return w.step(r).Phase == move.Copying })
		if target == "" {
			w.finish(r)
		} else {
			name("s2", target)
			w.awaitProblem(fmt.Sprintf("history %s, and shard s2 to %s", own.ID(), other.ID()))
		}
		view, err := w.s2.members[0].running.Load().replica.Read(t.Context(), false)
		w.must(err)
		got, copies := view.Shard.Identity().Name(), view.Shard.Copies()
		if view.Release(); got != cmp.Or(target, own) || target != "" && copies[0].Seq > 0 {
			t.Errorf("the target %q has become %q, with the copies %v", target, got, copies)
		}
	}
}
