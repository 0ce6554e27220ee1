package store

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

func TestAWriterIsAheadOfThePace(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name     string
		written  int64
		after    time.Duration
		appended uint64 // bytes since it began
		want     bool
	}{
		{"at the begin", mib, 0, 0, true},
		{"nothing is appended: slower than the least rate", 7 * mib, time.Second, 0, false},
		{"nothing is appended: faster than the least rate", 9 * mib, time.Second, 0, true},
		{"much is appended: behind", 124 * mib, time.Second, 100 * mib, false},
		{"much is appended: ahead", 126 * mib, time.Second, 100 * mib, true},
	} {
		p := &pace{factor: flushPace, rateMin: flushRateMin, appended: 1000, written: c.written}
		if got := p.ahead(c.after, 1000+c.appended/record.Size); got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}

// A flush that is far ahead of the pace must not sleep while somebody waits. Here it
// would sleep for months.
func TestNobodyWaitsForThePace(t *testing.T) {
	const farAhead = 1 << 50
	for name, hurry := range map[string]func(*Shard){
		"a flush that was asked for":     func(s *Shard) { s.work.hurried.Add(1) },
		"memtables are over their bound": func(s *Shard) { s.memBytes.Store(s.opts.MemtableTotalBytesMax) },
		"the node ends":                  func(s *Shard) { s.Interrupt() },
		"the shard is out of service":    func(s *Shard) { s.fail(record.ErrCorrupt) },
	} {
		t.Run(name, func(t *testing.T) {
			o := smallOptions(t)
			o.OnFatal = nil
			s := mustOpen(t, vfs.NewMem(), "shard", o)
			defer mustClose(t, s)
			p := s.paceOfFlush()
			done := make(chan struct{})
			go func() {
				defer close(done)
				p.wrote(farAhead)
			}()
			hurry(s)
			select {
			case <-done:
			case <-time.After(20 * time.Second):
				t.Fatal("still rests")
			}
		})
	}
}
