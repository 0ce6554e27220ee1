//go:build !race

package hugepages

import (
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// advise marks fresh heap memory for huge pages. The mark stays after the allocation is freed. It uses a
// strings.Builder because that never clears its memory. make clears all of it if the heap has used any part before.
//
//go:noinline
func advise(size int) {
	const page = 2 << 20
	var room strings.Builder
	room.Grow(size)
	room.WriteByte(0) // an empty string need not point to the memory
	b := unsafe.Slice(unsafe.StringData(room.String()), size)
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % page)
	if end := skip + (size-skip)/page*page; end > skip {
		_ = unix.Madvise(b[skip:end], unix.MADV_HUGEPAGE) // the kernel may not support them
	}
}
