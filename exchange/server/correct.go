package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/internal/bust"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

type operations struct {
	pb.UnimplementedOperationsServer
	*Server
}

const (
	// operationMax bounds a bust or a preview, which read from storage.
	operationMax = time.Minute
	// shardWait is how long they wait for a shard's first answer. It outlasts an election.
	shardWait = 5 * time.Second
)

// previews stands for an instrument in inTurn.
var previews record.Symbol

// inTurn waits until no other bust of an instrument runs, so that a bust finds all earlier ones. Previews take turns so
// that the state is copied only once.
func (o *operations) inTurn(ctx context.Context, of record.Symbol) (_ context.Context, done func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, operationMax)
	ended := make(chan struct{})
	for {
		other, isTaken := o.operating.LoadOrStore(of, ended)
		if !isTaken {
			return ctx, func() { cancel(); o.operating.Delete(of); close(ended) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			defer cancel()
			return nil, nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}

// trimmed returns the last seq of an instrument that cannot be read. It fails soon if the instrument's shard is down.
func trimmed(ctx context.Context, c *client.Client, sym record.Symbol) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, shardWait)
	defer cancel()
	stats, err := c.Instrument(ctx, sym, client.Replica{})
	if err != nil {
		return 0, err
	}
	return stats.TrimmedSeq, nil
}

// storage returns the client of the shards, once it can read all that the backend has published.
func (o *operations) storage(ctx context.Context, x Backend) (*client.Client, error) {
	reader, is := x.(interface{ Client() *client.Client })
	if !is || !o.final(ctx, 0) {
		return nil, errors.New("the latest records are not durable")
	}
	return reader.Client(), nil
}

// Bust implements pb.OperationsServer.
func (o *operations) Bust(ctx context.Context, r *pb.BustRequest) (*pb.BustResponse, error) {
	by, err := o.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	sym, terms, bad := o.termsOf(r.Instrument)
	if bad != nil {
		return nil, statusOf(bad.why, bad.message)
	}
	ctx, done, err := o.inTurn(ctx, sym)
	if err != nil {
		return nil, err
	}
	defer done()
	call, end, err := o.beginMoneyCall()
	if err != nil {
		return nil, err
	}
	defer end()
	t, err := o.findTrade(ctx, call.backend, sym, r)
	if err != nil {
		return nil, err
	}
	if r.LastPrice != "" && !t.Busted && !t.Settled {
		if err := takeLastPrice(t, terms, r.LastPrice); err != nil {
			return nil, err
		}
	}
	var res core.Busted
	why := call.backend.Router().Control(by.sign(func(now int64, e *core.Exchange) core.Receipt {
		res = e.Bust(now, t, r.DryRun)
		return res.Receipt
	})).Reason
	if why == risk.BadPrices { // its usual text is about settlements
		return nil, newStatus(codes.FailedPrecondition, why.String(), res.Detail)
	}
	if why != risk.OK {
		return nil, statusOf(why, res.Detail)
	}
	if !t.Busted && !r.DryRun { // findTrade has read an earlier bust from storage
		if err := call.confirm(ctx, res.GlobalSeq); err != nil {
			return nil, err
		}
	}
	trade := &pb.Execution{Instrument: o.nameOf(t.Instrument), Seq: t.Seq, Time: t.Time}
	traded(trade, &t.TradeExecuted)
	inDecimals(trade, &t.Day.Terms, o.money())
	if quote := &t.Day.Terms.Quote; !t.Day.Terms.InCurrency() {
		trade.MakerFeeDecimal, trade.TakerFeeDecimal = quote.Format(t.MakerFee), quote.Format(t.TakerFee)
	}
	return &pb.BustResponse{Trade: trade, AlreadyBusted: t.Busted, OrdersCanceled: uint64(res.OrdersCanceled)}, nil
}

// takeLastPrice completes a trade with the operator's price, or checks that against the stored one.
func takeLastPrice(t *bust.Trade, terms *order.Instrument, text string) error {
	price, bad := ticks(terms, "last_price", text, 0)
	switch {
	case bad != nil:
		return statusOf(bad.why, bad.message)
	case !t.LastTrimmed && price != t.Last:
		return invalid("last_price", "the records say %s; leave it out", terms.FormatPrice(t.Last))
	case t.LastTrimmed && (price < t.Day.Terms.LowerLimit || price > t.Day.Terms.UpperLimit):
		return invalid("last_price", "%s is outside the day's limits", text)
	}
	t.Last, t.LastTrimmed = price, false
	return nil
}

