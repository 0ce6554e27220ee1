package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// makeRecord returns the record that every test stores at seq of sym.
func makeRecord(sym record.Symbol, seq uint64) record.Record {
	h := seq*0x9e3779b97f4a7c15 + uint64(sym[0])
	h ^= h >> 29
	r := record.Record{Header: record.Header{
		Version: record.Version, Seq: seq, GlobalSeq: seq*5 + uint64(sym[0]), Instrument: sym,
		Time: timeOf(seq),
	}}
	order, account := 1+seq/3, 1+h%97
	older := order - h%min(order, 400) // trades and cancels refer to recent orders
	switch seq % 4 {
	case 0:
		r.Type = record.TypeOrderInsert
		r.OrderInsert().OrderID, r.OrderInsert().Account = order, account
	case 1:
		r.Type = record.TypeTradeExecuted
		b := r.TradeExecuted()
		b.TradeID, b.MakerOrderID, b.TakerOrderID = 1+seq/4, older, order
		b.MakerAccount, b.TakerAccount = account, 1+h%89
	case 2:
		r.Type = record.TypeOrderCancel
		r.OrderCancel().OrderID, r.OrderCancel().Account = older, account
	default:
		r.Type = record.TypeAccountUpdate
		r.AccountUpdate().Account = account
	}
	return r
}

func makeRecords(sym record.Symbol, first uint64, n int) []record.Record {
	rs := make([]record.Record, n)
	for i := range rs {
		rs[i] = makeRecord(sym, first+uint64(i))
	}
	return rs
}

// makeBatch returns a batch that is packed in one case of three, so that every test meets both forms side by side.
func makeBatch(t testing.TB, sym record.Symbol, epoch, first uint64, n int) record.Batch {
	t.Helper()
	b := plainBatch(t, sym, epoch, first, n)
	if b.CRC%3 == 0 {
		return packed(t, b)
	}
	return b
}

