package fapi

import (
	"cmp"
	"slices"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

func (s *Server) exchangeInfo(r *request) (any, error) {
	all, err := s.listed.Known(r, listed.Fresh)
	if err != nil {
		return nil, err
	}
	symbols := []object{}
	for _, in := range all.Distinct {
		symbols = append(symbols, prices.Terms(in))
	}
	return object{
		"timezone": "UTC", "futuresType": "U_MARGINED", "serverTime": time.Now().UnixMilli(), "rateLimits": []object{}, "exchangeFilters": []object{},
		"assets": []object{{"asset": all.Currency, "marginAvailable": true, "autoAssetExchange": "0"}}, "symbols": symbols,
	}, nil
}

// noMarkets is the exchangeInfo of the spot and coin-margined markets.
func (s *Server) noMarkets(*request) (any, error) {
	return object{"timezone": "UTC", "serverTime": time.Now().UnixMilli(), "rateLimits": []object{}, "exchangeFilters": []object{}, "symbols": []object{}}, nil
}

const depthMax = 1000

func (s *Server) depth(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	limit, err := r.Integer("limit", 1, depthMax, 500)
	if err != nil {
		return nil, err
	}
	b := s.topics.book(r, in.Name) // the client may apply the stream's deltas to this snapshot
	if b == nil {
		if b, err = s.market.Book(r, &pb.BookRequest{Instrument: in.Name, Depth: uint32(limit), NumbersOnly: true}); err != nil {
			return nil, err
		}
		b = cmp.Or(s.topics.book(r, in.Name), b) // a stream may have begun meanwhile, from an earlier state
	}
	now := time.Now().UnixMilli()
	return object{"lastUpdateId": b.Seq, "E": now, "T": now, "bids": prices.Levels(in, b.Bids, limit), "asks": prices.Levels(in, b.Asks, limit)}, nil
}

// each answers for one instrument, or for all if none is named.
func (s *Server) each(r *request, write func(*instrument) object) (any, error) {
	if r.Values["symbol"] != "" {
		in, err := s.now(r, r.Values["symbol"])
		if err != nil {
			return nil, err
		}
		return write(in), nil
	}
	all, err := s.listed.Known(r, listed.Fresh)
	if err != nil {
		return nil, err
	}
	out := make([]object, 0, len(all.Distinct))
	for _, in := range byName(all.Distinct) {
		out = append(out, write(in))
	}
	return out, nil
}

func byName(all []*instrument) []*instrument {
	return slices.SortedFunc(slices.Values(all), func(a, b *instrument) int { return cmp.Compare(a.Name, b.Name) })
}

func (s *Server) price(r *request) (any, error) {
	return s.each(r, func(in *instrument) object {
		return object{"symbol": in.Name, "price": cmp.Or(in.LastPrice, "0"), "time": time.Now().UnixMilli()}
	})
}

func (s *Server) bookTicker(r *request) (any, error) {
	var failed error
	out, err := s.each(r, func(in *instrument) object {
		out := object{"symbol": in.Name, "time": time.Now().UnixMilli()}
		if failed != nil {
			return out
		}
		b, err := s.market.Book(r, &pb.BookRequest{Instrument: in.Name, Depth: 1, NumbersOnly: true})
		if err != nil {
			failed = err
			return out
		}
		out["lastUpdateId"] = b.Seq
		prices.Best(in, out, b, "bidPrice", "bidQty", "askPrice", "askQty")
		return out
	})
	if err == nil {
		err = failed
	}
	return out, err
}

func (s *Server) openInterest(r *request) (any, error) {
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	return object{"symbol": in.Name, "openInterest": decimalInt(in.OpenInterest), "time": time.Now().UnixMilli()}, nil
}
