package measure

import (
	"os"
	"strconv"
	"strings"
)

// HostTime is the processor time that the machine has demanded since boot, and the part that the hypervisor stole, in
// clock ticks.
type HostTime struct{ Wanted, Stolen uint64 }

// ReadHostTime reads /proc/stat. It returns zeroes if that fails.
func ReadHostTime() HostTime {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return HostTime{}
	}
	return parseHostTime(string(b))
}

// parseHostTime reads the first line of /proc/stat, see proc_stat(5).
func parseHostTime(stat string) HostTime {
	const idle, ioWait, stolen, guest = 4, 5, 8, 9 // guest time is in user time already
	var t HostTime
	line, _, _ := strings.Cut(stat, "\n")
	for i, s := range strings.Fields(line) {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil || i == idle || i == ioWait || i >= guest {
			continue
		}
		t.Wanted += n
		if i == stolen {
			t.Stolen = n
		}
	}
	return t
}

// StolenSince returns the percentage of the demanded time that was stolen since before.
func (t HostTime) StolenSince(before HostTime) float64 {
	if t.Wanted <= before.Wanted {
		return 0
	}
	return 100 * float64(t.Stolen-before.Stolen) / float64(t.Wanted-before.Wanted)
}
