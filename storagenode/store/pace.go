package store

import (
	"runtime"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// A table writer yields the processor after it has packed turnBytes, which takes
	// less than 0.1 ms. Otherwise the Go scheduler would let it run for 10 ms while a
	// commit waits.
	turnBytes = 64 << 10
	// paceStepBytes is how much is written between two checks of the pace.
	paceStepBytes = 256 << 10
	// paceRest is how long a writer that is ahead of the pace sleeps between checks.
	paceRest = time.Millisecond
	// These are the minimum paces in bytes per second. They apply when the append rate is low. A compaction has the higher
	// one, because it may be freeing a disk, and never hurries.
	flushRateMin      = 8 << 20
	compactionRateMin = 64 << 20
	// A flush must be faster than the appends, or memory would run out. A compaction
	// must be faster still, because a record is compacted up to twice, see
	// compactionRange.
	flushPace      = 1.25
	compactionPace = 4
)

// pace limits the writing of a table to a multiple of the append rate. At full speed, a
// flush or compaction would take the disk and the processors away from the appends. It
// would do so on all members of a shard at once, since their memtables fill together.
// There is no limit while hurry returns true, because somebody waits for the table.
type pace struct {
	shard    *Shard
	factor   float64 // bytes to write for each byte appended
	rateMin  float64
	hurry    func() bool
	began    time.Time
	appended uint64 // value of metrics.records at the start
	written  int64
	yielded  int64 // value of written at the last yield
	looked   int64 // value of written at the last check
}

func (s *Shard) paceOfFlush() *pace { return s.newPace(flushPace, flushRateMin, s.hasToFlush) }

// paceOfCompaction returns a pace that never hurries: when memory runs low, the flushes need the disk.
func (s *Shard) paceOfCompaction() *pace {
	return s.newPace(compactionPace, compactionRateMin, func() bool { return false })
}

func (s *Shard) newPace(factor, rateMin float64, hurry func() bool) *pace {
	return &pace{shard: s, factor: factor, rateMin: rateMin, hurry: hurry, began: time.Now(), appended: s.metrics.records.Load()}
}

// wrote counts n bytes of records, and sleeps while the writer is ahead of the pace.
func (p *pace) wrote(n int) {
	p.written += int64(n)
	if p.written-p.yielded >= turnBytes {
		p.yielded = p.written
		runtime.Gosched()
	}
	if p.written-p.looked < paceStepBytes {
		return
	}
	p.looked = p.written
	for p.ahead(time.Since(p.began), p.shard.metrics.records.Load()) && !p.hurry() {
		if !p.shard.work.pause(paceRest) {
			return
		}
	}
}

// ahead reports whether the writer is ahead of the pace. after is the time since it
// began, appended the current value of metrics.records.
func (p *pace) ahead(after time.Duration, appended uint64) bool {
	due := max(p.factor*float64(appended-p.appended)*record.Size, after.Seconds()*p.rateMin)
	return float64(p.written) > due
}

// hasToFlush reports whether somebody waits for a flush, or soon will.
func (s *Shard) hasToFlush() bool {
	return s.work.hurried.Load() > 0 || s.memBytes.Load() >= s.opts.flushAtBytes() || s.poison.Load() != nil
}
