package wallclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// unknownError is the error that Linux states for its clock after every step, until a time service states a smaller one.
const unknownError = 16 * time.Second

// isSynchronized reports whether a time service, such as chrony, has vouched for the system's clock since its last step.
// The flag STA_UNSYNC would not tell, because a service may leave it set to spare the hardware clock.
func isSynchronized() bool {
	var state unix.Timex // without modes, the call only reads
	if _, err := unix.Adjtimex(&state); err != nil {
		return false
	}
	return time.Duration(state.Maxerror)*time.Microsecond < unknownError
}

// askingService lets the machine's time service decide where the witnesses cannot.
func (g *guard) askingService(isSynchronized func() bool) *guard {
	g.isSynchronized = isSynchronized
	return g
}

// withService returns the witnesses' verdict on a jump, or Confirmed if they cannot tell and the time service vouches for it.
// The service does not overrule them, because it may be the cause of a wrong jump.
func (g *guard) withService(verdict Verdict, jumped time.Time) Verdict {
	isOpen := verdict == Silent || verdict == Shared
	if !isOpen || !g.isSynchronized() {
		return verdict
	}
	// The service may have undone the jump while the witnesses were asked.
	system, uptime := g.read()
	if system.Round(0).Add(-uptime).Sub(jumped).Abs() > unknownError {
		return verdict
	}
	return Confirmed
}
