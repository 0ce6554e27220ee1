// Package risk holds the checks that a request must pass before it may touch a book or
// an account, and the documented reasons for refusing it. A refused request changes
// nothing.
//
// The checks run in a fixed order, so the same request is always refused for the same reason. Each check in this
// package takes constant time and allocates nothing. The self-trade and post-only checks need the book:
// market.Market.CheckMakers makes them, and looks at no more orders than could trade.
package risk

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Reason says why a request was refused. Its number may change. Its name, as String
// returns it, is part of the protocol.
type Reason uint8

// The reasons, roughly in the order in which they are checked.
const (
	// OK: the request was not refused.
	OK Reason = iota
	// Overloaded: the caller wants to wait for durability, but too many requests wait
	// already.
	Overloaded
	// TooManyRequests: the participant exceeds its rate limit for orders or cancels.
	TooManyRequests
	// Malformed: side, offset, kind or time in force does not exist, or they can not be
	// combined; see Form. Or the price can not be read, is missing, or is set where it must
	// not be.
	Malformed
	// UnknownInstrument: no instrument of that name is listed.
	UnknownInstrument
	// UnknownAccount: no account has that id.
	UnknownAccount
	// UnknownOrder: no order with that id was ever accepted.
	UnknownOrder
	// OrderDone: the order is filled or cancelled already, or belongs to another
	// instrument.
	OrderDone
	// NotYourOrder: the order belongs to another account.
	NotYourOrder
	// NotYourAccount: the account belongs to another participant.
	NotYourAccount
	// UnknownParticipant: no account belongs to a participant of that name.
	UnknownParticipant
	// StoppedByOperator: an operator has stopped the account or its participant; see record.Trading.
	StoppedByOperator
	// StoppedByParticipant: the participant has stopped itself or the account.
	StoppedByParticipant
	// TradingHalted: trading in the instrument is halted; only cancels are accepted.
	TradingHalted
	// WrongPhase: the current trading phase accepts no orders, or only orders that can rest.
	WrongPhase
	// Expired: the instrument has had its final settlement.
	Expired
	// NotAnAsset: only base and quote assets, and lots of other spot instruments, can be deposited or withdrawn.
	NotAnAsset
	// BadVolume: the volume is not positive or above the limit for one order.
	BadVolume
	// OffTick: the price lies between two ticks.
	OffTick
	// OutsideLimits: the price is outside the daily limits.
	OutsideLimits
	// WouldTrigger: the last price has reached the trigger price already.
	WouldTrigger
	// InsufficientToday: a close-today order exceeds the lots opened today that no
	// other order will close.
	InsufficientToday
	// InsufficientHistory: a close order exceeds the lots carried over from earlier
	// days that no other order will close.
	InsufficientHistory
	// InsufficientPosition: not enough lots are free to close, counting both today's and carried-over lots.
	InsufficientPosition
	// PositionLimit: held and ordered lots on this side would exceed the limit, or all
	// lots of the account would be worth more than order.MaxAmount.
	PositionLimit
	// SelfTrade: the order would trade with a resting order of its own account.
	SelfTrade
	// WouldTrade: a post-only order would trade at once.
	WouldTrade
	// OrderLots: the order has more lots than its participant may send in one.
	OrderLots
	// OrderValue: the order is worth more than its participant may send in one.
	OrderValue
	// CreditLimit: the margins of all accounts of the participant would exceed its limit.
	CreditLimit
	// InsufficientFunds: the available funds do not cover margin and fee, or
	// the withdrawal.
	InsufficientFunds
	// BadAmount: a deposit or withdrawal is not positive, or a balance is or would be
	// too far from zero.
	BadAmount
	// AccountExists: an account of that id is open already.
	AccountExists
	// BadAccount: the account id is 0 or 2^64-1, or there is no room for another account.
	BadAccount
	// BadDay: a settlement's day, or an order's last day, is not a date after the last settled day.
	BadDay
	// BadPrices: the settlement prices do not name every listed instrument
	// once, with a price within its daily limits.
	BadPrices
	// BadTerms: an instrument's terms are invalid, or cannot replace its current terms.
	BadTerms
	// DuplicateID: the account has used the id for another request.
	DuplicateID
	// BookFull: the instrument or the exchange has the maximum number of live orders, or the account the maximum number of stop orders.
	// Cancels and orders that do not rest (IOC, FOK, market) are accepted.
	BookFull
	// BacklogFull: the outbox has no room for the records that the request may produce,
	// because storage is behind. Nothing was matched.
	BacklogFull
	// Unavailable: the exchange is starting or stopping, or the other exchange of the pair is active.
	Unavailable
	// Uncertain: another exchange may have taken over during the request. The request was executed, but the new active
	// exchange may not know of it. Ask that one.
	Uncertain
	// TooOld: an earlier attempt may have been executed, and its answer forgotten. Its outcome is unknown.
	TooOld
	// ReduceOnly: the net position leaves nothing for a reduce-only order, or too little for one that is FOK.
	ReduceOnly
	// retired was "not-upgraded". Its number is not used again.
	retired
	// TooManyCountdowns: the account or the exchange has the maximum number of countdowns.
	TooManyCountdowns
	// ForcedClose: the request would change or displace an operator's closing order.
	ForcedClose
	// UnknownTrade: the instrument's shard has no trade with that id.
	UnknownTrade
	// TradeSettled: a settlement has followed the trade.
	TradeSettled
	// ClockInDoubt: the machine was paused, or its clock has jumped by mistake, and nothing tells which.
	ClockInDoubt

	reasonLimit
)

