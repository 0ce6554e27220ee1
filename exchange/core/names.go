package core

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Name returns the name of an instrument that is listed or was. For any other, it returns the symbol's text.
func (e *Exchange) Name(instrument record.Symbol) string {
	if long := e.longName(instrument); long != "" {
		return long
	}
	return instrument.String()
}

func (e *Exchange) longName(instrument record.Symbol) string {
	if m := e.bySymbol.Get(&instrument); m != nil {
		return m.Terms.LongName
	}
	return e.former[instrument].LongName
}

// checkName returns a *risk.Error if terms cannot be listed under their long name. A symbol keeps its first name for ever.
func (e *Exchange) checkName(terms *order.Instrument) error {
	taken := e.longName(terms.Symbol)
	var err error
	switch {
	case !terms.Symbol.Derived():
	case terms.LongName == "":
		err = fmt.Errorf("instrument %s: the symbol is derived from a long name: give that name", terms.Symbol)
	default:
		err = terms.CheckName(taken)
	}
	if err != nil {
		return &risk.Error{Reason: risk.BadTerms, Detail: err.Error()}
	}
	return nil
}

// nameStartsWith reports whether the name of a market has a prefix.
func nameStartsWith(m *market.Market, prefix string) bool {
	if m.Terms.LongName != "" {
		return strings.HasPrefix(m.Terms.LongName, prefix)
	}
	return len(prefix) <= record.SymbolSize && string(m.Terms.Symbol[:len(prefix)]) == prefix
}

// applyName takes a piece of a market's long name. The name is whole once it yields the symbol.
func (p *Replayer) applyName(m *market.Market, piece string) error {
	p.spelled += piece
	var named order.Instrument
	if named.SetName(p.spelled) != nil || named.Symbol != m.Terms.Symbol {
		return nil
	}
	if err := named.CheckName(m.Terms.LongName); err != nil {
		return err
	}
	m.Terms.LongName, p.spelled = named.LongName, ""
	return nil
}
