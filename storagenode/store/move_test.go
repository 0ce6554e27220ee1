package store

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// mover is a shard that notes its log, and a copy of its disk before every change.
type mover struct {
	*Shard
	t       *testing.T
	name    string
	log     []lifeEntry
	cloning sync.RWMutex
	crashes []*vfs.MemFS // guarded by cloning
	mem     *vfs.MemFS
}

func newMover(t *testing.T, name string) *mover {
	m, rng := &mover{t: t, name: name, mem: vfs.NewCrashableMem()}, rand.New(rand.NewPCG(1, 2))
	m.Shard = mustOpen(t, diskfault.Wrap(cloned{m.mem, &m.cloning}, diskfault.Failing(func(op diskfault.Op) error {
		if op.Kind.Changes() {
			m.cloning.Lock()
			defer m.cloning.Unlock()
			m.crashes = append(m.crashes, m.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(m.crashes) % 3), RNG: rng}))
		}
		return nil
	})), "shard", Options{})
	t.Cleanup(func() { mustClose(t, m.Shard) })
	return m
}

// apply applies an entry, and checks that a replay of the whole log leads from every crash to the same state.
func (m *mover) apply(entry func(*Shard, uint64) error) error {
	m.t.Helper()
	m.log = append(m.log, lifeEntry{apply: entry})
	refused := entry(m.Shard, uint64(len(m.log)))
	m.cloning.Lock()
	crashes := append(m.crashes, m.mem.CrashClone(vfs.CrashCloneCfg{}))
	m.crashes = nil
	m.cloning.Unlock()
	describe := func(s *Shard) string {
		return fmt.Sprint(describeStreams(m.t, s), s.Copies(), s.Moves(), fmt.Sprint(s.Mark(Delivered)))
	}
	want := describe(m.Shard)
	for n, crashed := range crashes {
		again := mustOpen(m.t, crashed, "shard", Options{})
		for i, e := range m.log {
			if err := e.apply(again, uint64(i+1)); rpcerr.FromError(err) == nil {
				noError(m.t, err)
			}
		}
		if got := describe(again); got != want {
			m.t.Fatalf("%s, entry %d, crash %d:\n%s\nwant\n%s", m.name, len(m.log), n, got, want)
		}
		mustClose(m.t, again)
	}
	return refused
}

// describeStreams returns what a move must not change.
func describeStreams(t *testing.T, s *Shard) (text string) {
	for _, sym := range append(contracts(3), journalStream, record.Symbol(Exported)) {
		if st, err := s.Stats(sym); err == nil && st.LastGlobalSeq > 0 {
			got := scan(t, s, sym, ScanOptions{FromSeq: st.TrimmedSeq + 1})
			st.MemtableRecords, st.TableRecords, st.Tables, st.TableBytes, st.Index = 0, 0, 0, 0, 0
			text += fmt.Sprintf("%+v %x\n", st, crc32.ChecksumIEEE(record.SliceBytes(got)))
		}
	}
	return text
}

func (m *mover) step(action storagepb.MoveAction, step *storagepb.MoveStep) {
	m.t.Helper()
	step = cmp.Or(step, new(storagepb.MoveStep))
	step.Action, step.After = action, m.Moves().GetIndex()
	noError(m.t, m.apply(func(s *Shard, i uint64) error { return s.StepMove(i, step) }))
}

func (m *mover) add(sym record.Symbol, first uint64, n int) error {
	arrival, batches := m.Moves().GetLastArrival(), []record.Batch{makeBatch(m.t, sym, 1, first, n)}
	return m.apply(func(s *Shard, i uint64) error { return s.DeliverAfter(arrival, i, 1, 90, batches) })
}

func (m *mover) own(syms ...record.Symbol) error {
	return m.apply(func(s *Shard, i uint64) error { return s.SetOwned(i, syms) })
}

func (m *mover) trim(trims ...StreamTrim) error {
	return m.apply(func(s *Shard, i uint64) error { return s.Trim(i, trims) })
}

func (m *mover) offer(to *mover) {
	names := slices.Sorted(slices.Values(m.Holdings().Held))
	m.step(storagepb.MoveAction_MOVE_ACTION_OFFER, &storagepb.MoveStep{Move: &storagepb.Move{Id: 1, Streams: names, Peer: &storagepb.Peer{Shard: to.name}}})
	to.step(storagepb.MoveAction_MOVE_ACTION_ACCEPT, &storagepb.MoveStep{Move: &storagepb.Move{Id: 1, Streams: names, Peer: &storagepb.Peer{Shard: m.name}}})
}

