package order

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// ErrTerms means that an instrument's terms are invalid.
var ErrTerms = errors.New("unusable terms")

// ErrOffTick means that a price lies between two ticks.
var ErrOffTick = errors.New("price is not a multiple of the tick")

// Stated holds the terms that are recorded in a record.TradingState.
type Stated struct {
	// LastDay is the last trading day, yyyymmdd, 0 for none. The settlement that ends it is
	// final: it closes all positions.
	LastDay   uint32
	LastLimit uint16          // PriceLimit on the last trading day; 0 for the same as on other days
	Rounding  record.Rounding // of daily limits that are a share of a price above zero
	// MarginGroup names a group of instruments in which an account pays margin only on the larger side: all long
	// positions or all short ones. Zero means none. Instruments that are paid in full always need their whole margin.
	MarginGroup record.Symbol
	// CostByLot selects FIFO costing: closed lots cost their opening price, oldest first, instead of the average.
	CostByLot bool
	Floating  record.Floating // which unrealised profits and losses count before a settlement
	Pair
}

// Instrument holds the terms of one instrument: the fields of a record.InstrumentListed, plus Stated. A plain cash
// instrument has a margin of 100 % (1,000,000 parts per million).
//
// Invariant (held by Check): LotWorth times MaxOrderVolume is at most MaxAmount, and
// rates are at most one. This bounds one order. Package account says what bounds all
// orders and positions of an account.
type Instrument struct {
	Symbol         record.Symbol
	TickValue      int64  // minor units that one lot gains when the price rises one tick
	TickSize       uint32 // one tick in units of 10^-Decimals of the quoted price
	Decimals       uint8  // at most 12
	Closing        record.Closing
	Options        record.Options
	PriceLimit     uint16 // width of the daily limits on each side of the previous settlement price, in basis points of it, or in ticks with LimitInTicks
	LongMargin     uint32 // parts per million of the turnover, or minor units for each lot with MarginPerLot
	ShortMargin    uint32
	FeeOpen        record.Fee
	FeeClose       record.Fee
	FeeCloseToday  record.Fee
	UpperLimit     int64 // ticks; highest price that is accepted today
	LowerLimit     int64 // ticks; lowest price that is accepted today
	MaxOrderVolume int64 // lots per order
	PositionLimit  int64 // lots on a side, per account, or per participant with PooledLimit; 0 for no limit except their worth
	Stated
	// LongName is the name from which Symbol is derived. It is empty if the name fits in a symbol.
	LongName string
}

// Name returns the name that users see.
func (t *Instrument) Name() string {
	if t.LongName != "" {
		return t.LongName
	}
	return t.Symbol.String()
}

// SetName sets Symbol and LongName. It fails if no instrument may have the name.
func (t *Instrument) SetName(name string) (err error) {
	if err := record.CheckName(name); err != nil {
		return err
	}
	if t.LongName = ""; len(name) > record.SymbolSize {
		t.LongName = name
	}
	t.Symbol, err = record.InstrumentSymbol(name)
	return err
}

// CheckName returns an error if another name has the instrument's symbol already. taken is that long name, or empty.
func (t *Instrument) CheckName(taken string) error {
	if taken == "" || taken == t.LongName {
		return nil
	}
	return fmt.Errorf("instrument %s would be stored as %s, like %s: choose another name", t.Name(), t.Symbol, taken)
}

// ExpiresBy reports whether the last trading day is not after day.
func (t *Instrument) ExpiresBy(day uint32) bool { return t.LastDay != 0 && t.LastDay <= day }

const maxDecimals = 12

// Check reports the first rule that the terms break; the error wraps ErrTerms.
func (t *Instrument) Check() error {
	if err := t.Symbol.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrTerms, err)
	}
	if t.LongName != "" {
		if sym, err := record.InstrumentSymbol(t.LongName); err != nil || sym != t.Symbol || len(t.LongName) <= record.SymbolSize {
			return t.broken("the symbol is not derived from this name: use SetName")
		}
	}
	if t.Symbol.String() == record.AccountStream {
		return t.broken("the name is reserved for account changes")
	}
	var room [32]rule // on the stack
	for _, rule := range append(t.rules(room[:0]), t.pairRules()...) {
		if !rule.held {
			return t.broken(rule.says)
		}
	}
	return t.checkFees()
}

type rule struct {
	held bool
	says string
}

