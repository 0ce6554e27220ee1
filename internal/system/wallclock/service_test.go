package wallclock

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheTimeServiceDecidesWhereWitnessesCannot(t *testing.T) {
	type stage struct {
		verdict                    Verdict
		isSynchronized, isFollowed bool
	}
	for name, stages := range map[string][]stage{
		"all were paused":                {{Shared, true, true}},
		"a pause while storage is down":  {{Silent, true, true}},
		"the service confirms it later":  {{Shared, false, false}, {Shared, true, true}},
		"the service has the wrong time": {{Denied, true, false}, {Silent, true, false}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var jump atomic.Int64
				var current atomic.Pointer[stage]
				g := newGuard(func() (time.Time, time.Duration) {
					return time.Now().Add(time.Duration(jump.Load())), time.Since(began)
				}).askingService(func() bool { return current.Load().isSynchronized })
				g.consult(t.Context(), new(Witness(func(context.Context, time.Time) Verdict { return current.Load().verdict })))
				time.Sleep(day)
				jump.Store(int64(time.Hour))
				for i, s := range stages {
					current.Store(&s)
					time.Sleep(time.Minute)
					if _, refused := g.now(); (refused == 0) != s.isFollowed {
						t.Errorf("stage %d: %v are refused", i, refused)
					}
				}
				jump.Store(0)
				time.Sleep(time.Minute) // the guard stops asking
			})
		})
	}
}

func TestAServiceThatUndoesAJumpDoesNotConfirmIt(t *testing.T) {
	m := newMachine()
	m.guard.askingService(func() bool {
		m.wrong = 0
		return true
	})
	m.pass(day)
	m.wrong = time.Hour
	if _, refused := m.guard.now(); refused != time.Hour {
		t.Errorf("%v are refused", refused)
	}
}
