package store

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	released "github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/internal/scrub"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const repairRecords = 1000

// memberWith returns a shard of repairRecords records. Its tables end at the given seqs, and the rest is in memory.
func memberWith(t *testing.T, fs vfs.FS, peers *[]Peer, ends ...uint64) *Shard {
	t.Helper()
	s := opened(t, fs, "shard", Options{Peers: func() []Peer { return *peers }})
	next := uint64(1)
	for i, end := range ends {
		mustAppend(t, s, uint64(3+i), next, int(end-next+1))
		noError(t, s.Flush())
		next = end + 1
	}
	mustAppend(t, s, 20, next, int(repairRecords-next+1))
	return s
}

func peerOf(t *testing.T, s *Shard) Peer {
	t.Cleanup(func() { mustClose(t, s) })
	return func(sym record.Symbol, from, to uint64) ([]record.Record, error) {
		return s.Salvage(sym, from, to), nil
	}
}

func soundPeer(t *testing.T) Peer { return peerOf(t, memberWith(t, vfs.NewMem(), new([]Peer), 333)) }

func tablePath(s *Shard, i int) string {
	return s.owned.Load().bySymbol.get(sym).view.Load().tables[i].path
}

func contentOf(t *testing.T, s *Shard, path string) []byte {
	t.Helper()
	b, err := durable.ReadFile(s.fs, path, 1<<20)
	noError(t, err)
	return b
}

// flipBit counts a negative offset from the end.
func flipBit(t *testing.T, s *Shard, path string, at int) {
	t.Helper()
	b := contentOf(t, s, path)
	b[(at+len(b))%len(b)] ^= 1
	noError(t, durable.WriteFile(s.fs, path, b))
}

func scrubbed(t *testing.T, s *Shard) error {
	t.Helper()
	noError(t, s.Scrub(new(ScrubCursor), scrub.Unpaced))
	return s.Damage()
}

func wantFound(t *testing.T, s *Shard) {
	t.Helper()
	if err := scrubbed(t, s); !errors.Is(err, record.ErrCorrupt) {
		t.Fatalf("the scrub finds %v", err)
	}
}

func wantSound(t *testing.T, s *Shard, from uint64) {
	t.Helper()
	if got := scan(t, s, sym, ScanOptions{FromSeq: from}); !slices.Equal(got, makeRecords(sym, from, int(repairRecords-from+1))) {
		t.Fatalf("%d records, or wrong ones", len(got))
	}
	noError(t, scrubbed(t, s))
	_, err := sharddir.Verify(s.fs, s.dir, func(f sharddir.Finding) { t.Errorf("%+v", f) })
	noError(t, err)
}

func TestAReadRepairsDamageAnywhereInATable(t *testing.T) {
	s := memberWith(t, vfs.NewMem(), &[]Peer{soundPeer(t)}, 100, 900)
	defer mustClose(t, s)
	all, path := makeRecords(sym, 1, repairRecords), tablePath(s, 1)
	var ids [record.MaxIDs]record.ID
	id := ids[all[500].IDs(&ids)-1]
	matches := slices.DeleteFunc(slices.Clone(all), func(r record.Record) bool { return !r.HasID(id) })
	good := contentOf(t, s, path)
	for n, at := 0, len(good)-1; at >= 0; n, at = n+1, at-40-20*n {
		flipBit(t, s, path, at)
		switch n % 3 {
		case 0:
			if !slices.Equal(scan(t, s, sym, ScanOptions{}), all) {
				t.Fatalf("byte %d: the scan is wrong", at)
			}
		case 1:
			var got []record.Record
			noError(t, s.Get(t.Context(), GetQuery{ID: id}, func(rs []record.Record) error { got = append(got, rs...); return nil }))
			if !slices.Equal(got, matches) {
				t.Fatalf("byte %d: %d matches, want %d", at, len(got), len(matches))
			}
		case 2:
			_, err := s.PlanTrim(sym, 890, trimOf(sym, 890).Chain, "the lake")
			noError(t, err)
		}
		scrubbed(t, s) // the read may not have met the damage
		noError(t, errors.Join(s.Repair(), s.Damage()))
		if !bytes.Equal(contentOf(t, s, path), good) {
			t.Fatalf("byte %d: the table differs after its repair", at)
		}
		table := s.owned.Load().bySymbol.get(sym).view.Load().tables[1]
		table.mu.Lock()
		table.closeLocked() // the next flip replaces the file
		table.mu.Unlock()
	}
}

