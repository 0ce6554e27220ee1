package laketest

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

// BoundMemory fails the test if the process's peak memory grows by more than bytes while f runs.
func BoundMemory(t testing.TB, bytes int64, f func()) {
	t.Helper()
	const usualGCPercent = 100 // GOGC, which speeds up builds, would change the peak
	defer debug.SetGCPercent(debug.SetGCPercent(usualGCPercent))
	debug.FreeOSMemory()
	// This resets the peak to the current usage.
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		t.Fatal(err)
	}
	before := peakBytes(t)
	f()
	if grown := peakBytes(t) - before; grown > bytes {
		t.Errorf("the process took %d MiB more, want at most %d", grown>>20, bytes>>20)
	} else {
		t.Logf("the process took %d MiB more", grown>>20)
	}
}

func peakBytes(t testing.TB) (n int64) {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscan(after, &n); err != nil {
		t.Fatal(err)
	}
	return n << 10
}
