package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// single opens the only member of a shard. change can add absent members.
func single(t *testing.T, change func(*Config)) (*Replica, Config, chan error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	fatal := make(chan error, 1)
	address := l.Addr().String()
	cfg := Config{
		Cluster: "test", Shard: "s1", ID: "m0", Address: address, DataDir: filepath.Join(t.TempDir(), "m0"),
		Peers: []datadir.Peer{{ID: "m0", Address: address}}, Instruments: []record.Symbol{record.MustSymbol("A")},
		HeartbeatTimeout: 100 * time.Millisecond, LeaderLease: 100 * time.Millisecond,
		SnapshotInterval: time.Hour, TrailingEntries: 1, DiskReserveBytes: -1, BallastBytes: -1,
		OnFatal: func(err error) {
			select {
			case fatal <- err:
			default:
			}
		},
		Logger: slog.New(slog.DiscardHandler),
	}
	cfg.WAL.SegmentBytes = 1 << 20
	if change != nil {
		change(&cfg)
	}
	r := reopen(t, cfg)
	s := grpc.NewServer(grpc.MaxRecvMsgSize(transport.MessageBytesMax))
	r.Transport().Register(s)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return r, cfg, fatal
}

func reopen(t *testing.T, cfg Config) *Replica {
	t.Helper()
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

var await = wait.Limit(20 * time.Second).Until

func awaitOwner(t *testing.T, r *Replica) {
	t.Helper()
	await(t, "the replica leads and owns its instruments", func() bool {
		v, err := r.Read(t.Context(), false)
		if err != nil {
			return false
		}
		defer v.Release()
		return len(v.Shard.Owned()) > 0
	})
}

func testBatch(t *testing.T, epoch, first uint64, n int) []byte {
	t.Helper()
	rs := make([]record.Record, n)
	for i := range rs {
		r := &rs[i]
		r.Version, r.Type, r.Seq, r.GlobalSeq = record.Version, record.TypeDeposit, first+uint64(i), first+uint64(i)
		r.Instrument = record.MustSymbol("A")
	}
	b, err := record.AppendBatch(nil, epoch, rs)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// fill appends n batches of ten records each.
func fill(t *testing.T, r *Replica, epoch uint64, n int) uint64 {
	t.Helper()
	opened, err := r.OpenStream(t.Context(), record.MustSymbol("A"), epoch)
	if err != nil {
		t.Fatal(err)
	}
	last := opened.LastSeq
	for range n {
		if last, err = r.ProposeBatch(t.Context(), testBatch(t, epoch, last+1, 10)).Wait(); err != nil {
			t.Fatal(err)
		}
	}
	return last
}

func lastSeq(t *testing.T, r *Replica) uint64 {
	t.Helper()
	v, err := r.Read(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	seq, err := v.Shard.LastSeq(record.MustSymbol("A"))
	if err != nil {
		return 0
	}
	return seq
}

// chunkBytes is how many bytes of a snapshot a fakeLeader sends in one message.
const chunkBytes = 4 << 10

// fakeLeader sends a follower the messages of a leader of a later term.
type fakeLeader struct {
	t      *testing.T
	tr     *transport.Transport
	term   uint64
	target *Replica
}

func newFakeLeader(t *testing.T, target *Replica, term uint64) *fakeLeader {
	t.Helper()
	tr, _ := servePeer(t, transport.Options{SnapshotChunkBytes: chunkBytes, SnapshotIdleTimeout: time.Hour})
	return &fakeLeader{t: t, tr: tr, term: term, target: target}
}

func (f *fakeLeader) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte("m1"), Addr: []byte(f.tr.LocalAddr())}
}

// appendNoops sends entries first to last of the given term, after the entry prev.
func (f *fakeLeader) appendNoops(prev, prevTerm, first, last, term, commit uint64) raft.AppendEntriesResponse {
	f.t.Helper()
	var logs []*raft.Log
	for i := first; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogNoop})
	}
	var resp raft.AppendEntriesResponse
	err := f.tr.AppendEntries("m0", f.target.transport.LocalAddr(), &raft.AppendEntriesRequest{
		RPCHeader: f.header(), Term: f.term, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: logs, LeaderCommitIndex: commit,
	}, &resp)
	if err != nil {
		f.t.Fatal(err)
	}
	return resp
}

