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
	"github.com/countinghouse/countinghouse/exchange/trigger"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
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
	up, down, reach := band(in)
	margin := decimal.Write(new(big.Rat).Mul(MarginRate(in), big.NewRat(100, 1)))
	lots := object{"minQty": "1", "maxQty": integer(in.MaxOrderVolume), "stepSize": "1"}
	out := object{
		"symbol": in.Name, "pair": in.Name, "status": state, "baseAsset": cmp.Or(in.Base, strings.TrimSuffix(in.Name, in.Currency), in.Name), "quoteAsset": in.Currency, "marginAsset": in.Currency, "contractType": ContractType(in),
		"contractSize": decimal.Write(in.Size), "pricePrecision": in.Ticks.Decimals, "quantityPrecision": 0, "baseAssetPrecision": 0, "quotePrecision": in.Money.Decimals,
		"orderTypes": kinds.Types(), "timeInForce": []string{"GTC", "IOC", "FOK", "GTX"},
		"filters": []object{
			{"filterType": "PRICE_FILTER", "minPrice": in.LowerLimitPrice, "maxPrice": in.UpperLimitPrice, "tickSize": in.Tick},
			With(lots, "filterType", "LOT_SIZE"), With(lots, "filterType", "MARKET_LOT_SIZE"),
			{"filterType": "MAX_NUM_ORDERS", "limit": ordersMax}, {"filterType": "MAX_NUM_ALGO_ORDERS", "limit": trigger.AccountOrdersMax}, {"filterType": "MIN_NOTIONAL", "notional": "0"},
			{"filterType": "PERCENT_PRICE", "multiplierUp": up.FloatString(4), "multiplierDown": down.FloatString(4), "multiplierDecimal": "4"},
		},
		"deliveryDate": int64(neverMillis), "maintMarginPercent": margin, "requiredMarginPercent": margin, "underlyingType": "COIN", "underlyingSubType": []string{},
		"settlePlan": 0, "triggerProtect": "0", "liquidationFee": "0", "marketTakeBound": reach.FloatString(4),
	}
	if in.LastTradingDay != 0 {
		out["deliveryDate"] = Date(in.LastTradingDay)
	}
	return out
}

// ContractType returns an instrument's contractType. All that expire have the same, because clients skip a contract whose
// type they do not know.
func ContractType(in *listed.Instrument) string {
	if in.LastTradingDay != 0 {
		return "CURRENT_QUARTER"
	}
	return "PERPETUAL"
}

const (
	// neverMillis is the delivery date by which clients recognize a perpetual contract.
	neverMillis = 4133404800000
	// ordersMax is how many live orders an instrument can have by default. An account has no limit of its own.
	ordersMax = 1 << 20
)

// Date returns the beginning of a day, given as yyyymmdd, in Unix milliseconds.
func Date(day uint32) int64 {
	return time.Date(int(day/10000), time.Month(day/100%100), int(day%100), 0, 0, 0, 0, time.UTC).UnixMilli()
}

// Mark returns the price at which the exchange values positions: the last price. Before the first trade it is the
// middle of the daily limits.
func Mark(in *listed.Instrument) string {
	return cmp.Or(in.LastPrice, in.SettlementPrice, in.Ticks.FormatPrice((in.LowerLimit+in.UpperLimit)/2))
}

// PerNotional converts an amount per lot to a fraction of a lot's value at the mark price; 0 if that is not positive.
func PerNotional(in *listed.Instrument, lot *big.Rat) *big.Rat {
	worth := new(big.Rat).Mul(decimal.Read(Mark(in)), in.Size)
	if worth.Sign() <= 0 {
		return worth.SetInt64(0)
	}
	return worth.Quo(lot, worth)
}

// MarginRate returns the larger of the long and short margins, as a fraction of a position's value.
func MarginRate(in *listed.Instrument) *big.Rat {
	margin := larger(decimal.Read(in.Costs.GetLongMargin()), decimal.Read(in.Costs.GetShortMargin()))
	if in.Costs.GetMarginPerLot() {
		return PerNotional(in, margin)
	}
	return margin
}

func larger(a, b *big.Rat) *big.Rat {
	if a.Cmp(b) < 0 {
		return b
	}
	return a
}

// band returns the daily limits as multiples of the mark price, and the distance of the farther one as a fraction of it.
func band(in *listed.Instrument) (up, down, reach *big.Rat) {
	up = PerNotional(in, new(big.Rat).Mul(decimal.Read(in.UpperLimitPrice), in.Size))
	down = PerNotional(in, new(big.Rat).Mul(decimal.Read(in.LowerLimitPrice), in.Size))
	one := big.NewRat(1, 1)
	return up, down, larger(new(big.Rat).Sub(up, one), new(big.Rat).Sub(one, down))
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

// Turnover adds the day's turnover and average price to a ticker, unless the exchange cannot count that far.
func Turnover(in *listed.Instrument, ticker object) {
	switch {
	case in.Volume == 0:
		ticker["quoteVolume"], ticker["weightedAvgPrice"] = cmp.Or(in.Turnover, "0"), "0"
	case in.Turnover != "":
		lots := new(big.Rat).SetInt64(in.Volume)
		average := new(big.Rat).Quo(decimal.Read(in.Turnover), lots.Mul(lots, in.Size))
		ticker["quoteVolume"], ticker["weightedAvgPrice"] = in.Turnover, average.FloatString(int(in.Ticks.Decimals)+order.FinalDecimalsMore)
	}
}

// Change adds to a ticker how far the last price has moved from another one. A move from 0 has no percentage.
func Change(in *listed.Instrument, ticker object, from string) {
	before, moved := decimal.Read(from), decimal.Read(in.LastPrice)
	moved.Sub(moved, before)
	exact, _ := moved.FloatPrec()
	ticker["priceChange"] = moved.FloatString(max(exact, int(in.Ticks.Decimals)))
	if before.Sign() != 0 {
		share := moved.Quo(moved, before.Abs(before))
		ticker["priceChangePercent"] = share.Mul(share, big.NewRat(100, 1)).FloatString(3)
	}
}

// Best adds the best prices of a book. An empty side has zeros.
func Best(in *listed.Instrument, out object, b *pb.BookSnapshot, bid, bidVolume, ask, askVolume string) {
	out[bid], out[bidVolume], out[ask], out[askVolume] = "0", "0", "0", "0"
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
