package fix

import (
	"fmt"
	"math/big"

	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/terms"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// listedMax bounds the instruments in one SecurityList. A longer list comes in several messages.
const listedMax = 100

func (r *request) securityList() error {
	id := r.Get(tags.SecurityReqID)
	if id == "" {
		return faults.Missing(tags.SecurityReqID, "SecurityReqID")
	}
	if sub := r.Get(tags.SubscriptionRequest); sub != "" && sub != "0" {
		return faults.Wrong(tags.SubscriptionRequest, "SubscriptionRequestType", sub, "0 (once)")
	}
	known, err := r.trader.server.listed.Known(r, listed.UnknownAgeMax)
	if err != nil {
		return err
	}
	all := known.All
	switch which := r.Get(tags.SecurityListRequest); which {
	case "4":
	case "0":
		in, err := r.instrument()
		if err != nil {
			return err
		}
		all = []*instrument{in}
	default:
		return faults.Wrong(tags.SecurityListRequest, "SecurityListRequestType", which, "0 (one Symbol) or 4 (all)")
	}
	for total := len(all); ; {
		part := all[:min(len(all), listedMax)]
		all = all[len(part):]
		b := r.listHead("0")
		b.Int(tags.TotNoRelatedSym, int64(total))
		b.Add(tags.LastFragment, map[bool]string{true: "Y", false: "N"}[len(all) == 0])
		b.Int(tags.NoRelatedSym, int64(len(part)))
		for _, in := range part {
			list(&b, in)
		}
		r.send("y", b)
		if len(all) == 0 {
			return nil
		}
	}
}

// listHead returns the first fields of a SecurityList.
func (r *request) listHead(result string) wire.Body {
	var b wire.Body
	b.Add(tags.SecurityReqID, r.Get(tags.SecurityReqID))
	b.Add(tags.SecurityResponseID, r.trader.server.answerID())
	b.Add(tags.SecurityResult, result)
	return b
}

// list adds an instrument to a SecurityList. FIX 4.4 has no fields for tick size or limits, so they go in Text.
func list(b *wire.Body, in *instrument) {
	b.Add(tags.Symbol, in.Name)
	if in.LastTradingDay != 0 {
		b.Int(tags.MaturityDate, int64(in.LastTradingDay))
	}
	value, ok := new(big.Rat).SetString(in.TickValueDecimal)
	if tick, is := new(big.Rat).SetString(in.Tick); ok && is && tick.Sign() > 0 {
		value.Quo(value, tick)
		digits, _ := value.FloatPrec()
		b.Add(tags.ContractMultiplier, value.FloatString(min(digits, 12)))
	}
	b.Add(tags.Currency, in.Currency)
	b.Add(tags.TradingSessionID, "1") // the day
	b.Add(tags.TradingSessionSubID, terms.Phase(in.Phase))
	b.Add(tags.Text, fmt.Sprintf("tick %s, prices from %s to %s, up to %d lots", in.Tick, in.LowerLimitPrice, in.UpperLimitPrice, in.MaxOrderVolume))
}

// refuseList rejects a SecurityListRequest. A SecurityList has no field for an error text.
func (r *request) refuseList(f *faults.Fault) {
	if r.incomplete(tags.SecurityReqID) || f.Reason != "unknown-instrument" {
		r.refuseBusiness(f)
		return
	}
	r.send("y", r.listHead("2"))
}
