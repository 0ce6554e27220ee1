// Package account keeps the money and the positions of the exchange's accounts,
// in whole minor units and lots.
//
// # Money
//
//	balance   = deposits − withdrawals + realised profit − fees
//	available = balance − margin − frozen
//
// Profit is realised when a position is closed and, once a day, when all positions are
// marked to the settlement price. Until then it floats. Floating losses limit
// withdrawals and opening orders, see Ledger.Free.
//
// # Orders
//
// An opening order freezes its margin and fee, rounded up for each lot, at the price farthest
// from zero that it can trade at: its limit, or the best price on the other side. So a fill
// never ties up more than it frees, and fills of opening orders
// never lower the available funds. A closing order freezes its fee and the position
// that it will close. It needs no available funds, so that an account that must be
// closed out can trade. A net order freezes as much as an opening one, and claims no lots: each fill closes those that are free, and
// opens the rest.
//
// # Positions
//
// Close takes positions carried over from earlier days ("history"), close-today those
// opened today, unless the instrument's terms say which lots are closed first. Each
// position has a cost, the sum of what its lots were worth when they were opened. Closing removes the average cost
// of the closed lots, rounded down, or, if the terms say so, what the oldest ones have cost, see Opened. So over all accounts, long cost − short cost =
// realised profit, to the minor unit. After every change, margin is calculated again from the
// cost: at the opening price for today's positions, at the last settlement price for
// history. So it cannot drift.
//
// # Spot
//
// Lots of a spot instrument are an asset. A long position is what an account owns of it, and there are
// no short ones. Its margin is its whole cost, so available funds are money. Lots that are deposited
// come at the last price, and withdrawn ones leave at their average cost: balance and margin change by
// the same amount.
//
// # Assets
//
// An instrument can name the asset of its lots, and the one that it is paid with. Accounts own balances of these then, one for
// all instruments, and no positions. A buy locks the quote asset, a sale the base asset, and fills exchange them. Fees are paid
// in the quote asset, by sellers from what they get. Nothing is borrowed, so
//
//	sum of all balances of an asset = deposits − withdrawals − fees
//
// The exchange's currency can be the quote asset. Then an account spends from the same balance on futures and on assets, and
// assets do not count as margin.
//
// # Why no sum overflows
//
// Let M be order.MaxAmount, 2^60. Each lot that an account holds, or has on order to
// open, adds LotWorth to the account's Worth. LotWorth is at least the lot's turnover,
// and its fee, at any price from the last settlement to the next, and twice as much where prices
// may be on both sides of zero, so that no price moves farther. Worth covers all
// instruments and both sides, and never exceeds M: opening orders beyond it are
// refused, and neither a settlement nor changed terms raise a price limit that far.
//
// From any moment on, a lot costs its account at most four times LotWorth: its loss,
// the fee to open it, the fee to close it, and its margin. It gains at most LotWorth.
// Only opening orders and deposits of an asset add lots. Opening orders are accepted only
// while the balance is within
// BalanceBound, 2 M, on either side of zero. Settlements and changed terms are refused
// beyond it. So from one such moment to the next, no balance exceeds 3 M. Balance,
// available funds, and available funds less all floating losses stay above −6 M; an
// int64 ends at −8 M. Frozen amounts and margins are each at most 2 M. Deposits raise a
// balance to M at most, and withdrawals never take it below zero.
//
// Lots of a base asset count only while they are on order, and those of both sides do: a sale raises the balance by at most
// LotWorth for each lot. So sales are accepted on the same conditions as opening orders.
//
// Of every other asset than the currency, all accounts together have at most M, because deposits beyond it are refused. During
// a fill the buyer has got what the seller still has, so that an account has at most 2 M.
package account
