package fapi

import (
	"context"
	"encoding/json"
	"math/big"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
)

// books returns an account's balances and positions, and the instruments with their current prices.
func (s *Server) books(ctx context.Context, account uint64) (*pb.AccountResponse, *listed.Known, error) {
	all, err := s.listed.Known(ctx, listed.Fresh)
	if err != nil {
		return nil, nil, err
	}
	a, err := s.accounts.Account(ctx, &pb.AccountRequest{Account: account, Current: true})
	if err != nil {
		return nil, nil, err
	}
	return a, all, s.reach(ctx, record.AccountStream, a.Seq)
}

// money formats an account's balance in the exchange's currency.
func (s *Server) money(a *pb.AccountResponse) object {
	floating := decimal.Read("0")
	for _, p := range a.Positions {
		floating.Add(floating, decimal.Read(p.FloatingDecimal))
	}
	bound, worth := decimal.Read(a.MarginDecimal), decimal.Read(a.BalanceDecimal)
	return object{
		"asset": s.listed.Currency(), "walletBalance": a.BalanceDecimal, "crossWalletBalance": a.BalanceDecimal, "balance": a.BalanceDecimal,
		"unrealizedProfit": decimal.Write(floating), "crossUnPnl": decimal.Write(floating), "marginBalance": decimal.Write(worth.Add(worth, floating)),
		"positionInitialMargin": a.MarginDecimal, "openOrderInitialMargin": a.FrozenDecimal, "initialMargin": decimal.Write(bound.Add(bound, decimal.Read(a.FrozenDecimal))),
		"availableBalance": a.AvailableDecimal, "maxWithdrawAmount": a.AvailableDecimal, "marginAvailable": true,
	}
}

// wallets formats an account's balance in each asset, the currency first.
func (s *Server) wallets(a *pb.AccountResponse) []object {
	all := []object{s.money(a)}
	for _, x := range a.Assets {
		all = append(all, object{
			"asset": x.Asset, "walletBalance": x.Balance, "crossWalletBalance": x.Balance, "balance": x.Balance, "marginBalance": x.Balance,
			"unrealizedProfit": "0", "crossUnPnl": "0", "positionInitialMargin": "0", "openOrderInitialMargin": x.Locked, "initialMargin": x.Locked,
			"availableBalance": x.Free, "maxWithdrawAmount": x.Free, "marginAvailable": false,
		})
	}
	return all
}

// positions formats an account's positions. If only is not empty, it names the one instrument to include.
func positions(a *pb.AccountResponse, all *listed.Known, only string) []object {
	out := []object{}
	for _, p := range a.Positions {
		in, h := all.Find(p.Instrument), oneway.Held{Position: p}
		if in == nil || only != "" && only != in.Name || h.Empty() {
			continue
		}
		out = append(out, object{
			"symbol": in.Name, "positionSide": "BOTH", "positionAmt": decimalInt(h.Net()), "entryPrice": h.Entry(), "markPrice": in.LastPrice,
			"unRealizedProfit": p.FloatingDecimal, "unrealizedProfit": p.FloatingDecimal, "notional": in.Worth(in.LastPrice, h.Net()), "initialMargin": p.MarginDecimal,
			"positionInitialMargin": p.MarginDecimal,
		})
	}
	return out
}

func (s *Server) account(r *request) (any, error) {
	a, all, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	m := s.money(a)
	return object{
		"totalWalletBalance": m["walletBalance"], "totalMarginBalance": m["marginBalance"], "totalUnrealizedProfit": m["unrealizedProfit"], "totalInitialMargin": m["initialMargin"],
		"availableBalance": m["availableBalance"], "maxWithdrawAmount": m["maxWithdrawAmount"], "assets": s.wallets(a), "positions": positions(a, all, ""),
	}, nil
}

func (s *Server) balance(r *request) (any, error) {
	a, _, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	return s.wallets(a), nil
}

func (s *Server) positionRisk(r *request) (any, error) {
	only := ""
	if r.Values["symbol"] != "" {
		in, err := s.instrument(r, r.Values["symbol"])
		if err != nil {
			return nil, err
		}
		only = in.Name
	}
	a, all, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	return positions(a, all, only), nil
}

// accountUpdate returns the ACCOUNT_UPDATE message: an account's balances, and its positions in the traded instruments.
func (s *Server) accountUpdate(ctx context.Context, account uint64, traded map[string]bool) (object, error) {
	a, all, err := s.books(ctx, account)
	if err != nil {
		return nil, err
	}
	changed := []object{}
	for _, p := range a.Positions {
		if h := (oneway.Held{Position: p}); traded[p.Instrument] && all.Find(p.Instrument) != nil {
			changed = append(changed, object{"s": p.Instrument, "pa": decimalInt(h.Net()), "ep": h.Entry(), "up": p.FloatingDecimal, "mt": "cross", "ps": "BOTH"})
		}
	}
	balances := []object{{"a": s.listed.Currency(), "wb": a.BalanceDecimal, "cw": a.BalanceDecimal}}
	for _, x := range a.Assets {
		balances = append(balances, object{"a": x.Asset, "wb": x.Balance, "cw": x.Balance})
	}
	at := time.Now().UnixMilli()
	return object{"e": "ACCOUNT_UPDATE", "E": at, "T": at, "a": object{"m": "ORDER", "B": balances, "P": changed}}, nil
}

