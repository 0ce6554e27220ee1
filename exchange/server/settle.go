package server

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/closing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server/typos"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func (c *control) Settle(ctx context.Context, r *pb.SettleRequest) (*pb.SettleResponse, error) {
	by, err := c.actOf(ctx, r.Reason)
	if err != nil {
		return nil, err
	}
	settle, err := c.settlement(r)
	if err != nil {
		return nil, err
	}
	call, end, err := c.beginMoneyCall()
	if err != nil {
		return nil, err
	}
	defer end()
	var res core.Settled
	why := call.backend.Router().Control(by.sign(func(now int64, e *core.Exchange) core.Receipt {
		res = settle(now, e)
		return core.Receipt{Reason: res.Reason}
	})).Reason
	if why != risk.OK {
		return nil, call.notSettled(ctx, r.Day, why, res.Detail)
	}
	if err := call.confirm(ctx, res.GlobalSeq); err != nil {
		return nil, err
	}
	out := &pb.SettleResponse{
		CloseOut: res.CloseOut[:min(len(res.CloseOut), closeOutsMax)], MoreCloseOuts: len(res.CloseOut) > closeOutsMax,
		OrdersCanceled: uint64(res.OrdersCanceled), UpdatesLate: uint64(res.UpdatesLate),
	}
	for _, sym := range res.Expired {
		out.Expired = append(out.Expired, c.nameOf(sym))
	}
	return out, nil
}

// notSettled returns a refusal. A caller who repeats a settlement takes bad-day for success, so that waits for the journal.
func (c moneyCall) notSettled(ctx context.Context, day uint32, why risk.Reason, detail string) error {
	if why == risk.BadDay && day == c.backend.Router().Day() {
		if err := c.confirm(ctx, 0); err != nil {
			return err
		}
	}
	return statusOf(why, detail)
}

// settlement checks a request, and returns the core call that settles.
func (s *Server) settlement(r *pb.SettleRequest) (func(int64, *core.Exchange) core.Settled, error) {
	prices := make([]core.SettlementPrice, 0, len(r.Prices))
	for _, name := range slices.Sorted(maps.Keys(r.Prices)) {
		price, bad := s.settlementPrice(r.Day, name, r.Prices[name])
		if bad != nil {
			return nil, statusOf(bad.why, fmt.Sprintf("prices[%q]: %s", name, bad.message))
		}
		prices = append(prices, price)
	}
	if r.Unusual {
		return func(now int64, e *core.Exchange) core.Settled { return e.SettleBack(now, r.Day, prices) }, nil
	}
	x, calendars := s.x.Router(), s.x.Config().Instruments.Calendars
	typo := typos.Find(r.Day, x.Day(), calendars, x.Instruments(), prices)
	if typo == nil {
		typo = typos.Ahead(r.Day, x.Day(), calendars, x.Now())
	}
	if typo != nil {
		return nil, newStatus(codes.InvalidArgument, risk.BadPrices.String(), typo.Error()+"; if it is right, set unusual")
	}
	return func(now int64, e *core.Exchange) core.Settled { return e.Settle(now, r.Day, prices) }, nil
}

// settlementPrice parses a settlement price, or a final price if the instrument expires by day.
func (s *Server) settlementPrice(day uint32, name, text string) (p core.SettlementPrice, bad *reject) {
	sym, terms, bad := s.termsOf(name)
	if bad != nil {
		return p, bad
	}
	p.Instrument = sym
	if view, listed := s.x.Router().Instrument(sym); listed && view.Terms.ExpiresBy(day) {
		final, err := terms.ParseFinalPrice(text)
		if err != nil {
			return p, &reject{risk.BadPrices, err.Error()}
		}
		p.Final = final
		return p, nil
	}
	p.Price, bad = ticks(terms, "price", text, 0)
	return p, bad
}

const (
	previewCloseOutsMax = 1000
	averagesMax         = 8 // read at a time
)

// PreviewSettlement implements pb.OperationsServer. It settles a copy of the exchange.
func (o *operations) PreviewSettlement(ctx context.Context, r *pb.SettleRequest) (*pb.SettlementPreview, error) {
	ctx, done, err := o.inTurn(ctx, previews)
	if err != nil {
		return nil, err
	}
	defer done()
	x := o.x.Load().backend
	whole := &pb.SettleRequest{Day: r.Day, Unusual: r.Unusual, Prices: map[string]string{}}
	if maps.Copy(whole.Prices, r.Prices); r.Day == 0 {
		whole.Day = dueDay(x.Config().Instruments.Calendars, x.Router().Now())
	}
	out := &pb.SettlementPreview{Day: whole.Day}
	if out.Prices, err = o.propose(ctx, x, whole); err != nil {
		return nil, err
	}
	for _, p := range out.Prices {
		whole.Prices[p.Instrument] = p.Price
	}
	settle, err := o.settlement(whole)
	if err != nil {
		return nil, err
	}
	before, e, err := scratchCopy(x)
	if err != nil {
		return nil, err
	}
	res := settle(x.Router().Now(), e)
	if res.Reason != risk.OK {
		return nil, moneyCall{o.x.Load()}.notSettled(ctx, whole.Day, res.Reason, res.Detail)
	}
	out.OrdersCanceled, out.CloseOutCount = uint64(res.OrdersCanceled), uint64(len(res.CloseOut))
	addEffects(out, before, e, o.money())
	return out, nil
}

