// Package buffers has a pool for gRPC's messages. gRPC's own clears 1 MiB for each message above 32 KiB.
package buffers

import "google.golang.org/grpc/mem"

// Pool has a size for each power of two, from 256 bytes to 4 MiB.
var Pool = func() mem.BufferPool {
	var sizes []int
	for size := 256; size <= 4<<20; size *= 2 {
		sizes = append(sizes, size)
	}
	return mem.NewTieredBufferPool(sizes...)
}()
