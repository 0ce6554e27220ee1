// Package wait polls, in tests, for conditions that no event announces.
package wait

import (
	"testing"
	"time"
)

const (
	// The pause between two polls is a share of the time waited so far. A short wait thus ends soon, and a long one costs little.
	pauseDivisor = 16
	pauseMin     = time.Millisecond
	// conditionPauseMax is short, because some conditions hold only for a moment.
	conditionPauseMax = 2 * time.Millisecond
	callPauseMax      = 50 * time.Millisecond
)

// Holds polls a condition for at most limit, and reports whether it came true.
func Holds(limit time.Duration, condition func() bool) bool {
	return poll(limit, conditionPauseMax, condition)
}

func poll(limit, pauseMax time.Duration, condition func() bool) bool {
	for began := time.Now(); !condition(); {
		waited := time.Since(began)
		if waited > limit {
			return false
		}
		time.Sleep(min(max(waited/pauseDivisor, pauseMin), pauseMax))
	}
	return true
}

// Limit is how long a package's tests wait before they fail.
type Limit time.Duration

// Until polls until the condition holds, or fails the test.
func (l Limit) Until(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !Holds(time.Duration(l), condition) {
		t.Fatalf("not within %s: %s", time.Duration(l), what)
	}
}

// NoError repeats a call until it succeeds, or fails the test with its last error. It asks less often than Until.
func (l Limit) NoError(t testing.TB, what string, call func() error) {
	t.Helper()
	var err error
	if !poll(time.Duration(l), callPauseMax, func() bool { err = call(); return err == nil }) {
		t.Fatalf("not within %s: %s: %v", time.Duration(l), what, err)
	}
}
