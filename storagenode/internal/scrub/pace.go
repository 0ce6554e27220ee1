package scrub

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// A pass works for 1/dutyDivisor of the time, so it slows down when the disk or the processors are busy.
	dutyDivisor = 100
	// Whatever the duty cycle says, a pass reads within these rates, and fast enough to end within passMax.
	bytesPerSecondMin = 2 << 20
	bytesPerSecondMax = 32 << 20
	passMax           = 12 * time.Hour
	// readBytesMin is what a smaller read counts as.
	readBytesMin = 16 << 10
	// Pauses are saved up until they reach pauseMin, because waking up costs more than a read.
	pauseMin = 50 * time.Millisecond

	shortPass = 15 * time.Second
	restMax   = 6 * time.Hour
)

// Pace returns the function that one pass calls after each read. storeBytes is about how much the pass will read.
func Pace(ctx context.Context, storeBytes int64) func(bytes int) error {
	slowest := max(bytesPerSecondMin, float64(storeBytes)/passMax.Seconds())
	last, owed := time.Now(), time.Duration(0)
	return func(bytes int) error {
		at := func(rate float64) time.Duration {
			return time.Duration(float64(max(bytes, readBytesMin)) / rate * float64(time.Second))
		}
		worked := time.Since(last)
		owed += max(0, min(max(worked*dutyDivisor, at(bytesPerSecondMax)), at(slowest))-worked)
		if owed >= pauseMin {
			sleep.For(ctx, owed)
			owed = 0
		}
		last = time.Now()
		return ctx.Err()
	}
}

// Rest returns the pause after a pass. It is least after a short pass, and then grows with the square of the pass's
// duration, so that a store of some gigabytes is not read all day.
func Rest(least, pass time.Duration) time.Duration {
	times := max(1, float64(pass)/float64(shortPass))
	return time.Duration(min(float64(least)*times*times, float64(max(least, restMax))))
}