// install sends the donor's newest snapshot. The transfer breaks off after cut bytes,
// unless cut is negative. damage, if not nil, changes the bytes first.
func (f *fakeLeader) install(donor *Replica, cut int64, damage func([]byte)) (*snapshots.Meta, error) {
	f.t.Helper()
	newest, source := sourceOf(f.t, donor, cut, damage)
	return newest, f.send(newest, source)
}

// send sends the bytes of source as the snapshot m.
func (f *fakeLeader) send(m *snapshots.Meta, source *fakeSource) error {
	f.t.Helper()
	var resp raft.InstallSnapshotResponse
	err := f.tr.InstallSnapshot("m0", f.target.transport.LocalAddr(), &raft.InstallSnapshotRequest{
		RPCHeader: f.header(), SnapshotVersion: 1, Term: f.term, LastLogIndex: m.Raft.Index, LastLogTerm: m.Raft.Term,
		Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
			{ID: "m0", Address: f.target.transport.LocalAddr()}, {ID: "m1", Address: f.tr.LocalAddr()}, {ID: "m2", Address: "127.0.0.1:2"},
		}}), ConfigurationIndex: 1, Size: int64(len(source.data)),
	}, &resp, source)
	if err == nil && !resp.Success {
		err = errors.New("refused")
	}
	return err
}

// fakeSource is a snapshot in memory.
type fakeSource struct {
	data  []byte
	begin int // length of the head
	files []snapshots.File
	cut   int64 // where it breaks off, negative for never
	wait  chan struct{}

	meanwhile func() // After calls it, unless it is nil

	asked chan struct{}    // After closes it, unless it is nil
	held  []snapshots.Held // what the receiver held
	sent  int64            // bytes after the head that had to be sent
}

func sourceOf(t *testing.T, donor *Replica, cut int64, damage func([]byte)) (*snapshots.Meta, *fakeSource) {
	t.Helper()
	newest, err := donor.snapshots.Newest()
	if err != nil || newest == nil {
		t.Fatalf("the donor has no snapshot: %v", err)
	}
	meta, r, err := donor.snapshots.Open(newest.Raft.ID)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	s := &fakeSource{cut: cut}
	if s.data, err = io.ReadAll(r); err != nil || int64(len(s.data)) != meta.Size {
		t.Fatalf("%d bytes of %d: %v", len(s.data), meta.Size, err)
	}
	header, begin, err := snapshots.ReadHeader(bytes.NewReader(s.data))
	if err != nil {
		t.Fatal(err)
	}
	s.begin, s.files = int(begin), header.Files
	if damage != nil {
		damage(s.data)
	}
	return newest, s
}

func (s *fakeSource) Read([]byte) (int, error) { panic("not read as a whole") }

func (s *fakeSource) Head() []byte { return s.data[:s.begin] }

func (s *fakeSource) After(held []snapshots.Held) (io.Reader, error) {
	if s.meanwhile != nil {
		s.meanwhile()
	}
	s.held = held
	var parts []io.Reader
	at, broken := int64(s.begin), false
	for i, f := range s.files {
		from, end := at, at+f.Size
		if len(held) > 0 && held[0].File == i {
			from, held = at+held[0].Bytes, held[1:]
		}
		s.sent += end - from
		if s.cut >= 0 && s.cut < end && !broken {
			parts = append(parts, bytes.NewReader(s.data[from:max(from, s.cut)]), failingReader{s.wait})
			broken = true
		}
		if !broken {
			parts = append(parts, bytes.NewReader(s.data[from:end]))
		}
		at = end
	}
	if s.asked != nil {
		close(s.asked)
	}
	return io.MultiReader(parts...), nil
}

// failingReader fails, after wait is closed if that is not nil.
type failingReader struct{ wait chan struct{} }

func (r failingReader) Read([]byte) (int, error) {
	if r.wait != nil {
		<-r.wait
	}
	return 0, errors.New("the leader's disk failed")
}

// followerAndDonor returns a member that never leads, and one that has a snapshot of 100
// records.
func followerAndDonor(t *testing.T) (follower, donor *Replica, cfg Config, fatal chan error) {
	t.Helper()
	donor, _, _ = single(t, nil)
	awaitOwner(t, donor)
	fill(t, donor, 1, 10)
	if _, err := donor.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	follower, cfg, fatal = single(t, func(c *Config) {
		c.Peers = append(c.Peers, datadir.Peer{ID: "m1", Address: "127.0.0.1:1"}, datadir.Peer{ID: "m2", Address: "127.0.0.1:2"})
		c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute // it stays a follower
		c.TrailingEntries = 1000
	})
	return follower, donor, cfg, fatal
}

