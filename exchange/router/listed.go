package router

import "github.com/countinghouse/countinghouse/exchange/core"

// Query calls read while no request runs, with or without a lease. It returns false if there is no exchange.
func (r *Router) Query(read func(now int64, e *core.Exchange)) bool { return r.locked(read) }

// Running reports whether the router has an exchange.
func (r *Router) Running() bool { return r.locked(func(int64, *core.Exchange) {}) }
