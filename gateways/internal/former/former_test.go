package former

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// The fees of a delisted pair have the exchange's decimals, even if only pairs are listed.
func TestDecimalsOfAnExchangeOfPairs(t *testing.T) {
	pair := &listed.Instrument{Instrument: &pb.Instrument{Name: "BTCUSDT", Base: "BTC", Quote: "USDT"}, Money: order.Set{Decimals: 8}}
	if got := decimalsOf(&listed.Known{All: []*listed.Instrument{pair}, Currency: "USDT"}); got != 8 {
		t.Errorf("%d decimals, want 8", got)
	}
}
