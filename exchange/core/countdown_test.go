package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/internal/countdown"
)

// countdown reads: countdown X 1 name 500, with * for all instruments.
func (s *script) countdown(f []string) string {
	c := Countdown{Account: num[uint64](s.t, f[2]), Name: f[3], Millis: num[uint32](s.t, f[4])}
	if f[1] != "*" {
		c.Instrument = symbol(s.t, f[1])
	}
	res, wasRunning := s.e.CancelAfter(s.now, s.elapsed, &c)
	return fmt.Sprintf("%s was-running=%t", receipt(res), wasRunning)
}

// pass reads: pass 500 [unnoticed], in milliseconds.
func (s *script) pass(f []string) string {
	if s.elapsed += time.Duration(num[int64](s.t, f[1])) * time.Millisecond; len(f) == 2 {
		s.e.ExpireCountdowns(s.now, s.elapsed)
	}
	return fmt.Sprintf("%d running", s.e.Countdowns())
}

func TestCountdownsAreBounded(t *testing.T) {
	s := newScript(t)
	s.do(threeAccounts)
	for i := range countdown.AccountMax {
		s.expect(fmt.Sprintf("countdown * 1 %d 500", i), "ok")
	}
	s.expect("countdown * 1 more 500", "refused: too-many-countdowns")
	s.expect("countdown * 1 0 600", "ok was-running=true")
	s.expect("countdown * 2 more 500", "ok")
	s.expect("countdown * 1 0 0; countdown * 1 more 500", "ok")
}
