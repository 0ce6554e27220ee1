package tables

import (
	"io"
	"syscall"
	"testing"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
)

func processorSeconds() float64 {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return float64(u.Utime.Sec+u.Stime.Sec) + float64(u.Utime.Usec+u.Stime.Usec)/1e6
}

// BenchmarkWrite writes a day's records to files of all tables.
func BenchmarkWrite(b *testing.B) {
	records := laketest.Day(b, 1, 400_000)
	scales := make(map[record.Symbol]Scale)
	for i := range records {
		if records[i].Type == record.TypeInstrumentListed {
			scales[records[i].Instrument] = ScaleOf(records[i].InstrumentListed())
		}
	}
	refs := laketest.Refs(records)
	var batch Batch
	bytes, began := 0, processorSeconds()
	for b.Loop() {
		batch.Reset(0)
		for i := 0; i < len(records); {
			end := i
			for records[end].Flags&record.FlagLast == 0 {
				end++
			}
			batch.Add(refs[i:end+1], 0)
			i = end + 1
		}
		bytes = 0
		for _, t := range All {
			groups, err := batch.Groups(t, 0, func(s record.Symbol) (Scale, error) { return scales[s], nil })
			if err != nil {
				b.Fatal(err)
			}
			var n counter
			if _, err := t.Write(&n, groups, 2); err != nil {
				b.Fatal(err)
			}
			bytes += int(n)
		}
	}
	spent := processorSeconds() - began
	b.ReportMetric(float64(len(records))*float64(b.N)/spent/1e6, "Mrecords/cpu-s")
	b.ReportMetric(float64(bytes)/float64(len(records)), "bytes/record")
}

type counter int

func (c *counter) Write(p []byte) (int, error) { *c += counter(len(p)); return len(p), nil }

var _ io.Writer = new(counter)

// BenchmarkMerge compacts sixteen files.
func BenchmarkMerge(b *testing.B) {
	files := orderFiles(b, 16, 10_000)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := OrderEvents.Merge(io.Discard, files, 2); err != nil {
			b.Fatal(err)
		}
	}
}
