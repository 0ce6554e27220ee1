package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// tabled returns a donor whose snapshot has several tables, and a follower.
func tabled(t *testing.T) (follower, donor *Replica, cfg Config) {
	t.Helper()
	donor, _, _ = single(t, func(c *Config) {
		c.Store.MemtableBytesMax, c.Store.TableBytesMax = 16<<10, 32<<10
	})
	awaitOwner(t, donor)
	grow(t, donor, 1)
	follower, cfg, _ = single(t, idleFollower)
	return follower, donor, cfg
}

// grow appends records and takes a snapshot, three times.
func grow(t *testing.T, donor *Replica, epoch uint64) {
	t.Helper()
	for k := range uint64(3) {
		fill(t, donor, 10*epoch+k, 30)
		if _, err := donor.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// idleFollower configures a member that never leads.
func idleFollower(c *Config) {
	c.Peers = append(c.Peers, datadir.Peer{ID: "m1", Address: "127.0.0.1:1"}, datadir.Peer{ID: "m2", Address: "127.0.0.1:2"})
	c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute
	c.Transport.SnapshotIdleTimeout = time.Hour
}

// sendUpTo sends a snapshot up to cut. It breaks the transfer off once all but the last
// chunk has arrived.
func (f *fakeLeader) sendUpTo(m *snapshots.Meta, source *fakeSource, cut int64) {
	f.t.Helper()
	source.cut, source.wait = cut, make(chan struct{})
	ended := make(chan error, 1)
	go func() { ended <- f.send(m, source) }()
	await(f.t, "what was sent is staged", func() bool {
		return stagedBytes(f.t, f.target.cfg.DataDir) > cut-int64(source.begin)-chunkBytes
	})
	close(source.wait)
	if err := <-ended; err == nil {
		f.t.Fatal("a part of a snapshot was taken")
	}
}

func stagedBytes(t *testing.T, dataDir string) (n int64) {
	t.Helper()
	for _, info := range staged(t, dataDir) {
		if info.Name() != "LIST" && !strings.HasSuffix(info.Name(), ".tmp") {
			n += info.Size()
		}
	}
	return n
}

// staged returns the staged files by path.
func staged(t *testing.T, dataDir string) map[string]os.FileInfo {
	t.Helper()
	files := make(map[string]os.FileInfo)
	err := filepath.WalkDir(filepath.Join(dataDir, datadir.SnapshotsDir, "staging"), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, os.ErrNotExist) {
			return nil // renamed in the meantime
		}
		files[path] = info
		return err
	})
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return files
}

func heldBytes(s *fakeSource) (n int64) {
	for _, k := range s.held {
		n += k.Bytes
	}
	return n
}

// A transfer that is interrupted again and again continues where it stopped, even if the
// receiver restarts in between. Nothing is lost.
func TestATransferGoesOnWhereItWasCutOff(t *testing.T) {
	follower, donor, cfg := tabled(t)
	leader := newFakeLeader(t, follower, 9)
	meta, whole := sourceOf(t, donor, -1, nil)
	size := int64(len(whole.data))
	const cuts = 12
	for k := int64(1); k < cuts; k++ {
		cut := int64(whole.begin) + (size-int64(whole.begin))*k/cuts
		_, source := sourceOf(t, donor, -1, nil)
		leader.sendUpTo(meta, source, cut)
		if source.sent+heldBytes(source) != size-int64(source.begin) {
			t.Fatalf("%d bytes held and %d to be sent of %d", heldBytes(source), source.sent, size)
		}
		if k%3 == 2 {
			if err := follower.Close(); err != nil {
				t.Fatal(err)
			}
			follower = reopenServed(t, cfg)
			leader.target = follower
		}
	}
	_, source := sourceOf(t, donor, -1, nil)
	if err := leader.send(meta, source); err != nil {
		t.Fatal(err)
	}
	if source.sent > size/cuts+chunkBytes {
		t.Errorf("%d of %d bytes were sent at last", source.sent, size)
	}
	if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
		t.Errorf("last seq %d, want %d", got, want)
	}
	if st := follower.Status(); st.SnapshotIndex != meta.Raft.Index || st.Receiving != nil {
		t.Errorf("status %v", st)
	}
	names, err := follower.cfg.FS.List(snapshotsDir(follower))
	if err != nil || len(names) != 1 {
		t.Errorf("the snapshots' directory holds %v, %v", names, err)
	}
	if got := metric(t, follower.transport, "countinghouse_raft_snapshot_resumed_bytes_total"); got < float64(heldBytes(source)) {
		t.Errorf("%v bytes are counted as resumed, %d were", got, heldBytes(source))
	}
}

