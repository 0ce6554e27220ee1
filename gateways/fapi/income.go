package fapi

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/earned"
	"github.com/countinghouse/countinghouse/gateways/internal/former"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The types of income that exist here.
const (
	incomeTransfer = "TRANSFER"
	incomeProfit   = "REALIZED_PNL"
	incomeFee      = "COMMISSION"
	incomeAdjusted = "ADJUSTMENT"
)

// absentIncomes are the other types of the imitated API, in its spelling. Their lists are empty.
var absentIncomes = strings.Fields(`WELCOME_BONUS FUNDING_FEE INSURANCE_CLEAR REFERRAL_KICKBACK COMMISSION_REBATE API_REBATE CONTEST_REWARD
	CROSS_COLLATERAL_TRANSFER OPTIONS_PREMIUM_FEE OPTIONS_SETTLE_PROFIT INTERNAL_TRANSFER AUTO_EXCHANGE DELIVERED_SETTELMENT COIN_SWAP_DEPOSIT
	COIN_SWAP_WITHDRAW POSITION_LIMIT_INCREASE_FEE STRATEGY_UMFUTURES_TRANSFER FEE_RETURN BFUSD_REWARD`)

// flowsMax bounds the rows of a page and of the pages before it, which must all be read.
const flowsMax = 100_000

// flow is one change of a balance.
type flow struct {
	Symbol string `json:"symbol"`
	Type   string `json:"incomeType"`
	Amount string `json:"income,omitempty"` // empty if it depends on trimmed records
	Asset  string `json:"asset"`
	Info   string `json:"info"`
	Time   int64  `json:"time"`
	ID     uint64 `json:"tranId"` // the record's global sequence number
	Trade  string `json:"tradeId"`
}

// income returns an account's transfers, fees and realised profits, oldest first. Pages count from startTime on, and
// without it from the newest back.
func (s *Server) income(r *request) (any, error) {
	only, err := s.optionalSymbol(r)
	if name := r.Values["symbol"]; err != nil && s.wasListed(r, name) {
		only, err = name, nil
	}
	if err != nil {
		return nil, err
	}
	r.Values["limit"] = cmp.Or(r.Values["limit"], "100")
	p, err := span.Of(r.Values, r.holder.Account)
	if err != nil {
		return nil, err
	}
	page, err := r.Integer("page", 1, flowsMax, 1)
	if err != nil {
		return nil, err
	}
	if !p.BeginsFirst {
		p.From = s.defaultFrom(p)
	}
	kind := r.Values["incomeType"]
	if slices.Contains(absentIncomes, kind) {
		return []flow{}, nil
	}
	if err := r.OneOf("incomeType", incomeTransfer, incomeProfit, incomeFee, incomeAdjusted); err != nil {
		return nil, err
	}
	found, err := s.flows(r, p, only, kind, int(min(page*p.Limit, flowsMax+1)))
	if err != nil {
		return nil, explained(err)
	}
	if len(found) > flowsMax {
		return nil, errcode.Fail(errcode.Invalid, "page: it is beyond row %d: narrow the call with startTime and endTime, or ask the lake", flowsMax)
	}
	n := int64(len(found))
	from, to := min(n, (page-1)*p.Limit), min(n, page*p.Limit)
	if !p.BeginsFirst {
		from, to = n-to, n-from
	}
	return append([]flow{}, found[from:to]...), nil
}

// wasListed reports whether a shard has the listing of an instrument of just this name.
func (s *Server) wasListed(r *request, name string) bool {
	all, err := s.listed.Known(r, listed.Kept)
	if err != nil || s.options.Storage == nil || record.CheckName(name) != nil || s.options.Storage.ShardOf(name) == nil {
		return false
	}
	in, _ := former.Read(r, s.options.Storage, all, name) // the caller has an error to report
	return in != nil
}