// A follower accepts the entries after a snapshot even if its own log disagreed with the
// snapshot or went beyond it.
func TestSnapshotOverAConflictingLog(t *testing.T) {
	for name, last := range map[string]uint64{"longer": 40, "as long": 0, "shorter": 3} {
		t.Run(name, func(t *testing.T) {
			follower, donor, cfg, fatal := followerAndDonor(t)
			newest, err := donor.snapshots.Newest()
			if err != nil {
				t.Fatal(err)
			}
			if last == 0 {
				last = newest.Raft.Index
			}
			leader := newFakeLeader(t, follower, newest.Raft.Term+7)
			// Entries of a deposed leader, which were never committed.
			if r := leader.appendNoops(1, 1, 2, last, 1, 0); !r.Success {
				t.Fatalf("entries: %+v", r)
			}
			meta, err := leader.install(donor, -1, nil)
			if err != nil {
				t.Fatal(err)
			}
			k, term := meta.Raft.Index, meta.Raft.Term
			for i := range uint64(3) {
				if r := leader.appendNoops(k+i, termOf(term, leader.term, i), k+1+i, k+1+i, leader.term, k+1+i); !r.Success {
					t.Fatalf("entry %d after the snapshot at %d is rejected: %+v", k+1+i, k, r)
				}
			}
			if got := lastSeq(t, follower); got != 100 {
				t.Errorf("last seq %d, want 100", got)
			}
			// The leader did not get the answer, so it sends the snapshot again.
			if _, err := leader.install(donor, -1, nil); err != nil {
				t.Errorf("the snapshot again: %v", err)
			}
			if r := leader.appendNoops(k+3, leader.term, k+4, k+4, leader.term, k+4); !r.Success {
				t.Errorf("entries acknowledged before the repeated snapshot are lost: %+v", r)
			}
			if err := follower.Close(); err != nil {
				t.Fatal(err)
			}
			again := reopen(t, cfg)
			if got := lastSeq(t, again); got != 100 || again.raft().LastIndex() != k+4 {
				t.Errorf("after a restart: last seq %d, last index %d; want 100, %d", got, again.raft().LastIndex(), k+4)
			}
			select {
			case err := <-fatal:
				t.Errorf("fatal: %v", err)
			default:
			}
		})
	}
}

func termOf(snapshot, leader, i uint64) uint64 {
	if i == 0 {
		return snapshot
	}
	return leader
}

func TestInterruptedAndDamagedSnapshotsAreNotTaken(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	leader := newFakeLeader(t, follower, 9)
	if _, err := leader.install(donor, 1000, nil); err == nil {
		t.Fatal("half a snapshot was taken")
	}
	if _, err := leader.install(donor, -1, func(b []byte) { b[len(b)/2] ^= 1 }); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Fatalf("a damaged snapshot: %v", err)
	}
	if _, err := leader.install(donor, -1, func(b []byte) { copy(b, "CHSNAP9") }); err == nil {
		t.Fatal("a snapshot of another format was taken")
	}
	if got := lastSeq(t, follower); got != 0 {
		t.Fatalf("last seq %d, want 0", got)
	}
	// The next attempt succeeds.
	meta, err := leader.install(donor, -1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := lastSeq(t, follower); got != 100 {
		t.Fatalf("last seq %d, want 100", got)
	}
	names, err := follower.cfg.FS.List(snapshotsDir(follower))
	if err != nil || len(names) != 1 {
		t.Errorf("snapshots directory holds %v, %v; want one snapshot", names, err)
	}
	if r := leader.appendNoops(meta.Raft.Index, meta.Raft.Term, meta.Raft.Index+1, meta.Raft.Index+1, 9, 0); !r.Success {
		t.Errorf("entries after the snapshot: %+v", r)
	}
}

// Requests that the network has delayed can bring a member beyond a snapshot while it receives that snapshot.
func TestEntriesThatOvertakeASnapshotStay(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	meta, source := sourceOf(t, donor, -1, nil)
	last, term := meta.Raft.Index+3, meta.Raft.Term
	leader := newFakeLeader(t, follower, term)
	source.meanwhile = func() {
		if r := leader.appendNoops(1, 1, 2, last, term, 0); !r.Success {
			t.Errorf("entries: %+v", r)
		}
	}
	if err := leader.send(meta, source); err != nil {
		t.Fatal(err)
	}
	if got, err := follower.logs.LastIndex(); got != last || err != nil {
		t.Errorf("the log ends at %d, %v; entries up to %d were acknowledged", got, err, last)
	}
}