func packed(t testing.TB, b record.Batch) record.Batch {
	t.Helper()
	data, _ := record.PackBatch(nil, &b)
	b, err := record.CheckPacked(data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func plainBatch(t testing.TB, sym record.Symbol, epoch, first uint64, n int) record.Batch {
	t.Helper()
	b, err := record.AppendBatch(nil, epoch, makeRecords(sym, first, n))
	if err != nil {
		t.Fatal(err)
	}
	batch, err := record.ParseBatch(b)
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// entry is one entry of a test's log. It stands for SetOwned, Extend, OpenStream, Append or Trim.
type entry struct {
	index uint64
	own   []record.Symbol // SetOwned
	more  []record.Symbol // Extend
	trim  uint64          // Trim: the last record to trim
	sym   record.Symbol
	epoch uint64
	first uint64 // 0: OpenStream
	n     int    // Append
}

func (e *entry) apply(t testing.TB, s *Shard) error {
	switch {
	case e.own != nil:
		return s.SetOwned(e.index, e.own)
	case e.more != nil:
		return s.Extend(e.index, e.more)
	case e.trim != 0:
		return s.Trim(e.index, []StreamTrim{trimOf(e.sym, e.trim)})
	case e.first == 0:
		_, err := s.OpenStream(e.index, e.sym, e.epoch)
		return err
	}
	_, err := s.Append(e.index, makeBatch(t, e.sym, e.epoch, e.first, e.n))
	return err
}

// trimOf returns what PlanTrim must return.
func trimOf(sym record.Symbol, seq uint64) StreamTrim {
	rs := makeRecords(sym, 1, int(seq))
	t := sharddir.Trim{Seq: seq, GlobalSeq: rs[len(rs)-1].GlobalSeq, Chain: crc32.Checksum(record.SliceBytes(rs), record.Castagnoli), MaxTime: slices.MaxFunc(rs, func(a, b record.Record) int { return cmp.Compare(a.Time, b.Time) }).Time, First: rs[0], Where: "/lake"}
	t.IDs.Note(rs)
	return StreamTrim{Instrument: sym, Trim: t}
}

// modelStream is the expected state of one stream. Its records follow from lastSeq and
// trimmed.
type modelStream struct {
	epoch, lastSeq, trimmed uint64
}

func (st *modelStream) records(sym record.Symbol) []record.Record {
	return makeRecords(sym, 1, int(st.lastSeq))[st.trimmed:]
}

// model is the expected state after a log was applied.
type model map[record.Symbol]*modelStream

// apply returns the code that the entry must be refused with, or 0 if it must be
// accepted.
func (m model) apply(e *entry) storagepb.Code {
	if e.own != nil {
		for sym, st := range m {
			if st.lastSeq > 0 && !slices.Contains(e.own, sym) {
				return storagepb.Code_CODE_INVALID
			}
		}
		for sym := range m {
			if !slices.Contains(e.own, sym) {
				delete(m, sym)
			}
		}
	}
	if listed := slices.Concat(e.own, e.more); e.own != nil || e.more != nil {
		for _, sym := range listed {
			if m[sym] == nil {
				m[sym] = &modelStream{}
			}
		}
		return 0
	}
	st := m[e.sym]
	switch {
	case st == nil:
		return storagepb.Code_CODE_NOT_OWNER
	case e.trim > st.lastSeq:
		return storagepb.Code_CODE_INVALID
	case e.trim != 0:
		st.trimmed = max(st.trimmed, e.trim)
		return 0
	case e.first == 0 && e.epoch <= st.epoch, e.first != 0 && e.epoch != st.epoch:
		return storagepb.Code_CODE_FENCED
	case e.first == 0:
		st.epoch = e.epoch
		return 0
	}
	last := e.first + uint64(e.n) - 1
	switch {
	case last <= st.lastSeq:
		return storagepb.Code_CODE_DUPLICATE
	case e.first != st.lastSeq+1:
		return storagepb.Code_CODE_GAP
	}
	st.lastSeq = last
	return 0
}

func modelOf(log []entry) model {
	m := model{}
	for i := range log {
		m.apply(&log[i])
	}
	return m
}

// compare fails the test unless s holds exactly what m expects.
func (m model) compare(t testing.TB, s *Shard, what string) {
	t.Helper()
	if got := s.Owned(); len(got) != len(m) {
		t.Fatalf("%s: %d instruments owned, want %d", what, len(got), len(m))
	}
	for sym, st := range m {
		stats, err := s.Stats(sym)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		want := makeRecords(sym, 1, int(st.lastSeq))
		got := scan(t, s, sym, ScanOptions{FromSeq: st.trimmed + 1})
		if !slices.Equal(got, want[st.trimmed:]) {
			t.Fatalf("%s: %s holds %d records, not the %d wanted", what, sym, len(got), len(want)-int(st.trimmed))
		}
		if st.trimmed > 0 {
			_, err := s.Scan(sym, ScanOptions{FromSeq: st.trimmed, ToSeq: st.trimmed})
			if st.trimmed > 1 && st.trimmed < st.lastSeq {
				wantCode(t, what, err, storagepb.Code_CODE_TRIMMED)
			}
			for _, seq := range []uint64{1, st.lastSeq} {
				if got := scan(t, s, sym, ScanOptions{FromSeq: seq, ToSeq: seq}); !slices.Equal(got, want[seq-1:seq]) {
					t.Fatalf("%s: %s has %v at seq %d", what, sym, got, seq)
				}
			}
			if want := trimOf(sym, st.trimmed); stats.TrimmedSeq != want.Seq || stats.TrimmedGlobalSeq != want.GlobalSeq || stats.TrimmedChain != want.Chain || stats.Where != want.Where {
				t.Fatalf("%s: %s: stats %+v, want %+v", what, sym, stats, want)
			}
		}
		if chain := crc32.Checksum(record.SliceBytes(want), record.Castagnoli); st.lastSeq > 0 && stats.Chain != chain {
			t.Fatalf("%s: %s has chain %08x, want %08x", what, sym, stats.Chain, chain)
		}
		if stats.Epoch != st.epoch || stats.LastSeq != st.lastSeq || stats.MemtableRecords+stats.TableRecords != st.lastSeq-st.trimmed {
			t.Fatalf("%s: %s: stats %+v, want %+v", what, sym, stats, *st)
		}
		if n := len(want); n > 0 {
			last := want[n-1]
			if stats.FirstTime != want[0].Time || stats.LastTime != last.Time || stats.LastGlobalSeq != last.GlobalSeq {
				t.Fatalf("%s: %s: stats %+v", what, sym, stats)
			}
			if v := s.owned.Load().bySymbol.get(sym).view.Load(); v.lastRecord == nil || *v.lastRecord != last {
				t.Fatalf("%s: %s: last record is %v", what, sym, v.lastRecord)
			}
		}
	}
}

func scan(t testing.TB, s *Shard, sym record.Symbol, o ScanOptions) []record.Record {
	t.Helper()
	it, err := s.Scan(sym, o)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	var rs []record.Record
	for it.Next() {
		rs = append(rs, it.Records()...)
	}
	if it.Err() != nil {
		t.Fatal(it.Err())
	}
	return rs
}

// get returns what Get finds before it ends with the given code, or without an error if
// the code is 0.
func get(t testing.TB, s *Shard, q GetQuery, code storagepb.Code) []record.Record {
	t.Helper()
	var rs []record.Record
	err := s.Get(context.Background(), q, func(found []record.Record) error {
		rs = append(rs, found...)
		return nil
	})
	wantCode(t, fmt.Sprintf("get %+v", q), err, code)
	return rs
}

// smallOptions cause flushes and compactions after a few hundred records.
func smallOptions(t testing.TB) Options {
	return Options{
		MemtableBytesMax: 16 << 10, MemtableTotalBytesMax: 48 << 10, OpenTablesMax: 3,
		OnFatal: func(err error) { t.Errorf("fatal: %v", err) },
	}
}

func mustOpen(t testing.TB, fs vfs.FS, dir string, o Options) *Shard {
	t.Helper()
	s, err := Open(fs, dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustClose(t testing.TB, s *Shard) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// wantCode fails the test unless err has the given code, or is nil if the code is 0.
func wantCode(t testing.TB, what string, err error, want storagepb.Code) {
	t.Helper()
	var r *rpcerr.Error
	switch {
	case want == 0 && err == nil:
	case want != 0 && errors.As(err, &r) && r.Code == want:
	default:
		t.Fatalf("%s: %v, want code %v", what, err, want)
	}
}

var symbols = []record.Symbol{
	record.MustSymbol("IF2501"), record.MustSymbol("IC2501"), record.MustSymbol("BTC/USD"),
	record.MustSymbol("..x"), record.MustSymbol(record.AccountStream),
}

// nextEntry returns a random entry. Most of them are valid after m.
func nextEntry(rng *rand.Rand, m model, index uint64) entry {
	e := entry{index: index, sym: symbols[rng.IntN(len(symbols))]}
	if len(m) == 0 || rng.IntN(40) == 0 {
		e.own = append([]record.Symbol{}, symbols[:1+rng.IntN(len(symbols))]...)
		return e
	}
	st := m[e.sym]
	if st == nil && rng.IntN(4) == 0 {
		e.more = []record.Symbol{e.sym, symbols[0]}
		return e
	}
	if st == nil {
		st = &modelStream{}
	}
	switch p := rng.IntN(20); {
	case rng.IntN(60) == 0:
		e.trim = 1 + rng.Uint64N(st.lastSeq+1)
		return e
	case p == 0 || st.epoch == 0:
		e.epoch = st.epoch + uint64(rng.IntN(3))
		return e
	case p == 1: // an old or unopened epoch
		e.epoch, e.first, e.n = st.epoch-1+2*rng.Uint64N(2), st.lastSeq+1, 1
		e.epoch = max(e.epoch, 1)
	case p == 2: // a duplicate, an overlap or a gap
		e.epoch, e.n = st.epoch, 1+rng.IntN(50)
		e.first = uint64(max(1, int64(st.lastSeq)-20+rng.Int64N(40)))
	default:
		e.epoch, e.first, e.n = st.epoch, st.lastSeq+1, 1+rng.IntN(60)
	}
	return e
}

// The shard behaves like the model under random entries, with flushes, snapshots,
// compactions and restarts in between, on both kinds of file system.
func TestModel(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	for name, fs := range map[string]vfs.FS{"mapped": vfs.Default, "read": vfs.NewMem()} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			defer func() {
				if t.Failed() {
					t.Logf("seed %d", seed)
				}
			}()
			dir := fs.PathJoin(t.TempDir(), "shard")
			if fs != vfs.Default {
				dir = "shard"
			}
			s := mustOpen(t, fs, dir, smallOptions(t))
			m, log := model{}, []entry(nil)
			for step := range 1500 {
				index := uint64(step + 1)
				e := nextEntry(rng, m, index)
				log = append(log, e)
				if st := m[e.sym]; st != nil && e.trim > st.trimmed && e.trim <= st.lastSeq {
					want := trimOf(e.sym, e.trim)
					got, err := s.PlanTrim(e.sym, e.trim, want.Chain, want.Where)
					if err != nil || got != want {
						t.Fatalf("step %d: %+v, want %+v, %v", step, got, want, err)
					}
				}
				wantCode(t, fmt.Sprintf("step %d %+v", step, e), e.apply(t, s), m.apply(&e))
				switch rng.IntN(100) {
				case 0:
					if err := s.Flush(); err != nil {
						t.Fatal(err)
					}
					if s.DurableIndex() != index {
						t.Fatalf("durable index %d after a flush at %d", s.DurableIndex(), index)
					}
				case 1:
					mustClose(t, s)
					s = mustOpen(t, fs, dir, smallOptions(t))
					replay(t, s, log)
				case 2:
					checkSnapshot(t, rng, s, log, fs.PathJoin(fs.PathDir(dir), fmt.Sprintf("snap%d", step)))
				case 3:
					m.compare(t, s, fmt.Sprintf("step %d", step))
					m.compareReads(t, rng, s)
					if _, err := s.Verify(t.Context(), func(f sharddir.Finding) { t.Errorf("step %d: finding: %+v", step, f) }, nil); err != nil {
						t.Fatal(err)
					}
				}
			}
			m.compare(t, s, "at the end")
			mustClose(t, s)
			if _, err := sharddir.Verify(fs, dir, func(f sharddir.Finding) { t.Errorf("finding: %+v", f) }); err != nil {
				t.Error(err)
			}
		})
	}
}

// replay applies the entries that the shard's directory does not cover.
func replay(t testing.TB, s *Shard, log []entry) {
	t.Helper()
	for i := range log {
		if log[i].index <= s.DurableIndex() {
			continue
		}
		var r *rpcerr.Error
		if err := log[i].apply(t, s); err != nil && !errors.As(err, &r) {
			t.Fatal(err)
		}
	}
}

// checkSnapshot takes a snapshot, appends more to the shard, and opens the snapshot.
// The snapshot must hold the log exactly up to its index.
func checkSnapshot(t *testing.T, rng *rand.Rand, s *Shard, log []entry, dir string) {
	t.Helper()
	c := s.Snapshot()
	defer c.Release()
	if rng.IntN(2) == 0 {
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	listing, err := c.Persist(dir)
	if err != nil {
		t.Fatal(err)
	}
	if s.DurableIndex() < c.Index() {
		t.Fatalf("durable index %d after a snapshot at %d", s.DurableIndex(), c.Index())
	}
	got, err := sharddir.VerifyDir(s.fs, dir)
	if err != nil {
		t.Fatal(err)
	}
	if got.Index != c.Index() || !slices.Equal(got.Files, listing.Files) {
		t.Fatalf("listing %+v, Persist returned %+v", got, listing)
	}
	restored := mustOpen(t, s.fs, dir, smallOptions(t))
	defer mustClose(t, restored)
	if restored.DurableIndex() != c.Index() {
		t.Fatalf("durable index %d of a snapshot at %d", restored.DurableIndex(), c.Index())
	}
	n := 0
	for n < len(log) && log[n].index <= c.Index() {
		n++
	}
	modelOf(log[:n]).compare(t, restored, "restored snapshot")
}

// compareReads compares random scans and searches with a brute-force search.
func (m model) compareReads(t *testing.T, rng *rand.Rand, s *Shard) {
	t.Helper()
	for sym, st := range m {
		all := st.records(sym)
		var left sharddir.Trim
		if st.trimmed > 0 {
			left = trimOf(sym, st.trimmed).Trim
		}
		for range 5 {
			o := ScanOptions{FromSeq: rng.Uint64N(st.lastSeq + 3), ToSeq: rng.Uint64N(st.lastSeq + 3), Limit: rng.Uint64N(200)}
			if rng.IntN(2) == 0 {
				o.FromTime = int64(1_000_000 + rng.Uint64N(st.lastSeq+3)*3)
			}
			if rng.IntN(2) == 0 {
				o.ToTime = int64(1_000_000 + rng.Uint64N(st.lastSeq+3)*3)
			}
			var want []record.Record
			for _, r := range all {
				if r.Seq >= o.FromSeq && (o.ToSeq == 0 || r.Seq <= o.ToSeq) && (o.FromTime == 0 || r.Time >= o.FromTime) &&
					(o.ToTime == 0 || r.Time <= o.ToTime) && (o.Limit == 0 || uint64(len(want)) < o.Limit) {
					want = append(want, r)
				}
			}
			if from, to := max(o.FromSeq, 1), min(cmp.Or(o.ToSeq, st.lastSeq), st.lastSeq); from == to && (to == 1 || to == st.lastSeq) {
				continue // a copy of this record stays
			}
			if max(o.FromSeq, 1) <= left.Seq && (o.FromTime == 0 || o.FromTime <= left.MaxTime) {
				_, err := s.Scan(sym, o)
				wantCode(t, fmt.Sprintf("scan %+v after a trim up to %d", o, left.Seq), err, storagepb.Code_CODE_TRIMMED)
			} else if got := scan(t, s, sym, o); !slices.Equal(got, want) {
				t.Fatalf("%s of %d: scan %+v: %d records, want %d", sym, st.lastSeq, o, len(got), len(want))
			}
			id := record.ID{Kind: record.IDKind(1 + rng.IntN(3)), Value: 1 + rng.Uint64N(st.lastSeq/3+5)}
			limit, from := rng.Uint64N(5), rng.Uint64N(2)*rng.Uint64N(st.lastSeq+3)
			want = nil
			for i := range all {
				if all[i].HasID(id) && all[i].Seq >= from && (limit == 0 || uint64(len(want)) < limit) {
					want = append(want, all[i])
				}
			}
			code := storagepb.Code(0)
			if left.IDs.Has(id) && from <= left.Seq {
				code = storagepb.Code_CODE_TRIMMED
			}
			if got := get(t, s, GetQuery{Instrument: sym, ID: id, FromSeq: from, Limit: limit}, code); !slices.Equal(got, want) {
				t.Fatalf("%s of %d: get %+v from %d on: %d records, want %d", sym, st.lastSeq, id, from, len(got), len(want))
			}
		}
	}
}

// timeOf gives neighbouring records the same time. Every other stretch of records has late and early ones.
func timeOf(seq uint64) int64 {
	if seq/500%2 == 0 && seq%37 == 0 {
		seq = seq * 7919 % (2*seq - 1)
	}
	return int64(1_000_000 + seq/3*10)
}