// If the leader has a later snapshot after an interruption, it sends only the files that
// differ.
func TestATransferOfALaterSnapshotGoesOn(t *testing.T) {
	follower, donor, _ := tabled(t)
	leader := newFakeLeader(t, follower, 9)
	meta, source := sourceOf(t, donor, -1, nil)
	leader.sendUpTo(meta, source, int64(len(source.data))-10)
	before := tablesOf(source)
	grow(t, donor, 2)
	later, source := sourceOf(t, donor, -1, nil)
	if later.Raft.Index == meta.Raft.Index {
		t.Fatal("no later snapshot")
	}
	common := commonBytes(t, before, source)
	if err := leader.send(later, source); err != nil {
		t.Fatal(err)
	}
	if held := heldBytes(source); held < common-chunkBytes-10 {
		t.Errorf("%d bytes were held, %d are the same", held, common)
	}
	if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
		t.Errorf("last seq %d, want %d", got, want)
	}
}

// commonBytes returns the size of a snapshot's tables that are also in before.
func commonBytes(t *testing.T, before map[string]snapshots.File, s *fakeSource) (n int64) {
	t.Helper()
	for path, f := range tablesOf(s) {
		if before[path] == f {
			n += f.Size
		}
	}
	if n == 0 {
		t.Fatal("the snapshots have no table in common")
	}
	return n
}

func tablesOf(s *fakeSource) map[string]snapshots.File {
	tables := make(map[string]snapshots.File)
	for _, f := range s.files {
		if sharddir.IsTable(f.Path) {
			tables[f.Path] = f
		}
	}
	return tables
}

// After a restart, staged files may be damaged, or older than their list says. The member
// notices and receives them again.
func TestDamageOfWhatIsStagedIsNoticed(t *testing.T) {
	long.Scenario(t)
	const seed = 11
	rng := rand.New(rand.NewPCG(seed, seed))
	_, donor, _ := tabled(t)
	for round := range 8 {
		t.Run(fmt.Sprintf("seed %d round %d", seed, round), func(t *testing.T) {
			follower, cfg, _ := single(t, idleFollower)
			leader := newFakeLeader(t, follower, 9)
			meta, source := sourceOf(t, donor, -1, nil)
			body := int64(len(source.data) - source.begin)
			leader.sendUpTo(meta, source, int64(source.begin)+body/2+rng.Int64N(body/2))
			if err := follower.Close(); err != nil {
				t.Fatal(err)
			}
			damageStaged(t, cfg.DataDir, rng)
			follower = reopenServed(t, cfg)
			leader.target = follower
			tries := 0
			for ; tries < 3; tries++ {
				_, source := sourceOf(t, donor, -1, nil)
				err := leader.send(meta, source)
				if err == nil {
					break
				}
				if !strings.Contains(err.Error(), "corrupt") {
					t.Fatal(err)
				}
			}
			if tries > 1 {
				t.Errorf("%d attempts failed", tries)
			}
			if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
				t.Errorf("last seq %d, want %d", got, want)
			}
			if err := follower.Close(); err != nil {
				t.Fatal(err)
			}
			if damage := damageOf(t, cfg.DataDir); damage != "" {
				t.Error(damage)
			}
		})
	}
}

