// Package costs describes an instrument's margins and fees to clients.
package costs

import (
	"strconv"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Of returns margins and fees. money is the exchange's currency.
func Of(t *order.Instrument, money *order.Set) *pb.Costs {
	amount := money.FormatMoney
	if !t.InCurrency() {
		amount = t.Quote.Format
	}
	fee := func(f record.Fee) *pb.Fee { return &pb.Fee{Share: share(f.PPB(), 1e9), Lot: amount(f.Lot())} }
	c := &pb.Costs{}
	if t.Options.Has(record.MarginPerLot) {
		c.LongMargin, c.ShortMargin, c.MarginPerLot = amount(int64(t.LongMargin)), amount(int64(t.ShortMargin)), true
	} else {
		c.LongMargin, c.ShortMargin = share(int64(t.LongMargin), 1e6), share(int64(t.ShortMargin), 1e6)
	}
	if t.Options.Has(record.MakerTaker) {
		c.Taker, c.Maker = fee(t.FeeOpen), fee(t.FeeClose)
	} else {
		c.Open, c.Close, c.CloseToday = fee(t.FeeOpen), fee(t.FeeClose), fee(t.FeeCloseToday)
	}
	return c
}

// share formats parts / whole as a decimal. whole has at most 10 digits.
func share(parts int64, whole float64) string {
	return strconv.FormatFloat(float64(parts)/whole, 'f', -1, 64)
}
