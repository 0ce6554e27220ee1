package fapi

import (
	"cmp"
	"maps"
	"math/big"
	"strconv"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/record"
)

// v2 adapts a handler to version 2 of its call, which lists every instrument, with its settings.
func v2(answer func(*Server, *request) (any, error)) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		r.v2 = true
		return answer(s, r)
	}
}

// offered is the value of an account's orders in a book, in minor units. opening is the part that may open lots.
type offered struct{ bids, asks, opening int64 }

// offers has what is offered, by instrument.
type offers map[string]offered

// add counts an order's open lots, if they are in the book. With a sign of -1 it takes them out.
func (all offers) add(o *state, sign int64) {
	if o.Done() || o.waits() || !o.Kind.Rests() {
		return
	}
	sum, worth := all[o.In.Name], sign*o.Price*(o.Volume-o.Filled)*o.In.TickValue
	if o.Side == record.Buy {
		sum.bids += worth
	} else {
		sum.asks += worth
	}
	if o.Offset.Opens() {
		sum.opening += worth
	}
	if all[o.In.Name] = sum; sum == (offered{}) {
		delete(all, o.In.Name)
	}
}

// heldBy returns an account's positions by instrument.
func heldBy(a *pb.AccountResponse) map[string]oneway.Held {
	held := make(map[string]oneway.Held, len(a.Positions))
	for _, p := range a.Positions {
		held[p.Instrument] = oneway.Held{Position: p}
	}
	return held
}

func (s *Server) positionRisk(r *request) (any, error) {
	only, err := s.optionalSymbol(r)
	if err != nil {
		return nil, err
	}
	_, out, err := s.positions(r, only)
	return out, err
}

// positions returns an account and its formatted positions. If only is not empty, it names the one instrument to include.
func (s *Server) positions(r *request, only string) (*pb.AccountResponse, []object, error) {
	a, _, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, nil, err
	}
	all, err := s.listed.Current(r) // the mark price must not be older than the position
	if err != nil {
		return nil, nil, err
	}
	var live []*state
	seesOrders := r.holder.May(pb.OrderEntry_LiveOrders_FullMethodName) == nil // a reader sees only positions
	if seesOrders {
		if live, err = s.liveOrders(r, a.Account, only); err != nil {
			return nil, nil, err
		}
	}
	open, held, spare := offers{}, heldBy(a), a.Balance-a.Margin
	for _, o := range live {
		open.add(o, 1)
	}
	for _, p := range a.Positions {
		spare += p.Floating
	}
	out := []object{}
	for _, in := range all.All {
		isKnown := only != "" || all.Folded(in.Name) == in // to the client, by its own call or from exchangeInfo
		showsEmpty := r.v2 && isKnown
		isShown := showsEmpty || !held[in.Name].Empty()
		if !isShown || cmp.Or(only, in.Name) != in.Name {
			continue
		}
		p := position(in, held[in.Name], spare)
		if seesOrders {
			maps.Copy(p, ordered(in, held[in.Name], open[in.Name]))
		}
		if r.v2 {
			maps.Copy(p, object{
				"leverage": strconv.Itoa(leverage(in)), "marginType": "cross", "isolated": false, "isAutoAddMargin": "false", "maxNotional": noNotionalMax, "maxNotionalValue": noNotionalMax,
			})
		}
		out = append(out, p)
	}
	return a, out, nil
}

// position formats a position. spare is the account's margin balance less its margin, in minor units.
func position(in *instrument, h oneway.Held, spare int64) object {
	money, mark := in.Money.FormatMoney, prices.Mark(in)
	floating, margin := money(h.GetFloating()), money(h.GetMargin())
	return object{
		"symbol": in.Name, "positionSide": "BOTH", "positionAmt": decimalInt(h.Net()), "entryPrice": h.Entry(), "breakEvenPrice": breakEven(in, h), "markPrice": mark,
		"unRealizedProfit": floating, "unrealizedProfit": floating, "notional": in.Worth(mark, h.Net()), "liquidationPrice": closeOutPrice(in, h, spare),
		"positionInitialMargin": margin, "maintMargin": margin, "marginAsset": in.Currency,
		"longAmt": decimalInt(h.Closable(pb.Side_SIDE_SELL)), "longEntryPrice": cmp.Or(h.GetLongPrice(), "0"),
		"shortAmt": decimalInt(h.Closable(pb.Side_SIDE_BUY)), "shortEntryPrice": cmp.Or(h.GetShortPrice(), "0"),
		"isolatedMargin": "0", "isolatedWallet": "0", "adl": 0, "updateTime": time.Now().UnixMilli(),
	}
}

// ordered formats the values of a position that depend on the account's orders.
func ordered(in *instrument, h oneway.Held, open offered) object {
	money := in.Money.FormatMoney
	frozen := new(big.Rat).Mul(decimal.Read(money(open.opening)), prices.MarginRate(in))
	return object{
		"bidNotional": money(open.bids), "askNotional": money(open.asks), "openOrderInitialMargin": frozen.FloatString(in.Money.Decimals),
		"initialMargin": new(big.Rat).Add(frozen, decimal.Read(money(h.GetMargin()))).FloatString(in.Money.Decimals),
	}
}

// breakEven returns the price at which a position has earned the taker's fee for opening it.
func breakEven(in *instrument, h oneway.Held) string {
	entry := decimal.Read(h.Entry())
	fee := new(big.Rat).Mul(entry, feeRate(in, in.Costs.GetTaker()))
	if h.Net() < 0 {
		fee.Neg(fee)
	}
	return decimal.Write(entry.Add(entry, fee))
}

// closeOutPrice returns the price at which the account's margin balance falls to its margin, if no other price moves.
// It is at least one tick: from 0, ccxt derives no collateral, and freqtrade then takes the position for closed.
func closeOutPrice(in *instrument, h oneway.Held, spare int64) string {
	perPoint := new(big.Rat).Mul(in.Size, big.NewRat(h.Net(), 1))
	if perPoint.Sign() == 0 {
		return "0"
	}
	price := decimal.Read(in.Money.FormatMoney(spare - h.GetFloating()))
	price.Sub(decimal.Read(h.Entry()), price.Quo(price, perPoint))
	if in.LowerLimit > 0 && price.Cmp(decimal.Read(in.Tick)) < 0 {
		return in.Tick
	}
	return price.FloatString(int(in.Ticks.Decimals))
}
