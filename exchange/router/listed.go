package router

import (
	"runtime"

	"github.com/countinghouse/countinghouse/exchange/core"
)

// Query calls read while no request runs, with or without a lease. It returns false if there is no exchange.
func (r *Router) Query(read func(now int64, e *core.Exchange)) bool { return r.locked(read) }

// Scan is Query for lists of instruments. Orders, amends and cancels run between its steps; see Exchange.InSteps.
func (r *Router) Scan(read func(now int64, e *core.Exchange)) bool {
	return r.do(func(now int64, e *core.Exchange) { e.InSteps(r.aside, func() { read(now, e) }) })
}

// inSteps is Scan for the queries that allow any request between their steps.
func (r *Router) inSteps(read func(now int64, e *core.Exchange)) {
	r.snapshots.RLock()
	defer r.snapshots.RUnlock()
	r.locked(func(now int64, e *core.Exchange) { e.InSteps(r.aside, func() { read(now, e) }) })
}

// aside gives up the lock, lets waiting requests go first, and does work before it takes the lock again.
func (r *Router) aside(work func()) {
	r.mu.Unlock()
	defer r.mu.Lock()
	runtime.Gosched()
	work()
}

// Running reports whether the router has an exchange.
func (r *Router) Running() bool { return r.locked(func(int64, *core.Exchange) {}) }
