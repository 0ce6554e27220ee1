package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server/costs"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

type marketData struct {
	pb.UnimplementedMarketDataServer
	*Server
}

const (
	depthDefault = 10
	depthMax     = 1000
)

var errDropped = errors.New("the outbox was full and the records were dropped")

func (m *marketData) Instruments(_ context.Context, r *pb.InstrumentsRequest) (*pb.InstrumentsResponse, error) {
	limit, err := pageOf(cmp.Or(r.Limit, pageMax))
	if err != nil {
		return nil, invalid("limit", "%d; use up to %d", r.Limit, pageMax)
	}
	q := core.InstrumentQuery{Prefix: r.Prefix, ChangedSince: r.ChangedSince, Limit: limit}
	if r.AfterInstrument != "" {
		if q.After, err = m.symbolOf(r.AfterInstrument); err != nil {
			return nil, invalid("after_instrument", "%v", err)
		}
	}
	return answerQuery(m.Server, r.Current, func() (*pb.InstrumentsResponse, error) { return m.instruments(q) })
}

// pageBytesMax keeps a list of instruments below the 4 MiB that a gRPC client takes by default.
const pageBytesMax = 3 << 20

func (m *marketData) instruments(q core.InstrumentQuery) (*pb.InstrumentsResponse, error) {
	page, found := core.InstrumentPage{}, false
	if !m.x.Router().Scan(func(_ int64, e *core.Exchange) { page, found = e.SelectInstruments(q) }) {
		return nil, statusOf(risk.Unavailable, "")
	}
	if !found {
		return nil, newStatus(codes.Aborted, risk.UnknownInstrument.String(), fmt.Sprintf("after_instrument: %s is not listed: begin again without it", m.nameOf(q.After)))
	}
	set := m.money()
	out := &pb.InstrumentsResponse{Currency: set.Currency, More: page.More, Listed: uint32(page.Listed), Version: page.Version}
	size := 0
	for i := range page.Views {
		in := instrumentOf(&page.Views[i], set)
		if size += proto.Size(in) + 3; size > pageBytesMax { // with its tag and length
			out.More = true
			break
		}
		out.Instruments = append(out.Instruments, in)
	}
	return out, nil
}

func instrumentOf(v *core.InstrumentView, set *order.Set) *pb.Instrument {
	in := &pb.Instrument{
		Name: v.Terms.Name(), Tick: v.Terms.FormatPrice(1), TickValue: v.Terms.TickValue, TickValueDecimal: set.FormatMoney(v.Terms.TickValue),
		UpperLimit: v.Terms.UpperLimit, LowerLimit: v.Terms.LowerLimit, MaxOrderVolume: v.Terms.MaxOrderVolume,
		Halted: v.Halted, LastSeq: v.Seq, LastTradingDay: v.Terms.LastDay, Expired: v.Expired,
		UpperLimitPrice: v.Terms.FormatPrice(v.Terms.UpperLimit), LowerLimitPrice: v.Terms.FormatPrice(v.Terms.LowerLimit),
		Volume: v.Volume, OpenInterest: v.OpenInterest, Phase: phase(v.Phase.Now), Costs: costs.Of(&v.Terms, set),
	}
	if p := &v.Terms.Pair; p.Paired() {
		in.Base, in.Quote, in.Lot = p.Base.Name.String(), cmp.Or(p.Quote.Name.String(), set.Currency), p.Base.Format(p.BaseLot)
	}
	if v.Phase.Ends != 0 {
		in.NextPhase, in.PhaseEnds = phase(v.Phase.Next), v.Phase.Ends
	}
	if money, fits := order.MulDiv(max(v.Turnover, -v.Turnover), v.Terms.TickValue, 1, order.Down); fits && v.Turnover < 0 {
		in.Turnover = set.FormatMoney(-money)
	} else if fits {
		in.Turnover = set.FormatMoney(money)
	}
	if v.Traded {
		in.LastPrice = v.Terms.FormatPrice(v.Last)
	}
	if v.Expired {
		in.SettlementPrice = v.Final.String()
	} else if v.Settled {
		in.SettlementPrice = v.Terms.FormatPrice(v.Settlement)
	}
	return in
}

// bookOf returns the requested instrument and depth, and the tick if prices are wanted as decimals.
func (m *marketData) bookOf(r *pb.BookRequest) (sym record.Symbol, depth int, tick *order.Instrument, err error) {
	sym, tick, bad := m.termsOf(r.Instrument)
	if bad != nil {
		return sym, 0, nil, statusOf(bad.why, bad.message)
	}
	if r.NumbersOnly {
		tick = nil
	}
	depth = int(r.Depth)
	if depth == 0 {
		depth = depthDefault
	}
	if depth > depthMax {
		return sym, 0, nil, invalid("depth", "%d; use up to %d, or 0 for %d", r.Depth, depthMax, depthDefault)
	}
	return sym, depth, tick, nil
}

func (m *marketData) Book(_ context.Context, r *pb.BookRequest) (*pb.BookSnapshot, error) {
	return answerQuery(m.Server, false, func() (*pb.BookSnapshot, error) { return m.book(r) })
}

