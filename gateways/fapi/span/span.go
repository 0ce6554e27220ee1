// Package span selects the trades that a call asks for.
package span

import (
	"math"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
	"github.com/countinghouse/countinghouse/record"
)

// Trades selects trades: from a time or an id on, or the most recent ones.
type Trades struct {
	From, To    int64 // Unix nanoseconds, inclusive
	First       int64 // trade id
	Limit       int64
	Account     uint64 // 0 for all
	Order       int64  // 0 for all
	Found       []record.TradeExecuted
	BeginsFirst bool // Cut keeps the oldest trades, not the newest
}

// tradesMax bounds the trades in an answer.
const tradesMax = 1000

// Times returns a call's startTime and endTime in Unix nanoseconds, both inclusive.
func Times(v params.Values) (from, to int64, err error) {
	if from, err = v.Millis("startTime", 0); err != nil {
		return 0, 0, err
	}
	if to, err = v.Millis("endTime", math.MaxInt64-int64(time.Millisecond)); err == nil && to < from {
		err = errcode.Fail(errcode.StartAfterEnd, "Start time is greater than end time.")
	}
	return from, to + int64(time.Millisecond) - 1, err
}

// Of returns which trades a call asks for.
func Of(v params.Values, account uint64) (p *Trades, err error) {
	p = &Trades{Account: account}
	if p.From, p.To, err = Times(v); err != nil {
		return nil, err
	}
	if p.First, err = v.Integer("fromId", 0, math.MaxInt64, 0); err != nil {
		return nil, err
	}
	if p.Order, err = v.Integer("orderId", 1, math.MaxInt64, 0); err != nil {
		return nil, err
	}
	p.Limit, err = v.Integer("limit", 1, tradesMax, 500)
	p.BeginsFirst = v["startTime"] != "" || v["fromId"] != "" // 0 asks for the oldest
	return p, err
}

// Has reports whether a trade matches the query.
func (p *Trades) Has(e *record.TradeExecuted) bool {
	switch order := uint64(p.Order); {
	case e.Time < p.From || e.Time > p.To || int64(e.TradeID) < p.First:
	case p.Account != 0 && e.MakerAccount != p.Account && e.TakerAccount != p.Account:
	case order != 0 && e.MakerOrderID != order && e.TakerOrderID != order:
	default:
		return true
	}
	return false
}

// Take adds a trade if it matches the query.
func (p *Trades) Take(e *record.TradeExecuted) {
	if p.Has(e) {
		p.Found = append(p.Found, *e)
	}
}

// Cut returns the found trades, cut to Limit.
func (p *Trades) Cut() []record.TradeExecuted {
	over := int64(len(p.Found)) - p.Limit
	switch {
	case over <= 0:
		return p.Found
	case p.BeginsFirst:
		return p.Found[:p.Limit]
	}
	return p.Found[over:]
}
