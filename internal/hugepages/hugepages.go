// Package hugepages reduces page faults in processes that use a lot of memory.
package hugepages

import (
	"runtime/debug"
	"sync"
)

// heapBytes is the part of the heap that gets huge pages: room for what a storage node or an exchange holds in memory.
const heapBytes = 1 << 30

// ForHeap asks the kernel for huge pages in the first gigabyte by which the Go heap grows, once in a process. They take no
// memory before they are used. A fault of 4 KiB takes 0.1 to 4 µs, longest in virtual machines: for the 32 records that fit, this
// can be more than all else that is done with them. Where there are no huge pages, nothing changes.
var ForHeap = sync.OnceFunc(func() {
	advise(heapBytes)
	debug.FreeOSMemory() // the heap gets the addresses back, and the runtime knows that there is no memory behind them
})
