package wallclock

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// machine has a system clock that is off by wrong.
type machine struct {
	*guard
	uptime, wrong time.Duration
}

func newMachine() *machine { return newMachineOffBy(0) }

func newMachineOffBy(wrong time.Duration) *machine {
	m := &machine{uptime: 100 * day, wrong: wrong}
	m.guard = newGuard(func() (time.Time, time.Duration) { return m.truth().Add(m.wrong), m.uptime })
	return m
}

func (m *machine) truth() time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(m.uptime)
}

func (m *machine) pass(d time.Duration) { m.uptime += d }

// off returns by how much the guarded clock is wrong.
func (m *machine) off() time.Duration {
	system, refused := m.now()
	return system.Add(-refused).Sub(m.truth())
}

func TestALargeJumpAheadIsNotFollowed(t *testing.T) {
	type step struct{ after, system, want time.Duration } // after a pause, by how much the two clocks are off
	for name, c := range map[string]struct {
		start time.Duration
		steps []step
	}{
		"a jump that is corrected":   {0, []step{{day, year, 0}, {time.Hour, year, 0}, {time.Hour, 0, 0}, {year, 0, 0}}},
		"the largest step":           {0, []step{{day, StepMax, StepMax}}},
		"the smallest jump":          {0, []step{{day, StepMax + 1, 0}}},
		"a jump that lasts its size": {0, []step{{day, time.Hour, 0}, {time.Hour - 1, time.Hour, 0}, {1, time.Hour, time.Hour}, {0, time.Hour, time.Hour}}},
		"a late synchronization":     {-50 * year, []step{{time.Minute, 0, -50 * year}, {time.Minute - 1, 0, -50 * year}, {1, 0, 0}}},
		"a step back, undone":        {0, []step{{day, -year, -year}, {day, 0, 0}}},
		"a jump after a step back":   {0, []step{{day, -time.Hour, -time.Hour}, {day, year, -time.Hour}, {time.Hour, 0, 0}}},
		"a second jump waits anew":   {0, []step{{day, year, 0}, {day - 1, 2 * year, 0}, {day, 2 * year, 0}}},
		"so does a repeated one":     {0, []step{{day, time.Hour, 0}, {time.Minute, 0, 0}, {day, time.Hour, 0}}},
		"a night":                    {0, []step{{day, 14 * time.Hour, 0}, {time.Hour - 1, 14 * time.Hour, 0}, {1, 14 * time.Hour, 14 * time.Hour}}},
		"an hour for each day":       {0, []step{{year, 20 * day, 0}, {20*time.Hour - 1, 20 * day, 0}, {1, 20 * day, 20 * day}}},
		"a larger jump after one":    {0, []step{{year, day, 0}, {time.Minute, 21 * day, 0}, {19 * time.Hour, 21 * day, 0}, {time.Hour, 21 * day, 21 * day}}},
		"a year after a night":       {0, []step{{year, day, 0}, {time.Minute, year, 0}, {300 * day, year, 0}}},
		"a jump too large to pause":  {0, []step{{year, 31 * day, 0}, {31*day - 1, 31 * day, 0}, {1, 31 * day, 31 * day}}},
		"a jump of centuries":        {0, []step{{day, 290 * year, 0}, {time.Hour, 0, 0}}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachineOffBy(c.start)
			for i, s := range c.steps {
				m.pass(s.after)
				if m.wrong = s.system; m.off() != s.want {
					t.Fatalf("step %d: the clock is off by %v, not %v", i, m.off(), s.want)
				}
			}
		})
	}
}

type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

// The log is read only after the clock has answered, so a clock that waited for it would hang.
func TestAJumpIsLoggedWithoutWaiting(t *testing.T) {
	m, log := newMachine(), make(lines)
	m.log = slog.New(slog.NewTextHandler(log, nil))
	m.pass(time.Hour)
	m.wrong = day
	m.off()
	m.off()
	if got := <-log; !strings.Contains(got, "by=24h0m0s followed_in=1h0m0s") {
		t.Errorf("the jump is logged as %q", got)
	}
	m.wrong = 0
	m.off()
	if got := <-log; !strings.Contains(got, "followed again") {
		t.Errorf("its end is logged as %q", got)
	}
}

func TestAJumpCountsThoughNobodyAsksForTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		g := newGuard(func() (time.Time, time.Duration) {
			if time.Since(began) < time.Minute {
				return time.Now().Add(-2 * time.Hour), time.Since(began)
			}
			return time.Now(), time.Since(began)
		})
		go g.watch(t.Context(), slog.New(slog.DiscardHandler))
		time.Sleep(time.Hour)
		if _, refused := g.now(); refused != 0 {
			t.Errorf("an hour after the clock was synchronized, it is %v behind", refused)
		}
	})
}
