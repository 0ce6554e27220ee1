package program

import (
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"sync"
)

// shareMemory lowers the runtime's memory limit to GOMEMLIMIT_PERCENT of GOMEMLIMIT. Kubernetes can pass a
// container its limit, but no fraction of it.
var shareMemory = sync.OnceFunc(func() {
	debug.SetMemoryLimit(memoryShare(debug.SetMemoryLimit(-1), os.Getenv("GOMEMLIMIT_PERCENT")))
})

// memoryShare returns percent of limit. If there is no limit, or percent is not 1 to 99, it returns limit.
func memoryShare(limit int64, percent string) int64 {
	n, err := strconv.ParseInt(percent, 10, 64)
	if err != nil || n < 1 || n > 99 || limit == math.MaxInt64 {
		return limit
	}
	return limit / 100 * n
}
