// Package mapped reads files that are mapped into memory.
package mapped

import (
	"runtime"
	"runtime/debug"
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
