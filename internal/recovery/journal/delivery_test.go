package journal

import (
	"fmt"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// backlog is an outbox in which streams take turns.
type backlog struct {
	Kept
	streams []record.Symbol
	r       record.Record
}

func newBacklog(streams int) *backlog {
	b := new(backlog)
	for i := range streams {
		b.streams = append(b.streams, record.MustSymbol(fmt.Sprint("I", i)))
	}
	return b
}

func (b *backlog) At(g uint64) (*record.Record, bool) {
	n := uint64(len(b.streams))
	b.r.Header = record.Header{Version: record.Version, Type: record.TypeInstrumentListed, Instrument: b.streams[(g-1)%n], Seq: (g-1)/n + 1, GlobalSeq: g}
	return &b.r, true
}

// sink is an empty shard that counts records.
type sink struct {
	Streams
	all, most int
}

func (*sink) Owner(record.Symbol) string { return "s" }

func (*sink) Add(record.Symbol) ([]record.Record, error) { return nil, nil }

func (s *sink) Store(runs [][]record.Record) error {
	n := len(slices.Concat(runs...))
	s.all, s.most = s.all+n, max(s.most, n)
	return nil
}

func TestABacklogTakesBoundedMemory(t *testing.T) {
	const records = 200_000
	for _, streams := range []int{1, streamsBuffered, 1000} {
		d, to := new(Config).newDelivery("s", nil), new(sink)
		d.direct = to
		err, kept := d.fill(newBacklog(streams), records), 0
		for _, s := range d.streams {
			kept += cap(s.run)
		}
		if err != nil || to.all != records || to.most > record.MaxBatchRecords || kept > 2*record.MaxBatchRecords {
			t.Errorf("%d streams: %+v, room for %d records is kept, %v", streams, to, kept, err)
		}
	}
}

func BenchmarkGather(b *testing.B) {
	d, err := (&Config{Storage: slowShard{}}).connect(b.Context(), "s")
	from, rs := newBacklog(3), make([]record.Record, 100)
	b.SetBytes(int64(len(rs)) * record.Size)
	b.ReportAllocs()
	for g := uint64(0); err == nil && b.Loop(); err = d.gather(rs) {
		for i := range rs {
			g++
			r, _ := from.At(g)
			rs[i] = *r
		}
	}
	if err != nil {
		b.Fatal(err)
	}
}