// leverageBracket returns one bracket for all position sizes, based on the larger of the long and short margins.
func (s *Server) leverageBracket(r *request) (any, error) {
	return s.each(r, func(in *instrument) object {
		brackets := []object{}
		if leverage, margin := leverageOf(in); leverage > 0 {
			brackets = append(brackets, object{"bracket": 1, "initialLeverage": leverage, "notionalFloor": 0, "notionalCap": int64(notionalMax), "maintMarginRatio": json.Number(decimal.Write(margin)), "cum": 0})
		}
		return object{"symbol": in.Name, "brackets": brackets}
	})
}

// leverageOf returns an instrument's leverage, rounded down, and its margin rate. The leverage is 0 if there is no
// margin.
func leverageOf(in *instrument) (times int, margin *big.Rat) {
	margin = decimal.Read(in.Costs.GetLongMargin())
	if short := decimal.Read(in.Costs.GetShortMargin()); short.Cmp(margin) > 0 {
		margin = short
	}
	if in.Costs.GetMarginPerLot() {
		margin = perNotional(in, margin)
	}
	if margin.Sign() <= 0 {
		return 0, margin
	}
	leverage, _ := new(big.Rat).Inv(margin).Float64()
	return max(1, int(leverage)), margin
}

// notionalMax exceeds any position's notional value. Brackets must have a cap.
const notionalMax = 1 << 60

// perNotional converts an amount per lot to a fraction of a lot's notional value. It uses the last price or, before the
// first trade, the middle of the daily limits. It returns 0 if the notional value is not positive.
func perNotional(in *instrument, lot *big.Rat) *big.Rat {
	price := decimal.Read(in.LastPrice)
	if in.LastPrice == "" {
		price.Add(decimal.Read(in.LowerLimitPrice), decimal.Read(in.UpperLimitPrice))
		price.Quo(price, big.NewRat(2, 1))
	}
	worth := price.Mul(price, in.Size)
	if worth.Sign() <= 0 {
		return worth.SetInt64(0)
	}
	return worth.Quo(lot, worth)
}

// commissionRate returns fees as fractions of the turnover. Fees per lot are converted at the last price.
func (s *Server) commissionRate(r *request) (any, error) {
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	rate := func(f *pb.Fee) string {
		if f == nil {
			f = in.Costs.GetOpen()
		}
		return decimal.Write(new(big.Rat).Add(decimal.Read(f.GetShare()), perNotional(in, decimal.Read(f.GetLot()))))
	}
	return object{"symbol": in.Name, "makerCommissionRate": rate(in.Costs.GetMaker()), "takerCommissionRate": rate(in.Costs.GetTaker())}, nil
}

func (s *Server) positionMode(*request) (any, error) { return object{"dualSidePosition": false}, nil }

func (s *Server) setPositionMode(r *request) (any, error) {
	if dual, err := r.Bool("dualSidePosition"); err != nil {
		return nil, err
	} else if dual {
		return nil, errcode.Fail(errcode.NotSupported, "dualSidePosition: positions are reported net; orders may still set positionSide LONG or SHORT")
	}
	return nil, errcode.Fail(errcode.PositionMode, "No need to change position side.")
}

func (s *Server) setMarginType(r *request) (any, error) {
	if r.Values["marginType"] != "CROSSED" {
		return nil, errcode.Fail(errcode.NotSupported, "marginType: an account's money covers all its positions: only CROSSED is possible")
	}
	return nil, errcode.Fail(errcode.MarginType, "No need to change margin type.")
}

// setLeverage ignores the requested leverage and returns the instrument's. Bots set one before each trade.
func (s *Server) setLeverage(r *request) (any, error) {
	if _, err := r.Integer("leverage", 1, 1000, 0); err != nil {
		return nil, err
	}
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	leverage, _ := leverageOf(in)
	return object{"symbol": in.Name, "leverage": max(1, leverage), "maxNotionalValue": decimalInt(notionalMax)}, nil
}

func (s *Server) assetsMode(*request) (any, error) { return object{"multiAssetsMargin": false}, nil }

func (s *Server) setAssetsMode(r *request) (any, error) {
	if several, err := r.Bool("multiAssetsMargin"); err != nil {
		return nil, err
	} else if several {
		return nil, errcode.Fail(errcode.NotSupported, "multiAssetsMargin: only the exchange's currency is margin")
	}
	return object{"code": 200, "msg": "success"}, nil
}

func (s *Server) listenKey(r *request) (any, error) {
	return object{"listenKey": listenkey.Of(r.apiKey, r.holder.Secret)}, nil
}

func (s *Server) closeListenKey(*request) (any, error) {
	return nil, errcode.Fail(errcode.NotSupported, "a listen key is good as long as its API key: close the connection instead")
}
