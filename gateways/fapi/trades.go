package fapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// fromTape searches an instrument's recent trades. It reports whether the result is complete, and since when the tape
// has all trades.
func (s *Server) fromTape(r *request, in *instrument, p *span.Trades) (complete bool, since int64, err error) {
	t, done, err := s.tape(r, in.Instrument)
	if err != nil {
		return false, 0, err
	}
	defer done()
	if p.Account != 0 { // a client that got a fill must see its trade
		ctx, cancel := context.WithTimeout(r, awaitMax)
		defer cancel()
		if !t.Reach(ctx, in.LastSeq) {
			return false, 0, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the trades of the last moments are not known yet, because the journal is late: try again")
		}
	}
	since = t.TradesFrom()
	p.Found = t.Select(int(p.Limit), !p.BeginsFirst, p.Has)
	oldest := t.Select(1, false, func(*record.TradeExecuted) bool { return true })
	hasTime := since == 1 || since > 0 && p.From >= since
	hasID := p.First != 0 && len(oldest) > 0 && p.First >= int64(oldest[0].TradeID)
	isFull := !p.BeginsFirst && int64(len(p.Found)) >= p.Limit
	return hasTime || hasID || isFull, since, nil
}

// public returns the trades that a call asks for.
func (s *Server) public(r *request) (in *instrument, found []record.TradeExecuted, err error) {
	p, err := span.Of(r.Values, 0)
	if err != nil {
		return nil, nil, err
	}
	if in, err = s.now(r, r.Values["symbol"]); err != nil {
		return nil, nil, err
	}
	complete, since, err := s.fromTape(r, in, p)
	switch {
	case err != nil, complete:
		return in, p.Cut(), err
	case since == 0:
		return nil, nil, notRead(fmt.Errorf("the trades of %s are not read yet", in.Name))
	case p.BeginsFirst, r.Values["endTime"] != "":
		return nil, nil, errcode.Fail(errcode.Invalid, "startTime, fromId: trades are kept here from %d on, in milliseconds; the lake has the earlier ones", (since+999_999)/1e6)
	}
	ctx, cancel := context.WithTimeout(r, s.finalWait)
	defer cancel()
	if found, err = s.digests().Latest(ctx, in.Instrument, int(p.Limit)); err != nil {
		return nil, nil, notRead(err)
	}
	return in, found, nil
}

func (s *Server) aggTrades(r *request) (any, error) {
	in, found, err := s.public(r)
	if err != nil {
		return nil, err
	}
	out := make([]object, 0, len(found))
	for i := range found {
		out = append(out, prices.Trade(in, &found[i]))
	}
	return out, nil
}

func (s *Server) trades(r *request) (any, error) {
	in, found, err := s.public(r)
	if err != nil {
		return nil, err
	}
	out := make([]object, 0, len(found))
	for i := range found {
		e := &found[i]
		price := in.Ticks.FormatPrice(e.Price)
		out = append(out, object{
			"id": e.TradeID, "price": price, "qty": decimalInt(e.Volume), "quoteQty": in.Worth(price, e.Volume), "time": e.Time / 1e6, "isBuyerMaker": e.TakerSide == record.Sell,
		})
	}
	return out, nil
}

// userTrades returns an account's trades: from the instrument's tape if that suffices, otherwise from the shard.
func (s *Server) userTrades(r *request) (any, error) {
	p, err := span.Of(r.Values, r.holder.Account)
	if err != nil {
		return nil, err
	}
	if _, err := s.trader(r, p.Account); err != nil { // the exchange checks access to the account; the shards cannot
		return nil, err
	}
	if _, err := s.instrument(r, r.Values["symbol"]); err != nil {
		return nil, err
	}
	var now *listed.Known
	if err = r.retry(func() error {
		now, err = s.listed.Current(r)
		return err
	}); err != nil {
		return nil, err
	}
	in := now.Find(r.Values["symbol"])
	if in == nil {
		return nil, errcode.Fail(errcode.Symbol, "Invalid symbol: %.64q is not listed", r.Values["symbol"])
	}
	complete, _, err := s.fromTape(r, in, p)
	if err == nil && !complete {
		err = s.fromShard(r, in, p)
	}
	if err != nil {
		return nil, explained(err)
	}
	profits, err := s.profits(r, p.Account, in, p.Cut())
	if err != nil {
		return nil, notRead(fmt.Errorf("the profits of the trades are not read yet: %w", err))
	}
	out := []object{}
	for _, e := range p.Cut() {
		trade := s.ownTrade(in, &e, p.Account)
		if profit, known := profits[e.TradeID]; known {
			trade["realizedPnl"] = in.Money.FormatMoney(profit)
		}
		out = append(out, trade)
	}
	return out, nil
}

// fromShard looks for an account's trades in the shard.
func (s *Server) fromShard(r *request, in *instrument, p *span.Trades) error {
	own, err := s.partOf(in.Name, p, finding.Fills)
	if err != nil {
		return err
	}
	if p.Order != 0 {
		own.sought, own.id = finding.Order, uint64(p.Order)
	}
	if err := own.seek(r, p.First, tradeID); err != nil {
		return err
	}
	stands := func(e client.Event) bool {
		r := &e.Records[0]
		return r.Type == record.TypeTradeExecuted && !e.HasBust && p.Has(r.TradeExecuted())
	}
	found, err := collect(r, own, int(p.Limit), stands, func(rs []record.Record) (trades []record.TradeExecuted, _ error) {
		for i := range rs {
			trades = append(trades, *rs[i].TradeExecuted())
		}
		return trades, nil
	})
	if err != nil {
		return err
	}
	p.Found = found
	return s.checkKept(r, own, p, len(found))
}

// tradeID returns the id of a trade, and 0 for other records.
func tradeID(r *record.Record) uint64 {
	if r.Type != record.TypeTradeExecuted {
		return 0
	}
	return r.TradeExecuted().TradeID
}

// ownTrade formats a trade for one of its two accounts.
func (s *Server) ownTrade(in *instrument, e *record.TradeExecuted, account uint64) object {
	maker := e.MakerAccount == account
	order, fee, side := e.TakerOrderID, e.TakerFee, e.TakerSide
	if maker {
		order, fee, side = e.MakerOrderID, e.MakerFee, e.TakerSide.Opposite()
	}
	price := in.Ticks.FormatPrice(e.Price)
	return object{
		"symbol": in.Name, "id": e.TradeID, "orderId": order, "side": map[bool]string{true: "BUY", false: "SELL"}[side == record.Buy], "buyer": side == record.Buy, "maker": maker,
		"price": price, "qty": decimalInt(e.Volume), "quoteQty": in.Worth(price, e.Volume), "commission": in.Money.FormatMoney(fee), "commissionAsset": in.Currency, "marginAsset": in.Currency, "positionSide": "BOTH", "time": e.Time / 1e6,
	}
}
