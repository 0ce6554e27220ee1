package oracle

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func at(incarnation, session, seq uint64) Position {
	return Position{epochOf(incarnation, session), seq}
}

// open records an OpenStream with its answer.
func open(l *Ledger, p Position, last *record.Record) {
	l.Opening(p.Epoch)
	l.Opened(p, last)
}

// send records batches of 10 records after p, up to seq last.
func send(l *Ledger, p Position, last uint64) {
	for seq := p.Seq + 10; seq <= last; seq += 10 {
		l.Sending(p.Epoch, seq)
	}
}

// history returns a ledger with a normal history: three sessions of two writers, in batches of 10.
//
//	1.1 sent 1…100, of which 60 were acknowledged and 70 arrived
//	1.2 sent 71…120, all acknowledged
//	2.1 sent 121…200, of which 180 were acknowledged and 190 arrived
func history(t *testing.T) (*Ledger, *Findings) {
	t.Helper()
	f := NewFindings(func(text string) { t.Log("finding:", text) })
	l := NewLedger(symA, f)
	open(l, at(1, 1, 0), nil)
	send(l, at(1, 1, 0), 100)
	l.Acknowledged(at(1, 1, 60))
	open(l, at(1, 2, 70), new(made(epochOf(1, 1), 70)))
	send(l, at(1, 2, 70), 120)
	l.Acknowledged(at(1, 2, 120))
	open(l, at(2, 1, 120), new(made(epochOf(1, 2), 120)))
	send(l, at(2, 1, 120), 200)
	l.Acknowledged(at(2, 1, 180))
	if f.Total() > 0 {
		t.Fatal("a normal history has findings")
	}
	return l, f
}

// stored returns the records that every replica must have at the end of history.
func stored() []record.Record {
	var rs []record.Record
	for seq := uint64(1); seq <= 190; seq++ {
		switch {
		case seq <= 70:
			rs = append(rs, made(epochOf(1, 1), seq))
		case seq <= 120:
			rs = append(rs, made(epochOf(1, 2), seq))
		default:
			rs = append(rs, made(epochOf(2, 1), seq))
		}
	}
	return rs
}

// seal ends the history and replays the records of a replica.
func seal(l *Ledger, held []record.Record) {
	open(l, at(3, 1, 190), nil)
	p := l.Replay("m0", 0)
	for part := range slices.Chunk(held, 33) {
		p.Take(part)
	}
	p.Finish()
}

// stats returns what a correct replica says at p, with the records up to seq trimmed gone.
func stats(p Position, trimmed uint64) *storagepb.InstrumentStats {
	return &storagepb.InstrumentStats{
		Epoch: p.Epoch, LastSeq: p.Seq, Chain: chainOf(stored()[:p.Seq]), TrimmedSeq: trimmed, TableRecords: p.Seq - trimmed,
	}
}

func chainOf(rs []record.Record) uint32 {
	return crc32.Checksum(record.SliceBytes(rs), record.Castagnoli)
}

func TestNormalHistoryHasNoFindings(t *testing.T) {
	l, f := history(t)
	l.Read(stored()[65:130], "scan")
	if got := l.Known(); got != at(2, 1, 180) {
		t.Errorf("known: %s", got)
	}
	l.Read(stored()[170:185], "scan")
	if got := l.Known(); got != at(2, 1, 185) {
		t.Errorf("known after seq 185 was read: %s", got)
	}
	for _, seq := range []uint64{1, 70, 71, 125} {
		if chain, ok := l.Trimming(seq); !ok || chain != chainOf(stored()[:seq]) {
			t.Errorf("the chain at seq %d is %08x, %t", seq, chain, ok)
		}
	}
	l.SawStats(Position{}, nil, "an empty replica")
	l.SawStats(Position{}, stats(at(1, 1, 70), 0), "a stale replica")
	l.SawStats(l.Known(), stats(at(2, 1, 190), 125), "the leader")
	seal(l, stored())
	p := l.Replay("m1", 125)
	p.Take(stored()[125:])
	p.Finish()
	if f.Total() > 0 {
		t.Errorf("findings %q", f.List())
	}
	if got := l.Acked(); got != 60+50+60 {
		t.Errorf("%d records acknowledged, not 170", got)
	}
}