var names = [reasonLimit]struct{ name, message string }{
	OK:                   {"", ""},
	Overloaded:           {"overloaded", "too many requests wait for durability already; the request was not taken, try again later"},
	TooManyRequests:      {"too-many-requests", "the participant sends more requests a second than it may; the request was not taken"},
	Malformed:            {"malformed", "side, offset, kind or time in force does not exist, or they can not be combined"},
	UnknownInstrument:    {"unknown-instrument", "no instrument of that name is listed"},
	UnknownAccount:       {"unknown-account", "no account has that id"},
	UnknownOrder:         {"unknown-order", "no order of that id was ever accepted"},
	OrderDone:            {"order-done", "the order is filled or cancelled already, or not one of this instrument"},
	NotYourOrder:         {"not-your-order", "the order belongs to another account"},
	NotYourAccount:       {"not-your-account", "the account belongs to another participant"},
	UnknownParticipant:   {"unknown-participant", "no account belongs to a participant of that name"},
	StoppedByOperator:    {"stopped-by-operator", "an operator has stopped the account or its participant, and can let it trade again; cancels are taken, and closing orders unless all are stopped"},
	StoppedByParticipant: {"stopped-by-participant", "the participant has stopped itself or the account, and can let it trade again; cancels are taken, and closing orders unless all are stopped"},
	TradingHalted:        {"trading-halted", "trading in the instrument is halted; cancels are taken"},
	WrongPhase:           {"wrong-phase", "the instrument is not traded now, or its auction takes only orders that can rest; cancels are taken"},
	Expired:              {"expired", "the instrument has had its final settlement"},
	NotAnAsset:           {"not-an-asset", "only assets that instruments have named, and lots of other spot instruments, can be deposited and withdrawn"},
	BadVolume:            {"bad-volume", "the volume is not positive or above the limit for one order"},
	OffTick:              {"off-tick", "the price lies between two ticks"},
	OutsideLimits:        {"outside-limits", "the price is outside the daily limits"},
	WouldTrigger:         {"would-trigger", "the last price has reached the trigger price already; leave that out, or check trigger and side"},
	InsufficientToday:    {"insufficient-today", "not enough lots opened today are free to close"},
	InsufficientHistory:  {"insufficient-history", "not enough lots carried over from earlier days are free to close"},
	InsufficientPosition: {"insufficient-position", "not enough lots are free to close or sell"},
	PositionLimit:        {"position-limit", "held and ordered lots on this side would exceed the limit, or the account's lots would be worth more than 2^60 minor units"},
	SelfTrade:            {"self-trade", "the order would trade with a resting order of its own account"},
	WouldTrade:           {"would-trade", "the order is post-only and would trade at once"},
	OrderLots:            {"order-lots", "the order has more lots than its participant may send in one order"},
	OrderValue:           {"order-value", "the order is worth more than its participant may send in one order"},
	CreditLimit:          {"credit-limit", "the margins of all accounts of the participant together would exceed its limit"},
	InsufficientFunds:    {"insufficient-funds", "the available funds do not cover it"},
	BadAmount:            {"bad-amount", "the amount is not positive, or the balance is or would be too far from zero to be kept exactly"},
	AccountExists:        {"account-exists", "an account of that id is open already"},
	BadAccount:           {"bad-account", "the account id is 0 or 2^64-1, or there is no room for another account"},
	BadDay:               {"bad-day", "the day is not a date (yyyymmdd) after the day settled last"},
	BadPrices:            {"bad-prices", "every listed instrument needs one settlement price within its daily limits"},
	BadTerms:             {"bad-terms", "the instrument's terms cannot be traded on, or cannot replace those it has"},
	DuplicateID:          {"duplicate-id", "an earlier request of the account had this id; to get its answer again, send the same request; an order also needs resend"},
	BookFull:             {"book-full", "the instrument or the exchange has reached its limit of live orders, or the account its limit of stop orders or reduce-only orders"},
	BacklogFull:          {"backlog-full", "the outbox or the journal has no room left; storage is behind, try again later"},
	Unavailable:          {"unavailable", "the exchange is starting or stopping, or another one is active"},
	Uncertain:            {"uncertain", "another exchange may have taken over during the request: ask it for the outcome"},
	TooOld:               {"too-old", "the exchange has forgotten whether it executed a request with this id, and has not executed this one: look for the outcome in the account's records"},
	ReduceOnly:           {"reduce-only", "the order is reduce-only, and the account has no position for it to reduce, or its other orders close that first"},
	TooManyCountdowns:    {"too-many-countdowns", "the account or the exchange has reached its limit of countdowns; stop one, or use one for all instruments"},
	ForcedClose:          {"forced-close", "an operator's order is closing the position, and this request would change or displace it; only an operator can cancel that order"},
	UnknownTrade:         {"unknown-trade", "the instrument's shard has no trade of that id; for one that is only in the lake, adjust cash instead"},
	TradeSettled:         {"trade-settled", "the trade is settled and cannot be busted; adjust cash instead"},
	ClockInDoubt:         {"clock-in-doubt", "the machine's clock has jumped ahead, and no other clock can tell whether it is right; cancels are taken; correct the clock if it is wrong; otherwise restart the exchange, or wait: after a night's pause this ends within an hour"},
}