// flows returns the first or last rows of an account's income of a type, oldest first. only names one instrument, or is
// empty.
func (s *Server) flows(r *request, p *span.Trades, only, kind string, rows int) (found []flow, err error) {
	if s.options.Storage == nil {
		return nil, errNoStorage
	}
	a, all, err := s.books(r, p.Account) // the exchange checks access to the account; the shards cannot
	if err != nil {
		return nil, err
	}
	cash := kind == incomeTransfer || kind == incomeAdjusted
	var traded []*instrument
	if !cash {
		if traded, err = s.earnedIn(r, p, only, a, all); err != nil {
			return nil, err
		}
	}
	add := func(name string, wanted func(client.Event) bool, flowsOf func(*stream, []record.Record) ([]flow, error)) error {
		own, err := s.partOf(name, p, finding.Money)
		if err != nil {
			return err
		}
		more, err := collect(r, own, rows, wanted, func(rs []record.Record) ([]flow, error) {
			some, err := flowsOf(own.stream, rs)
			return slices.DeleteFunc(some, func(f flow) bool { return kind != "" && f.Type != kind || f.Time > p.To/1e6 }), err
		})
		found = append(found, more...)
		slices.SortStableFunc(found, func(a, b flow) int { return cmp.Compare(a.ID, b.ID) })
		if over := max(0, len(found)-rows); p.BeginsFirst {
			found = found[:len(found)-over]
		} else {
			found = found[over:]
		}
		return err
	}
	hasMoves := only == "" && (cash || kind == "")
	if hasMoves {
		moves := func(e client.Event) bool { return cashReasons[e.Records[0].Type] != "" }
		err = add(record.AccountStream, moves, func(_ *stream, rs []record.Record) ([]flow, error) { return cashFlows(a, all, rs), nil })
	}
	for i := 0; i < len(traded) && err == nil; i++ {
		earns := func(e client.Event) bool { return cashReasons[e.Records[0].Type] == "" }
		err = add(traded[i].Name, earns, func(from *stream, rs []record.Record) ([]flow, error) {
			entries, err := earnings(r, from, traded[i], p.Account, &rs[0].Header, &rs[len(rs)-1].Header)
			return tradingFlows(traded[i], entries), err
		})
	}
	if err != nil {
		return nil, err
	}
	needed := p.From
	if !p.BeginsFirst && len(found) == rows {
		needed = max(needed, found[0].Time*1e6)
	}
	var movesKept, tradesKept int64
	var movesErr, tradesErr error
	if hasMoves {
		movesKept, movesErr = s.options.Storage.KeptFrom(r, &storagepb.FindQuery{Sought: finding.Money, Id: p.Account, Instrument: record.AccountStream, Since: needed})
	}
	if !cash {
		tradesKept, tradesErr = s.tradesKeptFrom(r, p.Account, only, needed)
	}
	return found, unlessKept(max(movesKept, tradesKept), cmp.Or(movesErr, tradesErr))
}

// tradesKeptFrom is client.Client.KeptFrom for an account's trades. Without a name it covers all instruments, also those in which
// all of the account's records were trimmed.
func (s *Server) tradesKeptFrom(ctx context.Context, account uint64, name string, from int64) (int64, error) {
	q := &storagepb.FindQuery{Sought: finding.Fills, Id: account, Since: from}
	if name != "" {
		symbol, err := record.InstrumentSymbol(name)
		if err != nil {
			return 0, err
		}
		q.Instrument = symbol.String()
	}
	return s.options.Storage.KeptFrom(ctx, q)
}

// visitedMax bounds the instruments that are searched because the account has records there.
const visitedMax = 10 * searchedMax

