// Package wallclock tells the system's time, except after a large jump ahead.
//
// Record times never go back, so an exchange that followed a wrong jump would stand still for as long as the jump was
// large, whereas a clock that is behind can be corrected at any time. So after a jump of more than StepMax, this clock
// goes on as before. It follows once the jump has lasted for as long as it is large, or for as long as the process had
// run before it. The latter is for a machine that synchronizes its clock only after its programs have started.
//
// Steps back are followed at once. Sleeping, as a laptop does, is not a jump, but pausing a virtual machine usually is. Only other
// clocks can tell such a pause from a wrong jump, so this clock follows as soon as a Witness confirms the new time. If no witness
// can tell, the machine's time service may confirm it. Otherwise the time is in doubt: see Doubting and Trusting.
// An exchange takes no orders then, so a jump that may be a pause waits less: see doubtWait. Further pauses do not add to the wait.
// A jump that the witnesses deny is never followed.
package wallclock

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// StepMax is the largest step ahead that is followed at once. It is NTP's panic threshold (RFC 5905, PANICT).
const StepMax = 1000 * time.Second

// doubtWait is how long a jump that may be a pause must last: an hour for each of its days. A shorter jump still gets an hour,
// in which a person can correct the clock.
func doubtWait(jump time.Duration) time.Duration { return max(jump/24, time.Hour) }

// process is the only guard that tells the time, so that all parts of a process agree, whenever they were started.
var process = newGuard(readSystem).askingService(isSynchronized)

// Now returns the time, without a monotonic reading. It is safe for concurrent use.
func Now() time.Time {
	system, refused := process.now()
	return system.Round(0).Add(-refused)
}

// Refused returns how far the system's clock is ahead of Now. It is safe for concurrent use.
func Refused() time.Duration {
	_, refused := process.now()
	return refused
}

// watchEvery is how late a process that does not ask for the time notices a jump.
const watchEvery = 10 * time.Second

// Watch reads the clock until ctx ends, and logs each jump that is not followed. Without it, a jump would count only
// from the next reading, which for a standby may be its takeover.
func Watch(ctx context.Context, log *slog.Logger) { process.watch(ctx, log) }

func (g *guard) watch(ctx context.Context, log *slog.Logger) {
	g.mu.Lock()
	g.log = log
	g.mu.Unlock()
	for sleep.Together(ctx, watchEvery) {
		g.now()
	}
}

// readSystem returns the system's time, and then the time since the machine started. Unlike Go's monotonic clock, that
// includes sleep. In this order, a pause between the two looks like a step back, which is harmless.
func readSystem() (now time.Time, uptime time.Duration) {
	// time.Now reads the system's clock, then the monotonic one. An interrupt in between would make Fast lag until the
	// next reading, so a reading that took long is repeated.
	now = time.Now()
	for range 3 {
		before := now
		if now = time.Now(); now.Sub(before) < time.Microsecond {
			break
		}
	}
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // fails only for an unknown clock
	return now, time.Duration(t.Nano())
}

// guard notices steps of the system's clock by their effect on the time at which the machine seems to have started.
type guard struct {
	read  func() (now time.Time, uptime time.Duration)
	began time.Duration // uptime at the first reading

	isSynchronized func() bool

	mu      sync.Mutex
	log     *slog.Logger
	boot    time.Time     // the machine's start, by the last reading that was followed
	highest time.Time     // the latest boot so far: undoing a step back is no jump
	jumped  time.Time     // the machine's start, by the jumps that are not followed; zero without one
	since   time.Duration // uptime at which the first of those jumps was noticed
	largest time.Duration // of those jumps

	witnesses []*Witness
	isDenied  bool // the witnesses have another time than the jump's
}

func newGuard(read func() (time.Time, time.Duration)) *guard {
	now, uptime := read()
	boot := now.Round(0).Add(-uptime)
	return &guard{read: read, began: uptime, log: slog.New(slog.DiscardHandler), boot: boot, highest: boot,
		isSynchronized: func() bool { return false }}
}

// now returns the system's time, and how much of it is due to a jump that is not followed.
func (g *guard) now() (system time.Time, refused time.Duration) {
	system, refused, _ = g.judge()
	return system, refused
}

// judge is now, and also reports whether the jump that is not followed may be right.
func (g *guard) judge() (system time.Time, refused time.Duration, isInDoubt bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	system, refused = g.check()
	return system, refused, refused > 0 && g.mayBePauses() && !g.isDenied
}

// mayBePauses reports whether each jump that is not followed may have been a pause. The caller holds mu.
func (g *guard) mayBePauses() bool { return g.largest <= pauseMax }

// wait returns how long after the first jump the system's clock is followed, unless the witnesses deny it. The caller holds mu.
func (g *guard) wait() time.Duration {
	wait := min(g.largest, g.since-g.began)
	if g.mayBePauses() {
		return min(wait, doubtWait(g.largest))
	}
	return wait
}

// note takes a new jump. Another pause continues the wait: if it began anew, a machine that is paused each night might never
// get through it. The caller holds mu.
func (g *guard) note(boot time.Time, uptime time.Duration) {
	isWaiting := !g.jumped.IsZero() && !g.isDenied
	further := boot.Sub(g.jumped)
	mayBePause := 0 < further && further <= pauseMax
	if isWaiting && mayBePause {
		g.largest = max(g.largest, further)
		return
	}
	g.since, g.largest = uptime, boot.Sub(g.boot)
}

// check is now for a caller that holds mu. It logs in the background, because an order may be waiting for it.
func (g *guard) check() (system time.Time, refused time.Duration) {
	system, uptime := g.read()
	boot := system.Round(0).Add(-uptime)
	step := boot.Sub(g.boot)
	if boot.Sub(g.highest) <= StepMax {
		g.follow(boot)
		return system, 0
	}
	if isNew := boot.Sub(g.jumped).Abs() > StepMax; isNew {
		g.note(boot, uptime)
		verdict := Silent
		if g.mayBePauses() {
			verdict = g.withService(ask(g.witnesses, system, firstAnswerWait), boot)
		}
		if verdict == Confirmed {
			g.follow(boot)
			return system, 0
		}
		g.jumped, g.isDenied = boot, verdict == Denied
		go g.log.Warn("the system clock has jumped ahead, and no other clock confirms it: correct it, or restart this program if it is right",
			"by", step.Round(time.Second), "followed_in", max(g.since+g.wait()-uptime, 0).Round(time.Second), "unless", "the storage nodes have another time")
		if len(g.witnesses) > 0 {
			go g.askAgain(boot)
		}
	}
	if g.isDenied || uptime-g.since < g.wait() {
		return system, step
	}
	g.follow(boot)
	return system, 0
}

// follow accepts a reading. The caller holds mu.
func (g *guard) follow(boot time.Time) {
	if !g.jumped.IsZero() {
		go g.log.Info("the system clock is followed again")
	}
	g.boot, g.jumped = boot, time.Time{}
	if boot.After(g.highest) {
		g.highest = boot
	}
}
