package fapi

import (
	"context"
	"maps"
	"strconv"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
)

// books returns an account's balances and positions, and the instruments with their current prices.
func (s *Server) books(ctx context.Context, account uint64) (*pb.AccountResponse, *listed.Known, error) {
	all, err := s.listed.Known(ctx, listed.Fresh)
	if err != nil {
		return nil, nil, err
	}
	a, err := s.holdings(ctx, account)
	if err != nil {
		return nil, nil, err
	}
	return a, all, s.reach(ctx, record.AccountStream, a.Seq)
}

// pagePositions is how many positions are asked for in one call.
const pagePositions = 10_000

// holdings asks the exchange for an account with all its positions.
func (s *Server) holdings(ctx context.Context, account uint64) (*pb.AccountResponse, error) {
	var all []*pb.Position
	for after := ""; ; after = all[len(all)-1].Instrument {
		a, err := s.accounts.Account(ctx, &pb.AccountRequest{Account: account, Current: true, Limit: pagePositions, AfterInstrument: after})
		if err != nil {
			return nil, err
		}
		if all = append(all, a.Positions...); !a.MorePositions || len(a.Positions) == 0 {
			a.Positions = all
			return a, nil
		}
	}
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
		"availableBalance": a.AvailableDecimal, "maxWithdrawAmount": a.AvailableDecimal, "marginAvailable": true, "maintMargin": a.MarginDecimal,
	}
}

// wallets formats an account's balance in each asset, the currency first.
func (s *Server) wallets(a *pb.AccountResponse) []object {
	all := []object{s.money(a)}
	for _, x := range a.Assets {
		all = append(all, object{
			"asset": x.Asset, "walletBalance": x.Balance, "crossWalletBalance": x.Balance, "balance": x.Balance, "marginBalance": x.Balance,
			"unrealizedProfit": "0", "crossUnPnl": "0", "positionInitialMargin": "0", "openOrderInitialMargin": x.Locked, "initialMargin": x.Locked,
			"availableBalance": x.Free, "maxWithdrawAmount": x.Free, "marginAvailable": false, "maintMargin": "0",
		})
	}
	for _, w := range all {
		w["accountAlias"], w["updateTime"] = strconv.FormatUint(a.Account, 10), time.Now().UnixMilli()
	}
	return all
}

// permissions formats what an account may do. Only an operator moves money.
func permissions(a *pb.AccountResponse) object {
	return object{
		"feeTier": 0, "canTrade": a.Trading != pb.Trading_TRADING_STOPPED, "canDeposit": false, "canWithdraw": false,
		"dualSidePosition": false, "multiAssetsMargin": false, "feeBurn": false, "tradeGroupId": -1, "updateTime": 0,
	}
}

func (s *Server) accountConfig(r *request) (any, error) {
	a, _, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	return permissions(a), nil
}

func (s *Server) account(r *request) (any, error) {
	a, positions, err := s.positions(r, "")
	if err != nil {
		return nil, err
	}
	m, out := s.money(a), permissions(a)
	maps.Copy(out, object{
		"totalWalletBalance": m["walletBalance"], "totalMarginBalance": m["marginBalance"], "totalUnrealizedProfit": m["unrealizedProfit"], "totalInitialMargin": m["initialMargin"],
		"totalMaintMargin": m["maintMargin"], "totalPositionInitialMargin": m["positionInitialMargin"], "totalOpenOrderInitialMargin": m["openOrderInitialMargin"],
		"totalCrossWalletBalance": m["crossWalletBalance"], "totalCrossUnPnl": m["crossUnPnl"],
		"availableBalance": m["availableBalance"], "maxWithdrawAmount": m["maxWithdrawAmount"], "assets": s.wallets(a), "positions": positions,
	})
	return out, nil
}

func (s *Server) balance(r *request) (any, error) {
	a, _, err := s.books(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	return s.wallets(a), nil
}
