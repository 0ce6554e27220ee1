package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/internal/findtest"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const findTestTimeout = time.Minute

// findModel is a shard with all that it was given.
type findModel struct {
	*findtest.History
	t       *testing.T
	fs      vfs.FS
	dir     string
	options Options
	shard   *Shard
	index   uint64
	stored  map[record.Symbol]int

	discarded atomic.Int32
}

func newFindModel(t *testing.T, seed uint64, fs vfs.FS, dir string, o Options) *findModel {
	m := &findModel{History: findtest.New(seed, contracts(4)...), t: t, fs: fs, dir: dir, options: o, stored: map[record.Symbol]int{}}
	m.WithCuts = true
	m.options.OnIndexDiscarded = func(error) { m.discarded.Add(1) }
	m.open()
	t.Cleanup(func() { mustClose(t, m.shard) })
	noError(t, m.shard.SetOwned(m.next(), m.Streams))
	for _, sym := range m.Streams {
		_, err := m.shard.OpenStream(m.next(), sym, 1)
		noError(t, err)
	}
	return m
}

// withSmallIndex makes a file of about 200 events.
func withSmallIndex(o Options) Options {
	o.IndexSpillBytes = 16 << 10
	return o
}

func (m *findModel) open() { m.shard = mustOpen(m.t, m.fs, m.dir, m.options) }

// restart calls meanwhile while the shard is closed.
func (m *findModel) restart(meanwhile func()) {
	noError(m.t, m.shard.Flush())
	mustClose(m.t, m.shard)
	meanwhile()
	m.open()
}

func (m *findModel) next() uint64 {
	m.index++
	return m.index
}

// store adds events, and appends them stream by stream.
func (m *findModel) store(events int) {
	m.AddEvents(events)
	for _, sym := range m.Streams {
		for rest := m.Of[sym][m.stored[sym]:]; len(rest) > 0; {
			n := min(len(rest), 1+m.Dice.IntN(1<<m.Dice.IntN(12)))
			data, err := record.AppendBatch(nil, 1, rest[:n])
			noError(m.t, err)
			b, err := record.ParseBatch(data)
			noError(m.t, err)
			if m.Dice.IntN(2) == 0 {
				b = packed(m.t, b)
			}
			_, err = m.shard.Append(m.next(), b)
			noError(m.t, err)
			rest = rest[n:]
		}
		m.stored[sym] = len(m.Of[sym])
	}
}

func (m *findModel) trim(sym record.Symbol, seq uint64) {
	m.Trimmed[sym] = max(m.Trimmed[sym], seq)
	trim, err := m.shard.describe(m.shard.find0(sym), seq)
	trim.Where = "/lake"
	noError(m.t, err, m.shard.Trim(m.next(), []StreamTrim{{Instrument: sym, Trim: trim}}))
}

// await yields to the background until a condition holds.
func (m *findModel) await(what string, holds func() bool) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), findTestTimeout)
	defer cancel()
	for ; !holds(); runtime.Gosched() {
		if ctx.Err() != nil {
			m.t.Fatalf("time-out until %s", what)
		}
	}
}

// find asks again while the index is being built, as a client does.
func (m *findModel) find(query *storagepb.FindQuery, workMax int) (found *storagepb.Findings) {
	q, err := finding.QueryOf(query)
	noError(m.t, err)
	m.await("the index is built", func() bool {
		found, err = m.shard.findWithin(m.t.Context(), q, workMax)
		return !errors.Is(err, rpcerr.ErrUnavailable)
	})
	noError(m.t, err)
	return found
}

// compare checks random searches of both kinds.
func (m *findModel) compare(queries int) {
	busts := m.Busts()
	for range queries {
		m.compareGet()
		m.compareFind(m.Query(), busts)
	}
}

