package router

import (
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
)

// origin is what monotonic times are relative to.
var origin = time.Now()

// CancelAfter is Exchange.CancelAfter.
func (r *Router) CancelAfter(c *core.Countdown) (res core.Receipt, wasRunning bool) {
	res = r.receipt(func(now int64, e *core.Exchange) (res core.Receipt) {
		res, wasRunning = e.CancelAfter(now, time.Since(origin), c)
		return res
	})
	return res, wasRunning
}

// ExpireCountdowns calls Exchange.ExpireCountdowns if requests are accepted. It reports whether any countdown still runs.
func (r *Router) ExpireCountdowns() (running bool) {
	r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() {
			e.ExpireCountdowns(now, time.Since(origin))
		}
		running = e.Countdowns() > 0
	})
	return running
}
