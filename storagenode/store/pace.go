package store

import (
	"context"
	"runtime"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// A table writer yields the processor after it has packed turnBytes, which takes
	// less than 0.1 ms. Otherwise the Go scheduler would let it run for 10 ms while a
	// commit waits.
	turnBytes = 64 << 10
	// A flush must be faster than the appends, or memory would run out. A compaction
	// must be faster still, because a record is compacted up to twice, see
	// compactionRange.
	flushPace      = 1.25
	compactionPace = 4
)

// pace keeps the writing of a table within the process's budget for upkeep. At full speed, a flush or compaction would take
// the disk and the processors away from the appends. It has no rests while it is behind the appends, while none arrive, or
// while hurry returns true, because somebody waits for the table.
type pace struct {
	*sleep.Pacer
	shard    *Shard
	factor   float64 // bytes to write for each byte appended
	hurry    func() bool
	appended uint64 // value of metrics.records at the start
	written  int64
	yielded  int64 // value of written at the last yield
}

func (s *Shard) paceOfFlush() *pace { return s.newPace(flushPace, s.hasToFlush) }

// paceOfCompaction returns a pace that never hurries: when memory runs low, the flushes need the disk.
func (s *Shard) paceOfCompaction() *pace {
	return s.newPace(compactionPace, func() bool { return false })
}

func (s *Shard) newPace(factor float64, hurry func() bool) *pace {
	p := &pace{Pacer: sleep.NewPacer(context.Background()), shard: s, factor: factor, hurry: hurry, appended: s.metrics.records.Load()}
	p.Urgency = p.urgency
	return p
}

// wrote counts n bytes of records, and rests if that is due.
func (p *pace) wrote(n int) {
	if p.written += int64(n); p.written-p.yielded >= turnBytes {
		p.yielded = p.written
		runtime.Gosched()
		p.Pause()
	}
}

func (p *pace) urgency() float64 {
	s := p.shard
	isBehind := float64(p.written) < p.factor*float64(s.metrics.records.Load()-p.appended)*record.Size
	grown := s.work.lastGrown.Load()
	isIdle := grown == nil || time.Since(*grown) >= idleAfter
	if isBehind || isIdle || p.hurry() || s.work.isInterrupted() {
		return 1
	}
	return 0
}

// hasToFlush reports whether somebody waits for a flush, or soon will. The largest memtable is flushed from flushAtBytes on,
// and appends stall at twice that.
func (s *Shard) hasToFlush() bool {
	return s.work.hurried.Load() > 0 || s.memBytes.Load() >= s.opts.flushAtBytes()*9/8 || s.poison.Load() != nil
}