func TestRepairPiecesDamagedPeersTogether(t *testing.T) {
	a, b := memberWith(t, vfs.NewMem(), new([]Peer), 7, 950), memberWith(t, vfs.NewMem(), new([]Peer), 20, 920)
	down := func(record.Symbol, uint64, uint64) ([]record.Record, error) { return nil, errors.New("down") }
	s := memberWith(t, vfs.NewMem(), &[]Peer{down, peerOf(t, a), peerOf(t, b)}, 900)
	flipBit(t, a, tablePath(a, 1), 100)
	flipBit(t, a, tablePath(a, 1), 9000)
	flipBit(t, b, tablePath(b, 0), -1)
	flipBit(t, b, tablePath(b, 1), 4000)
	noError(t, s.Flush())
	noError(t, durable.WriteFile(s.fs, tablePath(s, 0), make([]byte, 5000)))
	mustClose(t, s)
	s = mustOpen(t, s.fs, s.dir, s.opts)
	defer mustClose(t, s)
	if s.Damage() == nil {
		t.Error("the start has not noticed the short table")
	}
	wantSound(t, s, 1)
}

func TestALoneMemberRebuildsFooterIndexAndIDs(t *testing.T) {
	for _, at := range []int{-1, -sstable.FooterSize, -sstable.FooterSize - 1, -2000} {
		s := memberWith(t, vfs.NewMem(), new([]Peer), 900)
		flipBit(t, s, tablePath(s, 0), at)
		wantFound(t, s)
		noError(t, s.Repair())
		wantSound(t, s, 1)
		mustClose(t, s)
	}
}

func TestDamageStaysUntilAGoodCopyIsFound(t *testing.T) {
	var peers []Peer
	s := memberWith(t, vfs.NewMem(), &peers, 900)
	noError(t, s.Flush())
	path := tablePath(s, 0)
	flipBit(t, s, path, 2000)
	damaged := contentOf(t, s, path)
	wantFound(t, s)
	sound := soundPeer(t)
	diverged := func(sym record.Symbol, from, to uint64) ([]record.Record, error) {
		rs, err := sound(sym, from, to)
		rs[0].Time++
		return rs, err
	}
	for _, want := range []error{errNoCopy, ErrBeyondRepair} {
		if err := s.Repair(); !errors.Is(err, want) || !bytes.Equal(contentOf(t, s, path), damaged) {
			t.Fatalf("got %v, want %v and an untouched file", err, want)
		}
		mustClose(t, s)
		if s = mustOpen(t, s.fs, s.dir, s.opts); s.Damage() == nil {
			t.Fatal("a restart hides the damage")
		}
		peers = []Peer{diverged}
	}
	peers = append(peers, sound)
	noError(t, s.Repair())
	mustClose(t, s)
	s = mustOpen(t, s.fs, s.dir, s.opts)
	defer mustClose(t, s)
	wantSound(t, s, 1)
}

func TestRepairNeedsNoTrimmedRecords(t *testing.T) {
	for _, seq := range []uint64{100, 500, 600, 700} {
		peer := memberWith(t, vfs.NewMem(), new([]Peer), seq)
		s := memberWith(t, vfs.NewMem(), &[]Peer{peerOf(t, peer)}, 100, 600, 900)
		flipBit(t, s, tablePath(s, 1), 50)
		flipBit(t, s, tablePath(s, 2), 50)
		wantFound(t, s)
		for _, m := range []*Shard{s, peer} {
			noError(t, m.Trim(21, []StreamTrim{trimOf(sym, seq)}))
		}
		noError(t, errors.Join(peer.Flush(), awaitTrimmed(peer)))
		s.Repair() // a trimmed table cannot go before the table at the trim is whole
		noError(t, errors.Join(s.Repair(), s.Flush(), awaitTrimmed(s)))
		mustClose(t, s)
		s = mustOpen(t, s.fs, s.dir, s.opts)
		noError(t, s.Repair())
		wantSound(t, s, seq+1)
		mustClose(t, s)
	}
}

func TestStateFilesAreRewrittenFromMemory(t *testing.T) {
	s := memberWith(t, vfs.NewMem(), new([]Peer), 900)
	owned := []record.Symbol{sym}
	for i := range fewStreams {
		owned = append(owned, record.MustSymbol(fmt.Sprint("Q", i)))
	}
	noError(t, errors.Join(s.SetOwned(21, owned), s.Reserve(22)))
	noError(t, errors.Join(s.Deliver(23, 5, 0, []record.Batch{makeBatch(t, owned[1], 5, 1, 3)}), s.Flush()))
	for range 2 {
		for _, name := range []string{"SHARD", "QUIET", "instruments/IF2501/MANIFEST"} {
			good := contentOf(t, s, s.path(name))
			flipBit(t, s, s.path(name), 8)
			wantFound(t, s)
			if noError(t, s.Repair()); !bytes.Equal(contentOf(t, s, s.path(name)), good) {
				t.Errorf("%s differs after its repair", name)
			}
			wantSound(t, s, 1)
		}
		mustClose(t, s)
		s = mustOpen(t, s.fs, s.dir, s.opts)
	}
	mustClose(t, s)
}

// badSectorFS cannot read the start of one file, until that file is replaced.
type badSectorFS struct {
	vfs.FS
	path atomic.Value
}

type badSectorFile struct{ vfs.File }

func (fs *badSectorFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, o...)
	if err == nil && fs.path.Load() == name {
		f = badSectorFile{f}
	}
	return f, err
}