// String returns the reason's name, such as "insufficient-funds"; "" for OK.
func (r Reason) String() string {
	if r < reasonLimit && r != retired {
		return names[r].name
	}
	return fmt.Sprintf("reason-%d", uint8(r))
}

// Message returns the reason as a sentence for people.
func (r Reason) Message() string {
	if r < reasonLimit {
		return names[r].message
	}
	return ""
}

// Reasons returns all reasons except OK, in numeric order.
func Reasons() []Reason {
	all := make([]Reason, 0, reasonLimit-1)
	for r := OK + 1; r < reasonLimit; r++ {
		if r != retired {
			all = append(all, r)
		}
	}
	return all
}

var canceled = map[Reason]record.CancelReason{
	BadVolume: record.CancelLimits, OutsideLimits: record.CancelLimits,
	InsufficientToday: record.CancelPosition, InsufficientHistory: record.CancelPosition, InsufficientPosition: record.CancelPosition,
	PositionLimit: record.CancelPositionLimit, SelfTrade: record.CancelSelfTrade, WouldTrade: record.CancelWouldTrade,
	InsufficientFunds: record.CancelFunds, BadAmount: record.CancelFunds,
	OrderLots: record.CancelLimited, OrderValue: record.CancelLimited, CreditLimit: record.CancelLimited,
	BookFull: record.CancelBookFull, BacklogFull: record.CancelBacklog, ReduceOnly: record.CancelReduceOnly, ForcedClose: record.CancelPosition,
}

// CancelReason returns the reason to record when a triggered order is cancelled because it fails the check r.
func CancelReason(r Reason) record.CancelReason { return canceled[r] }

// Because returns a function that gives the same cancel reason for every order.
func Because(why record.CancelReason) func(*order.Order) record.CancelReason {
	return func(*order.Order) record.CancelReason { return why }
}

// Error makes a reason usable as an error in calls that return one.
type Error struct {
	Reason Reason
	Detail string // the details, such as the instrument that lacks a price
}

// Error returns the reason's name, its sentence and the detail.
func (e *Error) Error() string {
	s := e.Reason.String() + ": " + e.Reason.Message()
	if e.Detail != "" {
		s += " (" + e.Detail + ")"
	}
	return s
}