func (m *findModel) compareFind(q *storagepb.FindQuery, busts []record.Record) {
	want, lacked := m.Scan(q)
	var got [][]record.Record
	asked, wholeAfter := q.String(), uint64(0)
	for workMax, hasMore := 4<<m.Dice.IntN(14), true; hasMore; {
		found := m.find(q, workMax)
		events, err := found.Events.Split()
		suspects, failed := found.Busts.Split()
		noError(m.t, err, failed)
		for _, rs := range events {
			if hasBust := findtest.HasBust(&rs[0], busts); findtest.HasBust(&rs[0], slices.Concat(suspects...)) != hasBust {
				m.t.Fatalf("%v: %s has a bust: %v", q, &rs[0], hasBust)
			}
		}
		hasMore, wholeAfter = found.Floor+found.Ceiling != 0, max(wholeAfter, found.TrimmedGlobalSeq)
		after, before := q.After, q.Before
		if q.OldestFirst {
			slices.Reverse(events)
			q.After = found.Ceiling - 1
		} else {
			q.Before = found.Floor + 1
		}
		if isStuck := hasMore && q.After == after && q.Before == before; isStuck || len(events) > int(q.Limit) {
			m.t.Fatalf("%v: %d events, between %d and %d", q, len(events), found.Floor, found.Ceiling)
		}
		got = append(got, events...)
	}
	if !slices.EqualFunc(got, want, slices.Equal) || lacked > wholeAfter {
		m.t.Fatalf("%s:\n got %v, whole after %d\nwant %v, trimmed up to %d", asked, positions(got), wholeAfter, positions(want), lacked)
	}
}

func positions(events [][]record.Record) (all []uint64) {
	for _, rs := range events {
		all = append(all, rs[0].GlobalSeq)
	}
	return all
}

func (m *findModel) compareGet() {
	sym := m.Streams[m.Dice.IntN(len(m.Streams))]
	q := GetQuery{Instrument: sym, ID: record.ID{Kind: record.OrderID + record.IDKind(m.Dice.IntN(3)), Value: 1 + m.Dice.Uint64N(30)}}
	if m.Dice.IntN(8) == 0 {
		q.ID = record.ID{Kind: record.AccountID, Value: record.CutAccount}
	}
	q.FromSeq = m.Dice.Uint64N(2) * m.Dice.Uint64N(uint64(len(m.Of[sym])+2))
	var got, want []record.Record
	lacksSome := false
	for i := range m.Of[sym] {
		switch r := &m.Of[sym][i]; {
		case r.Seq < q.FromSeq || !r.HasID(q.ID):
		case r.Seq <= m.Trimmed[sym]:
			lacksSome = true
		default:
			want = append(want, *r)
		}
	}
	err := m.shard.Get(m.t.Context(), q, func(rs []record.Record) error {
		got = append(got, rs...)
		return nil
	})
	if isTrimmed := errors.Is(err, rpcerr.ErrTrimmed); !slices.Equal(got, want) || isTrimmed != (err != nil) || lacksSome && !isTrimmed {
		m.t.Fatalf("%+v: %d records, %v; want %d", q, len(got), err, len(want))
	}
}

// moveTo moves all streams to another shard, which the model then follows.
func (m *findModel) moveTo(dir string) {
	from := m.shard
	defer mustClose(m.t, from)
	m.dir = dir
	m.open()
	step := func(s *Shard, action storagepb.MoveAction, step *storagepb.MoveStep) {
		step.Action, step.After = action, s.Moves().GetIndex()
		noError(m.t, s.StepMove(m.next(), step))
	}
	move := &storagepb.Move{Id: 1, Streams: slices.Sorted(slices.Values(from.Holdings().Held)), Peer: &storagepb.Peer{Shard: "other"}}
	step(from, storagepb.MoveAction_MOVE_ACTION_OFFER, &storagepb.MoveStep{Move: move})
	step(m.shard, storagepb.MoveAction_MOVE_ACTION_ACCEPT, &storagepb.MoveStep{Move: move})
	step(from, storagepb.MoveAction_MOVE_ACTION_FREEZE, new(storagepb.MoveStep))
	for {
		got, err := from.Fetch(from.Moves().Leaving, m.shard.Copies(), 700)
		noError(m.t, err)
		if got.Handover != nil {
			step(m.shard, storagepb.MoveAction_MOVE_ACTION_TAKE_OVER, &storagepb.MoveStep{Handover: got.Handover})
			break
		}
		pieces := make([]Piece, len(got.Pieces))
		for i := range pieces {
			pieces[i], err = ParsePiece(got.Pieces[i])
			noError(m.t, err)
		}
		noError(m.t, m.shard.Copy(m.next(), pieces))
		if found := m.find(&storagepb.FindQuery{Sought: finding.Fills, Id: 1, Limit: 1}, findWorkMax); found.Events != nil {
			m.t.Fatalf("a stream that has not arrived is found: %v", found)
		}
	}
	step(from, storagepb.MoveAction_MOVE_ACTION_DROP, new(storagepb.MoveStep))
	step(m.shard, storagepb.MoveAction_MOVE_ACTION_CLOSE, new(storagepb.MoveStep))
	q, err := finding.QueryOf(&storagepb.FindQuery{Sought: finding.Fills, Id: 1, Limit: 1})
	noError(m.t, err)
	left, err := from.Find(m.t.Context(), q)
	if err != nil || left.Events != nil {
		m.t.Fatalf("the source finds %v, %v", left, err)
	}
}

