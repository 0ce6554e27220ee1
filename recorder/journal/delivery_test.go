package journal

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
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
	Storage
	all, most int
}

func (*sink) Owner(record.Symbol) string { return "s" }
func (*sink) Close()                     {}

func (*sink) OpenStreams(_ context.Context, syms []record.Symbol, _ uint64) ([]client.OpenResult, error) {
	return make([]client.OpenResult, len(syms)), nil
}

func (s *sink) Send(batches [][]byte) error {
	n := 0
	for _, batch := range batches {
		b, err := record.ParseBatch(batch)
		if err != nil {
			return err
		}
		n += len(b.Records)
	}
	s.all, s.most = s.all+n, max(s.most, n)
	return nil
}

func TestABacklogTakesBoundedMemory(t *testing.T) {
	const records = 200_000
	for _, count := range []int{1, streamsBuffered, 1000} {
		to := new(sink)
		c := &Config{Storage: to, Window: math.MaxInt}
		d := c.newDelivery("s", nil)
		d.direct = &streams{Config: c, answered: func() {}, epoch: 1, opened: map[record.Symbol]bool{}, link: to}
		err, kept := d.fill(newBacklog(count), records), 0
		for _, s := range d.streams {
			kept += cap(s.run)
		}
		if err != nil || to.all != records || to.most > record.MaxBatchRecords || kept > 2*record.MaxBatchRecords {
			t.Errorf("%d streams: %+v, room for %d records is kept, %v", count, to, kept, err)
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
