//go:build !race

package hugepages

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// advise marks fresh heap memory for huge pages. The mark stays after the allocation is freed. Go does not clear memory
// that is fresh from the kernel, so no page is touched.
//
//go:noinline
func advise(size int) {
	const page = 2 << 20
	b := make([]byte, size)
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % page)
	if end := skip + (size-skip)/page*page; end > skip {
		_ = unix.Madvise(b[skip:end], unix.MADV_HUGEPAGE) // the kernel may not support them
	}
}
