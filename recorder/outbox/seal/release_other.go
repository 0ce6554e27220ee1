//go:build !amd64 || race

package seal

import "sync/atomic"

// Release stores v in p, after all stores that the caller made before.
func Release(p *atomic.Uint64, v uint64, _ uintptr, _ int) { p.Store(v) }
