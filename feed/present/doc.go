// Package present folds a cluster's records into how things stand: the open orders in the order of their queues, and the last stated
// balances and positions. The feed's servers, the exporter and SQL share it, so a checkpoint means the same to all of them.
//
// The fold is pure: it reads nothing but the records, from the first one on, or a checkpoint and the records after it. Only
// State.Recall asks for earlier ones again.
// Its rules are those of orders_at, assets_at, balances_at and positions_at in SQL.
//
// Its memory is bounded. The orders and the holdings each have a budget. The part that exceeds its budget is dropped for good, and
// questions about it fail with a TooLargeError.
package present
