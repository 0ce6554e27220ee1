// Package phases switches trading phases by the instruments' calendars, since the core has no
// clock.
package phases

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
)

// Calendars has the calendar of each instrument that does not trade at all times.
type Calendars = map[record.Symbol]*calendar.Calendar

// Scheduler begins the phases when they are due. Call Set and Begin first; then it is safe for concurrent use.
type Scheduler struct {
	calendars atomic.Pointer[Calendars] // nil for an instrument that trades at all times; no entry if that is unknown
	log       *slog.Logger
}

// retryEvery is how often blocked phase changes are retried, such as the end of a halted
// auction.
const retryEvery = time.Second

// pauseMin prevents spinning. If the system clock is set back, the exchange's clock stands
// still, possibly just before a phase ends.
const pauseMin = time.Millisecond

// Begin moves all instruments to their phase at now, in Unix nanoseconds, before requests are accepted. It catches up
// on changes that fell due while no exchange was active.
func (k *Scheduler) Begin(e *core.Exchange, now int64, log *slog.Logger) {
	k.log = log
	for _, v := range e.Instruments() {
		k.follow(e, now, v.Terms.Symbol) // Run retries those that fail
	}
}

// Set replaces the calendars of the set's instruments. Others keep theirs, because they stay listed while they have
// orders or positions. Calls must not overlap.
func (k *Scheduler) Set(set *order.Set) {
	all := Calendars{}
	if before := k.calendars.Load(); before != nil {
		maps.Copy(all, *before)
	}
	for i := range set.Instruments {
		all[set.Instruments[i].Symbol] = set.Calendars[set.Instruments[i].Symbol]
	}
	k.calendars.Store(&all)
}

// after returns the phase that follows p. If an instrument had trading hours and they are unknown now, it finishes p and
// then stays closed.
func (k *Scheduler) after(instrument record.Symbol, p calendar.Phase, now int64) calendar.Phase {
	c, known := (*k.calendars.Load())[instrument]
	switch {
	case known:
		return c.After(p, now)
	case p.Ends == 0 || now < p.Ends:
		return p
	}
	k.log.Warn("the instrument file gives no trading hours, so the instrument is closed until it does", "instrument", instrument.String())
	return calendar.Phase{Now: record.Closed}
}

// At returns the phase of an instrument at a time in Unix nanoseconds.
func (k *Scheduler) At(instrument record.Symbol, now int64) calendar.Phase {
	return (*k.calendars.Load())[instrument].At(now)
}

// DayAfter returns the trading day of an instrument after a date, both yyyymmdd.
func (k *Scheduler) DayAfter(instrument record.Symbol, day uint32) uint32 {
	return (*k.calendars.Load())[instrument].DayAfter(day)
}

// Follow moves all instruments to their current phase. It returns the delay until the next call.
func (k *Scheduler) Follow(r *router.Router) (next time.Duration) {
	next = retryEvery
	for _, v := range r.Instruments() {
		if v.Expired || v.Phase == (calendar.Phase{}) && (*k.calendars.Load())[v.Terms.Symbol] == nil {
			continue
		}
		left := retryEvery
		res := r.Control(func(now int64, e *core.Exchange) (res core.Receipt) {
			res, left = k.follow(e, now, v.Terms.Symbol)
			return res
		})
		next = min(next, max(left, pauseMin))
		if res.Reason == risk.BacklogFull {
			k.log.Warn("the next phase of the trading day has to wait", "instrument", v.Terms.Symbol.String(), "phase", v.Phase.Now.String(), "because", res.Reason.Message())
		}
	}
	return next
}

// follow moves an instrument to its phase at now, through any phases that it must not skip. It returns the delay until
// the next check. No other request runs meanwhile, so it never applies a replaced calendar.
func (k *Scheduler) follow(e *core.Exchange, now int64, instrument record.Symbol) (res core.Receipt, left time.Duration) {
	for {
		v, _ := e.Instrument(instrument)
		to := k.after(instrument, v.Phase, now)
		res = e.SetPhase(now, instrument, to)
		switch {
		case res.Reason != risk.OK || to.Ends == 0:
			return res, retryEvery
		case to.Ends > now:
			return res, time.Duration(to.Ends - now)
		}
	}
}

// Run begins the phases when they are due, until ctx ends.
func (k *Scheduler) Run(ctx context.Context, r *router.Router) {
	for sleep.For(ctx, min(k.Follow(r), sleep.Left(retryEvery))) {
	}
}
