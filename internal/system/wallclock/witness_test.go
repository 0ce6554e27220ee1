package wallclock

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWitnessTellsAPauseFromAWrongJump(t *testing.T) {
	for name, c := range map[string]struct {
		jump, theirs time.Duration // of this machine's clock, and of the witness's
		silent       time.Duration
		first, later time.Duration // what is refused
	}{
		"a pause":                       {jump: time.Hour, theirs: time.Hour},
		"a pause while storage is down": {jump: time.Hour, theirs: time.Hour, silent: 10 * time.Second, first: time.Hour},
		"a wrong jump":                  {jump: time.Hour, first: time.Hour, later: time.Hour},
		"all clocks jump by a year":     {jump: year, theirs: year, first: year, later: year},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var jump atomic.Int64
				g := newGuard(func() (time.Time, time.Duration) {
					return time.Now().Add(time.Duration(jump.Load())), time.Since(began)
				})
				g.consult(t.Context(), new(Witness(func(ctx context.Context, now time.Time) bool {
					if time.Since(began) < day+c.silent {
						<-ctx.Done()
						return false
					}
					return now.Equal(time.Now().Add(c.theirs))
				})))
				time.Sleep(day)
				jump.Store(int64(c.jump))
				if _, refused := g.now(); refused != c.first {
					t.Errorf("the first reading is %v behind, not %v", refused, c.first)
				}
				if waited := time.Since(began) - day; waited > firstAnswerWait {
					t.Errorf("it took %v", waited)
				}
				time.Sleep(time.Minute)
				if _, refused := g.now(); refused != c.later {
					t.Errorf("a minute later it is %v behind, not %v", refused, c.later)
				}
				jump.Store(0)
				time.Sleep(time.Minute) // synctest fails if the guard still asks
			})
		})
	}
}
