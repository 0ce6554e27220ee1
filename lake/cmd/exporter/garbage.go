package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// heapBytesAim holds a full batch, a compaction and a trim at once, with garbagePercentMin of garbage.
	heapBytesAim = 208 << 20
	// The garbage that may pile up, in percent of the live heap. The upper bound is Go's default.
	garbagePercentMin, garbagePercentMax = 40, 100
)

// boundGarbage makes the collector run more often while the heap is large, unless GOGC is set. By default a moment's
// need would count twice. A fixed memory limit would not do: an exchange's trimmer holds all books and accounts.
func boundGarbage() {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(garbagePercent(int64(live[0].Value.Uint64())))
	runtime.AddCleanup(new(*byte), func(struct{}) { boundGarbage() }, struct{}{}) // after the next collection
}

func garbagePercent(liveBytes int64) int {
	fitting := 100 * (heapBytesAim - liveBytes) / max(liveBytes, 1)
	return int(min(max(fitting, garbagePercentMin), garbagePercentMax))
}
