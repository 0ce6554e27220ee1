package node

import (
	"os"
	"runtime"
	"sync"
)

// writers is the usual number of background goroutines that block in disk writes: one flushes or compacts, one prepares
// the log's next segment.
const writers = 2

// makeRoomForWriters raises GOMAXPROCS, once per process. A goroutine in a system call
// keeps its processor until the runtime's monitor takes it away, which can take 10 ms. So
// on two cores, a flush and the preparation of a segment could block everything else
// while the cores were idle. GOMAXPROCS in the environment takes precedence. Afterwards
// the runtime does not adapt to a changed CPU limit.
var makeRoomForWriters = sync.OnceFunc(func() {
	runtime.GOMAXPROCS(processors(os.Getenv("GOMAXPROCS"), runtime.GOMAXPROCS(0)))
})

// processors returns the new GOMAXPROCS. asked is its value in the environment, chosen is
// the runtime's choice.
func processors(asked string, chosen int) int {
	if asked != "" {
		return chosen
	}
	return chosen + writers
}
