// Package gateway is the trade gateway. It turns the core's results into records,
// numbers them, and writes them in place into a Sink, the outbox. It also copies them
// to local listeners (drop copy, market data). A listener that lags behind misses
// events and learns how many.
//
// One command to the exchange is one transaction:
//
//	if !gw.Begin(worst, gateway.Orders) { refuse }   // before anything is matched
//	gw.Inserted(…); gw.Traded(…); …                  // at most worst records
//	gw.End()                                         // one atomic store publishes all
//
// Begin asks for the worst case. So a command is either refused before it has any
// effect, or carried out in full. The policy Drop refuses nothing: like a bounded
// channel, it drops the records of transactions that do not fit. It counts them but
// does not number them. The store may then hold, for example, the cancel of an order
// that it lacks. Drop is for simulators: it rules out a rebuild and a restart.
package gateway
