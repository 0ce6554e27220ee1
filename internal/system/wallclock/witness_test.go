package wallclock

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWitnessTellsAPauseFromAWrongJump(t *testing.T) {
	type stage struct {
		verdict          Verdict
		strict, trusting bool // which clocks have the new time
	}
	silent, shared := stage{Silent, false, true}, stage{Shared, false, true}
	denied, confirmed := stage{Denied, false, false}, stage{Confirmed, true, true}
	for name, c := range map[string]struct {
		jump   time.Duration
		stages []stage
	}{
		"a pause":                            {time.Hour, []stage{confirmed, confirmed}},
		"a pause while storage is down":      {time.Hour, []stage{silent, silent, confirmed}},
		"a wrong jump, then storage is down": {time.Hour, []stage{denied, denied, {Silent, false, false}}},
		"a wrong jump while storage is down": {time.Hour, []stage{silent, denied}},
		"a wrong jump outlasts its size":     {20 * time.Minute, slices.Repeat([]stage{denied}, 30)},
		"all clocks jump":                    {time.Hour, []stage{shared, shared}},
		"the other clocks jump later":        {time.Hour, []stage{denied, shared}},
		"a jump by a year":                   {year, []stage{{Confirmed, false, false}, {Shared, false, false}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var jump, verdict atomic.Int64
				g := newGuard(func() (time.Time, time.Duration) {
					return time.Now().Add(time.Duration(jump.Load())), time.Since(began)
				})
				g.consult(t.Context(), new(Witness(func(ctx context.Context, now time.Time) Verdict {
					if ahead := time.Until(now); ahead != c.jump {
						t.Errorf("the witness is asked about a time %v ahead", ahead)
					}
					v := Verdict(verdict.Load())
					if v == Silent {
						<-ctx.Done()
					}
					return v
				})))
				follows := func(isTrusting bool) bool {
					clock := fast{guard: g, isTrusting: isTrusting}
					return time.Until(time.Unix(0, clock.now())) >= c.jump-firstAnswerWait
				}
				time.Sleep(day)
				jump.Store(int64(c.jump))
				for i, want := range c.stages {
					verdict.Store(int64(want.verdict))
					if i > 0 {
						time.Sleep(time.Minute)
					}
					asked := time.Now()
					if got := (stage{want.verdict, follows(false), follows(true)}); got != want {
						t.Errorf("stage %d: %+v, want %+v", i, got, want)
					}
					if _, _, isInDoubt := g.judge(); isInDoubt != (want.strict != want.trusting) {
						t.Errorf("stage %d: the time is in doubt: %t", i, isInDoubt)
					}
					if waited := time.Since(asked); waited > firstAnswerWait {
						t.Errorf("stage %d took %v", i, waited)
					}
				}
				jump.Store(0)
				time.Sleep(time.Minute) // synctest fails if the guard still asks
			})
		})
	}
}

func TestAClockThatHasJumpedIsNotSteady(t *testing.T) {
	m, before := newMachine(), unaided
	unaided = m.guard
	defer func() { unaided = before }()
	m.pass(day)
	for _, m.wrong = range []time.Duration{0, time.Hour, time.Hour, 0} {
		if got := IsSteady(); got != (m.wrong == 0) {
			t.Errorf("%v ahead: %t", m.wrong, got)
		}
		m.pass(time.Minute)
	}
}