// A long run forgets old batches, and still checks the latest chain.
func TestOldBatchesAreForgotten(t *testing.T) {
	f := NewFindings(func(string) {})
	l := NewLedger(symA, f)
	var p Position
	for range 150 {
		p.Epoch++
		open(l, p, nil)
		for range 1000 {
			p.Seq++
			l.Sending(p.Epoch, p.Seq)
			l.Acknowledged(p)
		}
	}
	kept := 0
	for _, s := range l.sessions {
		kept += len(s.ends)
	}
	l.Saw(Position{}, Position{1, 5}, "a stale replica")
	if _, ok := l.Trimming(5); ok || kept > batchesKept || f.Total() > 0 {
		t.Errorf("%d batches kept, the first chain: %t; findings %q", kept, ok, f.List())
	}
	l.SawStats(p, &storagepb.InstrumentStats{Epoch: p.Epoch, LastSeq: p.Seq, TableRecords: p.Seq}, "the leader")
	if f.Total() != 1 {
		t.Errorf("findings for a wrong chain: %q", f.List())
	}
}

// The ledger finds every kind of violation during a run.
func TestForgedAnswersAreFound(t *testing.T) {
	flipped := stored()[149:151]
	flipped[1].Body[79] ^= 1
	for name, c := range map[string]struct {
		forge func(*Ledger)
		kind  Kind
		n     uint64
		want  string
	}{
		"acknowledged records are gone": {func(l *Ledger) { open(l, at(3, 1, 170), nil) }, Lost, 10, "up to seq 180 were acknowledged"},
		"a record that was read is gone": {func(l *Ledger) {
			l.Read(stored()[184:185], "scan")
			open(l, at(3, 1, 180), nil)
		}, Lost, 5, "up to seq 185 were acknowledged or read"},
		"more than was sent":           {func(l *Ledger) { open(l, at(3, 1, 201), nil) }, Broken, 1, "sent up to seq 200 only"},
		"half a batch":                 {func(l *Ledger) { open(l, at(3, 1, 185), nil) }, Broken, 1, "in the middle of a batch"},
		"half a batch is read":         {func(l *Ledger) { l.SawEnd(l.Known(), 185, "scan") }, Broken, 1, "in the middle of a batch"},
		"the same epoch twice":         {func(l *Ledger) { open(l, at(2, 1, 190), nil) }, Broken, 1, "opened twice"},
		"a lower epoch is opened":      {func(l *Ledger) { open(l, at(1, 3, 120), nil) }, Broken, 1, "before a higher one was known"},
		"an old epoch is acknowledged": {func(l *Ledger) { l.Acknowledged(at(1, 1, 80)) }, Lost, 10, "although the stream was opened at epoch 1.2, seq 70"},
		"what was not sent":            {func(l *Ledger) { l.Acknowledged(at(2, 1, 210)) }, Broken, 1, "sent up to seq 200"},
		"fenced by nobody":             {func(l *Ledger) { l.Saw(l.Known(), at(7, 1, 180), "refusal") }, Broken, 1, "nobody tried to open"},
		"an old state":                 {func(l *Ledger) { l.Saw(l.Known(), at(2, 1, 170), "refusal") }, Lost, 10, "was known before the call began"},
		"an old epoch":                 {func(l *Ledger) { l.Saw(at(2, 1, 120), at(1, 2, 120), "refusal") }, Broken, 1, "was known before the call began"},
		"a wrong last record":          {func(l *Ledger) { open(l, at(3, 1, 190), new(made(epochOf(1, 2), 190))) }, Lost, 1, "that of epoch 1.2"},
		"trimmed unasked":              {func(l *Ledger) { l.SawStats(l.Known(), stats(at(2, 1, 180), 7), "leader") }, Lost, 7, "nobody asked"},
		"a record is in no table": {func(l *Ledger) {
			st := stats(at(2, 1, 180), 0)
			st.TableRecords--
			l.SawStats(l.Known(), st, "leader")
		}, Broken, 1, "179 in tables"},
		"a record of a fenced epoch":   {func(l *Ledger) { l.Read([]record.Record{made(epochOf(1, 1), 71)}, "scan") }, Lost, 1, "must be that of epoch 1.2"},
		"a record that was never sent": {func(l *Ledger) { l.Read([]record.Record{made(epochOf(2, 1), 201)}, "scan") }, Broken, 1, "never sent"},
		"one flipped bit":              {func(l *Ledger) { l.Read(flipped, "scan") }, Lost, 1, "none that were sent"},
		"a record in an earlier one's seq": {func(l *Ledger) {
			r := made(epochOf(2, 1), 160)
			r.Seq = 150
			l.Read([]record.Record{r}, "scan")
		}, Reordered, 1, "it is seq 160"},
	} {
		l, f := history(t)
		c.forge(l)
		if f.Count(c.kind) != c.n || !strings.Contains(strings.Join(f.List(), "\n"), c.want) {
			t.Errorf("%s: %d of kind %d, want %d with %q; findings %q", name, f.Count(c.kind), c.kind, c.n, c.want, f.List())
		}
	}
}