func (t *Instrument) rules(to []rule) []rule {
	return append(to, []rule{
		{t.TickSize > 0, "the tick must be above zero"},
		{t.Decimals <= maxDecimals, "a price has at most 12 decimals"},
		{t.TickValue > 0 && t.TickValue <= maxAmount, "the value of a tick must be above zero and at most 2^60 minor units"},
		{t.Options.Known(), "an option does not exist"},
		{t.LongMargin > 0 && (t.LongMargin <= million || t.has(record.MarginPerLot)), "the long margin must be above 0 and at most 1 (100 %)"},
		{t.ShortMargin > 0 && (t.ShortMargin <= million || t.has(record.MarginPerLot)), "the short margin must be above 0 and at most 1 (100 %)"},
		{t.PriceLimit > 0, "the price limit must be at least 0.0001"},
		{t.LowerLimit <= t.UpperLimit, "the lower price limit must not be above the upper one"},
		{t.LowerLimit > 0 || t.has(record.BelowZero), "the lower price limit must be above zero, unless prices may be below it"},
		{t.farthest() <= maxAmount/max(int64(t.TickSize), 1), "a price limit has too many digits"},
		{t.MaxOrderVolume > 0, "the order volume limit must be above zero"},
		{t.Closing <= record.CloseHistoryFirst, "the rule of closing does not exist"},
		{!t.Spot() || t.PaidInFull() && !t.has(record.BelowZero), "spot is paid in full, at prices above zero"},
		{t.Rounding <= record.RoundNearest, "the rounding of the price limit does not exist"},
		{t.Floating <= record.FloatingNone, "the rule for floating profits and losses does not exist"},
		{t.MarginGroup == record.Symbol{} || t.MarginGroup.Check() == nil, "a margin group has a name like an instrument"},
		{t.PositionLimit >= 0, "the position limit must not be negative"},
		{t.LastDay == 0 || ValidDay(t.LastDay), "the last trading day is not a date"},
		{t.LastLimit == 0 || t.LastDay != 0, "a price limit of the last trading day needs such a day"},
		{t.fits(t.farthest(), t.MaxOrderVolume), "the largest order at the price limit farthest from zero is worth more than 2^60 minor units: lower the order volume limit or take a larger minor unit"},
	}...)
}

func (t *Instrument) has(o record.Options) bool { return t.Options.Has(o) }

// farthest returns how far from zero a price may be today, in ticks.
func (t *Instrument) farthest() int64 { return max(t.UpperLimit, -t.LowerLimit) }

func (t *Instrument) broken(why string) error {
	return fmt.Errorf("instrument %s: %w: %s", t.Name(), ErrTerms, why)
}

func (t *Instrument) checkFees() error {
	for _, fee := range t.fees() {
		switch {
		case fee.PPB() > billion:
			return t.broken("a fee must not be above the turnover")
		case fee.Lot() > maxAmount/t.MaxOrderVolume:
			return t.broken("the fee of the largest order is above 2^60 minor units")
		}
	}
	return nil
}

// fits reports whether price × TickValue × volume is at most MaxAmount.
func (t *Instrument) fits(price, volume int64) bool {
	value, ok := MulDiv(price, t.TickValue, 1, Down)
	if !ok {
		return false
	}
	value, ok = MulDiv(value, volume, 1, Down)
	return ok && value <= maxAmount
}

// LotWorth returns an upper bound, in minor units, of one lot's turnover, fee, margin, gain and loss within the current
// price limits. It is positive, or 0 if the instrument is not quoted in the exchange's currency.
func (t *Instrument) LotWorth() int64 {
	if !t.InCurrency() {
		return 0
	}
	farthest := t.farthest()
	worth := t.TickValue * max(t.Sides()*farthest, 1)
	for _, fee := range t.fees() {
		worth = max(worth, t.lotFee(fee, farthest))
	}
	if t.has(record.MarginPerLot) {
		worth = max(worth, int64(t.LongMargin), int64(t.ShortMargin))
	}
	return worth
}

// Sides returns 2 if prices may be on both sides of zero, otherwise 1. Two prices differ by at most Sides times the
// largest absolute price.
func (t *Instrument) Sides() int64 {
	if t.has(record.BelowZero) {
		return 2
	}
	return 1
}

// Turnover returns the value of cost (ticks × lots) in minor units.
func (t *Instrument) Turnover(cost int64) int64 { return cost * t.TickValue }

// Margin returns the margin of a position of lots with the given cost (ticks × lots) in
// minor units, rounded up. A buyer's position is long, a seller's short.
func (t *Instrument) Margin(side record.Side, lots, cost int64) int64 {
	return t.MarginOf(side, lots, t.Turnover(cost))
}