// earnedIn returns the instruments in which an account may have had income in the time of a call. The exchange knows
// nothing of delisted ones, nor of those whose trades were all busted, so the shards are asked too.
func (s *Server) earnedIn(r *request, p *span.Trades, only string, a *pb.AccountResponse, all *listed.Known) ([]*instrument, error) {
	if in := all.Find(only); in != nil {
		return []*instrument{in}, nil
	}
	if only != "" { // it was delisted
		in, err := former.Read(r, s.options.Storage, all, only)
		if in == nil {
			return nil, err
		}
		return []*instrument{in}, nil
	}
	traded, held := slices.Clone(all.All), heldBy(a)
	if len(traded) > searchedMax { // pairs of assets leave no position
		traded = slices.DeleteFunc(traded, func(in *instrument) bool { return in.Base == "" && held[in.Name].Position == nil })
	}
	if len(traded) > searchedMax {
		return nil, errWhichSymbol
	}
	visited, err := s.options.Storage.StreamsOf(r, p.Account, p.From)
	if err != nil {
		return nil, err
	}
	if len(visited) > visitedMax {
		return nil, errWhichSymbol
	}
	for _, stream := range visited {
		in := all.Of(record.MustSymbol(stream))
		if in == nil && !strings.HasPrefix(stream, "__") {
			if in, err = former.Read(r, s.options.Storage, all, stream); err != nil {
				return nil, err
			}
		}
		if in != nil && !slices.Contains(traded, in) {
			traded = append(traded, in)
		}
	}
	return traded, nil
}

func cashFlows(a *pb.AccountResponse, all *listed.Known, moves []record.Record) (found []flow) {
	for i := range moves {
		one := &moves[i]
		asset, amount := transfer(a, all, one)
		f := flow{Type: incomeTransfer, Amount: amount, Asset: asset, Info: cashReasons[one.Type], Time: one.Time / 1e6, ID: one.GlobalSeq}
		if one.Type == record.TypeCashAdjusted {
			if f.Type = incomeAdjusted; one.CashAdjusted().TradeID != 0 {
				f.Trade = strconv.FormatUint(one.CashAdjusted().TradeID, 10)
			}
		}
		found = append(found, f)
	}
	return found
}

func tradingFlows(in *instrument, entries []earned.Entry) (found []flow) {
	for _, e := range entries {
		f := flow{Symbol: in.Name, Asset: in.Currency, Info: "SETTLEMENT", Time: e.Time / 1e6, ID: e.GlobalSeq}
		if e.Trade != 0 {
			f.Info, f.Trade = "TRADE", strconv.FormatUint(e.Trade, 10)
		}
		if e.Bust {
			f.Info = "BUST"
		}
		f.Type = incomeProfit
		if e.Known {
			f.Amount = in.Money.FormatMoney(e.Profit)
		}
		if e.Profit != 0 || !e.Known {
			found = append(found, f)
		}
		if f.Type, f.Amount = incomeFee, in.Money.FormatMoney(-e.Fee); e.Fee != 0 {
			found = append(found, f)
		}
	}
	return found
}

// transfer returns the asset that a cash record has moved, and the change of its balance. The account's
// balance shows how many decimals the asset has, and so does an instrument's lot if none of it is left.
func transfer(a *pb.AccountResponse, all *listed.Known, r *record.Record) (asset, amount string) {
	c := r.CashMove()
	asset, units, balance := all.Currency, max(c.Amount, -c.Amount), a.BalanceDecimal
	if r.Type == record.TypeCashAdjusted {
		units = c.Amount
	}
	if name := c.Asset.String(); name != "" {
		asset, units = name, c.Volume
	}
	if i := slices.IndexFunc(a.Assets, func(x *pb.AssetBalance) bool { return x.Asset == asset }); i >= 0 {
		balance = a.Assets[i].Balance
	} else if i := slices.IndexFunc(all.All, func(in *instrument) bool { return in.Base == asset }); i >= 0 {
		balance = all.All[i].Lot
	}
	_, fraction, _ := strings.Cut(balance, ".")
	money := order.Set{Decimals: len(fraction)}
	return asset, money.FormatMoney(earned.Signed(r, units))
}
