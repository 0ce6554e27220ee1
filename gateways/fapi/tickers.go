package fapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// tickerEvery is how often prices are polled.
const tickerEvery = time.Second

// tickerEvents maps ticker streams to their event names.
var tickerEvents = map[string]string{"ticker": "24hrTicker", "miniTicker": "24hrMiniTicker"}

// days returns the trading days of instruments, by name. After an error it has those that it could read in time.
func (s *Server) days(ctx context.Context, wait time.Duration, of ...*instrument) (map[string]tape.Day, error) {
	if s.options.Storage == nil {
		days := make(map[string]tape.Day, len(of))
		for _, in := range of {
			days[in.Name] = tape.Day{Whole: in.Volume == 0}
		}
		return days, nil
	}
	asked := make([]*pb.Instrument, len(of))
	for i, in := range of {
		asked[i] = in.Instrument
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return s.digests().Days(ctx, asked)
}

// statistics formats an instrument's trading day. It leaves out what needs trades that the day lacks.
func statistics(in *instrument, d tape.Day) object {
	price, last, now := in.Ticks.FormatPrice, cmp.Or(in.LastPrice, "0"), time.Now().UnixMilli()
	out := object{"symbol": in.Name, "volume": decimalInt(in.Volume), "lastPrice": last, "closeTime": now}
	prices.Turnover(in, out)
	if d.Whole || d.Trades > 0 {
		out["lastQty"], out["lastId"] = decimalInt(d.LastLots), d.LastID
	}
	if d.Whole {
		out["firstId"], out["count"] = d.FirstID, d.Trades
	}
	switch {
	case in.Volume == 0: // the price has stood still all day
		out["openPrice"], out["highPrice"], out["lowPrice"], out["openTime"] = last, last, last, now
	case d.Whole:
		out["openPrice"], out["highPrice"], out["lowPrice"], out["openTime"] = price(d.Open), price(d.High), price(d.Low), d.Time/1e6
	}
	switch {
	case in.SettlementPrice != "":
		out["prevClosePrice"] = in.SettlementPrice
		prices.Change(in, out, in.SettlementPrice)
	case in.Volume == 0:
		out["priceChange"], out["priceChangePercent"] = "0", "0"
	case d.Whole:
		prices.Change(in, out, price(d.Open))
	}
	return out
}

func (s *Server) ticker(r *request) (any, error) {
	if r.Values["symbol"] == "" {
		all, err := s.listed.Known(r, listed.Fresh)
		if err != nil {
			return nil, err
		}
		return s.tickersOf(r, byName(all.Distinct)...)
	}
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	one, err := s.tickersOf(r, in)
	if err != nil {
		return nil, err
	}
	return one[0], nil
}

func (s *Server) tickersOf(ctx context.Context, of ...*instrument) ([]object, error) {
	days, err := s.days(ctx, s.finalWait, of...)
	if err != nil {
		return nil, notRead(err)
	}
	out := make([]object, len(of))
	for i, in := range of {
		out[i] = statistics(in, days[in.Name])
	}
	return out, nil
}

// tickerKeys has the names of the statistics in a stream.
var tickerKeys = map[string]string{
	"symbol": "s", "volume": "v", "quoteVolume": "q", "weightedAvgPrice": "w", "lastPrice": "c", "prevClosePrice": "x", "priceChange": "p", "priceChangePercent": "P",
	"openPrice": "o", "highPrice": "h", "lowPrice": "l", "lastQty": "Q", "openTime": "O", "closeTime": "C", "firstId": "F", "lastId": "L", "count": "n",
}

// tickerOf formats an instrument's daily statistics for a stream.
func tickerOf(in *instrument, d tape.Day, event string) object {
	out := object{"e": event, "E": time.Now().UnixMilli()}
	for name, value := range statistics(in, d) {
		// Go's decoders would take these for the mini ticker's q, o, c and l.
		if key := tickerKeys[name]; event == tickerEvents["ticker"] || !strings.Contains("QOCL", key) {
			out[key] = value
		}
	}
	return out
}

// figures are what changes a ticker: a trade, or a settlement.
type figures struct {
	volume        int64
	last, settled string
}

func figuresOf(in *instrument) figures { return figures{in.Volume, in.LastPrice, in.SettlementPrice} }

// changedTickers returns the events of the instruments whose figures differ from before, and notes the new figures there. An
// instrument whose day is not read yet is left for the next call.
func (s *Server) changedTickers(ctx context.Context, event string, before map[string]figures, of ...*instrument) (changed []object) {
	of = slices.DeleteFunc(slices.Clone(of), func(in *instrument) bool {
		was, has := before[in.Name]
		return has && was == figuresOf(in)
	})
	days, _ := s.days(ctx, tickerEvery, of...)
	for _, in := range of {
		if d, isRead := days[in.Name]; isRead {
			changed, before[in.Name] = append(changed, tickerOf(in, d, event)), figuresOf(in)
		}
	}
	return changed
}

// tickers publishes the instruments whose figures have changed.
func (s *Server) tickers(ctx context.Context, event string, publish func(any)) error {
	before := map[string]figures{}
	for {
		all, err := s.listed.Known(ctx, listed.Fresh)
		if status.Code(err) == codes.Unavailable && sleep.For(ctx, tickerEvery) {
			continue // a standby may be taking over
		}
		if err != nil {
			return err
		}
		if changed := s.changedTickers(ctx, event, before, all.Distinct...); len(changed) > 0 {
			publish(changed)
		}
		if !sleep.For(ctx, tickerEvery) {
			return ctx.Err()
		}
	}
}

func (s *Server) followTicker(ctx context.Context, name, event string, publish func(any)) error {
	for before := map[string]figures{}; ; {
		in, err := s.now(ctx, name)
		if err != nil && status.Code(err) != codes.Unavailable {
			return err
		}
		if err == nil {
			for _, changed := range s.changedTickers(ctx, event, before, in) {
				publish(changed)
			}
		}
		if !sleep.For(ctx, tickerEvery) {
			return ctx.Err()
		}
	}
}
