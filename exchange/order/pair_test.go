package order

import (
	"errors"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

const pairsFile = `
currency: USDT
minor_unit: "0.00000001"
assets: {SHIB: "0.01"}
instruments:
  - name: ETHBTC
    tick: "0.00001"
    multiplier: "0.001"
    base: ETH
    quote: BTC
    fees: {per: turnover, maker: "0.001", taker: "0.002"}
    reference_price: "0.05"
    price_limit: "0.50"
    max_order_volume: 1000
  - name: SHIBUSDT
    tick: "0.00000001"
    multiplier: "1"
    base: SHIB
    quote: USDT
    fees: {per: turnover, maker: "0.001", taker: "0.002"}
    reference_price: "0.00001"
    price_limit: "0.50"
    max_order_volume: 1000000000
`

func TestPairsOfAssets(t *testing.T) {
	set, err := ParseSet([]byte(pairsFile))
	if err != nil {
		t.Fatal(err)
	}
	eth, btc, shib := Asset{record.MustSymbol("ETH"), 8}, Asset{record.MustSymbol("BTC"), 8}, Asset{record.MustSymbol("SHIB"), 2}
	for i, want := range []Pair{{Base: eth, Quote: btc, BaseLot: 100_000}, {Base: shib, BaseLot: 100}} {
		in := set.Instruments[i]
		if in.Pair != want || !in.Spot() || in.Closing != record.CloseHistoryFirst {
			t.Errorf("%s: %+v, want %+v", in.Symbol, in, want)
		}
		var r record.Record
		if in.State(r.TradingState()); FromState(r.TradingState()) != in.Stated {
			t.Errorf("%s comes back as %+v", in.Symbol, FromState(r.TradingState()))
		}
	}
	if got := shib.Format(123_456); got != "1234.56" {
		t.Errorf("formatted as %s", got)
	}
	if got, err := btc.Parse("0.5"); got != 50_000_000 || err != nil {
		t.Errorf("parsed as %d, %v", got, err)
	}
	if _, err := shib.Parse("0.005"); !errors.Is(err, ErrDecimal) || !strings.Contains(err.Error(), "at most 2 decimals") {
		t.Errorf("too fine: %v", err)
	}
}

func TestPairErrors(t *testing.T) {
	for _, c := range []struct{ old, becomes, says string }{
		{"base: ETH", "", "ETHBTC: base: missing"},
		{"base: ETH", "base: USDT", "ETHBTC: base: is the exchange's currency"},
		{"base: ETH", "base: BTC", "base and quote assets must differ"},
		{"base: ETH", "base: [7]", "base: expected text"},
		{"base: ETH", "base: ETH 2", `base: instrument "ETH 2"`},
		{"base: ETH", "base: ETH\n    closing: next-day", "closing: a base asset can be sold at once"},
		{"base: ETH", "base: ETH\n    long_margin: \"1\"", "spot: buyers pay in full"},
		{"base: ETH", "base: ETH\n    position_limit: 5", "leave out position_limit"},
		{`maker: "0.001", taker: "0.002"}`, `open: "0", close: "0", close_today: "0", per_lot: {open: "1", close: "0", close_today: "0"}}`, "fees of an instrument with a base asset are shares"},
		{"quote: BTC", "quote: SHIB", "ETHBTC: quote: prices, fees and frozen amounts count in minor_unit; take SHIB out of assets"},
		{`{SHIB: "0.01"}`, `{SHIB: "100"}`, "assets: SHIB: must be a power of ten"},
		{`{SHIB: "0.01"}`, `{SHIB: "0.01", DOGE: "1"}`, "assets: DOGE: is the base of no instrument"},
		{`{SHIB: "0.01"}`, `{SHIB: "0.01", ETH: "0.01"}`, "ETHBTC: multiplier: a lot must be a whole number of minor units of ETH, which has 2 decimals"},
		{"max_order_volume: 1000000000", "max_order_volume: 1000000000000000000", "max_order_volume: the largest order"},
	} {
		text := strings.Replace(pairsFile, c.old, c.becomes, 1)
		if _, err := ParseSet([]byte(text)); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s for %s: error %v; want one that says %q", c.becomes, c.old, err, c.says)
		}
	}
}
