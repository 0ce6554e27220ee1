package prune

import "time"

// timeStep is how closely Times finds the ends, in microseconds.
const timeStep = int64(time.Minute / time.Microsecond)

// Times narrows a range of the column time, in microseconds since 1970, to the part that may have selected rows. A
// file's reader compares times much faster than it computes a date or a bar from each.
func (c Condition) Times(low, high int64) (int64, int64) {
	for step := (high - low) / 2; step >= timeStep; step /= 2 {
		if low+step < high && c.Excludes(times{low, low + step}) {
			low += step
		}
		if high-step > low && c.Excludes(times{high - step, high}) {
			high -= step
		}
	}
	return low, high
}

// times is a File of which only the column time is known.
type times struct{ low, high int64 }

// Range implements File.
func (t times) Range(column string) (low, high int64, known bool) {
	return t.low, t.high, column == "time"
}

// TextRange implements File.
func (times) TextRange(string) (low, high string, known bool) { return "", "", false }
