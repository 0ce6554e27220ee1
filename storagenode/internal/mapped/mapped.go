// Package mapped reads files that are mapped into memory.
package mapped

import (
	"os"
	"runtime"
	"runtime/debug"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/prefetch"
)

// Read calls look. If the disk fails or the file has shrunk, it returns the page fault, which would otherwise end the process.
func Read(look func()) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			fault, ok := r.(runtime.Error)
			if _, hasAddr := r.(interface{ Addr() uintptr }); !ok || !hasAddr {
				panic(r) //nolint:forbidigo // not a page fault: pass it on
			}
			err = fault
		}
	}()
	look()
	return nil
}

// Advise tells the kernel which part of the mapping is about to be read, so that it
// reads all of it at once and not page by page. Errors do not matter here: a disk error
// appears again when the bytes are read.
func Advise(b []byte, advice int) {
	if len(b) == 0 {
		return
	}
	before := int(uintptr(unsafe.Pointer(&b[0])) % uintptr(os.Getpagesize()))
	_ = unix.Madvise(unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(&b[0]), -before)), len(b)+before), advice)
}

// Prefetch starts to load b into the processor's cache, so that the misses overlap. It never faults.
func Prefetch(b []byte) {
	const cacheLine = 64
	for i := 0; i < len(b); i += cacheLine {
		prefetch.Line(unsafe.Pointer(&b[i]))
	}
}
