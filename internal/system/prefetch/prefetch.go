//go:build amd64 || arm64

// Package prefetch starts to load memory into the processor's cache without waiting for it. Go has no public way to
// do that, and an ordinary load stalls the processor until the memory arrives.
package prefetch

import "unsafe"

// Line starts to load the cache line that holds p. It never faults.
//
//go:noescape
func Line(p unsafe.Pointer)

// Lines is Line for four addresses, at the cost of one call. A nil pointer is harmless, but slow.
//
//go:noescape
func Lines(a, b, c, d unsafe.Pointer)
