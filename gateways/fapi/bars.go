package fapi

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// barsMax bounds the bars in an answer.
const barsMax = 1500

// contractTypes are what clients may add to a pair.
var contractTypes = []string{"PERPETUAL", "CURRENT_QUARTER", "NEXT_QUARTER"}

// byPair adapts a handler to a call that names a pair instead of a symbol.
func byPair(answer func(*Server, *request) (any, error)) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (_ any, err error) {
		if r.Values["symbol"], err = r.Text("pair"); err != nil {
			return nil, err
		}
		in, err := s.instrument(r, r.Values["symbol"])
		if err != nil {
			return nil, err
		}
		if err := checkContractType(in, r.Values["contractType"]); err != nil {
			return nil, err
		}
		return answer(s, r)
	}
}

// checkContractType refuses a type other than that of a pair's one contract. asked may be empty.
func checkContractType(in *instrument, asked string) error {
	if has := prices.ContractType(in); asked != "" && !strings.EqualFold(asked, has) {
		return errcode.Fail(errcode.Invalid, "contractType: %.30q: the pair %s has only a %s contract", asked, in.Name, has)
	}
	return nil
}

func (s *Server) klines(r *request) (any, error) {
	length, err := span.Interval(r.Values["interval"])
	if err != nil {
		return nil, err
	}
	q := tape.Periods{Length: int64(length), Newest: r.Values["startTime"] == ""} // clients find the first bar with a startTime of 0
	if q.From, q.To, err = span.Times(r.Values); err != nil {
		return nil, err
	}
	if q.Limit, err = r.Integer("limit", 1, barsMax, 500); err != nil {
		return nil, err
	}
	in, found, err := s.series(r, r.Values["symbol"], q, time.Now())
	if err != nil {
		return nil, err
	}
	wantsLatest := q.Newest && r.Values["endTime"] == "" // as many as there are, up to the limit
	if found.KeptFrom != 0 && !wantsLatest {
		return nil, tooOld(found.KeptFrom)
	}
	out := [][]any{}
	for _, b := range found.Bars {
		price := in.Ticks.FormatPrice
		out = append(out, []any{
			b.Time / 1e6, price(b.Open), price(b.High), price(b.Low), price(b.Close), decimalInt(b.Volume), (b.Time+int64(length))/1e6 - 1, in.Worth(in.Tick, b.Cost), b.Trades,
			decimalInt(b.BuyVolume), in.Worth(in.Tick, b.BuyCost), "0",
		})
	}
	return out, nil
}

// series returns an instrument's bars up to a time that has passed.
func (s *Server) series(ctx context.Context, name string, q tape.Periods, until time.Time) (*instrument, tape.Series, error) {
	in, err := s.now(ctx, name)
	if err != nil {
		return nil, tape.Series{}, err
	}
	if s.options.Storage == nil {
		return nil, tape.Series{}, errNoStorage
	}
	q.Until, q.Expired = until.UnixNano(), in.Expired
	if price, err := in.Ticks.ParsePrice(in.LastPrice); err == nil {
		q.Price = &price
	}
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	found, err := s.digests().Series(ctx, in.Instrument, q)
	if err != nil {
		err = notRead(err)
	}
	return in, found, err
}

// barSource returns the source of a stream of bars. contractType is empty unless the stream is that of a pair.
func (s *Server) barSource(in *instrument, interval, contractType string) (source, error) {
	length, err := span.Interval(interval)
	if err != nil {
		return nil, err
	}
	if err := checkContractType(in, contractType); err != nil {
		return nil, err
	}
	return func(ctx context.Context, t *topic) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.feed().Era(), cancel)()
		s.followBars(ctx, in, length, func(b *tape.Bar, closed bool) {
			t.publish(barEvent(in, interval, contractType, length, b, closed))
		})
		return ctx.Err()
	}, s.needsTapes()
}

// cutContractType splits a name like btcusdt_perpetual. contractType is empty if it has none.
func cutContractType(name string) (pair, contractType string) {
	for _, kind := range contractTypes {
		if pair, found := strings.CutSuffix(strings.ToLower(name), "_"+strings.ToLower(kind)); found {
			return pair, kind
		}
	}
	return name, ""
}

func barEvent(in *instrument, interval, contractType string, length time.Duration, b *tape.Bar, closed bool) object {
	price := in.Ticks.FormatPrice
	k := object{
		"t": b.Time / 1e6, "T": (b.Time+int64(length))/1e6 - 1, "i": interval, "o": price(b.Open), "h": price(b.High), "l": price(b.Low), "c": price(b.Close),
		"v": decimalInt(b.Volume), "q": in.Worth(in.Tick, b.Cost), "n": b.Trades, "x": closed,
		"f": b.FirstID, "L": b.LastID, "V": decimalInt(b.BuyVolume), "Q": in.Worth(in.Tick, b.BuyCost), "B": "0",
	}
	if contractType != "" {
		return object{"e": "continuous_kline", "E": time.Now().UnixMilli(), "ps": in.Name, "ct": contractType, "k": k}
	}
	k["s"] = in.Name
	return object{"e": "kline", "E": time.Now().UnixMilli(), "s": in.Name, "k": k}
}

const (
	// barPause is the minimum time between two messages of a bar.
	barPause = 250 * time.Millisecond
	// clockSkewMax is how far the exchange's clock may be behind the gateway's.
	clockSkewMax = time.Second
)

// followBars publishes the current bar as it changes, and a last time when its time is over.
func (s *Server) followBars(ctx context.Context, in *instrument, length time.Duration, publish func(b *tape.Bar, closed bool)) {
	q := tape.Periods{Length: int64(length), To: math.MaxInt64, Limit: barsMax}
	q.From = time.Now().Add(-clockSkewMax).UnixNano() / q.Length * q.Length // earlier bars are closed
	var open tape.Bar                                                       // as it was published last
	for more := true; more; more = sleep.For(ctx, barPause) {
		_, found, err := s.series(ctx, in.Name, q, time.Now().Add(-clockSkewMax))
		if err != nil { // the bars of this time follow later
			continue
		}
		bars := found.Bars
		if len(bars) == 0 && open.Trades > 0 && found.KeptFrom == 0 { // the instrument's only trades were busted
			bars = []tape.Bar{tape.Flat(open.Time, open.Open)}
		}
		for i, b := range bars {
			if i < len(bars)-1 {
				publish(&b, true)
				q.From = b.Time + q.Length
			} else if b != open {
				publish(&b, false)
				open = b
			}
		}
	}
}