func TestFindAgreesWithAScan(t *testing.T) {
	long.Scenario(t)
	for _, c := range []struct {
		fs     vfs.FS
		dir    string
		o      Options
		events int // in a round
	}{
		{vfs.NewMem(), "", withSmallIndex(smallOptions(t)), 400},
		{vfs.Default, t.TempDir(), Options{IndexSpillBytes: 256 << 10}, 6000},
	} {
		m := newFindModel(t, uint64(c.events), c.fs, c.fs.PathJoin(c.dir, "shard"), c.o)
		trim := func() {
			sym := m.Streams[m.Dice.IntN(2)]
			m.trim(sym, 1+m.Dice.Uint64N(uint64(len(m.Of[sym]))))
		}
		reseed := func() {
			seed := c.fs.PathJoin(c.dir, "seed")
			noError(t, persistTo(m.shard, seed))
			m.restart(func() { m.dir = seed })
		}
		flush, restart, move := func() { noError(t, m.shard.Flush()) }, func() { m.restart(func() {}) }, func() { m.moveTo(c.fs.PathJoin(c.dir, "target")) }
		for _, change := range []func(){func() {}, flush, restart, trim, trim, restart, move, trim, reseed, flush} {
			m.store(c.events)
			change()
			m.compare(12)
			for range 20 { // small runs
				m.store(3)
				m.find(m.Query(), 1)
			}
			m.compare(4)
		}
		if m.discarded.Load() != 0 || m.shard.indexer.runs.FileBytes() == 0 {
			t.Errorf("%d indexes were discarded; the last has %d bytes in files", m.discarded.Load(), m.shard.indexer.runs.FileBytes())
		}
	}
}

// awaitFiles returns once no more is to be written than a small rest in memory.
func (m *findModel) awaitFiles() {
	m.find(m.Query(), 1)
	m.await("the index is in files", func() bool { return !m.shard.indexer.runs.NeedsSpill() })
}

func TestADamagedIndexIsBuiltAgain(t *testing.T) {
	long.Scenario(t)
	m := newFindModel(t, 1, vfs.Default, filepath.Join(t.TempDir(), "shard"), withSmallIndex(Options{}))
	m.store(1500)
	each := func(pattern string, spoil func(path string, content []byte) error) func() {
		return func() {
			paths, err := filepath.Glob(filepath.Join(m.dir, indexDir, pattern))
			if err != nil || len(paths) == 0 {
				t.Fatalf("%s: %v, %v", pattern, paths, err)
			}
			for _, path := range paths {
				content, err := os.ReadFile(path)
				noError(t, err, spoil(path, content))
			}
		}
	}
	flip := func(first, stride int) func(string, []byte) error {
		return func(path string, content []byte) error {
			for i := (first + len(content)) % len(content); i < len(content)-max(0, 2*stride); i += max(stride, 1) {
				content[i] ^= 1
			}
			return os.WriteFile(path, content, 0o644)
		}
	}
	remove := func(path string, _ []byte) error { return os.Remove(path) }
	for i, spoil := range []func(){
		each("*.run", flip(3, 1024)), each("*.run", flip(1009, 1024)), each("*.run", flip(-1, 0)), each("*.run", remove), each("MANIFEST", flip(-1, 0)),
		each("*.run", func(path string, content []byte) error { return os.Truncate(path, int64(len(content)/2)) }),
	} {
		m.awaitFiles()
		m.restart(spoil)
		m.compare(20)
		if got := int(m.discarded.Load()); got != i+1 {
			t.Fatalf("after %d kinds of damage the index was discarded %d times", i+1, got)
		}
	}
	m.awaitFiles()
	m.restart(each("MANIFEST", remove))
	m.compare(10)
}

// After a crash the log may lack what the index has seen, and other records then get the same numbers.
func TestAnIndexAheadOfItsShardHidesNothing(t *testing.T) {
	mem := vfs.NewCrashableMem()
	m := newFindModel(t, 1, mem, "shard", withSmallIndex(Options{}))
	m.store(300)
	noError(t, m.shard.Flush())
	m.store(900)
	m.trim(m.Streams[0], uint64(len(m.Of[m.Streams[0]])))
	m.store(900)
	m.awaitFiles()
	m.fs = mem.CrashClone(vfs.CrashCloneCfg{})
	mustClose(t, m.shard)

	m.History = findtest.New(1, m.Streams...)
	m.WithCuts = true
	m.AddEvents(300)
	for _, sym := range m.Streams {
		m.stored[sym] = len(m.Of[sym])
	}
	m.Dice = rand.New(rand.NewPCG(2, 2))
	m.open()
	m.compare(10)
	m.store(100)
	m.restart(func() {})
	m.store(600)
	m.compare(30)
	if m.discarded.Load() != 0 {
		t.Error("the index was discarded")
	}
}

