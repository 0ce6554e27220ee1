package fapi

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/gateways/fapi/params"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// There is no index and no funding. The index price is the mark price, and the rates are 0.

// nextFunding returns when clients would expect the next funding, in Unix milliseconds. Some wait for that time, so
// it must lie ahead.
func nextFunding(now time.Time) int64 {
	const every = 8 * time.Hour
	return now.Truncate(every).Add(every).UnixMilli()
}

func (s *Server) premiumIndex(r *request) (any, error) {
	return s.each(r, func(in *instrument) object {
		mark, now := prices.Mark(in), time.Now()
		return object{
			"symbol": in.Name, "markPrice": mark, "indexPrice": mark, "estimatedSettlePrice": mark,
			"lastFundingRate": "0", "interestRate": "0", "nextFundingTime": nextFunding(now), "time": now.UnixMilli(),
		}
	})
}

func (s *Server) fundingRate(r *request) (any, error) {
	_, err := s.optionalSymbol(r)
	return []object{}, err
}

func markEvent(in *instrument) object {
	mark, now := prices.Mark(in), time.Now()
	return object{"e": "markPriceUpdate", "E": now.UnixMilli(), "s": in.Name, "p": mark, "i": mark, "P": mark, "r": "0", "T": nextFunding(now)}
}

// marks returns the source of an instrument's mark prices, or of all instruments' if name is empty.
func (s *Server) marks(name string) source {
	return func(ctx context.Context, t *topic) error {
		for more := true; more; more = sleep.For(ctx, tickerEvery) {
			message, err := s.each(&request{Context: ctx, Values: params.Values{"symbol": name}}, markEvent)
			if err == nil {
				t.publish(message)
			} else if status.Code(err) != codes.Unavailable { // a standby may be taking over
				return err
			}
		}
		return ctx.Err()
	}
}
