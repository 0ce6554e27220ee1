package measure

import (
	"os"
	"runtime/debug"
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
