// Package l3 reads recorded order-level flow: a CSV file with the changes of each order,
// and a file with the trades that the exchange reported.
//
// # Orders
//
// The columns are id, timestamp (time of receipt), the optional
// exchange.timestamp, price, volume (what is open of the order), action and direction (bid,
// ask). A row becomes these events:
//
//	created             Submit, a limit order that may cross
//	changed             Observe: a fill left the order with that volume
//	deleted, volume 0   Observe: a fill used the order up
//	deleted, volume >0  Cancel
//
// In captures of 2015 the exchange shows a market order as a limit order that changes its price while it
// sweeps the book. So a changed row with a new price is a step of a sweep. It becomes
// Observe with the open volume so far, and Amend to the new price. If the last fill is at
// another price, it becomes Amend and Observe with volume 0.
//
// Later captures show a market order with the price 0 or 999,999,999, and each fill with
// its own price, which does not move the order. They also contain the post-only orders that
// the exchange refused: a creation, and at once a deletion with the full volume. Such an
// order is submitted as post-only, because a limit order would trade.
//
// Fills are not events: an exchange that gets the other events makes them itself. With
// Observe a replay can detect missing fills and correct them.
//
// # Order of the rows
//
// Rows are used in the order of receipt, and a late row gets the time of the rows above it.
// exchange.timestamp is useless for ordering: in 2015 it has whole seconds, and in every row of
// an order it is the time when the order was created. The format comes from five hours of
// BTC/USD. A bare order book reproduces 478 of the 575 reported trades there in order of
// receipt, 506 if it also follows Observe, and 383 if it ignores the price changes. With
// the rows sorted stably by exchange.timestamp it reproduces 245. (A trade is reproduced
// with the same price and volume at most five seconds apart.) Of the 97 trades that the
// bare book misses, 56 are in the first twenty minutes, when the market still had orders
// from before the capture. 30 of the 97 differ from a trade at the same price by only one
// or two lots, which is the rounding error of binary fractions.
//
// # Irregularities in captures
//
// Some orders are changed or deleted without having been created, because they are older
// than the capture. Some are deleted twice. For some the deletion was received just
// before the creation. The source counts all of them and reports no error. It cancels an
// order of the last kind as soon as it is created.
package l3
