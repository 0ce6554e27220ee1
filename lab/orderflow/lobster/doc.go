// Package lobster reads order flow in LOBSTER's format: a message file, and optionally an
// order book file whose first row gives the opening book.
//
// # Messages
//
// The columns are time (seconds after midnight), type, order id, size, price (in 1/10,000
// of the currency) and direction (1 buy, -1 sell) of the order. A header is optional. A row
// becomes:
//
//	1 submission             Submit, a limit order
//	2 partial cancellation   Reduce by size
//	3 deletion               Cancel
//	4 visible execution      see below
//	5 hidden execution       skipped and counted
//	6 cross trade            skipped and counted
//	7 trading halt           skipped and counted
//
// The file lists executions by the resting order and does not contain the incoming order.
// The source combines consecutive executions with the same time and direction into one
// incoming order, ignoring skipped rows in between. This is a marketable IOC limit order
// of the other side, with the sum of the sizes and the worst of the prices. If the actual
// order left a rest in the book, the file has a separate submission for it. Each
// execution is an expected trade.
//
// # The opening book
//
// Row k of the book file is the book after message k. So the opening book is the first
// row without the effect of the first message. Each level becomes one order with priority
// over all others at its price, because the individual orders are unknown. Cancellations
// of orders from before the file reduce the opening book's order at their price, while it
// has open lots. All further ones name unknown orders and are counted.
package lobster
