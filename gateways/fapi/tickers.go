package fapi

import (
	"cmp"
	"context"
	"math/big"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// tickerEvery is how often prices are polled.
const tickerEvery = time.Second

// tickerEvents maps ticker streams to their event names.
var tickerEvents = map[string]string{"ticker": "24hrTicker", "miniTicker": "24hrMiniTicker"}

const (
	// dayTapesMax bounds the tapes that the tickers of all instruments open. dayWaitMax bounds the wait for them.
	dayTapesMax = 64
	dayWaitMax  = 2 * time.Second
)

// day is the part of a ticker that comes from the tape.
type day struct {
	tape.Bar
	lastLots int64
}

// days returns the trading day of the most traded among some instruments, by name. It leaves out tapes that are late.
func (s *Server) days(ctx context.Context, of ...*instrument) map[string]day {
	of = slices.DeleteFunc(slices.Clone(of), func(in *instrument) bool { return in.Volume == 0 || s.options.Tapes == nil })
	slices.SortStableFunc(of, func(a, b *instrument) int { return cmp.Compare(b.Volume, a.Volume) })
	tapes := map[*instrument]*tape.Tape{}
	for _, in := range of[:min(len(of), dayTapesMax)] {
		if t, done := s.options.Tapes.Open(in.Name, in.LastSeq); t != nil {
			defer done()
			tapes[in] = t
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dayWaitMax)
	defer cancel()
	out := map[string]day{}
	for in, t := range tapes {
		if !t.Reach(ctx, in.LastSeq) {
			continue
		}
		if last, _ := t.After(0, 1); len(last) > 0 {
			out[in.Name] = day{t.Day(), last[0].Volume}
		}
	}
	return out
}

// statistics formats an instrument's trading day.
func statistics(in *instrument, d day) object {
	price, now := in.Ticks.FormatPrice, time.Now().UnixMilli()
	out := object{
		"symbol": in.Name, "volume": decimalInt(in.Volume), "quoteVolume": "0", "weightedAvgPrice": "0", "lastPrice": "0", "priceChange": "0", "priceChangePercent": "0",
		"openPrice": price(d.Open), "highPrice": price(d.High), "lowPrice": price(d.Low), "lastQty": decimalInt(d.lastLots),
		"openTime": cmp.Or(d.Time/1e6, now), "closeTime": now, "firstId": d.FirstID, "lastId": d.LastID, "count": d.Trades,
	}
	if last, err := in.Ticks.ParsePrice(in.LastPrice); err == nil && d.Open > 0 { // Day replaces it if there was a settlement
		out["priceChange"], out["priceChangePercent"] = price(last-d.Open), big.NewRat(100*(last-d.Open), d.Open).FloatString(3)
	}
	prices.Day(in, out, "lastPrice", "prevClosePrice", "priceChange", "priceChangePercent", "quoteVolume", "weightedAvgPrice")
	if in.Volume == 0 && in.LastPrice != "" { // the price has stood still all day
		out["openPrice"], out["highPrice"], out["lowPrice"] = in.LastPrice, in.LastPrice, in.LastPrice
	}
	return out
}

func (s *Server) ticker(r *request) (any, error) {
	if r.Values["symbol"] != "" {
		return s.each(r, func(in *instrument) object { return statistics(in, s.days(r, in)[in.Name]) })
	}
	all, err := s.listed.Known(r, listed.Fresh)
	if err != nil {
		return nil, err
	}
	days := s.days(r, all.All...)
	return s.each(r, func(in *instrument) object { return statistics(in, days[in.Name]) })
}

// tickerKeys has the names of the statistics in a stream.
var tickerKeys = map[string]string{
	"symbol": "s", "volume": "v", "quoteVolume": "q", "weightedAvgPrice": "w", "lastPrice": "c", "prevClosePrice": "x", "priceChange": "p", "priceChangePercent": "P",
	"openPrice": "o", "highPrice": "h", "lowPrice": "l", "lastQty": "Q", "openTime": "O", "closeTime": "C", "firstId": "F", "lastId": "L", "count": "n",
}

// tickerOf formats an instrument's daily statistics for a stream.
func tickerOf(in *instrument, d day, event string) object {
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
		var changed []object
		days := s.days(ctx, all.All...)
		for _, in := range all.All {
			if v, has := before[in.Name]; !has || v != figuresOf(in) {
				changed = append(changed, tickerOf(in, days[in.Name], event))
				before[in.Name] = figuresOf(in)
			}
		}
		if len(changed) > 0 {
			publish(changed)
		}
		if !sleep.For(ctx, tickerEvery) {
			return ctx.Err()
		}
	}
}

func (s *Server) followTicker(ctx context.Context, name, event string, publish func(any)) error {
	for before := (figures{volume: -1}); ; {
		in, err := s.now(ctx, name)
		if err != nil && status.Code(err) != codes.Unavailable {
			return err
		}
		if err == nil && figuresOf(in) != before {
			publish(tickerOf(in, s.days(ctx, in)[in.Name], event))
			before = figuresOf(in)
		}
		if !sleep.For(ctx, tickerEvery) {
			return ctx.Err()
		}
	}
}
