// Package listing reconciles an exchange's instruments with an instrument file.
package listing

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// ErrTerms means that an instrument's tick size or tick value has changed since its listing.
var ErrTerms = succession.ErrTerms

// List is where instruments are listed. Its methods are those of core.Exchange, without the time.
type List interface {
	Instruments() []core.InstrumentView
	ListInstrument(terms order.Instrument) (core.Receipt, error)
	Delist(instrument record.Symbol) (core.Receipt, error)
	Day() uint32
}

// Opening is the List of an exchange that does not accept requests yet.
type Opening struct {
	*core.Exchange
	Clock func() int64
}

// ListInstrument is Exchange.ListInstrument.
func (l Opening) ListInstrument(terms order.Instrument) (core.Receipt, error) {
	return l.Exchange.ListInstrument(l.Clock(), terms)
}

// Delist is Exchange.Delist.
func (l Opening) Delist(instrument record.Symbol) (core.Receipt, error) {
	return l.Exchange.Delist(l.Clock(), instrument)
}

// Changes is the difference between the listed instruments and the wanted ones.
type Changes struct {
	List   []order.Instrument // new, or with other terms
	Delist []record.Symbol
	Opens  bool // some instruments are new, and so are their streams

	listed map[record.Symbol]*order.Instrument // the terms that List changes
}

// Difference compares a list with the wanted instruments, ignoring expired ones. If only is
// set, all others are delisted. A changed tick is an error, and so is a second name for a listed symbol.
func Difference(l List, wanted []order.Instrument, only bool) (c Changes, err error) {
	views := l.Instruments()
	c.listed = make(map[record.Symbol]*order.Instrument)
	listed := make(map[record.Symbol]*core.InstrumentView, len(views))
	for i := range views {
		listed[views[i].Terms.Symbol] = &views[i]
	}
	for _, want := range wanted {
		have, known := listed[want.Symbol]
		delete(listed, want.Symbol)
		if trades := known && !have.Expired; want.ExpiresBy(l.Day()) && !trades {
			continue
		}
		if known {
			if err := want.CheckName(have.Terms.LongName); err != nil {
				return c, err
			}
		}
		if known && !have.Expired { // an expired instrument's name is free after the next settlement
			if want, err = reconcile(have, want); err != nil {
				return c, err
			}
		}
		if !known || want != have.Terms {
			c.List, c.Opens = append(c.List, want), c.Opens || !known
		}
		if known && !have.Expired && want != have.Terms {
			c.listed[want.Symbol] = &have.Terms
		}
	}
	for i := len(views) - 1; only && len(listed) > 0 && i >= 0; i-- { // last first, which renumbers the fewest markets
		if have := listed[views[i].Terms.Symbol]; have != nil && !have.Expired {
			c.Delist = append(c.Delist, have.Terms.Symbol)
		}
	}
	return c, nil
}

// reconcile returns the new terms of a listed instrument. Its tick never changes, and its
// limits come from the last settlement, if any.
func reconcile(have *core.InstrumentView, want order.Instrument) (order.Instrument, error) {
	t := &have.Terms
	if t.TickSize != want.TickSize || t.Decimals != want.Decimals || t.TickValue != want.TickValue {
		return want, fmt.Errorf("instrument %s: %w: tick %s worth %d minor units, not %s worth %d; list the changed contract under another name",
			want.Name(), ErrTerms, t.FormatPrice(1), t.TickValue, want.FormatPrice(1), want.TickValue)
	}
	if !have.Settled {
		return want, nil
	}
	widths := func(t *order.Instrument) any {
		return [...]any{t.PriceLimit, t.Options & (record.LimitInTicks | record.BelowZero), t.Rounding, t.LastDay, t.LastLimit}
	}
	if want.LowerLimit, want.UpperLimit = t.LowerLimit, t.UpperLimit; widths(t) != widths(&want) {
		want.LowerLimit, want.UpperLimit = want.LimitsOn(have.TradingDay, have.Settlement)
	}
	return want, nil
}

// CheckCurrency returns an error if the currency of set differs from has, the currency of the existing accounts.
func CheckCurrency(has order.Asset, set *order.Set) error {
	wants := set.Money()
	if has == (order.Asset{}) || has == wants {
		return nil
	}
	return fmt.Errorf("currency, minor_unit: %s with %d decimals in place of %s with %d: this would revalue all balances; keep both, or start a new cluster",
		wants.Name, wants.Decimals, has.Name, has.Decimals)
}

// Apply makes the changes, and returns their number. An instrument whose state does not allow its whole change gets the
// parts that it allows, and postponed says why. Any other failure stops Apply and is returned in err.
func (c *Changes) Apply(l List) (done int, postponed []error, err error) {
	note := func(err error) error {
		var refused *risk.Error
		switch {
		case err == nil:
			done++
		case errors.As(err, &refused) && (refused.Reason == risk.BadTerms || refused.Reason == risk.Expired):
			postponed = append(postponed, err)
		default:
			return err
		}
		return nil
	}
	for _, terms := range c.List {
		_, refusal := l.ListInstrument(terms)
		if err := note(refusal); err != nil {
			return done, postponed, fmt.Errorf("list instrument %s: %w", terms.Name(), err)
		}
		if have := c.listed[terms.Symbol]; refusal != nil && have != nil && listParts(l, *have, terms) {
			done++
		}
	}
	for _, sym := range c.Delist {
		_, err := l.Delist(sym)
		if err := note(err); err != nil {
			return done, postponed, fmt.Errorf("delist instrument %s: %w", sym, err)
		}
	}
	return done, postponed, nil
}