func TestFindIsRefusedWhileTheIndexIsBehindAndGetIsNot(t *testing.T) {
	var isFull atomic.Bool
	isFull.Store(true)
	fs := diskfault.Wrap(vfs.NewMem(), diskfault.Failing(func(op diskfault.Op) error {
		if isFull.Load() && op.Kind.Changes() && strings.HasSuffix(op.Path, ".run") {
			return syscall.ENOSPC
		}
		return nil
	}))
	o := withSmallIndex(smallOptions(t))
	o.FullDiskRetry = 1
	m := newFindModel(t, 1, fs, "shard", o)
	m.store(3000)
	q, err := finding.QueryOf(&storagepb.FindQuery{Sought: finding.Fills, Id: 1, Limit: 1})
	noError(t, err)
	_, err = m.shard.Find(t.Context(), q)
	wantCode(t, "a search", err, storagepb.Code_CODE_UNAVAILABLE)
	for range 20 {
		m.compareGet()
	}
	isFull.Store(false)
	m.compare(10)
}

func TestTrimsFreeTheIndex(t *testing.T) {
	m := newFindModel(t, 1, vfs.NewMem(), "shard", withSmallIndex(Options{}))
	m.store(2000)
	m.awaitFiles()
	before := m.shard.indexer.runs.FileBytes()
	for _, sym := range m.Streams {
		m.trim(sym, uint64(len(m.Of[sym])-20))
	}
	noError(t, m.shard.Flush())
	m.await(fmt.Sprint("the files are much smaller than ", before), func() bool { return m.shard.indexer.runs.FileBytes() < before/3 })
	m.compare(10)
}

func TestCatalogThroughFollowsTermsAndOpenings(t *testing.T) {
	m := newFindModel(t, 1, vfs.NewMem(), "shard", Options{})
	noError(t, m.shard.SetOwned(m.next(), append(contracts(4), accountStream)))
	_, err := m.shard.OpenStream(m.next(), accountStream, 1)
	noError(t, err)
	m.Streams = []record.Symbol{accountStream}
	want := func(terms, openings uint64) {
		t.Helper()
		m.store(0)
		if gotTerms, gotOpenings, err := m.shard.CatalogThrough(); gotTerms != terms || gotOpenings != openings || err != nil {
			t.Fatalf("got %d and %d, %v; want %d and %d", gotTerms, gotOpenings, err, terms, openings)
		}
	}
	m.Add(accountStream, record.TypeOrderNamed, func(r *record.Record) { r.Note().Topic = record.TopicTerms })
	m.Add(accountStream, record.TypeAccountOpened, func(r *record.Record) { r.AccountOpened().Account = 5 })
	m.Add(accountStream, record.TypeDeposit, func(r *record.Record) { r.AccountOpened().Account = 5 })
	want(1, 2)
	m.Add(accountStream, record.TypeOrderNamed, func(r *record.Record) { r.Note().Topic = record.TopicOwner })
	want(1, 4)
}

func TestRecordsThatCannotBeIndexedFailOnlyTheirSearches(t *testing.T) {
	m := newFindModel(t, 1, vfs.Default, filepath.Join(t.TempDir(), "shard"), Options{})
	m.store(500)
	damaged := m.Streams[0]
	m.restart(func() {
		path := m.shard.find0(damaged).view.Load().tables[0].path
		content, err := os.ReadFile(path)
		noError(t, err)
		content[100] ^= 1
		noError(t, os.WriteFile(path, content, 0o644))
	})
	for _, instrument := range []string{"", damaged.String()} {
		q, err := finding.QueryOf(&storagepb.FindQuery{Sought: finding.Fills, Id: 1, Instrument: instrument, Limit: 1})
		noError(t, err)
		if found, err := m.shard.Find(t.Context(), q); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("in %q: %v, %v", instrument, found, err)
		}
	}
	m.compareFind(&storagepb.FindQuery{Sought: finding.Fills, Id: 1, Instrument: m.Streams[1].String(), Limit: 5}, m.Busts())
}