// dueDay returns the last trading day that is over and that no calendar still trades, or without calendars today in UTC.
func dueDay(calendars phases.Calendars, now int64) (day uint32) {
	if len(calendars) == 0 {
		return (*calendar.Calendar)(nil).Date(now)
	}
	over, open := make(map[*calendar.Calendar]uint32), uint32(math.MaxUint32)
	for _, c := range calendars {
		if _, asked := over[c]; !asked {
			_, over[c] = c.Days(now)
			open = min(open, c.DayAfter(over[c]))
		}
	}
	for _, d := range over {
		if d < open {
			day = max(day, d)
		}
	}
	return day
}

// propose returns a price for each instrument that needs one.
func (o *operations) propose(ctx context.Context, x Backend, r *pb.SettleRequest) (all []*pb.ProposedPrice, err error) {
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(averagesMax)
	storage := sync.OnceValues(func() (*client.Client, error) { return o.storage(ctx, x) })
	for _, v := range x.Router().Instruments() {
		if v.Expired {
			continue
		}
		t := &v.Terms
		within := func(price int64) string { return t.FormatPrice(min(max(price, t.LowerLimit), t.UpperLimit)) }
		p := &pb.ProposedPrice{
			Instrument: t.Name(), Final: t.ExpiresBy(r.Day), Source: pb.PriceSource_PRICE_SOURCE_PREVIOUS, Price: within(t.LowerLimit + (t.UpperLimit-t.LowerLimit)/2),
		}
		if all = append(all, p); v.Settled {
			p.Price, p.Previous = within(v.Settlement), t.FormatPrice(v.Settlement)
		}
		if price, bySymbol := r.Prices[t.Symbol.String()]; bySymbol && r.Prices[p.Instrument] == "" {
			delete(r.Prices, t.Symbol.String())
			r.Prices[p.Instrument] = price
		}
		if price, given := r.Prices[p.Instrument]; given {
			p.Price, p.Source = price, pb.PriceSource_PRICE_SOURCE_GIVEN
		} else if v.Volume > 0 {
			reads.Go(func() error {
				var average int64
				c, err := storage()
				if err == nil {
					_, err = trimmed(ctx, c, t.Symbol)
				}
				if err == nil {
					average, p.Lots, err = closing.Average(ctx, c, t.Symbol, v.Seq)
				}
				if err != nil {
					return status.Errorf(codes.FailedPrecondition, "the trades of %s cannot be read: %v; give its price", t.Name(), err)
				}
				if p.Lots > 0 {
					p.Price, p.Source = within(average), pb.PriceSource_PRICE_SOURCE_AVERAGE
				}
				return nil
			})
		}
	}
	return all, reads.Wait()
}

// scratchCopy returns a snapshot, and an exchange in that state whose records go nowhere.
func scratchCopy(x Backend) (*core.Snapshot, *core.Exchange, error) {
	newDay := core.NewDay(nil)
	x.Router().Query(func(_ int64, e *core.Exchange) { newDay = e.NewDay() })
	s, _ := x.Router().Snapshot()
	if s == nil {
		return nil, nil, statusOf(risk.Unavailable, "")
	}
	s.Answers, s.Cash, s.OlderAnswers, s.OlderCash = nil, nil, answers.Older{}, answers.Older{}
	p, err := core.Restore(s)
	if err != nil {
		return nil, nil, status.Errorf(codes.Internal, "the state cannot be copied: %v", err)
	}
	e, err := p.Finish(gateway.New(gateway.NewMemory(0, s.GlobalSeq), gateway.Options{Policy: gateway.Drop}))
	if err != nil {
		return nil, nil, status.Errorf(codes.Internal, "the state cannot be copied: %v", err)
	}
	e.Follow(tradingDays{of: x.Config().Instruments.Calendars})
	e.OnNewDay(newDay)
	return s, e, nil
}

// tradingDays is the calendar.Source of an exchange that only settles.
type tradingDays struct {
	calendar.None
	of phases.Calendars
}

func (d tradingDays) DayAfter(instrument record.Symbol, day uint32) uint32 {
	return d.of[instrument].DayAfter(day)
}

// addEffects compares the accounts before and after a settlement.
func addEffects(out *pb.SettlementPreview, before *core.Snapshot, after *core.Exchange, money *order.Set) {
	var gains, losses int64
	for _, a := range before.Accounts {
		now, _ := after.Account(a.ID)
		gains += min(max(now.Balance-a.Balance, 0), math.MaxInt64-gains)
		losses += min(max(a.Balance-now.Balance, 0), math.MaxInt64-losses)
	}
	out.Gains, out.Losses = money.FormatMoney(gains), money.FormatMoney(losses)
	under, _, _ := after.CloseOuts(0, previewCloseOutsMax)
	for _, c := range under {
		out.CloseOuts = append(out.CloseOuts, &pb.CloseOut{Account: c.ID, Available: c.Free, AvailableDecimal: money.FormatMoney(c.Free)})
	}
}
