package storagenode_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/journal/journaltest"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// twoShards has certificates, and leaves each turn of a move to the test. s1 has the journal. With one member a shard,
// that has records 1 to 5 of A, which nobody has delivered.
type twoShards struct {
	*testing.T
	s1, s2           *cluster
	shards           *client.Map
	as               func(role identity.Role, shard string, dial ...grpc.DialOption) *client.Client
	operator, writer *client.Client
	journal          *journal.Config
}

func newTwoShards(t *testing.T, members int, more ...string) *twoShards {
	ca, w := identitytest.Authority(t, clusterName), &twoShards{T: t, shards: &client.Map{Cluster: clusterName}}
	start := func(name string, instruments []string) *cluster {
		id := identity.Identity{Cluster: clusterName, Role: identity.Node, Shard: name}
		tls, def := identitytest.Source(t, ca, id), client.Shard{Name: name, Instruments: instruments}
		c := &cluster{t: t, dir: t.TempDir(), logs: new(testlog.Buffer), options: storagenode.Options{TLS: tls}, dial: tls.Client(id), holdsMover: true}
		peers := make([]datadir.Peer, members)
		for i := range peers {
			peers[i] = datadir.Peer{ID: fmt.Sprint(name, "-", i), Address: ports.For(t)}
			def.Members = append(def.Members, client.Member{ID: peers[i].ID, Address: peers[i].Address})
		}
		for _, p := range peers {
			t.Cleanup(c.add(p, nil, func(cfg *replica.Config) {
				cfg.Shard, cfg.Peers, cfg.Instruments, cfg.WAL.SegmentBytes = name, peers, symbols(instruments...), 4<<20
				cfg.Transport.DialOptions = []grpc.DialOption{grpc.WithTransportCredentials(c.dial)}
			}).stop)
		}
		w.shards.Shards = append(w.shards.Shards, def)
		return c
	}
	w.s1, w.s2 = start("s1", append([]string{"A", record.AccountStream}, more...)), start("s2", nil)
	w.as = func(role identity.Role, shard string, dial ...grpc.DialOption) *client.Client {
		tls := identitytest.Source(t, ca, identity.Identity{Cluster: clusterName, Role: role, Shard: shard})
		c, err := client.New(w.shards, client.Options{TLS: tls, AttemptTimeout: testTimeout, RetryPauseMax: 50 * time.Millisecond, Dial: dial})
		w.must(err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	w.operator, w.writer = w.as(identity.Operator, ""), w.as(identity.Exchange, "")
	eventually(t, "the journal begins", func() bool {
		var err error
		w.journal, err = journaltest.Begin(t.Context(), w.writer, 0, "s1")
		return err == nil
	})
	if members == 1 { // an election would fail this write
		writeJournal(t, w.journal.Storage, transaction("A", 1, 5))
	}
	return w
}

func (w *twoShards) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// deliver gives streams their first records.
func (w *twoShards) deliver(shard string, n int, names ...string) {
	to, err := w.writer.Deliver(w.Context(), shard)
	w.must(err)
	d := &storagepb.Delivery{Epoch: to.Position.Epoch + 1}
	for _, name := range names {
		b, err := record.ParseBatch(batch(w, name, d.Epoch, 1, n))
		w.must(err)
		packed, _ := record.PackBatch(nil, &b)
		d.Batches = append(d.Batches, packed)
	}
	w.must(to.Send(d))
}

var moveJournal = move.Request{From: "s1", To: "s2", Streams: []string{record.AccountStream}}

func (w *twoShards) step(r move.Request) move.Progress {
	w.Helper()
	p, err := move.Step(w.Context(), w.operator, r)
	w.must(err)
	return p
}

func (w *twoShards) leaderOf(c *cluster) *member {
	i := -1
	eventually(w, "a leader", func() bool { i = slices.IndexFunc(c.members, (*member).leads); return i >= 0 })
	return c.members[i]
}

func (w *twoShards) turn() {
	eventually(w, "a turn", func() bool { return w.leaderOf(w.s2).running.Load().server.MoveTurn(w.Context()) == nil })
}

func (w *twoShards) finish(r move.Request) (turns int) {
	eventually(w, "the move ends", func() bool { w.turn(); turns++; return w.step(r).Phase == move.Done })
	return turns
}

func (w *twoShards) state() *journal.State {
	state, err := w.writer.Journal(w.Context())
	w.must(err)
	state.DiskFreeBytes = 0
	return state
}

// freeze takes the journal's move to where neither shard serves it, and returns the journal's last state.
func (w *twoShards) freeze() *journal.State {
	for {
		w.turn()
		w.must(w.as(identity.Exporter, "").NoteExported(w.Context(), w.state().Exported+1)) // the copy lacks this at the freeze
		want := w.state()
		if w.turn(); w.step(moveJournal).Phase != move.Copying {
			return want
		}
	}
}

func (w *twoShards) mustHaveJournal(shard string, want *journal.State) {
	w.Helper()
	if got := w.state(); !proto.Equal(got, want) || !got.IsOpen() || w.writer.JournalShard().Name != shard {
		w.Fatalf("%s has the journal %v; want %s, and %v", w.writer.JournalShard().Name, got, shard, want)
	}
}

func TestAMoveOutlivesBothLeadersAtEachStep(t *testing.T) {
	long.Scenario(t)
	w := newTwoShards(t, 3)
	kill := func() {
		for _, c := range []*cluster{w.s1, w.s2} {
			leader := w.leaderOf(c)
			leader.stop()
			w.leaderOf(c)
			leader.restart()
		}
	}
	eventually(t, "the move begins", func() bool { return w.step(moveJournal).Phase == move.Copying })
	kill()
	w.turn() // copied
	kill()
	want := w.freeze()
	kill()
	w.turn() // taken over
	kill()
	w.mustHaveJournal("s2", want)
	w.finish(moveJournal)
	w.mustHaveJournal("s2", want)
}

func TestAFrozenJournalIsCalledBack(t *testing.T) {
	long.Scenario(t)
	w := newTwoShards(t, 1)
	for _, targetIsLost := range []bool{false, true} {
		eventually(t, "the move begins", func() bool { return w.step(moveJournal).Phase == move.Copying })
		want := w.freeze()
		if why, err := move.Deletable(t.Context(), w.operator, "s2"); err != nil || !strings.Contains(why, "under way") {
			t.Errorf("the target: %q, %v", why, err)
		}
		if target := w.s2.members[0]; targetIsLost {
			target.stop()
			w.must(os.RemoveAll(target.dir))
			target.restart()
		}
		eventually(t, "it is called off", func() bool {
			done, err := move.CallOff(t.Context(), w.operator, "s1", "s2")
			w.must(err)
			w.turn()
			return done
		})
		w.mustHaveJournal("s1", want)
		writeJournal(t, w.journal.Storage, transaction("A", want.End+1, 1))
	}
}

func TestASourceThatHasLostItsDataIsNotDrained(t *testing.T) {
	w := newTwoShards(t, 1)
	w.deliver("s1", 5, "A")
	w.finish(move.Request{From: "s1", To: "s2", Streams: []string{"A"}})
	lost := w.s2.members[0]
	lost.stop()
	w.must(os.RemoveAll(lost.dir))
	lost.restart()
	if p := w.step(move.Request{From: "s2", To: "s1", Streams: []string{"A"}, All: true}); p.Phase != move.Waiting || len(p.Moved) > 0 || !strings.Contains(p.Reason, "lacks the records of A") {
		t.Errorf("%+v", p)
	}
	if why, err := move.Deletable(t.Context(), w.operator, "s2"); err != nil || why == "" {
		t.Errorf("it may be deleted: %v", err)
	}
}

func TestWhoMayTakePartInAMove(t *testing.T) {
	w := newTwoShards(t, 1)
	eventually(t, "the move begins", func() bool { return w.step(moveJournal).Phase == move.Copying })
	st, err := client.CallMoves(t.Context(), w.operator, "s1", storagepb.MovesClient.Status, nil)
	w.must(err)
	for claims, want := range map[string]codes.Code{"s2": codes.PermissionDenied, "s3": codes.NotFound} {
		_, err := client.CallMoves(t.Context(), w.as(identity.Node, "s3"), "s1", storagepb.MovesClient.Fetch, &storagepb.FetchRequest{Id: st.Leaving.Id, Shard: claims})
		if grpcstatus.Code(err) != want {
			t.Errorf("a node of s3 fetches for %s: %v", claims, err)
		}
	}
}

func TestQuietStreamsMoveTogether(t *testing.T) {
	long.Scenario(t)
	names := make([]string, storagepb.MoveStreamsMax+100)
	for i := range names {
		names[i] = fmt.Sprint("IO", i)
	}
	w := newTwoShards(t, 1, names...)
	w.deliver("s1", 2, append(names, "A")...)
	all := move.Request{From: "s1", To: "s2", All: true, BytesPerSecond: 100 * record.Size}
	eventually(t, "the move begins", func() bool { return w.step(all).Phase == move.Copying })
	w.turn()
	view, err := w.s2.members[0].running.Load().replica.Read(t.Context(), false)
	w.must(err)
	copies := view.Shard.Copies()
	if view.Release(); copies[4].Seq != 2 || copies[5].Seq != 0 {
		t.Errorf("a throttled turn has not copied 10 records: %v", copies[:6])
	}
	all.BytesPerSecond = 0
	if turns := w.finish(all); turns > 12 {
		t.Errorf("three rounds took %d turns", turns)
	}
	held, err := move.Holds(t.Context(), w.operator, "s2")
	if why, _ := move.Deletable(t.Context(), w.operator, "s1"); err != nil || len(held) != len(names)+2 || why != "" {
		t.Errorf("the target holds %d streams, %v; the source: %s", len(held), err, why)
	}
}

func TestEditsThatWouldLoseAStreamAreRefusedOrReported(t *testing.T) {
	w := newTwoShards(t, 1, "B")
	eventually(t, "A stays for its records in the journal", func() bool {
		_, _ = w.operator.AssignInstruments(t.Context(), "s1", w.shards.Shards[0].Instruments) // a slow journal is not waited for
		return errors.Is(w.operator.Reassign(t.Context(), "s1", []string{record.AccountStream}), rpcerr.ErrInvalid)
	})
	w.deliver("s1", 5, "A")
	w.finish(move.Request{From: "s1", To: "s2", Streams: []string{"A"}})
	chain := crc32.Checksum(record.SliceBytes(records("A", 1, 2)), record.Castagnoli)
	w.must(w.as(identity.Exporter, "").Trim(t.Context(), "s1", []*storagepb.StreamTrim{{Instrument: "A", ThroughSeq: 2, Chain: chain, Where: "a lake"}}))
	s1, s2 := w.shards.Shards[0], w.shards.Shards[1]
	s1.Instruments, s2.Instruments = []string{record.AccountStream}, []string{"A"}
	adopt := func(what string, want client.Conflicts, shards ...client.Shard) {
		eventually(t, what, func() bool {
			got := w.writer.Adopt(t.Context(), &client.Map{Cluster: clusterName, Shards: shards})
			return reflect.DeepEqual(got, want) && w.writer.ShardOf("A").Name == "s2"
		})
	}
	name := client.Conflicts{Instruments: []string{"A"}}
	adopt("the truth", client.Conflicts{}, s1, s2)
	adopt("a name in another shard", name, w.shards.Shards...)
	adopt("a name in no shard", name, s1, w.shards.Shards[1])
	name.Shards = []string{"s2"}
	adopt("a missing shard", name, s1)
	w.s2.members[0].stop()
	adopt("a missing shard that is down", name, s1)
}

// A shard forgets the end of a move, as after a lost quorum. The other one knows better.
func TestAForgottenHandoverIsRepeated(t *testing.T) {
	long.Scenario(t)
	w := newTwoShards(t, 1, "B")
	w.deliver("s1", 5, "A", "B")
	for name, m := range map[string]*member{"A": w.s1.members[0], "B": w.s2.members[0]} {
		r, backup := move.Request{From: "s1", To: "s2", Streams: []string{name}}, t.TempDir()
		eventually(t, "the move begins", func() bool { return w.step(r).Phase == move.Copying })
		w.turn()
		m.stop()
		w.must(os.CopyFS(backup, os.DirFS(m.dir)))
		m.restart()
		w.finish(r)
		m.stop()
		w.must(errors.Join(os.RemoveAll(m.dir), os.Rename(backup, m.dir)))
		m.restart()
		w.finish(r)
		held, err := move.Holds(t.Context(), w.operator, "s1")
		if st, _ := w.writer.Instrument(t.Context(), record.MustSymbol(name), client.Replica{}); err != nil || slices.Contains(held, name) || st.GetLastSeq() != 5 {
			t.Errorf("the source holds %v, %v; the target %v", held, err, st)
		}
	}
}