func (m *marketData) book(r *pb.BookRequest) (*pb.BookSnapshot, error) {
	sym, depth, tick, err := m.bookOf(r)
	if err != nil {
		return nil, err
	}
	view, err := m.view(sym, depth)
	if err != nil {
		return nil, err
	}
	return m.named(&view, tick), nil
}

func (m *marketData) view(sym record.Symbol, depth int) (core.BookView, error) {
	r := m.x.Router() // once, because a takeover may replace it
	view, ok := r.Book(sym, depth)
	if !ok && !r.Running() {
		return view, statusOf(risk.Unavailable, "")
	} else if !ok {
		return view, statusOf(risk.UnknownInstrument, "")
	}
	return view, nil
}

// named is snapshot with the instrument's long name, if it has one.
func (m *marketData) named(v *core.BookView, tick *order.Instrument) *pb.BookSnapshot {
	book := snapshot(v, tick)
	if v.Instrument.Derived() {
		book.Instrument = m.nameOf(v.Instrument)
	}
	return book
}

// snapshot converts a book, without decimals if tick is nil.
func snapshot(v *core.BookView, tick *order.Instrument) *pb.BookSnapshot {
	book := &pb.BookSnapshot{Instrument: v.Instrument.String(), Seq: v.Seq, Bids: levels(v.Bids, tick), Asks: levels(v.Asks, tick)}
	if v.Auction == nil {
		return book
	}
	book.Auction = &pb.Auction{Volume: v.Auction.Volume, Surplus: v.Auction.Surplus}
	if v.Auction.Volume > 0 {
		book.Auction.Price, book.Auction.PriceDecimal = v.Auction.Price, decimalOf(tick, v.Auction.Price)
	}
	return book
}

// phase converts p. The protocol reserves 0 for unspecified.
func phase(p record.Phase) pb.Phase { return pb.Phase(p) + pb.Phase_PHASE_CONTINUOUS }

func levels(in []matching.Level, tick *order.Instrument) []*pb.Level {
	out := make([]*pb.Level, len(in))
	for i := range in {
		out[i] = &pb.Level{Price: in[i].Price, Volume: in[i].Volume, Orders: int32(in[i].Orders), PriceDecimal: decimalOf(tick, in[i].Price)}
	}
	return out
}

// subscribe adds a subscriber to the fanout, unless the caller has its share of SubscribersMax already.
func (s *Server) subscribe(who caller, topics gateway.Topics) (*gateway.Subscription, func(), error) {
	free := s.subscribers.Take(s.options.SubscribersMax, who.trader, who.participant)
	if free == nil {
		return nil, nil, newStatus(codes.ResourceExhausted, risk.Overloaded.String(), "too many Books and Executions streams; try again later")
	}
	sub := s.x.Fanout().Subscribe(topics, s.options.SubscriberEventsMax)
	return sub, func() {
		sub.Close()
		free()
	}, nil
}

// Books sends the book at once, and again after it has changed, but at most once per
// BookPause. So one update can stand for several changes.
func (m *marketData) Books(r *pb.BookRequest, stream grpc.ServerStreamingServer[pb.BookUpdate]) error {
	sym, depth, tick, err := m.bookOf(r)
	if err != nil {
		return err
	}
	sub, done, err := m.subscribe(callerOf(stream.Context()), gateway.MarketData)
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := m.streaming(stream.Context())
	defer cancel()
	w := bookWatch{sub: sub, sym: sym}
	for missed := uint64(0); ; {
		view, err := m.view(sym, depth)
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.BookUpdate{Book: m.named(&view, tick), Missed: missed}); err != nil {
			return err
		}
		if missed, err = w.next(ctx, &view, m.options.BookPause); err != nil {
			return streamEnd(stream.Context())
		}
	}
}

// bookWatch follows the changes of one book.
type bookWatch struct {
	sub      *gateway.Subscription
	sym      record.Symbol
	event    gateway.Event
	changes  uint64 // changes of the book since the last snapshot
	reported uint64 // lost events, of any book, that were already reported
}

// next waits for a change of the book that after does not show, and then for pauseMin. It returns how many
// further changes the next snapshot includes.
func (w *bookWatch) next(ctx context.Context, after *core.BookView, pauseMin time.Duration) (missed uint64, err error) {
	w.changes = 0
	for w.drain(after); w.changes == 0 && w.sub.Lost() == w.reported; w.drain(after) {
		if err := w.sub.Next(ctx, &w.event); err != nil {
			return 0, err
		}
		w.count(after)
	}
	if !sleep.For(ctx, pauseMin) {
		return 0, ctx.Err()
	}
	w.drain(after)
	lost := w.sub.Lost()
	missed = lost - w.reported + max(w.changes, 1) - 1
	w.reported = lost
	return missed, nil
}

func (w *bookWatch) drain(after *core.BookView) {
	for w.sub.TryNext(&w.event) {
		w.count(after)
	}
}

func (w *bookWatch) count(after *core.BookView) {
	// Change begins again if the instrument is listed again. Seq stands still while records are dropped.
	if e := &w.event; e.Kind == gateway.TopEvent && e.Top.Instrument == w.sym && (e.Top.Change > after.Change || e.Top.Seq > after.Seq) {
		w.changes++
	}
}

// streamEnd returns the status of a stream that its client or the server has ended.
func streamEnd(stream context.Context) error {
	if err := stream.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	return statusOf(risk.Unavailable, "")
}
