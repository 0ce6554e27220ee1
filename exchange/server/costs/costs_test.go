package costs

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Clients get the costs that the instrument file states.
func TestCosts(t *testing.T) {
	for file, want := range map[string]string{
		`long_margin: "0.12", short_margin: "0.13", fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023", per_lot: {open: "0.01", close: "0.02", close_today: "0.03"}}`: `{"longMargin":"0.12","shortMargin":"0.13","open":{"share":"0.000023","lot":"0.01"},"close":{"share":"0.000023","lot":"0.02"},"closeToday":{"share":"0.00023","lot":"0.03"}}`,
		`margin_per_lot: {long: "5000", short: "6000.50"}, fees: {per: turnover, maker: "0.0002", taker: "0.0005"}`:                                                                                  `{"longMargin":"5000.00","shortMargin":"6000.50","marginPerLot":true,"maker":{"share":"0.0002","lot":"0.00"},"taker":{"share":"0.0005","lot":"0.00"}}`,
	} {
		set, err := order.ParseSet([]byte(`{currency: CNY, minor_unit: "0.01", instruments: [{name: X, tick: "0.2", multiplier: "300", closing: as-asked, reference_price: "4000", price_limit: "0.1", max_order_volume: 20, position_limit: 0, ` + file + `}]}`))
		if err != nil {
			t.Fatal(err)
		}
		got, err := protojson.Marshal(Of(&set.Instruments[0], &set))
		if text := strings.ReplaceAll(string(got), " ", ""); err != nil || text != want {
			t.Errorf("%s\n%s, want\n%s", file, text, want)
		}
	}
	quoted := order.Instrument{LongMargin: 1e6, ShortMargin: 1e6, FeeOpen: record.MakeFee(0, 5), Options: record.MakerTaker}
	quoted.Quote = order.Asset{Name: record.MustSymbol("USDT"), Decimals: 4}
	if got := Of(&quoted, &order.Set{Decimals: 2}); got.LongMargin != "1" || got.Taker.Lot != "0.0005" {
		t.Errorf("%v", got)
	}
}
