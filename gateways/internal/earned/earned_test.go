package earned

import (
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// Account 1 sells 2 lots at 110 and 2 at 100 in one transaction. A tick is worth 10, and each trade costs 1.
func TestProfitsOfOneTransaction(t *testing.T) {
	for name, c := range map[string]struct {
		before *Totals
		after  Totals
		offset record.Offset // of the first trade; the second is netted
		want   []int64       // nil for unknown
	}{
		"closes all":     {&Totals{Long: 4, Realised: 7}, Totals{Realised: 607, Fees: 2}, record.Net, []int64{400, 200}},
		"turns around":   {&Totals{Long: 3}, Totals{Short: 1, Realised: 500, Fees: 2}, record.Net, []int64{400, 100}},
		"opens first":    {&Totals{Long: 2}, Totals{Short: 2, Realised: 200, Fees: 2}, record.Open, []int64{0, 200}},
		"first trades":   {nil, Totals{Short: 4, Fees: 2}, record.Net, []int64{0, 0}},
		"flat again":     {&Totals{Realised: 7, Fees: 5}, Totals{Short: 4, Fees: 2}, record.Net, []int64{0, 0}},
		"unknown past":   {nil, Totals{Realised: 600, Fees: 9}, record.Net, nil},
		"missed records": {&Totals{Long: 4}, Totals{Realised: 600, Fees: 9}, record.Net, nil},
	} {
		b := Book{Account: 1, TickValue: 10, Before: c.before}
		var r record.Record
		for i, offset := range []record.Offset{c.offset, record.Net} {
			*r.TradeExecuted() = record.TradeExecuted{TradeID: 1, TakerAccount: 1, TakerSide: record.Sell, TakerOffset: offset, TakerFee: 1, Price: int64(110 - 10*i), Volume: 2}
			r.Type = record.TypeTradeExecuted
			b.Take(&r)
		}
		*r.AccountUpdate() = record.AccountUpdate{Account: 1, ShortToday: c.after.Short, Realised: c.after.Realised, Fees: c.after.Fees}
		r.Type = record.TypeAccountUpdate
		var got []int64
		for _, e := range b.Take(&r) {
			if e.Known {
				got = append(got, e.Profit)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
