package answers

import (
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

type asked struct {
	order.Stop
	instrument record.Symbol
}

func (a *asked) hash() uint32 {
	return new(List).TermsOf(&a.instrument, &a.Order, a.Trigger, a.TriggerPrice, a.ValidUntil, a.Display)
}

func stopOrder() asked {
	return asked{instrument: record.MustSymbol("IF2501"), Stop: order.Stop{
		Order:   order.Order{Side: record.Buy, Offset: record.Open, Kind: record.Limit, TimeInForce: record.GTD, Price: 19_600, Volume: 5},
		Trigger: record.Rise, TriggerPrice: 19_590, ValidUntil: 20250117, Iceberg: order.Iceberg{Display: 2},
	}}
}

// Checkpoints store the hash. With another one, orders that are resent after an upgrade would be refused.
func TestTermsOfIsStable(t *testing.T) {
	if a := stopOrder(); a.hash() != 0xdac19e99 {
		t.Errorf("the hash is %#x", a.hash())
	}
}

func TestTermsOfTellsSimilarOrdersApart(t *testing.T) {
	first := stopOrder()
	seen := map[uint32]asked{first.hash(): first}
	differs := func(change func(*asked)) {
		a := stopOrder()
		change(&a)
		if other, is := seen[a.hash()]; is {
			t.Fatalf("the same hash: %+v and %+v", a, other)
		}
		seen[a.hash()] = a
	}
	differs(func(a *asked) { a.Side = record.Sell })
	differs(func(a *asked) { a.Offset = record.Close })
	differs(func(a *asked) { a.Kind = record.PostOnly })
	differs(func(a *asked) { a.TimeInForce = record.GTC })
	differs(func(a *asked) { a.Trigger = record.Fall })
	differs(func(a *asked) { a.Trigger, a.TriggerPrice = 0, 0 })
	differs(func(a *asked) { a.Price, a.Volume = a.Volume, a.Price })
	differs(func(a *asked) { a.Price, a.TriggerPrice = a.TriggerPrice, a.Price })
	for n := int64(1); n <= 500; n++ {
		differs(func(a *asked) { a.Price += n })
		differs(func(a *asked) { a.Price, a.Volume = a.Price-n, a.Volume+n })
		differs(func(a *asked) { a.Volume += n })
		differs(func(a *asked) { a.TriggerPrice += n })
		differs(func(a *asked) { a.ValidUntil += uint32(n) })
		differs(func(a *asked) { a.Display += n })
		differs(func(a *asked) { a.instrument = record.MustSymbol(fmt.Sprint("IF", n)) })
		differs(func(a *asked) { a.instrument = record.MustSymbol(fmt.Sprint("IF2501-CALL-", n)) })
	}
}
