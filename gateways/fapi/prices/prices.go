// Package prices formats instruments, prices and trades for the API.
package prices

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
)

type object = map[string]any

func integer(n int64) string { return strconv.FormatInt(n, 10) }

// Terms returns an instrument's entry in exchangeInfo.
func Terms(in *listed.Instrument) object {
	state := "TRADING"
	if in.Expired {
		state = "DELIVERED"
	} else if in.Halted || in.Phase > pb.Phase_PHASE_AUCTION {
		state = "PENDING_TRADING"
	}
	lots := object{"minQty": "1", "maxQty": integer(in.MaxOrderVolume), "stepSize": "1"}
	out := object{
		"symbol": in.Name, "pair": in.Name, "status": state, "baseAsset": cmp.Or(in.Base, strings.TrimSuffix(in.Name, in.Currency), in.Name), "quoteAsset": in.Currency, "marginAsset": in.Currency, "contractType": "PERPETUAL",
		"contractSize": decimal.Write(in.Size), "pricePrecision": in.Ticks.Decimals, "quantityPrecision": 0, "baseAssetPrecision": 0, "quotePrecision": in.Money.Decimals,
		"orderTypes": []string{"LIMIT", "MARKET", "STOP", "STOP_MARKET", "TAKE_PROFIT", "TAKE_PROFIT_MARKET"}, "timeInForce": []string{"GTC", "IOC", "FOK", "GTX"},
		"filters": []object{
			{"filterType": "PRICE_FILTER", "minPrice": in.LowerLimitPrice, "maxPrice": in.UpperLimitPrice, "tickSize": in.Tick},
			With(lots, "filterType", "LOT_SIZE"), With(lots, "filterType", "MARKET_LOT_SIZE"),
		},
	}
	if in.LastTradingDay != 0 {
		last := time.Date(int(in.LastTradingDay/10000), time.Month(in.LastTradingDay/100%100), int(in.LastTradingDay%100), 0, 0, 0, 0, time.UTC)
		out["contractType"], out["deliveryDate"] = "", last.UnixMilli()
	}
	return out
}

// With returns a copy of an object with one more field.
func With(o object, name string, value any) object {
	out := object{name: value}
	for k, v := range o {
		out[k] = v
	}
	return out
}

// Levels writes the best price levels as price and lots.
func Levels(in *listed.Instrument, from []*pb.Level, limit int64) [][2]string {
	out := make([][2]string, 0, min(limit, int64(len(from))))
	for _, l := range from[:min(limit, int64(len(from)))] {
		out = append(out, [2]string{in.Ticks.FormatPrice(l.Price), integer(l.Volume)})
	}
	return out
}

// Day adds the statistics since the last settlement to out, under the given keys.
func Day(in *listed.Instrument, out object, last, settled, change, percent, turnover, average string) {
	if in.Turnover != "" {
		out[turnover] = in.Turnover
		if in.Volume > 0 {
			lots := new(big.Rat).SetInt64(in.Volume)
			out[average] = new(big.Rat).Quo(decimal.Read(in.Turnover), lots.Mul(lots, in.Size)).FloatString(int(in.Ticks.Decimals) + order.FinalDecimalsMore)
		}
	}
	if in.SettlementPrice != "" {
		out[settled] = in.SettlementPrice
	}
	if in.LastPrice == "" {
		return
	}
	out[last] = in.LastPrice
	if before := decimal.Read(in.SettlementPrice); before.Sign() > 0 {
		moved := decimal.Read(in.LastPrice)
		moved.Sub(moved, before)
		out[change] = decimal.Write(moved)
		share := moved.Quo(moved, before)
		out[percent] = share.Mul(share, decimal.Read("100")).FloatString(3)
	}
}

// Best adds the best prices of a book. An empty side has none.
func Best(in *listed.Instrument, out object, b *pb.BookSnapshot, bid, bidVolume, ask, askVolume string) {
	if len(b.Bids) > 0 {
		out[bid], out[bidVolume] = in.Ticks.FormatPrice(b.Bids[0].Price), integer(b.Bids[0].Volume)
	}
	if len(b.Asks) > 0 {
		out[ask], out[askVolume] = in.Ticks.FormatPrice(b.Asks[0].Price), integer(b.Asks[0].Volume)
	}
}

// Changes lists the price levels that differ, with their lots now.
func Changes(in *listed.Instrument, before, now []*pb.Level) [][2]string {
	out, had := [][2]string{}, make(map[int64]int64, len(before))
	for _, l := range before {
		had[l.Price] = l.Volume
	}
	for _, l := range now {
		if had[l.Price] != l.Volume {
			out = append(out, [2]string{in.Ticks.FormatPrice(l.Price), integer(l.Volume)})
		}
		delete(had, l.Price)
	}
	for price := range had {
		out = append(out, [2]string{in.Ticks.FormatPrice(price), "0"})
	}
	return out
}

// Trade formats a public trade.
func Trade(in *listed.Instrument, e *record.TradeExecuted) object {
	return object{
		"a": e.TradeID, "p": in.Ticks.FormatPrice(e.Price), "q": integer(e.Volume), "f": e.TradeID, "l": e.TradeID, "T": e.Time / 1e6, "m": e.TakerSide == record.Sell,
	}
}
