// Package hugepages reduces page faults in processes that use a lot of memory.
package hugepages

import (
	"runtime/debug"
	"sync"
)

// heapBytes is the part of the heap that gets huge pages: room for what an exchange holds in memory.
const heapBytes = 1 << 30

// ForHeap asks the kernel, once per process, to use huge pages for the next gigabyte of Go heap. They take no memory
// until they are used. A 4 KiB page fault takes 0.1 to 4 µs, longest in virtual machines, which can exceed all other
// work on the 32 records in that page. Without huge page support it has no effect.
var ForHeap = sync.OnceFunc(func() {
	advise(heapBytes)
	debug.FreeOSMemory() // returns the range to the heap, marked as not backed by memory
})