// The replay finds every kind of damage in a replica.
func TestForgedReplicasAreFound(t *testing.T) {
	moved := func(r record.Record, seq uint64) record.Record {
		r.Seq = seq
		return r
	}
	for name, c := range map[string]struct {
		damage func([]record.Record) []record.Record
		want   [kinds]uint64
		text   string
	}{
		"short": {func(rs []record.Record) []record.Record { return rs[:150] }, [kinds]uint64{Lost: 40}, "ends at seq 150"},
		"empty": {func([]record.Record) []record.Record { return nil }, [kinds]uint64{Lost: 190}, "ends at seq 0"},
		"a hole": {func(rs []record.Record) []record.Record { return slices.Delete(rs, 99, 102) },
			[kinds]uint64{Lost: 3}, "has seq 103 where seq 100 must be"},
		"a record twice": {func(rs []record.Record) []record.Record { return slices.Insert(rs, 100, rs[99]) },
			[kinds]uint64{Duplicated: 1}, "has seq 100 again"},
		"a batch twice": {func(rs []record.Record) []record.Record { return slices.Insert(rs, 100, slices.Clone(rs[80:100])...) },
			[kinds]uint64{Duplicated: 20}, "has seq 81 again"},
		"two places changed": {func(rs []record.Record) []record.Record { rs[99], rs[100] = rs[100], rs[99]; return rs },
			[kinds]uint64{Lost: 1, Duplicated: 1}, "has seq 101 where seq 100 must be"},
		"the content of an earlier one": {func(rs []record.Record) []record.Record { rs[100] = moved(rs[96], 101); return rs },
			[kinds]uint64{Duplicated: 1}, "it is seq 97"},
		"the content of a later one": {func(rs []record.Record) []record.Record { rs[100] = moved(rs[104], 101); return rs },
			[kinds]uint64{Reordered: 1}, "it is seq 105"},
		"another epoch": {func(rs []record.Record) []record.Record { rs[80] = made(epochOf(1, 1), 81); return rs },
			[kinds]uint64{Lost: 1}, "must be that of epoch 1.2"},
		"one bit":        {func(rs []record.Record) []record.Record { rs[5].Body[70] ^= 4; return rs }, [kinds]uint64{Lost: 1}, "none that were sent"},
		"a wrong header": {func(rs []record.Record) []record.Record { rs[5].Version++; return rs }, [kinds]uint64{Lost: 1}, "none that were sent"},
		"too much": {func(rs []record.Record) []record.Record { return append(rs, made(epochOf(2, 1), 191)) },
			[kinds]uint64{Broken: 1}, "the stream ended at seq 190"},
	} {
		l, f := history(t)
		held := c.damage(stored())
		seal(l, held)
		var got [kinds]uint64
		for k := range kinds {
			got[k] = f.Count(k)
		}
		if got != c.want || !strings.Contains(strings.Join(f.List(), "\n"), c.text) {
			t.Errorf("%s: lost, duplicated, reordered, broken = %v, want %v with %q; findings %q", name, got, c.want, c.text, f.List())
		}
	}
}

func TestFindingsAreBounded(t *testing.T) {
	reported := 0
	f := NewFindings(func(string) { reported++ })
	for i := range findingsMax + 7 {
		f.Add(Lost, 2, "finding %d", i)
	}
	f.Add(Broken, 0, "none")
	if got := f.List(); len(got) != findingsMax+1 || got[findingsMax] != "and 7 findings more" || reported != findingsMax {
		t.Errorf("%d texts, the last %q; reported %d", len(got), got[len(got)-1], reported)
	}
	if f.Count(Lost) != 2*(findingsMax+7) || f.Count(Broken) != 0 {
		t.Errorf("%d lost, %d broken", f.Count(Lost), f.Count(Broken))
	}
}

// Repeated findings leave room for others.
func TestFindingsAreListedOnce(t *testing.T) {
	f := NewFindings(func(string) {})
	for range 3 * findingsMax {
		f.Add(Broken, 1, "the same")
	}
	f.Add(Lost, 2, "another")
	if got, want := f.List(), []string{fmt.Sprintf("the same (%d times)", 3*findingsMax), "another"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if f.Count(Broken) != 3*findingsMax || f.Count(Lost) != 2 {
		t.Errorf("%v", f.counts)
	}
}