func (m *mover) pull(from *mover, records int) *storagepb.FetchResponse {
	got, err := from.Fetch(from.Moves().Leaving, m.Copies(), records)
	if noError(m.t, err); len(got.Restart) > 0 {
		m.step(storagepb.MoveAction_MOVE_ACTION_RESTART, &storagepb.MoveStep{Streams: got.Restart})
	}
	pieces := make([]Piece, len(got.Pieces))
	for i := range pieces {
		pieces[i], err = ParsePiece(got.Pieces[i])
		noError(m.t, err)
	}
	noError(m.t, m.apply(func(s *Shard, i uint64) error { return s.Copy(i, pieces) }))
	return got
}

func (m *mover) takeOver(from *mover) {
	from.step(storagepb.MoveAction_MOVE_ACTION_FREEZE, nil)
	m.pull(from, 1000)
	want, handover := describeStreams(m.t, from.Shard), m.pull(from, 1000).Handover
	handover.Through = 40
	m.step(storagepb.MoveAction_MOVE_ACTION_TAKE_OVER, &storagepb.MoveStep{Handover: handover})
	from.step(storagepb.MoveAction_MOVE_ACTION_DROP, nil)
	m.step(storagepb.MoveAction_MOVE_ACTION_CLOSE, nil)
	if got, left := describeStreams(m.t, m.Shard), describeStreams(m.t, from.Shard); got != want || left != "" || strings.Count(got, "\n") != 5 {
		m.t.Fatalf("the target has\n%swant\n%sthe source keeps\n%s", got, want, left)
	}
}

// A trimmed stream, a whole one, a stub and the journal are offered, called off, moved, and moved back.
func TestAMoveSurvivesEveryCrash(t *testing.T) {
	const notOwner = storagepb.Code_CODE_NOT_OWNER
	s1, s2, all := newMover(t, "s1"), newMover(t, "s2"), contracts(3)
	a, b, c := all[0], all[1], all[2]
	noError(t, s1.own(a, b, c, accountStream), s1.apply((*Shard).Reserve), s1.add(a, 1, 30), s1.add(b, 1, 5), s1.add(c, 1, 7), s1.add(journalStream, 1, 4))
	noError(t, s1.trim(trimOf(a, 2), endOf(c, 7)), s1.own(a, b, accountStream), s1.apply(func(s *Shard, i uint64) error { return s.SetMark(i, Exported, 0, 9) }))

	s1.offer(s2)
	s2.pull(s1, 1000)
	s1.step(storagepb.MoveAction_MOVE_ACTION_FREEZE, nil)
	wantCode(t, "a frozen stream", s1.add(b, 6, 1), notOwner)
	wantCode(t, "a frozen journal", s1.CheckJournalHere(), notOwner)
	wantCode(t, "an arriving journal", s2.CheckJournalHere(), notOwner)
	s1.step(storagepb.MoveAction_MOVE_ACTION_WITHDRAW, nil)
	s2.step(storagepb.MoveAction_MOVE_ACTION_CLOSE, nil)

	s1.offer(s2)
	s2.pull(s1, 3)
	noError(t, s2.Flush(), s2.own(), s1.trim(trimOf(a, 10)), s1.add(b, 6, 2))
	if got := s2.pull(s1, 1000); len(got.Restart) != 1 {
		t.Errorf("a trim has overtaken a copy: %v", got)
	}
	s2.pull(s1, 1000)
	wantCode(t, "an arriving stream", s2.add(b, 8, 1), notOwner)
	noError(t, s1.trim(trimOf(a, 12)))
	copies := s2.Copies()
	copies[1].Chain++
	_, err := s1.Fetch(s1.Moves().Leaving, copies, 1)
	wantCode(t, "another chain", err, storagepb.Code_CODE_CORRUPT)
	open, err := s1.Scan(b, ScanOptions{})
	noError(t, err)
	s2.takeOver(s1)
	open.Next()
	wantCode(t, "an open scan", open.Err(), notOwner)

	wantCode(t, "a sender from before the arrival", s2.apply(func(s *Shard, i uint64) error { return s.Deliver(i, 7, 99, nil) }), storagepb.Code_CODE_UNAVAILABLE)
	if through, _ := s2.Mark(Delivered); through != 40 {
		t.Errorf("the target calls itself complete through %d, not through the handover", through)
	}
	noError(t, s1.own(a, b), s2.add(a, 31, 2), s2.CheckJournalHere(), persistTo(s2.Shard, "snap"))
	wantCode(t, "an outdated list", s1.add(b, 1, 1), notOwner)
	_, err = sharddir.VerifyDir(s2.mem, "snap")
	noError(t, err)
	restored := mustOpen(t, s2.mem, "snap", Options{})
	if !proto.Equal(restored.Moves(), s2.Moves()) {
		t.Errorf("the snapshot has %v", restored.Moves())
	}
	mustClose(t, restored)

	s2.offer(s1)
	s1.takeOver(s2)
	noError(t, s1.add(a, 33, 1))
}