// MarginOf is Margin for a cost in minor units.
func (t *Instrument) MarginOf(side record.Side, lots, cost int64) int64 {
	if t.has(record.MarginPerLot) {
		return int64(t.margin(side)) * lots
	}
	return atRate(cost, uint64(t.margin(side)), million, million-1)
}

// PaidInFull reports whether buyers pay the whole price, as for a plain cash instrument.
func (t *Instrument) PaidInFull() bool { return t.LongMargin == million && !t.has(record.MarginPerLot) }

// Protection returns the worst price at which a market order may trade today.
func (t *Instrument) Protection(side record.Side) int64 {
	if side == record.Buy {
		return t.UpperLimit
	}
	return t.LowerLimit
}

// Keeps returns an error if next changes a term that is fixed once the instrument is listed.
func (t *Instrument) Keeps(next *Instrument) error {
	switch {
	case t.TickValue != next.TickValue || t.TickSize != next.TickSize || t.Decimals != next.Decimals:
		return fmt.Errorf("instrument %s: the tick and its value cannot change once listed", t.Name())
	case t.Spot() != next.Spot(): // short positions could not be closed
		return fmt.Errorf("instrument %s: whether it is spot cannot change once listed; list the other one under another name", t.Name())
	case t.Pair != next.Pair:
		return fmt.Errorf("instrument %s: its base and quote assets and their minor units cannot change once listed; list the other one under another name", t.Name())
	case t.CostByLot != next.CostByLot:
		return fmt.Errorf("instrument %s: the costing method cannot change once listed (cost)", t.Name())
	case t.has(record.BelowZero) && !next.has(record.BelowZero):
		return fmt.Errorf("instrument %s: its prices may be below zero, and that cannot change (below_zero)", t.Name())
	}
	return nil
}

// Spot reports whether lots are an asset that accounts own. Buying opens, selling closes, and there are
// no short positions.
func (t *Instrument) Spot() bool { return t.has(record.Spot) }

// Closes returns the offset that a closing order is recorded with. If the terms decide which lots are closed, all closing
// offsets mean the same.
func (t *Instrument) Closes(asked record.Offset) record.Offset {
	if t.Closing != record.CloseAsAsked {
		return record.Close
	}
	return asked
}

// Commits returns the offset to use in risk checks. An order that exchanges assets ties up its value until it is
// done, so it counts as record.Open. For other orders Commits returns offset unchanged.
func (t *Instrument) Commits(offset record.Offset) record.Offset {
	if t.Paired() {
		return record.Open
	}
	return offset
}

func (t *Instrument) margin(side record.Side) uint32 {
	margin, long := t.ShortMargin, t.LongMargin
	if side == record.Buy { // compiles to a conditional move; the side is unpredictable
		margin = long
	}
	return margin
}

// LotMargin returns the margin that an opening order freezes for each lot if price is
// the worst price it can trade at. It is rounded up for each lot, so that it always
// covers the margin of a fill.
func (t *Instrument) LotMargin(side record.Side, offset record.Offset, price int64) int64 {
	switch {
	case !offset.Opens():
		return 0
	case t.has(record.MarginPerLot):
		return int64(t.margin(side))
	}
	return atRate(t.Turnover(price), uint64(t.margin(side)), million, million-1)
}

// LotFee returns the fee that an order freezes per lot, in minor units, rounded up. A sale of a base asset freezes
// nothing: its fee comes out of the proceeds.
func (t *Instrument) LotFee(offset record.Offset, price int64) int64 {
	if offset == record.Open && !t.has(record.MakerTaker) {
		return t.lotFee(t.FeeOpen, price)
	}
	if offset != record.Open && t.Paired() {
		return 0
	}
	if t.has(record.MakerTaker) {
		return max(t.lotFee(t.FeeOpen, price), t.lotFee(t.FeeClose, price))
	}
	if offset == record.Net { // it may open or close
		return max(t.lotFee(t.FeeOpen, price), t.lotFee(t.FeeClose, price), t.lotFee(t.FeeCloseToday, price))
	}
	if t.Closing != record.CloseAsAsked || offset == record.CloseAny || offset.Reduces() { // it may close lots of either leg
		return max(t.lotFee(t.FeeClose, price), t.lotFee(t.FeeCloseToday, price))
	}
	return t.lotFee(t.fee(offset), price)
}

