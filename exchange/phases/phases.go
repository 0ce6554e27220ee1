// Package phases switches trading phases by the instruments' calendars, since the core has no
// clock.
package phases

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

// Calendars has the calendar of each instrument that does not trade at all times.
type Calendars = map[record.Symbol]*calendar.Calendar

// Scheduler begins the phases when they are due. Call Set and Begin first; then it is safe for concurrent use.
type Scheduler struct {
	calendars atomic.Pointer[Calendars] // nil for an instrument that trades at all times; no entry if that is unknown
	log       *slog.Logger
	quiet     atomic.Pointer[quiet]
	expiries  atomic.Pointer[firstExpiries]
	began     int64 // Unix nanoseconds
}

// quiet is a time in which no phase is due, as long as calendars and phases stay as they are.
type quiet struct {
	calendars *Calendars
	changes   uint64 // see core.Exchange.PhaseChanges
	until     int64  // Unix nanoseconds
}

// inPhase is an instrument and its phase.
type inPhase struct {
	instrument record.Symbol
	phase      calendar.Phase
}

// lookAheadEvery is how often a calendar is asked again about a phase whose end is beyond its horizon.
const lookAheadEvery = time.Minute

// retryEvery is how often blocked phase changes are retried, such as the end of a halted
// auction.
const retryEvery = time.Second

// pauseMin prevents spinning. If the system clock is set back, the exchange's clock stands
// still, possibly just before a phase ends.
const pauseMin = time.Millisecond

// Begin moves all instruments to their phase at now, in Unix nanoseconds, before requests are accepted. It catches up
// on changes that fell due while no exchange was active.
func (k *Scheduler) Begin(e *core.Exchange, now int64, log *slog.Logger) {
	k.log, k.began = log, now
	due, _ := overdue(*k.calendars.Load(), phasesOf(e), now)
	for _, v := range due {
		k.follow(e, now, v.instrument) // Run retries those that fail
	}
}

func phasesOf(e *core.Exchange) []inPhase {
	all := make([]inPhase, 0, e.Totals().Instruments)
	for instrument, phase := range e.Phases() {
		all = append(all, inPhase{instrument, phase})
	}
	return all
}

// overdue returns the instruments that are not in their phase at now, and the time until which all others are.
func overdue(calendars Calendars, all []inPhase, now int64) (due []inPhase, until int64) {
	current := make(map[*calendar.Calendar]calendar.Phase) // thousands of instruments share a calendar
	until = math.MaxInt64
	for _, v := range all {
		c, known := calendars[v.instrument]
		want, asked := current[c]
		if !asked {
			want = c.At(now)
			current[c] = want
		}
		switch {
		case known && v.phase != want, v.phase.Ends != 0 && now >= v.phase.Ends:
			due = append(due, v)
		case v.phase.Ends != 0:
			until = min(until, v.phase.Ends)
		case c != nil:
			until = min(until, now+int64(lookAheadEvery))
		}
	}
	return due, until
}

// Set replaces the calendars of the set's instruments. Others keep theirs, because they stay listed while they have
// orders or positions. An instrument has no sessions after its last trading day. Calls must not overlap.
func (k *Scheduler) Set(set *order.Set) {
	all := make(Calendars, len(set.Instruments))
	if before := k.calendars.Load(); before != nil {
		maps.Copy(all, *before)
	}
	type ending struct {
		hours *calendar.Calendar
		last  uint32
	}
	shared, expiries := make(map[ending]*calendar.Calendar), make(firstExpiries)
	for i := range set.Instruments {
		e := ending{set.Calendars[set.Instruments[i].Symbol], set.Instruments[i].LastDay}
		if e.hours != nil && shared[e] == nil {
			shared[e], expiries[e.hours] = e.hours.Through(e.last), earlier(expiries[e.hours], e.last)
		}
		all[set.Instruments[i].Symbol] = shared[e]
	}
	k.expiries.Store(&expiries)
	k.calendars.Store(&all)
}

// after returns the phase that follows p. If an instrument had trading hours and they are unknown now, it finishes p and
// then stays closed.
func (k *Scheduler) after(t *order.Instrument, p calendar.Phase, now int64) calendar.Phase {
	c, known := (*k.calendars.Load())[t.Symbol]
	switch {
	case known:
		return c.After(p, now)
	case p.Ends == 0 || now < p.Ends:
		return p
	}
	k.log.Warn("the instrument file gives no trading hours, so the instrument is closed until it does", "instrument", t.Name())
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
	var all []inPhase
	var now int64
	q, before := quiet{calendars: k.calendars.Load()}, k.quiet.Load()
	running := r.Scan(func(at int64, e *core.Exchange) {
		now, q.changes = at, e.PhaseChanges()
		if before != nil && before.calendars == q.calendars && before.changes == q.changes && now < before.until {
			q.until = before.until
		} else {
			all = phasesOf(e)
		}
	})
	if !running {
		return retryEvery
	}
	var due []inPhase
	if all != nil {
		if due, q.until = overdue(*q.calendars, all, now); len(due) == 0 {
			k.quiet.Store(&q)
		}
	}
	next = k.move(r, due)
	return max(min(next, time.Duration(q.until-r.Now())), pauseMin)
}

// move moves instruments to their phases, and lets requests run in between. It returns the delay until their next check.
func (k *Scheduler) move(r *router.Router, due []inPhase) (next time.Duration) {
	next = retryEvery
	logged := false
	for _, v := range due {
		left, name := retryEvery, ""
		res := r.Control(func(now int64, e *core.Exchange) (res core.Receipt) {
			if res, left = k.follow(e, now, v.instrument); res.Reason != risk.OK {
				name = e.Name(v.instrument)
			}
			return res
		})
		next = min(next, left)
		if res.Reason == risk.BacklogFull && !logged {
			logged = true
			k.log.Warn("the next phase of the trading day has to wait", "instrument", name, "phase", v.phase.Now.String(), "because", res.Reason.Message())
		}
	}
	return next
}

// follow moves an instrument to its phase at now, through any phases that it must not skip. It returns the delay until
// the next check. No other request runs meanwhile, so it never applies a replaced calendar.
func (k *Scheduler) follow(e *core.Exchange, now int64, instrument record.Symbol) (res core.Receipt, left time.Duration) {
	for {
		v, _ := e.Instrument(instrument)
		to := k.after(&v.Terms, v.Phase, now)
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
