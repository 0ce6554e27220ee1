package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// wallClock is a clock that the test sets.
type wallClock struct{ at atomic.Int64 }

func (c *wallClock) now() time.Time { return time.UnixMilli(c.at.Load()) }

func openTest(t *testing.T, fs vfs.FS, now func() time.Time) *Store {
	t.Helper()
	s, err := Open(Options{
		FS: fs, Dir: "snapshots", Cluster: "test", Shard: "s1", Now: now,
		Damaged: func() bool { return false }, OnNewest: func(*raft.SnapshotMeta) {}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// tabled returns a shard with several tables.
func tabled(t *testing.T, fs vfs.FS) *store.Shard {
	t.Helper()
	shard, err := store.Open(fs, "store", store.Options{MemtableBytesMax: 16 << 10, TableBytesMax: 32 << 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shard.Close() })
	sym := record.MustSymbol("A")
	if err := shard.SetOwned(1, []record.Symbol{sym}); err != nil {
		t.Fatal(err)
	}
	if _, err := shard.OpenStream(2, sym, 1); err != nil {
		t.Fatal(err)
	}
	seq := uint64(1)
	for index := uint64(3); index < 100; index++ {
		rs := make([]record.Record, 10)
		for i := range rs {
			r := &rs[i]
			r.Version, r.Type, r.Seq, r.GlobalSeq, r.Instrument = record.Version, record.TypeDeposit, seq, seq, sym
			seq++
		}
		b, err := record.AppendBatch(nil, 1, rs)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := record.ParseBatch(b)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := shard.Append(index, parsed); err != nil {
			t.Fatal(err)
		}
	}
	return shard
}

// take takes a snapshot of the shard and returns its id.
func take(t *testing.T, s *Store, shard *store.Shard, index uint64) string {
	t.Helper()
	sink, err := s.Create(1, index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	cut := shard.Snapshot()
	defer cut.Release()
	if err := errors.Join(sink.(*Sink).Persist(cut), sink.Close()); err != nil {
		t.Fatal(err)
	}
	return sink.ID()
}

// transfer sends a snapshot from one store to another, and returns how many bytes of
// files were sent.
func transfer(from, to *Store, id string) (token []byte, release func(), sent int64, err error) {
	meta, r, err := from.Open(id)
	if err != nil {
		return nil, nil, 0, err
	}
	defer r.Close()
	source := r.(interface {
		Head() []byte
		After([]Held) (io.Reader, error)
	})
	head := source.Head()
	var rest io.Reader
	in := &lateReader{first: bytes.NewReader(head), next: func() io.Reader { return rest }}
	token, release, err = to.Receive(in, meta.Size, func(held []Held, size int64) (err error) {
		sent = meta.Size - int64(len(head)) - size
		rest, err = source.After(held)
		return err
	})
	return token, release, sent, err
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

// Among snapshots of the same index, the last one made is the newest, and all names are
// unique, whatever the wall clock does. If an older one counted as the newest, damage in
// it would never go away.
func TestTheNewestSnapshotIsTheOneMadeLast(t *testing.T) {
	fs, clock := vfs.NewMem(), new(wallClock)
	shard := tabled(t, fs)
	s := openTest(t, fs, clock.now)
	last := ""
	next := func(what string, at int64) {
		t.Helper()
		clock.at.Store(at)
		if last != "" {
			s.noteDamage(last, errors.New("a flipped bit"))
		}
		id := take(t, s, shard, 99)
		if newest, err := s.Newest(); err != nil || newest.Raft.ID != id || id == last {
			t.Errorf("%s: %s follows %s, and %+v counts as the newest, %v", what, id, last, newest, err)
		}
		if err := s.Damage(); err != nil {
			t.Errorf("%s: the damaged snapshot is still there: %v", what, err)
		}
		last = id
	}
	for _, jump := range []struct {
		what string
		at   int64 // Unix milliseconds
	}{
		{"forward", 1 << 41}, {"stands still", 1 << 41}, {"back by a second", 1<<41 - 1000}, {"back to 1970", 0}, {"before 1970", -5000},
		{"fewer digits", 999}, {"far ahead", 1 << 50}, {"back from there", 1 << 41},
	} {
		next(jump.what, jump.at)
	}
	s.Close()
	s = openTest(t, fs, clock.now) // a new Store knows only the names on the disk
	next("after a restart", 1)
	if names, err := fs.List("snapshots"); err != nil || len(names) != 1 {
		t.Errorf("the directory holds %v, %v; want one snapshot", names, err)
	}
}

// A received snapshot can not be adopted after another transfer has begun.
func TestATokenIsOfUseOnce(t *testing.T) {
	fs := vfs.NewMem()
	from, to := openTest(t, fs, time.Now), openTest(t, vfs.NewMem(), time.Now)
	id := take(t, from, tabled(t, fs), 99)
	receive := func() ([]byte, func(), int64) {
		token, release, sent, err := transfer(from, to, id)
		if err != nil {
			t.Fatal(err)
		}
		return token, release, sent
	}
	token, release, _ := receive()
	if _, err := to.staging.adopt([]byte("CHSTAGED77"), "tmp-77"); err == nil {
		t.Error("a token that was never given was taken")
	}
	release()
	if _, err := to.staging.adopt(token, "tmp-77"); err == nil {
		t.Error("a token was taken after its transfer")
	}
	token, release, sent := receive()
	defer release()
	if sent != 0 {
		t.Errorf("%d bytes were sent again", sent)
	}
	if _, err := to.staging.adopt(token, "tmp-78"); err != nil {
		t.Fatal(err)
	}
	if _, err := to.staging.adopt(token, "tmp-79"); err == nil {
		t.Error("a token was taken twice")
	}
}

// A transfer that follows one of an earlier snapshot keeps its tables, but not its
// manifests: they may have the same size, and always have the same CRC.
func TestALaterSnapshotBringsItsOwnManifests(t *testing.T) {
	fs, target := vfs.NewMem(), vfs.NewMem()
	from, to := openTest(t, fs, time.Now), openTest(t, target, time.Now)
	shard := tabled(t, fs)
	for index := uint64(1000); index < 1002; index++ {
		if _, err := shard.OpenStream(index, record.MustSymbol("A"), index); err != nil { // changes no table
			t.Fatal(err)
		}
		id := take(t, from, shard, index)
		_, release, _, err := transfer(from, to, id)
		if err != nil {
			t.Fatal(err)
		}
		release()
		for _, name := range []string{"SHARD", "instruments/A/MANIFEST"} {
			sent, err := durable.ReadFile(fs, from.path(id, dataDir, name), 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			got, err := durable.ReadFile(target, to.staging.file(name), 1<<20)
			if err != nil || !bytes.Equal(got, sent) {
				t.Errorf("index %d: %s is not the one that was sent, %v", index, name, err)
			}
		}
	}
}

// If a transfer ends while Raft adopts its snapshot, for example because the leader was
// killed, then the snapshot exists completely or not at all.
func TestAdoptionIsWholeWhenTheTransferEnds(t *testing.T) {
	long.Scenario(t)
	fs, target := vfs.NewMem(), vfs.NewMem()
	from, to := openTest(t, fs, time.Now), openTest(t, target, time.Now)
	id := take(t, from, tabled(t, fs), 99)
	adopted := 0
	const rounds = 200
	for round := range rounds {
		token, release, _, err := transfer(from, to, id)
		if err != nil {
			t.Fatal(err)
		}
		sink, err := to.Create(1, 99, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write(token); err != nil {
			t.Fatal(err)
		}
		closed := make(chan error, 1)
		go func() { closed <- sink.Close() }()
		time.Sleep(time.Duration(round) * 5 * time.Microsecond) // hits another instant of the adoption in each round
		release()
		_, again, _, err := transfer(from, to, id) // the leader's next attempt
		if err != nil {
			t.Fatal(err)
		}
		again()
		if err := <-closed; err != nil {
			continue
		}
		adopted++
		if _, err := sharddir.VerifyDir(target, to.path(sink.ID(), dataDir)); err != nil {
			t.Fatal(err)
		}
		if err := target.RemoveAll(to.path(sink.ID())); err != nil {
			t.Fatal(err)
		}
	}
	if adopted == 0 {
		t.Error("nothing was adopted")
	}
	t.Logf("adopted in %d of %d rounds", adopted, rounds)
}

// A snapshot can list ten thousand instruments with fifteen tables each. The sender
// refuses more files than a receiver accepts.
func TestSnapshotOfManyFiles(t *testing.T) {
	long.Scenario(t)
	h := &Header{Version: streamVersion, Cluster: "test", Shard: "s1", ID: "9-123456789-1790000000000"}
	for i := range 10_000 {
		for k := range 15 {
			h.Files = append(h.Files, File{Path: fmt.Sprintf("%032x/%06d.sst", i, k), Size: 1 << 30, CRC: 1<<32 - 1})
		}
	}
	b, err := h.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, n, err := ReadHeader(bytes.NewReader(b))
	if err != nil || n != int64(len(b)) || !slices.Equal(got.Files, h.Files) {
		t.Fatalf("%d files of %d in %d of %d bytes, %v", len(got.Files), len(h.Files), n, len(b), err)
	}
	h.Files = make([]File, streamFilesMax+1)
	if _, err := h.Encode(); err == nil || !strings.Contains(err.Error(), "divide the shard") {
		t.Errorf("got %v", err)
	}
}

// A sender rejects impossible claims of a receiver.
func TestClaimsOfAReceiverAreChecked(t *testing.T) {
	fs := vfs.NewMem()
	s := openTest(t, fs, time.Now)
	id := take(t, s, tabled(t, fs), 99)
	for name, held := range map[string][]Held{
		"beyond the list": {{1 << 20, 1}}, "beyond the file": {{0, 1 << 40}}, "negative": {{0, -1}}, "order": {{1, 1}, {0, 1}}, "twice": {{0, 1}, {0, 1}},
	} {
		_, r, err := s.Open(id)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.(*pinnedReader).After(held); err == nil {
			t.Errorf("%s: it was believed", name)
		}
		r.Close()
	}
}

// A received table is synced while it grows. One sync of a large table would look like a
// hung disk.
func TestReceivedFilesAreSyncedAsTheyGrow(t *testing.T) {
	long.Scenario(t)
	var written, worst int64
	fs := &countingFS{FS: vfs.NewMem(), wrote: func(n int64) {
		written += n
		worst = max(worst, written)
	}, synced: func() { written = 0 }}
	s := openTest(t, fs, time.Now)
	if err := fs.MkdirAll(s.staging.path(dataDir), durable.DirMode); err != nil {
		t.Fatal(err)
	}
	const size = 5 * disk.UnsyncedBytesMax
	zero := make([]byte, size)
	f := File{Path: "a.sst", Size: size, CRC: crc32.Checksum(zero, record.Castagnoli)}
	if err := s.staging.unpackFile(f, 0, bytes.NewReader(zero)); err != nil {
		t.Fatal(err)
	}
	if worst > disk.UnsyncedBytesMax+bufferBytesMax || written != 0 {
		t.Errorf("%d bytes were unsynced at a time, %d at the end", worst, written)
	}
}

// countingFS counts written bytes and syncs.
type countingFS struct {
	vfs.FS
	wrote  func(int64)
	synced func()
}

func (c *countingFS) OpenReadWrite(name string, k vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.OpenReadWrite(name, k, o...)
	return &countingFile{f, c}, err
}

type countingFile struct {
	vfs.File
	fs *countingFS
}

func (f *countingFile) WriteAt(p []byte, at int64) (int, error) {
	f.fs.wrote(int64(len(p)))
	return f.File.WriteAt(p, at)
}

func (f *countingFile) Sync() error { f.fs.synced(); return f.File.Sync() }

func (f *countingFile) SyncData() error { f.fs.synced(); return f.File.SyncData() }

// After Close, a Store deletes nothing: another process may own the directory by then.
func TestNothingExpiresAfterTheEnd(t *testing.T) {
	s := openTest(t, vfs.NewMem(), time.Now)
	s.Close()
	if _, _, err := s.Receive(strings.NewReader("nonsense"), 8, nil); err == nil {
		t.Fatal("nonsense was taken")
	}
	if s.staging.expiry != nil {
		t.Error("a timer runs")
	}
}

func TestHeaderRefusesOutsidePaths(t *testing.T) {
	for _, p := range []string{"../x", "/etc/passwd", "a/../../x", "", ".", "a//b", `a\..\b`} {
		h := Header{Version: streamVersion, Files: []File{{Path: p}}}
		b, err := h.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := ReadHeader(bytes.NewReader(b)); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("path %q: %v", p, err)
		}
	}
}

func FuzzHeader(f *testing.F) {
	h := Header{Version: streamVersion, Cluster: "c", Files: []File{{Path: "A/1.sst", Size: 1, CRC: 2}, {Path: sharddir.ListingName}}}
	b, err := h.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte(streamMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, n, err := ReadHeader(bytes.NewReader(b))
		if err != nil {
			return
		}
		if n > int64(len(b)) {
			t.Fatalf("%d bytes read of %d", n, len(b))
		}
		for _, file := range h.Files {
			if !filepath.IsLocal(file.Path) {
				t.Fatalf("path %q", file.Path)
			}
		}
	})
}

// Once the header of a later snapshot is saved, a power failure must not bring back the earlier one's manifests.
func TestRemovedManifestsStayRemoved(t *testing.T) {
	fs, target := vfs.NewMem(), vfs.NewCrashableMem()
	from, to := openTest(t, fs, time.Now), openTest(t, target, time.Now)
	shard := tabled(t, fs)
	_, release, _, err := transfer(from, to, take(t, from, shard, 99))
	if err != nil {
		t.Fatal(err)
	}
	release()
	if _, err := shard.OpenStream(100, record.MustSymbol("A"), 2); err != nil {
		t.Fatal(err)
	}
	meta, r, err := from.Open(take(t, from, shard, 100))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var crashed vfs.FS
	_, _, _ = to.Receive(bytes.NewReader(r.(interface{ Head() []byte }).Head()), meta.Size, func([]Held, int64) error {
		err := errors.Join(durable.SyncDir(target, "/"), durable.SyncDir(target, "snapshots"))
		crashed = target.CrashClone(vfs.CrashCloneCfg{})
		return errors.Join(err, io.ErrClosedPipe)
	})
	if _, err := crashed.Stat(to.staging.path(stagedList)); err != nil {
		t.Fatal(err)
	}
	if _, err := crashed.Stat(to.staging.file("instruments/A/MANIFEST")); err == nil {
		t.Error("the earlier manifest is back")
	}
}

func TestASnapshotOfAShardWithoutStreams(t *testing.T) {
	fs := vfs.NewMem()
	shard, err := store.Open(fs, "store", store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer shard.Close()
	if err := shard.SetOwned(1, []record.Symbol{record.MustSymbol("A")}); err != nil {
		t.Fatal(err)
	}
	from := openTest(t, fs, time.Now)
	_, release, _, err := transfer(from, openTest(t, vfs.NewMem(), time.Now), take(t, from, shard, 1))
	if err != nil {
		t.Fatal(err)
	}
	release()
}

// noRenames is a file system whose renames fail while full is set.
type noRenames struct {
	vfs.FS
	full bool
}

func (fs *noRenames) Rename(from, to string) error {
	if fs.full {
		return syscall.ENOSPC
	}
	return fs.FS.Rename(from, to)
}

// Two leaders may have different tables of one name. Appending to a link would damage the member's own table.
func TestALinkIsNotTheBeginningOfAnotherTable(t *testing.T) {
	fs := &noRenames{FS: vfs.NewMem()}
	s := openTest(t, fs, time.Now)
	_, r, err := s.Open(take(t, s, tabled(t, fs), 99))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	own, _, err := ReadHeader(bytes.NewReader(r.(interface{ Head() []byte }).Head()))
	if err != nil {
		t.Fatal(err)
	}
	other := *own
	other.Files = slices.Clone(own.Files)
	for i := range other.Files {
		other.Files[i].Size++
	}
	for _, h := range []*Header{&other, own, &other} {
		fs.full = h == own
		if held, _, err := s.staging.hold(h); len(held) > 0 || (err != nil) != fs.full {
			t.Errorf("holds %v: %v", held, err)
		}
	}
}
