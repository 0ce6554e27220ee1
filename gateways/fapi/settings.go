package fapi

import (
	"cmp"
	"encoding/json"
	"math/big"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
)

// leverageBracket returns one bracket for all position sizes, based on the larger of the long and short margins.
func (s *Server) leverageBracket(r *request) (any, error) {
	return s.each(r, func(in *instrument) object {
		brackets := []object{}
		if margin := prices.MarginRate(in); margin.Sign() > 0 {
			brackets = append(brackets, object{"bracket": 1, "initialLeverage": leverage(in), "notionalFloor": 0, "notionalCap": int64(notionalMax), "maintMarginRatio": json.Number(decimal.Write(margin)), "cum": 0})
		}
		return object{"symbol": in.Name, "brackets": brackets}
	})
}

// leverage returns an instrument's leverage, rounded down, and at least 1.
func leverage(in *instrument) int {
	margin := prices.MarginRate(in)
	if margin.Sign() <= 0 {
		return 1
	}
	times, _ := margin.Inv(margin).Float64()
	return max(1, int(times))
}

const (
	// notionalMax exceeds any position's notional value. Brackets must have a cap.
	notionalMax = 1 << 60
	// noNotionalMax stands for no limit where clients read it as money, which some count in billionths, in 63 bits.
	noNotionalMax = "9000000000"
)

func (s *Server) symbolConfig(r *request) (any, error) {
	out, err := s.each(r, func(in *instrument) object {
		return object{"symbol": in.Name, "marginType": "CROSSED", "isAutoAddMargin": false, "leverage": leverage(in), "maxNotionalValue": noNotionalMax}
	})
	if one, is := out.(object); is {
		return []object{one}, err
	}
	return out, err
}

// feeRate returns a fee as a fraction of the turnover. If f is nil, it is the fee for opening.
func feeRate(in *instrument, f *pb.Fee) *big.Rat {
	f = cmp.Or(f, in.Costs.GetOpen())
	return new(big.Rat).Add(decimal.Read(f.GetShare()), prices.PerNotional(in, decimal.Read(f.GetLot())))
}

// commissionRate returns fees as fractions of the turnover. Fees per lot are converted at the last price.
func (s *Server) commissionRate(r *request) (any, error) {
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	rate := func(f *pb.Fee) string { return decimal.Write(feeRate(in, f)) }
	return object{"symbol": in.Name, "makerCommissionRate": rate(in.Costs.GetMaker()), "takerCommissionRate": rate(in.Costs.GetTaker())}, nil
}

func (s *Server) positionMode(*request) (any, error) { return object{"dualSidePosition": false}, nil }

func (s *Server) setPositionMode(r *request) (any, error) {
	if dual, err := r.Bool("dualSidePosition"); err != nil {
		return nil, err
	} else if dual {
		return nil, errcode.Fail(errcode.NotSupported, "dualSidePosition: positions are reported net; orders may still set positionSide LONG or SHORT")
	}
	return nil, errcode.Fail(errcode.PositionMode, "No need to change position side.")
}

func (s *Server) setMarginType(r *request) (any, error) {
	if _, err := s.optionalSymbol(r); err != nil {
		return nil, err
	}
	if r.Values["marginType"] != "CROSSED" {
		return nil, errcode.Fail(errcode.NotSupported, "marginType: an account's money covers all its positions: only CROSSED is possible")
	}
	return object{"code": 200, "msg": "success"}, nil // bots set it before each trade, and some stop at errcode.MarginType
}

// setLeverage changes nothing, and returns the instrument's leverage. It refuses a higher one, with which a bot would
// count on less margin than it must pay.
func (s *Server) setLeverage(r *request) (any, error) {
	in, err := s.now(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	text, err := r.Text("leverage")
	if err != nil {
		return nil, err
	}
	if asked, err := r.Lots("leverage"); err != nil || asked > int64(leverage(in)) {
		return nil, errcode.Fail(errcode.Leverage, "Leverage %.20s is not valid: the terms of %s fix it at %d", text, in.Name, leverage(in))
	}
	return object{"symbol": in.Name, "leverage": leverage(in), "maxNotionalValue": noNotionalMax}, nil
}

func (s *Server) assetsMode(*request) (any, error) { return object{"multiAssetsMargin": false}, nil }

func (s *Server) setAssetsMode(r *request) (any, error) {
	if several, err := r.Bool("multiAssetsMargin"); err != nil {
		return nil, err
	} else if several {
		return nil, errcode.Fail(errcode.NotSupported, "multiAssetsMargin: only the exchange's currency is margin")
	}
	return object{"code": 200, "msg": "success"}, nil
}
