package wallclock

import (
	"testing"
	"time"
)

// pause stops the machine. Its system clock is right afterwards, and so has jumped against the uptime.
func (m *machine) pause(d time.Duration) { m.wrong += d }

// run lets time pass, and returns for how much of it an exchange is in doubt. A writer must have the system's time throughout,
// and so must an exchange that is not in doubt.
func (m *machine) run(t *testing.T, d time.Duration) (inDoubt time.Duration) {
	t.Helper()
	for range d / time.Minute {
		exchange, writer := fast{guard: m.guard}, fast{guard: m.guard, isTrusting: true}
		system := m.truth().Add(m.wrong).UnixNano()
		if behind := time.Duration(system - writer.now()); behind != 0 {
			t.Fatalf("a writer's time is %v behind", behind)
		}
		behind := time.Duration(system - exchange.now())
		if exchange.isInDoubt {
			inDoubt += time.Minute
		} else if behind != 0 {
			t.Fatalf("an exchange trades with a time that is %v behind", behind)
		}
		m.pass(time.Minute)
	}
	return inDoubt
}

func TestNightlyPausesDoNotAddUp(t *testing.T) {
	for _, awake := range []time.Duration{4 * time.Hour, 8 * time.Hour, 16 * time.Hour} {
		m := newMachine()
		m.run(t, awake)
		for night := 1; night <= 60; night++ {
			pause, want := day-awake, time.Hour
			if isWeekend := night%5 == 0; isWeekend {
				pause, want = pause+2*day, 3*time.Hour
			}
			m.pause(pause)
			if got := m.run(t, awake); got == 0 || got > want {
				t.Fatalf("awake for %v a day: after night %d, the doubt lasts %v", awake, night, got)
			}
		}
	}
}

// Together these pauses are longer than pauseMax.
func TestPausesDuringADoubtDoNotProlongIt(t *testing.T) {
	const awake, holiday = 6 * time.Hour, 29
	m := newMachine()
	m.run(t, 2*day)
	m.pause(holiday * day)
	var inDoubt time.Duration
	for range 5 {
		inDoubt += m.run(t, awake)
		m.pause(day - awake)
	}
	if inDoubt != holiday*time.Hour {
		t.Errorf("the doubt has lasted %v", inDoubt)
	}
}

// A storage node on such a machine can confirm another machine's jump again.
func TestAClockIsSteadyAgainAfterEachPause(t *testing.T) {
	m, before := newMachine(), unaided
	unaided = m.guard
	defer func() { unaided = before }()
	for night := range 10 {
		m.pass(7 * time.Hour)
		m.pause(16 * time.Hour)
		atOnce := IsSteady()
		m.pass(time.Hour)
		if later := IsSteady(); atOnce || !later {
			t.Fatalf("after night %d it is steady at once: %t; after an hour: %t", night, atOnce, later)
		}
	}
}
