package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

func TestNobodyWaitsForThePace(t *testing.T) {
	const written = 125 << 20
	for name, c := range map[string]struct {
		change  func(*Shard)
		urgency float64
	}{
		"ahead of the appends":           {func(s *Shard) { s.metrics.records.Add(99 << 20 / record.Size) }, 0},
		"memtables are at their bound":   {func(s *Shard) { s.memBytes.Store(s.opts.MemtableTotalBytesMax) }, 0},
		"behind the appends":             {func(s *Shard) { s.metrics.records.Add(101 << 20 / record.Size) }, 1},
		"nothing is appended":            {func(*Shard) { time.Sleep(idleAfter) }, 1},
		"a flush that was asked for":     {func(s *Shard) { s.work.hurried.Add(1) }, 1},
		"memtables are over their bound": {func(s *Shard) { s.memBytes.Store(s.opts.MemtableTotalBytesMax * 9 / 8) }, 1},
		"the node ends":                  {func(s *Shard) { s.Interrupt() }, 1},
		"the shard is out of service":    {func(s *Shard) { s.fail(record.ErrCorrupt) }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := opened(t, vfs.NewMem(), "shard", Options{})
			defer s.Close()
			mustAppend(t, s, 3, 1, 1)
			p := s.paceOfFlush()
			p.written = written
			if c.change(s); p.urgency() != c.urgency {
				t.Errorf("%s: urgency %v", name, p.urgency())
			}
		})
	}
}
