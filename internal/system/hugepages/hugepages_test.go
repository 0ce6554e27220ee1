//go:build !race

package hugepages

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// used returns how many bytes of this process' memory are in huge pages.
func used(t *testing.T) int {
	t.Helper()
	b, err := os.ReadFile("/proc/self/smaps_rollup")
	if err != nil {
		t.Skip("the kernel does not say:", err)
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); f[0] == "AnonHugePages:" {
			n, err := strconv.Atoi(f[1])
			if err != nil {
				t.Fatal(err)
			}
			return n << 10
		}
	}
	t.Skip("the kernel does not say")
	return 0
}

func TestHeapGrowsByHugePages(t *testing.T) {
	if b, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled"); err != nil || strings.Contains(string(b), "[never]") {
		t.Skipf("there are no huge pages here: %s, %v", b, err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	ForHeap()
	runtime.ReadMemStats(&after)
	if after.HeapSys < before.HeapSys+heapBytes-(64<<20) { // the heap already had some of it
		t.Errorf("the heap has grown by %d bytes", after.HeapSys-before.HeapSys)
	}
	if n := after.HeapSys - after.HeapReleased; n > before.HeapSys+(16<<20) || used(t) > 16<<20 {
		t.Errorf("%d bytes are taken before they are used, %d in huge pages", n, used(t))
	}
	var kept [][]byte
	for range 512 {
		b := make([]byte, 128<<10)
		for i := 0; i < len(b); i += 4096 {
			b[i] = 1
		}
		kept = append(kept, b)
	}
	if n := used(t); n < 32<<20 {
		t.Errorf("of 64 MB, %d bytes are in huge pages", n)
	}
	runtime.KeepAlive(kept)
}

// An ordinary allocation that begins in memory which the process has used before is cleared as a whole.
func TestAdviceAfterGarbageTouchesNoMemory(t *testing.T) {
	const size = 512 << 20
	peak := func() int64 {
		var use syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
			t.Fatal(err)
		}
		return use.Maxrss << 10
	}
	before := peak()
	for range 2 {
		advise(size)
		runtime.GC()
	}
	if grown := peak() - before; grown > size/4 {
		t.Errorf("the peak has grown by %d MiB", grown>>20)
	}
}