func TestASnapshotDoesNotTakeAMemberBack(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	commit := r.raft().CommitIndex()
	term, err := r.logs.TermAt(commit - 1)
	if err != nil {
		t.Fatal(err)
	}
	if has, err := (peers{r}).HasSnapshot(commit-1, term); !has || err != nil {
		t.Errorf("a snapshot of entries that are here: %t, %v", has, err)
	}
	if has, err := (peers{r}).HasSnapshot(commit+1, term); has || err != nil {
		t.Errorf("a snapshot of later entries: %t, %v", has, err)
	}
	if _, err := (peers{r}).HasSnapshot(commit-1, term+1); err == nil {
		t.Error("a snapshot of another history must be refused")
	}
}

// If CURRENT names a store that does not exist, the member does not start: it would have
// to delete the other stores, and the data with them.
func TestCurrentMustNameAStore(t *testing.T) {
	r, cfg, _ := single(t, nil)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(cfg.DataDir, datadir.CurrentFile)
	if err := durable.ReplaceFile(vfs.Default, path, []byte("store-000003\n")); err != nil {
		t.Fatal(err)
	}
	_, err := Open(cfg)
	if !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), path) {
		t.Fatalf("got %v", err)
	}
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "store-000001")); err != nil {
		t.Errorf("the store is gone: %v", err)
	}
}

// If CURRENT is missing, a store with data is not deleted. An empty store is a leftover
// of a first start that crashed, and the member starts.
func TestMissingCurrent(t *testing.T) {
	r, cfg, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 2)
	current := filepath.Join(cfg.DataDir, datadir.CurrentFile)
	if err := errors.Join(r.Close(), os.Remove(current)); err != nil {
		t.Fatal(err)
	}
	if damage := damageOf(t, cfg.DataDir); !strings.Contains(damage, current) || !strings.Contains(damage, "store-000001 holds records") {
		t.Errorf("verify says %q", damage)
	}
	if _, err := Open(cfg); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), current) {
		t.Fatalf("got %v", err)
	}
	dir := filepath.Join(cfg.DataDir, "store-000001")
	for what, leave := range map[string]func() error{
		"an empty store": func() error {
			s, err := store.Open(vfs.Default, dir, store.Options{})
			if err != nil {
				return err
			}
			return s.Close()
		},
		"an empty directory": func() error { return os.Mkdir(dir, 0o755) },
		"no store":           func() error { return nil },
	} {
		if err := errors.Join(os.RemoveAll(dir), os.RemoveAll(current), leave()); err != nil {
			t.Fatal(err)
		}
		if damage := damageOf(t, cfg.DataDir); damage != "" {
			t.Errorf("%s: verify says %q", what, damage)
		}
		again, err := Open(cfg)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		await(t, "the log brings the records back", func() bool { return lastSeq(t, again) == 20 })
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A member that has lost its stable store does not start: it could vote twice in one
// term.
func TestLostStableStoreIsRefused(t *testing.T) {
	for name, lose := range map[string]func(path string) error{
		"removed": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"begun anew": func(path string) error {
			if err := os.Remove(path); err != nil {
				return err
			}
			s, err := stablestore.Open(path)
			if err != nil {
				return err
			}
			return s.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, cfg, _ := single(t, nil)
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			if err := lose(filepath.Join(cfg.DataDir, datadir.StableFile)); err != nil {
				t.Fatal(err)
			}
			_, err := Open(cfg)
			if !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), datadir.StableFile) {
				t.Fatalf("got %v", err)
			}
		})
	}
}

// A crash between receiving a snapshot and making it live is repaired at the next start.
func TestAdoptionIsFinishedAtTheNextStart(t *testing.T) {
	follower, donor, cfg, _ := followerAndDonor(t)
	leader := newFakeLeader(t, follower, 9)
	if _, err := leader.install(donor, -1, nil); err != nil {
		t.Fatal(err)
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	// Back to an empty live store beside the snapshot, and a half-made one.
	if err := datadir.DropOtherStores(vfs.Default, cfg.DataDir, ""); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"store-000001", "store-000002"} {
		if err := vfs.Default.MkdirAll(filepath.Join(cfg.DataDir, name), durable.DirMode); err != nil {
			t.Fatal(err)
		}
	}
	if err := durable.ReplaceFile(vfs.Default, filepath.Join(cfg.DataDir, datadir.CurrentFile), []byte("store-000001\n")); err != nil {
		t.Fatal(err)
	}
	again := reopen(t, cfg)
	if got := lastSeq(t, again); got != 100 {
		t.Fatalf("last seq %d, want 100", got)
	}
}