func (fs *badSectorFS) Rename(from, to string) error {
	fs.path.CompareAndSwap(to, "")
	return fs.FS.Rename(from, to)
}

func (f badSectorFile) ReadAt(p []byte, at int64) (int, error) {
	if at < 512 {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, at)
}

func TestABadSectorIsDamage(t *testing.T) {
	fs := &badSectorFS{FS: vfs.NewMem()}
	s := memberWith(t, fs, &[]Peer{soundPeer(t)}, 900)
	defer mustClose(t, s)
	fs.path.Store(tablePath(s, 0))
	wantFound(t, s)
	wantSound(t, s, 1)
}

func TestAScrubContinuesAtItsCursor(t *testing.T) {
	s := memberWith(t, vfs.NewMem(), new([]Peer), 100, 200, 300, 400)
	defer mustClose(t, s)
	flipBit(t, s, tablePath(s, 3), 0)
	var at ScrubCursor
	for range 4 {
		reads := 0
		s.Scrub(&at, func(int) error {
			if reads++; reads > 3 { // SHARD, the manifest and one table
				return errEnough
			}
			return nil
		})
	}
	if s.Damage() == nil {
		t.Errorf("interrupted scrubs have only reached %+v", at)
	}
}

// The first release's tables have another version, so their rebuilt files have other checksums.
func TestStoresOfEarlierReleasesAreScrubbedAndRepaired(t *testing.T) {
	long.Scenario(t)
	for _, release := range []string{"715613b", "f7594b1", "155ac92", "c0d6e99", "88718c8", "cf6c0aeb", "00eedfed", "cc2682ce"} {
		dirs, _ := filepath.Glob(filepath.Join(released.Unpack(t, release), "s1-0", "store-*"))
		s := mustOpen(t, vfs.Default, dirs[0], Options{Peers: func() []Peer { return nil }})
		noError(t, scrubbed(t, s))
		tables, _ := filepath.Glob(s.path("instruments/*/*.sst"))
		for _, path := range tables {
			flipBit(t, s, path, -1)
		}
		wantFound(t, s)
		noError(t, s.Repair())
		mustClose(t, s)
		s = mustOpen(t, s.fs, s.dir, s.opts)
		noError(t, scrubbed(t, s))
		mustClose(t, s)
	}
}

func TestADamagedLaterStateDoesNotReplaceAnEarlierOne(t *testing.T) {
	earlier, later := opened(t, vfs.NewMem(), "shard", Options{}), memberWith(t, vfs.NewMem(), new([]Peer), 900)
	defer mustClose(t, earlier)
	defer mustClose(t, later)
	mustAppend(t, earlier, 3, 1, 800)
	if later.Lacks(earlier) {
		t.Error("an intact one lacks records")
	}
	damaged := memberWith(t, vfs.NewMem(), new([]Peer), 900)
	defer mustClose(t, damaged)
	flipBit(t, damaged, tablePath(damaged, 0), 2000)
	if !damaged.Lacks(earlier) {
		t.Error("a damaged one lacks nothing")
	}
}

func TestATrimProvesNothingAboutTheRecordsThatItTook(t *testing.T) {
	later := trimmable(t, vfs.NewMem())
	defer mustClose(t, later)
	noError(t, later.Trim(14, []StreamTrim{trimOf(sym, 35)}))
	for end, want := range map[int]Comparison{34: Departed, 35: Holding, 110: Holding, 111: Lacking} {
		earlier := opened(t, vfs.NewMem(), "shard", Options{})
		mustAppend(t, earlier, 3, 1, end)
		if got := later.Compare(earlier); got != want || later.Lacks(earlier) != (want != Holding) {
			t.Errorf("with %d records: %d, want %d", end, got, want)
		}
		mustClose(t, earlier)
	}
}

func TestEveryStreamThatHasGrownIsCompared(t *testing.T) {
	var syms []record.Symbol
	for i := range 9 {
		syms = append(syms, record.MustSymbol(fmt.Sprint("S", i)))
	}
	holding := func(n int, firstTime int64) *Shard {
		s := mustOpen(t, vfs.NewMem(), "shard", Options{})
		t.Cleanup(func() { mustClose(t, s) })
		noError(t, s.SetOwned(1, syms))
		for i, sym := range syms {
			rs := makeRecords(sym, 1, n)
			if i == 0 { // the stream that changed first
				rs[0].Time = firstTime
			}
			encoded, err := record.AppendBatch(nil, 5, rs)
			b, parseErr := record.ParseBatch(encoded)
			_, openErr := s.OpenStream(uint64(2+2*i), sym, 5)
			_, appendErr := s.Append(uint64(3+2*i), b)
			noError(t, errors.Join(err, parseErr, openErr, appendErr))
		}
		return s
	}
	later := holding(20, 1)
	if same, other := later.Compare(holding(10, 1)), later.Compare(holding(10, 2)); same != Holding || other != Lacking {
		t.Errorf("the same records: %d; another one: %d", same, other)
	}
}