// damageStaged flips a bit of one of the files.
func damageStaged(t *testing.T, dataDir string, rng *rand.Rand) {
	t.Helper()
	var names []string
	for name, info := range staged(t, dataDir) {
		if info.Size() > 0 {
			names = append(names, name)
		}
	}
	if len(names) < 2 {
		t.Fatalf("staged: %v", names)
	}
	slices.Sort(names)
	name := names[rng.IntN(len(names))]
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
	if err := os.WriteFile(name, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

// A transfer that makes no progress does not block a later leader's transfer.
func TestALaterTransferEndsOneThatStandsStill(t *testing.T) {
	follower, donor, _ := tabled(t)
	old := newFakeLeader(t, follower, 9)
	meta, stuck := sourceOf(t, donor, -1, nil)
	stuck.cut, stuck.wait, stuck.asked = int64(stuck.begin)+2*chunkBytes, make(chan struct{}), make(chan struct{})
	ended := make(chan error, 1)
	go func() { ended <- old.send(meta, stuck) }()
	<-stuck.asked
	if x := follower.Status().Receiving; x == nil || x.Index != meta.Raft.Index || x.TotalBytes != uint64(len(stuck.data)) {
		t.Errorf("the status says %v", x)
	}
	leader := newFakeLeader(t, follower, 10)
	if _, err := leader.install(donor, -1, nil); err != nil {
		t.Fatal(err)
	}
	close(stuck.wait)
	if err := <-ended; err == nil {
		t.Error("the transfer that stood still succeeded")
	}
	if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
		t.Errorf("last seq %d, want %d", got, want)
	}
}

// stageAll hands a member a snapshot like the transport does.
func stageAll(r *Replica, source *fakeSource) (token []byte, release func(), err error) {
	var rest io.Reader
	in := &lateReader{first: bytes.NewReader(source.Head()), next: func() io.Reader { return rest }}
	return r.snapshots.Receive(in, int64(len(source.data)), func(held []snapshots.Held, _ int64) (err error) {
		rest, err = source.After(held)
		return err
	})
}

// lateReader reads first, then the reader that next returns.
type lateReader struct {
	first io.Reader
	next  func() io.Reader
}

func (r *lateReader) Read(p []byte) (int, error) {
	n, err := r.first.Read(p)
	if n == 0 && errors.Is(err, io.EOF) {
		return r.next().Read(p)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// A member refuses a snapshot that would use up the disk reserve, before it is sent.
func TestASnapshotLeavesTheReserve(t *testing.T) {
	donor, _, _ := single(t, nil)
	awaitOwner(t, donor)
	fill(t, donor, 1, 10)
	if _, err := donor.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	follower, _, _ := single(t, func(c *Config) {
		idleFollower(c)
		c.DiskReserveBytes = 1 << 60
	})
	leader := newFakeLeader(t, follower, 9)
	meta, source := sourceOf(t, donor, -1, nil)
	err := leader.send(meta, source)
	if refused := rpcerr.FromError(errors.Unwrap(err)); refused == nil || !errors.Is(refused, rpcerr.ErrDiskFull) || !strings.Contains(err.Error(), "give the member a larger disk") {
		t.Errorf("got %v", err)
	}
	if source.sent != 0 {
		t.Errorf("%d bytes were to be sent", source.sent)
	}
}

// reopenServed opens a member again at a new address.
func reopenServed(t *testing.T, cfg Config) *Replica {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg.Address = l.Addr().String()
	r := reopen(t, cfg)
	s := grpc.NewServer(grpc.MaxRecvMsgSize(transport.MessageBytesMax))
	r.Transport().Register(s)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return r
}

// If the last step of a snapshot fails, only its received files stay, and they are not
// sent again.
func TestAFailedLastStepLeavesNothing(t *testing.T) {
	_, donor, _ := tabled(t)
	var fails atomic.Bool
	follower, _, _ := single(t, func(c *Config) {
		idleFollower(c)
		c.FS = diskfault.Wrap(vfs.Default, func(op diskfault.Op) diskfault.Fault {
			if fails.Load() && op.Kind == diskfault.Create && vfs.Default.PathBase(op.Path) == "META" {
				return diskfault.Fault{Err: unix.EACCES}
			}
			return diskfault.Fault{}
		})
	})
	leader := newFakeLeader(t, follower, 9)
	fails.Store(true)
	for range 3 {
		if _, err := leader.install(donor, -1, nil); err == nil {
			t.Fatal("a snapshot without META was taken")
		}
		names, err := follower.cfg.FS.List(snapshotsDir(follower))
		if err != nil || !slices.Equal(names, []string{"staging"}) {
			t.Errorf("it leaves %v, %v", names, err)
		}
	}
	fails.Store(false)
	meta, source := sourceOf(t, donor, -1, nil)
	if err := leader.send(meta, source); err != nil {
		t.Fatal(err)
	}
	if source.sent != 0 {
		t.Errorf("%d bytes were sent again", source.sent)
	}
	if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
		t.Errorf("last seq %d, want %d", got, want)
	}
}

// If a member could not read a received snapshot, it does not tell the leader that it has
// the snapshot. It ends, and its next start adopts the snapshot.
func TestASnapshotThatIsNotLiveIsNotVouchedFor(t *testing.T) {
	_, donor, _ := tabled(t)
	var fails atomic.Bool
	follower, cfg, fatal := single(t, func(c *Config) {
		idleFollower(c)
		c.FS = diskfault.Wrap(vfs.Default, func(op diskfault.Op) diskfault.Fault {
			if fails.Load() && op.Kind == diskfault.Open && vfs.Default.PathBase(op.Path) == "META" {
				return diskfault.Fault{Err: unix.EIO}
			}
			return diskfault.Fault{}
		})
	})
	// Set after the start, it shortens only the wait for the snapshot. A slow sync must not end the member before that.
	follower.cfg.HungDiskTimeout = 300 * time.Millisecond
	leader := newFakeLeader(t, follower, 9)
	fails.Store(true)
	meta, err := leader.install(donor, -1, nil)
	if err == nil {
		t.Fatal("a snapshot was taken that could not be read")
	}
	fails.Store(false)
	// Raft would panic if it were to apply entries up to the snapshot's last one, which its log lacks.
	k := meta.Raft.Index
	var resp raft.AppendEntriesResponse
	err = leader.tr.AppendEntries("m0", follower.transport.LocalAddr(), &raft.AppendEntriesRequest{
		RPCHeader: leader.header(), Term: leader.term, PrevLogEntry: k, PrevLogTerm: meta.Raft.Term,
		Entries: []*raft.Log{{Index: k + 1, Term: leader.term}}, LeaderCommitIndex: k + 1,
	}, &resp)
	if err == nil && resp.Success {
		t.Error("entries after the snapshot were taken")
	}
	if _, err := leader.install(donor, -1, nil); err == nil && lastSeq(t, follower) != lastSeq(t, donor) {
		t.Error("the leader is told that the snapshot is there, and the store does not show it")
	}
	select {
	case <-fatal:
	case <-time.After(20 * time.Second):
		t.Fatal("the member goes on")
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.FS = vfs.Default
	again := reopenServed(t, cfg)
	if got, want := lastSeq(t, again), lastSeq(t, donor); got != want {
		t.Errorf("last seq %d after a start, want %d", got, want)
	}
}

// A member with a snapshot receives only the difference to the next one.
func TestTheNextSnapshotIsSentAsADifference(t *testing.T) {
	follower, donor, _ := tabled(t)
	leader := newFakeLeader(t, follower, 9)
	first, source := sourceOf(t, donor, -1, nil)
	if err := leader.send(first, source); err != nil {
		t.Fatal(err)
	}
	for round := range uint64(3) {
		before := tablesOf(source)
		grow(t, donor, 2+round)
		var next *snapshots.Meta
		next, source = sourceOf(t, donor, -1, nil)
		common := commonBytes(t, before, source)
		if err := leader.send(next, source); err != nil {
			t.Fatal(err)
		}
		if heldBytes(source) != common {
			t.Errorf("%d bytes were not sent, %d are the same", heldBytes(source), common)
		}
		if got, want := lastSeq(t, follower), lastSeq(t, donor); got != want {
			t.Errorf("last seq %d, want %d", got, want)
		}
	}
	// A member with damaged data does not trust its own files, so it receives everything.
	own, err := follower.snapshots.Newest()
	if err != nil {
		t.Fatal(err)
	}
	damageTables(t, filepath.Join(snapshotsDir(follower), own.Raft.ID, "data"))
	if _, err := readSnapshot(follower, own.Raft.ID); !errors.Is(err, record.ErrCorrupt) {
		t.Fatalf("the damage is not found: %v", err)
	}
	grow(t, donor, 9)
	next, source := sourceOf(t, donor, -1, nil)
	if err := leader.send(next, source); err != nil {
		t.Fatal(err)
	}
	if heldBytes(source) != 0 {
		t.Errorf("%d bytes of a damaged member were used", heldBytes(source))
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	if damage := damageOf(t, follower.cfg.DataDir); damage != "" {
		t.Error(damage)
	}
}

// A Raft instance can end between storing a snapshot and restoring it. The next one begins after that snapshot.
func TestARestartOfRaftAdoptsAStoredSnapshot(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	meta, source := sourceOf(t, donor, -1, nil)
	token, release, err := stageAll(follower, source)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	m := meta.Raft
	sink, err := follower.snapshots.Create(m.Version, m.Index, m.Term, raft.Configuration{Servers: follower.raft().GetConfiguration().Configuration().Servers}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(token); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	follower.restartRaft("a test")
	if got := lastSeq(t, follower); got != 100 {
		t.Errorf("last seq %d, want 100", got)
	}
}

// If the library cannot empty the log after a snapshot, it only logs that. The next entry would leave a hole.
func TestEntriesLeftBeforeASnapshotAreDropped(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	meta, err := newFakeLeader(t, follower, 9).install(donor, -1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := follower.logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}); err != nil {
		t.Fatal(err)
	}
	if err := (peers{follower}).AfterInstall(meta.Raft.Index); err != nil {
		t.Fatal(err)
	}
	if last, err := follower.logs.LastIndex(); last != 0 || err != nil {
		t.Errorf("the log ends at %d, %v", last, err)
	}
}

// A leader whose log is compacted while it reads entries finds the synthetic one. In a follower's log that would replace
// a command.
func TestTheSyntheticEntryIsNeverSent(t *testing.T) {
	source, donor, _, _ := followerAndDonor(t)
	meta, err := newFakeLeader(t, source, 9).install(donor, -1, nil)
	if err != nil {
		t.Fatal(err)
	}
	var synthetic raft.Log
	if err := source.logs.GetLog(meta.Raft.Index, &synthetic); err != nil {
		t.Fatal(err)
	}
	from, _ := servePeer(t, transport.Options{})
	to, _ := servePeer(t, transport.Options{})
	answerPeer(t, to, new(yesMan).respond)
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(from), Term: 9, PrevLogEntry: synthetic.Index - 1, Entries: []*raft.Log{&synthetic}}
	if err := from.AppendEntries("m1", to.LocalAddr(), request, new(raft.AppendEntriesResponse)); err == nil {
		t.Error("it was sent in a single request")
	}
	pipeline, err := from.AppendEntriesPipeline("m1", to.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer pipeline.Close()
	if _, err := pipeline.AppendEntries(request, new(raft.AppendEntriesResponse)); err == nil {
		t.Error("it was sent in a pipeline")
	}
}