func (t *Instrument) lotFee(fee record.Fee, price int64) int64 {
	return fee.Lot() + atRate(t.Turnover(price), uint64(fee.PPB()), billion, billion-1)
}

// Fee returns the fee of one fill in minor units, rounded to the nearest. The offset says which
// lots a closing fill has taken. The fee is at most volume × LotFee at the same price or one
// farther from zero.
func (t *Instrument) Fee(offset record.Offset, price, volume int64) int64 {
	fee := t.fee(offset)
	charged := fee.Lot() * volume
	if ppb := fee.PPB(); ppb > 0 {
		charged += atRate(t.Turnover(price*volume), uint64(ppb), billion, billion/2)
	}
	return charged
}

func (t *Instrument) fees() [3]record.Fee {
	return [3]record.Fee{t.FeeOpen, t.FeeClose, t.FeeCloseToday}
}

func (t *Instrument) fee(offset record.Offset) record.Fee {
	switch offset {
	case record.Close:
		return t.FeeClose
	case record.CloseToday:
		return t.FeeCloseToday
	}
	return t.FeeOpen
}

// LimitsOn is LimitsAround for a given trading day: on the last trading day it uses LastLimit, if that is set.
func (t *Instrument) LimitsOn(day uint32, reference int64) (lower, upper int64) {
	if t.LastLimit == 0 || !t.ExpiresBy(day) {
		return t.LimitsAround(reference)
	}
	last := *t
	last.PriceLimit = t.LastLimit
	return last.LimitsAround(reference)
}

// LimitsAround returns the daily limits for a reference price, such as the previous settlement price. They are
// PriceLimit away on each side, rounded to whole ticks as Rounding says, and moved towards zero if they would break a
// rule of Check. If prices must be positive, both limits are at least 1. Otherwise there is at least one tick on each
// side, so that a price can leave zero.
func (t *Instrument) LimitsAround(reference int64) (lower, upper int64) {
	farthest := min(maxAmount/t.TickValue/t.MaxOrderVolume, maxAmount/max(int64(t.TickSize), 1))
	lower, upper = t.band(reference)
	upper = max(min(upper, farthest), -farthest)
	return min(max(lower, -farthest), upper), upper
}

// band is LimitsAround without the rules of Check.
func (t *Instrument) band(reference int64) (lower, upper int64) {
	width := int64(t.PriceLimit)
	if !t.has(record.LimitInTicks) {
		if t.Rounding != record.RoundInwards && !t.has(record.BelowZero) {
			rounding := Down
			if t.Rounding == record.RoundNearest {
				rounding = Nearest
			}
			return max(share(reference, max(10_000-width, 0), 10_000, rounding), 1), share(reference, 10_000+width, 10_000, rounding)
		}
		width = share(abs(reference), width, 10_000, Down)
	}
	if t.has(record.BelowZero) {
		width = max(width, 1)
		return reference - width, reference + width
	}
	return max(reference-width, 1), max(reference+width, 1)
}

// ParsePrice turns a decimal price into ticks. The error wraps ErrDecimal or
// ErrOffTick.
func (t *Instrument) ParsePrice(s string) (ticks int64, err error) {
	d, err := parseDecimal(s)
	if err != nil {
		return 0, fmt.Errorf("price %w", err)
	}
	units, ok := scaled(d, int(t.Decimals))
	if !ok || units%int64(t.TickSize) != 0 {
		return 0, fmt.Errorf("price %s of %s: %w, which is %s", s, t.Name(), ErrOffTick, t.FormatPrice(1))
	}
	return units / int64(t.TickSize), nil
}

// FormatPrice writes a price in ticks as a decimal.
func (t *Instrument) FormatPrice(ticks int64) string {
	return formatScaled(ticks*int64(t.TickSize), int(t.Decimals))
}

// SameCharges reports whether an order freezes the same amounts under both terms.
func (t *Instrument) SameCharges(other *Instrument) bool { return t.WithCharges(other) == *t }

// WithCharges returns the terms with the margins, fees and closing rule of other.
func (t *Instrument) WithCharges(other *Instrument) Instrument {
	const options = record.MarginPerLot | record.MakerTaker
	c := *t
	c.Options = t.Options&^options | other.Options&options
	c.LongMargin, c.ShortMargin, c.MarginGroup, c.Closing = other.LongMargin, other.ShortMargin, other.MarginGroup, other.Closing
	c.FeeOpen, c.FeeClose, c.FeeCloseToday = other.FeeOpen, other.FeeClose, other.FeeCloseToday
	return c
}