func TestUnknownCommandsStopTheNode(t *testing.T) {
	for name, change := range map[string]func(*raft.Log){
		"kind":       func(l *raft.Log) { l.Extensions = []byte{9, 1} },
		"version":    func(l *raft.Log) { l.Extensions = []byte{1, 2} },
		"extensions": func(l *raft.Log) { l.Extensions = nil },
		"batch":      func(l *raft.Log) { l.Data = []byte("no batch") },
		"packed":     func(l *raft.Log) { l.Extensions = []byte{kindPackedBatch, 1} },
	} {
		t.Run(name, func(t *testing.T) {
			r, _, fatal := single(t, nil)
			awaitOwner(t, r)
			fill(t, r, 1, 1)
			bad := asBatch(testBatch(t, 1, 11, 1))
			change(&bad)
			if _, err := r.propose(t.Context(), bad, 0).wait(); err == nil {
				t.Error("the entry was applied")
			}
			if err := <-fatal; !strings.Contains(err.Error(), "apply log entry") {
				t.Errorf("fatal: %v", err)
			}
			if _, err := r.ProposeBatch(t.Context(), testBatch(t, 1, 11, 1)).Wait(); !errors.Is(err, rpcerr.ErrUnavailable) {
				t.Errorf("the next batch: %v", err)
			}
			if got := lastSeq(t, r); got != 10 {
				t.Errorf("last seq %d, want 10", got)
			}
		})
	}
}

// If an interrupted leadership transfer leaves the library refusing every entry, the
// replica restarts Raft.
func TestAStuckTransferRestartsRaft(t *testing.T) {
	r, _, fatal := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	before := r.current.Load()
	await(t, "raft is restarted", func() bool {
		if err := r.rpcErrorOf(raft.ErrLeadershipTransferInProgress); !errors.Is(err, rpcerr.ErrUnavailable) {
			t.Fatalf("got %v", err)
		}
		return r.current.Load() != before
	})
	awaitOwner(t, r)
	if last := fill(t, r, 2, 5); last != 100 {
		t.Errorf("last seq %d, want 100", last)
	}
	if got := lastSeq(t, r); got != 100 {
		t.Errorf("last seq %d, want 100", got)
	}
	select {
	case err := <-fatal:
		t.Errorf("fatal: %v", err)
	default:
	}
}

func TestARestartOfRaftAnswersProposals(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 1)
	stop := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			default:
			}
			var waits []*Proposal
			for range 20 {
				waits = append(waits, r.ProposeBatch(context.Background(), testBatch(t, 1, 1, 1)))
			}
			for _, p := range waits {
				if _, err := p.Wait(); err == nil {
					t.Error("a duplicate was stored")
				}
			}
		}
	}()
	for range 3 {
		awaitOwner(t, r)
		r.restartRaft("test")
	}
	awaitOwner(t, r)
	close(stop)
	<-done
	if r.pending.Load() != 0 {
		t.Errorf("%d proposals are not answered", r.pending.Load())
	}
}

// Raft shuts down without answering proposals that wait for a busy state machine. The replica must answer them.
func TestARestartOfRaftAnswersWhatTheStateMachineLacks(t *testing.T) {
	var disk *slowLog
	r, _, _ := single(t, func(c *Config) {
		disk = newSlowLog(vfs.Default)
		c.FS, c.HungDiskTimeout = disk, time.Hour
	})
	awaitOwner(t, r)
	fill(t, r, 1, 1)
	release := disk.hold(t)
	const proposals = 300
	answers := make(chan error, proposals)
	for range proposals {
		p := r.ProposeBatch(t.Context(), testBatch(t, 1, 1, 1))
		go func() {
			_, err := p.Wait()
			answers <- err
		}()
	}
	<-disk.entered
	old := r.raft()
	restarted := make(chan struct{})
	go func() {
		defer close(restarted)
		r.restartRaft("test")
	}()
	await(t, "the end of Raft", func() bool { return old.State() == raft.Shutdown })
	release()
	<-restarted
	for n := range proposals {
		select {
		case <-answers:
		case <-time.After(10 * time.Second):
			t.Fatalf("%d of %d proposals have an answer", n, proposals)
		}
	}
	awaitOwner(t, r)
}

