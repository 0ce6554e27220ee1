//go:build !race

package seal

import "sync/atomic"

// Release stores v in p with release semantics: a reader that sees v also sees the caller's earlier stores. Then it
// prefetches n slots for writing, from the address ahead on. An address beyond the segment is harmless.
//
// atomic.Uint64.Store is a full barrier: it waits until earlier stores have reached the cache, which doubles the cost
// of a record. On amd64 every store is a release already, and the compiler moves no store past a call into assembly.
// The race detector needs the portable version.
//
//go:noescape
func Release(p *atomic.Uint64, v uint64, ahead uintptr, n int)
