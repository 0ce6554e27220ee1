package measure

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// PerOrder follows a process's role in the name of a further figure: its processor time for one order.
const PerOrder = " cpu-µs/order"

// ProcessorTime returns the user and system time that a running process has used.
func ProcessorTime(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the clock of clock_getcpuclockid(3)
	return time.Duration(t.Nano()), err
}

// Settle cleans up after the previous run: it collects garbage and syncs the file system of dir.
func Settle(dir string) error {
	debug.FreeOSMemory()
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Syncfs(int(d.Fd()))
}

// PeakMiB returns the most memory that a running process has had resident.
func PeakMiB(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	return kib / 1024, err
}