// fullFS is a file system whose free space is set by the test.
type fullFS struct {
	vfs.FS
	free atomic.Uint64
}

func (f *fullFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.free.Load(), TotalBytes: 1 << 40}, nil
}

func TestAFullDiskRefusesAppendsAndServesReads(t *testing.T) {
	fs := &fullFS{FS: vfs.Default}
	fs.free.Store(1 << 30)
	r, cfg, _ := single(t, func(c *Config) {
		c.FS, c.DiskReserveBytes, c.BallastBytes, c.DiskCheckInterval = fs, 100<<20, 1<<20, time.Millisecond
	})
	awaitOwner(t, r)
	fill(t, r, 1, 2)
	ballast := filepath.Join(cfg.DataDir, "BALLAST")
	await(t, "ballast", func() bool { _, err := fs.Stat(ballast); return err == nil })
	fs.free.Store(99 << 20)
	await(t, "appends are refused", func() bool {
		_, err := r.ProposeBatch(t.Context(), testBatch(t, 1, 21, 1)).Wait()
		return errors.Is(err, rpcerr.ErrDiskFull)
	})
	awaitOwner(t, r) // reads still work
	if !r.Status().DiskFull {
		t.Error("the status does not say that the disk is full")
	}
	fs.free.Store(100 << 10)
	await(t, "the ballast is given up", func() bool { _, err := fs.Stat(ballast); return err != nil })
	fs.free.Store(101 << 20)
	await(t, "the free space is read", func() bool { return r.disk.FreeBytes() == 101<<20 })
	if !r.disk.Full() {
		t.Error("the node flaps: appends are taken again just above the reserve")
	}
	fs.free.Store(1 << 30)
	await(t, "appends are taken again", func() bool { return !r.disk.Full() })
	if last := fill(t, r, 2, 1); last < 30 {
		t.Errorf("last seq %d", last)
	}
	await(t, "ballast again", func() bool { _, err := fs.Stat(ballast); return err == nil })
}

// If a learner can not be reached, Promote says why.
func TestPromotionOfAnUnreachableLearnerSaysWhy(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	address := ports.For(t)
	if _, err := r.AddLearner(t.Context(), "m9", address, 0); err != nil {
		t.Fatal(err)
	}
	// On a busy machine, the first attempts may end before there is a reason.
	await(t, "the reason", func() bool {
		_, err := r.Promote(t.Context(), "m9", 0)
		if err == nil || !strings.Contains(err.Error(), address) {
			t.Fatalf("got %v", err)
		}
		return strings.Contains(err.Error(), "connection refused")
	})
}

func TestSnapshotsAreTakenByBytes(t *testing.T) {
	r, _, _ := single(t, func(c *Config) { c.SnapshotBytes = 10 << 10 })
	awaitOwner(t, r)
	fill(t, r, 1, 20)
	await(t, "a snapshot", func() bool { return r.Status().SnapshotIndex > 0 })
}

func TestReadersOutliveAReplacedStore(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	view, err := follower.Read(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	leader := newFakeLeader(t, follower, 9)
	if _, err := leader.install(donor, -1, nil); err != nil {
		t.Fatal(err)
	}
	if list, _ := view.Shard.Instruments(0); len(list) != 0 {
		t.Error("the old view shows the new store")
	}
	old := filepath.Join(follower.cfg.DataDir, "store-000001")
	if _, err := os.Stat(old); err != nil {
		t.Errorf("the store that is read: %v", err)
	}
	view.Release()
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old store after its last reader: %v", err)
	}
	if got := lastSeq(t, follower); got != 100 {
		t.Errorf("last seq %d, want 100", got)
	}
}

func snapshotsDir(r *Replica) string { return filepath.Join(r.cfg.DataDir, datadir.SnapshotsDir) }

// Proposals without data count too, so their number is limited.
func TestSmallProposalsCount(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	p := r.propose(t.Context(), statemachine.OpenStreamEntry(record.MustSymbol("A"), 5), 0)
	if p.bytes != proposalBytesMin {
		t.Errorf("it counts for %d bytes", p.bytes)
	}
	if _, err := p.wait(); err != nil {
		t.Fatal(err)
	}
}

// A request that races with the shutdown of a Raft instance gets an answer, even if the library gives none.
func TestAnEndedInstanceKeepsNobodyWaiting(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	old := r.current.Load()
	r.restartRaft("a test")
	for range 50 {
		if err := old.await(old.raft.VerifyLeader()); err == nil {
			t.Fatal("an instance that has ended leads")
		}
	}
}