func (o *operations) findTrade(ctx context.Context, x Backend, sym record.Symbol, r *pb.BustRequest) (t *bust.Trade, err error) {
	var day bust.Day
	why := x.Router().Control(func(_ int64, e *core.Exchange) (res core.Receipt) {
		var listed bool
		if day, listed = e.DayOf(sym); !listed {
			res.Reason = risk.UnknownInstrument
		}
		return res
	}).Reason
	if why != risk.OK {
		return nil, statusOf(why, "instrument: "+r.Instrument)
	}
	s, err := o.stream(ctx, x, sym, day.Through)
	if err == nil {
		t, err = bust.Find(s, day, r.TradeId)
	}
	switch {
	case errors.Is(err, bust.ErrUnknown):
		return nil, statusOf(risk.UnknownTrade, fmt.Sprintf("trade_id: %d in %s", r.TradeId, r.Instrument))
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "trade %d cannot be read, so this call has changed nothing: %v; repeat it when storage answers", r.TradeId, err)
	}
	return t, nil
}

// errEnough ends a read early.
var errEnough = errors.New("enough")

// stream returns an instrument's stored records, which must reach seq through.
func (o *operations) stream(ctx context.Context, x Backend, sym record.Symbol, through uint64) (s bust.Stream, err error) {
	c, err := o.storage(ctx, x)
	if err != nil {
		return s, err
	}
	leader := client.Replica{}
	gone, err := trimmed(ctx, c, sym)
	if err != nil {
		return s, err
	}
	last, err := c.LastSeq(ctx, sym, leader)
	if err != nil {
		return s, err
	} else if last < through {
		return s, fmt.Errorf("storage has %d of the %d records of %s", last, through, o.nameOf(sym))
	}
	voids, err := c.Voids(ctx, sym, leader)
	return bust.Stream{Trimmed: gone, Read: func(id record.ID, from, to uint64, more func(*record.Record) bool) (err error) {
		yield := func(rs []record.Record) error {
			for i := range rs {
				if rs[i].Seq > to || voids.CutOf(rs[i].Seq) == nil && !more(&rs[i]) {
					return errEnough
				}
			}
			return nil
		}
		switch id.Kind {
		case record.TradeID:
			err = c.Get(ctx, sym, client.ByID{Trade: id.Value, FromSeq: from}, leader, yield)
		case record.AccountID:
			err = c.Get(ctx, sym, client.ByID{Account: id.Value, FromSeq: from, Limit: to - from + 1}, leader, yield)
		default:
			err = c.Scan(ctx, sym, client.Range{FromSeq: from, ToSeq: to}, leader, yield)
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}}, err
}

// AdjustCash implements pb.OperationsServer.
func (o *operations) AdjustCash(ctx context.Context, r *pb.AdjustCashRequest) (*pb.AdjustCashResponse, error) {
	by, err := o.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	a := &accounts{Server: o.Server}
	adjustment, err := a.adjustment(r)
	if err != nil {
		return nil, err
	}
	call, end, err := o.beginMoneyCall()
	if err != nil {
		return nil, err
	}
	defer end()
	res, view := call.backend.Router().AccountRequest(r.Account, by.sign(func(now int64, e *core.Exchange) core.Receipt {
		return e.SentAfter(r.SentAfterGlobalSeq, func() core.Receipt { return e.AdjustCash(now, adjustment) })
	}))
	if res.Reason != risk.OK && r.Counterparty != 0 {
		return nil, statusOf(res.Reason, fmt.Sprintf("account %d or counterparty %d", r.Account, r.Counterparty))
	}
	account, err := a.answer(r.Account, r.Asset, res, view)
	if err != nil {
		return nil, err
	}
	if err := call.confirm(ctx, res.GlobalSeq); err != nil {
		return nil, err
	}
	return &pb.AdjustCashResponse{Account: account}, nil
}

func (a *accounts) adjustment(r *pb.AdjustCashRequest) (c record.CashAdjusted, err error) {
	c = record.CashAdjusted{Account: r.Account, Counterparty: r.Counterparty, Reference: r.Reference, TradeID: r.TradeId}
	lastTrade := r.TradeId // unless the exchange says otherwise: a standby may lag
	if x := a.x.Load(); x.active {
		x.backend.Router().Query(func(_ int64, e *core.Exchange) { lastTrade = e.LastTradeID() })
	}
	switch asset := a.assetOf(r.Asset); {
	case r.TradeId > lastTrade:
		return c, statusOf(risk.UnknownTrade, fmt.Sprintf("trade_id: %d; the last trade is %d", r.TradeId, lastTrade))
	case r.Counterparty != 0 && r.Counterparty == r.Account:
		return c, invalid("counterparty", "%d is the account itself; name another, or leave it out if the venue pays", r.Counterparty)
	case r.Asset == "" || r.Asset == a.money().Currency:
		c.Amount, err = a.money().ParseMoney(r.Money)
	case asset != nil:
		c.Asset = asset.Name
		c.Volume, err = asset.Parse(r.Money)
	case a.closed():
		return c, statusOf(risk.Unavailable, "")
	default:
		return c, statusOf(risk.NotAnAsset, "asset: "+r.Asset)
	}
	switch {
	case err != nil:
		return c, invalid("money", "%v", err)
	case c.Amount|c.Volume == 0:
		return c, invalid("money", "is zero; give the amount to add, with a minus sign for a debit")
	}
	return c, nil
}
