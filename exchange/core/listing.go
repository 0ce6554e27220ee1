package core

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
)

// maxMarkets bounds the instruments of one exchange.
const maxMarkets = 100_000

// checkListing reports why terms cannot be listed, or cannot replace the instrument's current terms. paused means that
// the caller will take all orders off the book first.
func (e *Exchange) checkListing(terms *order.Instrument, paused bool) error {
	if err := terms.Check(); err != nil {
		return err
	}
	m := e.bySymbol.Get(&terms.Symbol)
	switch {
	case m == nil && len(e.markets) == maxMarkets:
		return &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("%d instruments are listed already", maxMarkets)}
	case terms.ExpiresBy(e.day):
		return &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("instrument %s: its last trading day %d is settled; give it a later one", terms.Name(), terms.LastDay)}
	case m == nil && !e.former[terms.Symbol].Fits(terms):
		return &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf(
			"instrument %s: an earlier one of that name had another tick or other assets, in which its records are stored; list this one under another name", terms.Name())}
	case m == nil:
		if err := e.ledger.CheckPair(&terms.Pair); err != nil {
			return &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("instrument %s: %v", terms.Name(), err)}
		}
		return nil
	}
	if err := m.Accepts(terms, paused); err != nil {
		return err
	}
	return m.CheckWorth(e.ledger, terms)
}
