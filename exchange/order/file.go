package order

import (
	"cmp"
	_ "embed" // the default set
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"os"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// ErrFile means that an instrument file cannot be used.
var ErrFile = errors.New("instrument file")

// Limits on what an instrument file may hold.
const (
	maxFileBytes   = 32 << 20
	maxInstruments = 100_000
)

//go:embed instruments.yaml
var defaultFile []byte

// Set is the content of an instrument file. Account balances are in its currency. So are prices, except in instruments
// with another quote asset.
type Set struct {
	Currency    string // such as "CNY"
	Decimals    int    // the minor unit is 10^-Decimals of the currency
	Instruments []Instrument
	// Calendars has the trading phases by instrument. An instrument without a calendar trades continuously.
	Calendars map[record.Symbol]*calendar.Calendar
}

// DefaultSet returns the instruments that come with the project: the stock index
// futures IF2501, IC2501 and IH2501 with their contract terms. The
// file says where they differ from the rules of their exchange.
func DefaultSet() (Set, error) { return ParseSet(defaultFile) }

// LoadSet reads an instrument file.
func LoadSet(path string) (Set, error) {
	text, err := ReadFile(path)
	if err != nil {
		return Set{}, err
	}
	set, err := ParseSet(text)
	if err != nil {
		return Set{}, fmt.Errorf("%s: %w", path, err)
	}
	return set, nil
}

// ReadFile returns the text of an instrument file, unless it is too large for ParseSet.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFile, err)
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%w %s: %d bytes; at most %d are read: state shared terms once, in families", ErrFile, path, info.Size(), maxFileBytes)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFile, err)
	}
	return text, nil
}

// text is a scalar as it was typed, so that a decimal never passes through a float64. raw is nil if the field is missing.
type text struct{ raw []byte }

// UnmarshalText implements encoding.TextUnmarshaler.
func (x *text) UnmarshalText(b []byte) error {
	x.raw = append([]byte{}, b...)
	return nil
}

func (x text) read(field string) (string, error) {
	if x.raw == nil {
		return "", fmt.Errorf("%s: missing", field)
	}
	return string(x.raw), nil
}

// plain returns a number of YAML as parseDecimal reads it. Most are so already, and a file may have very many.
func plain(s string) string {
	if _, err := parseDecimal(s); err == nil {
		return s
	}
	return yamlfile.PlainNumber(s)
}

func (x text) decimal(field string) (decimal.Decimal, error) {
	s, err := x.read(field)
	if err != nil {
		return decimal.Decimal{}, err
	}
	d, err := parseDecimal(plain(s))
	if err != nil {
		return decimal.Decimal{}, fmt.Errorf("%s: %w", field, err)
	}
	return d, nil
}

type fileSet struct {
	Currency    text                      `json:"currency"`
	MinorUnit   text                      `json:"minor_unit"`
	Assets      map[string]text           `json:"assets"`
	Calendars   map[string]calendar.File  `json:"calendars"`
	Families    map[string]fileInstrument `json:"families"`
	Instruments []fileInstrument          `json:"instruments"`
}

type fileInstrument struct {
	Name         text `json:"name"`
	Family       text `json:"family"`
	Prefix       text `json:"prefix"`
	Contracts    text `json:"contracts"`
	Calendar     text `json:"calendar"`
	Tick         text `json:"tick"`
	Multiplier   text `json:"multiplier"`
	LongMargin   text `json:"long_margin"`
	ShortMargin  text `json:"short_margin"`
	MarginPerLot *struct {
		Long  text `json:"long"`
		Short text `json:"short"`
	} `json:"margin_per_lot"`
	Spot           *bool    `json:"spot"`
	Base           text     `json:"base"`
	Quote          text     `json:"quote"`
	MarginGroup    text     `json:"margin_group"`
	Closing        text     `json:"closing"`
	Cost           text     `json:"cost"`
	Floating       text     `json:"floating"`
	Fees           fileFees `json:"fees"`
	Reference      text     `json:"reference_price"`
	BelowZero      *bool    `json:"below_zero"`
	PriceLimit     text     `json:"price_limit"`
	LimitAmount    text     `json:"price_limit_amount"`
	LimitRounding  text     `json:"price_limit_rounding"`
	MaxOrderVolume *int64   `json:"max_order_volume"`
	PositionLimit  *int64   `json:"position_limit"`
	LimitFor       text     `json:"position_limit_for"`
	LastTradingDay text     `json:"last_trading_day"`
	LastDayLimit   text     `json:"last_day_price_limit"`
}

type fileFees struct {
	Per        text `json:"per"`
	Open       text `json:"open"`
	Close      text `json:"close"`
	CloseToday text `json:"close_today"`
	Maker      text `json:"maker"`
	Taker      text `json:"taker"`
	// PerLot has amounts per lot that are added to the fees on turnover.
	PerLot *fileLotFees `json:"per_lot"`
}

type fileLotFees struct {
	Open       text `json:"open"`
	Close      text `json:"close"`
	CloseToday text `json:"close_today"`
}

// ParseSet reads the text of an instrument file. It refuses unknown or duplicate
// fields, inexact numbers and unusable terms. The error names the field and says what
// would be right.
func ParseSet(b []byte) (Set, error) {
	var f fileSet
	if len(b) > maxFileBytes {
		return Set{}, fmt.Errorf("%w: %d bytes; at most %d are read", ErrFile, len(b), maxFileBytes)
	}
	if err := yamlfile.Decode(b, &f); err != nil {
		return Set{}, fmt.Errorf("%w: %w", ErrFile, err)
	}
	set, err := f.set()
	if err != nil {
		return Set{}, fmt.Errorf("%w: %w", ErrFile, err)
	}
	return set, nil
}

func (f *fileSet) set() (Set, error) {
	currency, err := f.Currency.read("currency")
	if err != nil {
		return Set{}, err
	}
	if len(currency) < 1 || len(currency) > 8 {
		return Set{}, fmt.Errorf("currency: %q is not a name such as \"CNY\"", currency)
	}
	minor, err := f.MinorUnit.decimal("minor_unit")
	if err != nil {
		return Set{}, err
	}
	if minor.Units != 1 {
		return Set{}, errors.New("minor_unit: must be 1 or a negative power of ten, such as \"0.01\"")
	}
	if n := len(f.Instruments); n == 0 || n > maxInstruments {
		return Set{}, fmt.Errorf("instruments: %d are listed; a file lists 1 to %d", n, maxInstruments)
	}
	if err := f.checkFamilies(); err != nil {
		return Set{}, err
	}
	calendars, err := f.calendars()
	if err != nil {
		return Set{}, err
	}
	set := Set{Currency: currency, Decimals: int(minor.Scale), Calendars: make(map[record.Symbol]*calendar.Calendar)}
	seen := make(distinct)
	for i := range f.Instruments {
		first := len(set.Instruments)
		if set.Instruments, err = f.expand(set.Instruments, &f.Instruments[i], minor); err != nil {
			return Set{}, fmt.Errorf("instruments[%d]: %w", i, err)
		}
		added := set.Instruments[first:]
		for k := range added {
			if err := seen.add(&added[k]); err != nil {
				return Set{}, fmt.Errorf("instruments[%d]: name: %w", i, err)
			}
		}
		if f.Instruments[i].Calendar.raw == nil {
			continue
		}
		name, err := f.Instruments[i].Calendar.read("calendar")
		if err != nil || calendars[name] == nil {
			return Set{}, fmt.Errorf("instruments[%d]: %s: calendar: %q is not the name of one of calendars", i, added[0].Name(), f.Instruments[i].Calendar.raw)
		}
		for k := range added {
			set.Calendars[added[k].Symbol] = calendars[name]
		}
	}
	return set, f.checkAssets(set.Instruments)
}

// distinct holds the symbols of a set, each with its long name or "".
type distinct map[record.Symbol]string

func (d distinct) add(t *Instrument) error {
	other, taken := d[t.Symbol]
	if !taken {
		d[t.Symbol] = t.LongName
		return nil
	}
	return cmp.Or(t.CheckName(other), fmt.Errorf("%s is listed twice", t.Name()))
}

func (f *fileSet) calendars() (map[string]*calendar.Calendar, error) {
	all := make(map[string]*calendar.Calendar, len(f.Calendars))
	for _, name := range slices.Sorted(maps.Keys(f.Calendars)) {
		one := f.Calendars[name]
		c, err := one.Calendar()
		if err != nil {
			return nil, fmt.Errorf("calendars: %s: %w", name, err)
		}
		all[name] = c
	}
	return all, nil
}

func (f *fileInstrument) terms(minor decimal.Decimal) (Instrument, error) {
	name, err := f.Name.read("name")
	if err != nil {
		return Instrument{}, err
	}
	t := Instrument{MaxOrderVolume: given(f.MaxOrderVolume), PositionLimit: given(f.PositionLimit)}
	if err := t.SetName(name); err != nil {
		return Instrument{}, fmt.Errorf("name: %w", err)
	}
	for _, step := range []func(*Instrument, decimal.Decimal) error{f.tick, f.margins, f.closing, f.fees, f.prices, f.lastDay, f.pooled, f.cost, f.floating} {
		if err := step(&t, minor); err != nil {
			return Instrument{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	return t, t.Check()
}

func (f *fileInstrument) tick(t *Instrument, minor decimal.Decimal) error {
	tick, err := f.Tick.decimal("tick")
	if err != nil {
		return err
	}
	if tick.Units <= 0 || tick.Units > 1<<32-1 || tick.Scale > maxDecimals {
		return fmt.Errorf("tick: must be above zero with at most %d decimals and 9 significant digits", maxDecimals)
	}
	multiplier, err := f.Multiplier.decimal("multiplier")
	if err != nil {
		return err
	}
	value := new(big.Rat).Mul(tick.Rat(), multiplier.Rat())
	v, ok := wholeNumber(value.Quo(value, minor.Rat()))
	if !ok || v <= 0 {
		return errors.New("multiplier: tick × multiplier must be a whole number of minor units above zero; choose a smaller minor_unit")
	}
	t.TickSize, t.Decimals, t.TickValue = uint32(tick.Units), tick.Scale, v
	return nil
}

func (f *fileInstrument) margins(t *Instrument, minor decimal.Decimal) error {
	if given(f.Spot) || f.exchanges() {
		if f.LongMargin.raw != nil || f.ShortMargin.raw != nil || f.MarginPerLot != nil || f.MarginGroup.raw != nil {
			return errors.New("spot: buyers pay in full, and there is no short selling; leave out long_margin, short_margin, margin_per_lot and margin_group")
		}
		t.LongMargin, t.ShortMargin, t.Closing, t.Options = million, million, record.CloseHistoryFirst, t.Options|record.Spot
		return nil
	}
	if f.MarginGroup.raw != nil {
		group, err := f.MarginGroup.read("margin_group")
		if err == nil {
			t.MarginGroup, err = record.MakeSymbol(group)
		}
		if err != nil {
			return fmt.Errorf("margin_group: %w", err)
		}
	}
	if f.MarginPerLot != nil {
		return f.lotMargins(t, minor)
	}
	long, err := f.LongMargin.rate("long_margin", million)
	if err != nil {
		return err
	}
	short, err := f.ShortMargin.rate("short_margin", million)
	if err != nil {
		return err
	}
	if long > million || short > million {
		return errors.New("long_margin, short_margin: must not be above \"1\", which is 100 %")
	}
	t.LongMargin, t.ShortMargin = uint32(long), uint32(short)
	return nil
}

// lotMargins reads margins that are amounts for each lot.
func (f *fileInstrument) lotMargins(t *Instrument, minor decimal.Decimal) error {
	if f.LongMargin.raw != nil || f.ShortMargin.raw != nil {
		return errors.New("margin_per_lot: long_margin and short_margin are shares of the turnover; give either them or amounts for each lot")
	}
	parts, _ := scaled(decimal.Decimal{Units: 1}, int(minor.Scale))
	for _, m := range []struct {
		name string
		from text
		to   *uint32
	}{{"long", f.MarginPerLot.Long, &t.LongMargin}, {"short", f.MarginPerLot.Short, &t.ShortMargin}} {
		v, err := m.from.rate("margin_per_lot."+m.name, parts)
		if err != nil {
			return err
		}
		if v < 1 || v > math.MaxUint32 {
			return fmt.Errorf("margin_per_lot.%s: must be 1 to %d minor units", m.name, uint32(math.MaxUint32))
		}
		*m.to = uint32(v)
	}
	t.Options |= record.MarginPerLot
	return nil
}

// rate reads a decimal, at least 0, that is a whole number of 1/parts.
func (x text) rate(field string, parts int64) (int64, error) {
	d, err := x.decimal(field)
	if err != nil {
		return 0, err
	}
	v, ok := wholeNumber(new(big.Rat).Mul(d.Rat(), big.NewRat(parts, 1)))
	if !ok || v < 0 {
		return 0, fmt.Errorf("%s: must be a whole number of 1/%d and not negative", field, parts)
	}
	return v, nil
}

func (f *fileInstrument) closing(t *Instrument, _ decimal.Decimal) error {
	if f.Closing.raw == nil {
		return nil
	}
	rule, err := f.Closing.read("closing")
	if err != nil {
		return err
	}
	if f.exchanges() {
		return errors.New("closing: a base asset can be sold at once; leave it out")
	}
	if given(f.Spot) {
		if rule != "next-day" {
			return fmt.Errorf("closing: %q is not \"next-day\"; left out, spot can be sold at once", rule)
		}
		t.Closing = record.CloseAsAsked
		return nil
	}
	for t.Closing = record.CloseAsAsked; t.Closing <= record.CloseHistoryFirst; t.Closing++ {
		if t.Closing.String() == rule {
			return nil
		}
	}
	return fmt.Errorf("closing: %q is neither \"as-asked\", \"today-first\" nor \"history-first\"", rule)
}

func (f *fileInstrument) lastDay(t *Instrument, _ decimal.Decimal) error {
	if f.LastTradingDay.raw == nil {
		if f.LastDayLimit.raw != nil {
			return errors.New("last_day_price_limit: say when the last day is: last_trading_day")
		}
		return nil
	}
	s, err := f.LastTradingDay.read("last_trading_day")
	if err != nil {
		return err
	}
	day, err := time.Parse(time.DateOnly, s)
	if err != nil {
		return fmt.Errorf("last_trading_day: %q is not a date such as \"2025-01-17\"", s)
	}
	t.LastDay = uint32(day.Year()*10000 + int(day.Month())*100 + day.Day())
	if f.LastDayLimit.raw == nil {
		return nil
	}
	if t.has(record.LimitInTicks) {
		t.LastLimit, err = t.amountLimit("last_day_price_limit", f.LastDayLimit)
	} else {
		t.LastLimit, err = shareLimit("last_day_price_limit", f.LastDayLimit)
	}
	return err
}

// cost reads how closed lots are costed: FIFO or at the average.
func (f *fileInstrument) cost(t *Instrument, _ decimal.Decimal) error {
	if f.Cost.raw == nil {
		return nil
	}
	rule, err := f.Cost.read("cost")
	switch {
	case err != nil:
		return err
	case f.exchanges():
		return errors.New("cost: accounts own balances of a base asset, which cost nothing; leave it out")
	case rule != "by-lot" && rule != "average":
		return fmt.Errorf("cost: %q is neither \"by-lot\" nor \"average\"", rule)
	}
	t.CostByLot = rule == "by-lot"
	return nil
}

// floating reads which unrealised profits and losses count towards available funds.
func (f *fileInstrument) floating(t *Instrument, _ decimal.Decimal) error {
	if f.Floating.raw == nil {
		return nil
	}
	rule, err := f.Floating.read("floating")
	if err != nil {
		return err
	}
	if t.Spot() {
		return errors.New("floating: spot is paid in full, so unrealised profits and losses never count; leave it out")
	}
	for _, t.Floating = range []record.Floating{record.FloatingBoth, record.FloatingNone} {
		if t.Floating.String() == rule {
			return nil
		}
	}
	if t.Floating = record.FloatingLosses; rule != "losses" {
		return fmt.Errorf("floating: %q is neither \"losses\", \"both\" nor \"none\"", rule)
	}
	return nil
}

// pooled reads whether the position limit applies per account or per participant.
func (f *fileInstrument) pooled(t *Instrument, _ decimal.Decimal) error {
	if f.LimitFor.raw == nil {
		return nil
	}
	of, err := f.LimitFor.read("position_limit_for")
	switch {
	case err != nil:
		return err
	case of != "participant" && of != "account":
		return fmt.Errorf("position_limit_for: %q is neither \"participant\" nor \"account\"", of)
	case t.PositionLimit == 0:
		return errors.New("position_limit_for: say how many lots: position_limit")
	case of == "participant":
		t.Options |= record.PooledLimit
	}
	return nil
}

func (f *fileInstrument) fees(t *Instrument, minor decimal.Decimal) error {
	per, err := f.Fees.Per.read("fees.per")
	if err != nil {
		return err
	}
	var shares, lots [3]int64
	whole, names := [3]text{f.Fees.Open, f.Fees.Close, f.Fees.CloseToday}, [3]string{"open", "close", "close_today"}
	if f.Fees.Taker.raw != nil || f.Fees.Maker.raw != nil {
		if f.Fees.Open.raw != nil || f.Fees.Close.raw != nil || f.Fees.CloseToday.raw != nil || f.Fees.PerLot != nil {
			return errors.New("fees: give either maker and taker, or open, close and close_today")
		}
		whole, names = [3]text{f.Fees.Taker, f.Fees.Maker, f.Fees.Maker}, [3]string{"taker", "maker", "maker"}
		t.Options |= record.MakerTaker
	}
	switch {
	case per != "turnover" && per != "lot":
		return fmt.Errorf("fees.per: %q is neither \"turnover\" nor \"lot\"", per)
	case per == "lot" && f.Fees.PerLot != nil:
		return errors.New("fees.per_lot: fees.per says \"lot\" already; per_lot adds to shares of the turnover")
	case per == "lot":
		err = feeParts(&lots, "fees", names, whole, minor)
	default:
		if err = feeParts(&shares, "fees", names, whole, decimal.Decimal{Units: 1, Scale: 9}); err == nil && f.Fees.PerLot != nil {
			l := f.Fees.PerLot
			err = feeParts(&lots, "fees.per_lot", names, [3]text{l.Open, l.Close, l.CloseToday}, minor)
		}
	}
	if err != nil {
		return err
	}
	for i, fee := range []*record.Fee{&t.FeeOpen, &t.FeeClose, &t.FeeCloseToday} {
		if shares[i] > billion {
			return errors.New("fees: a share must not be above \"1\", which is the whole turnover")
		}
		if lots[i] > record.FeeLotMax {
			return fmt.Errorf("fees: at most %d minor units for a lot", int64(record.FeeLotMax))
		}
		*fee = record.MakeFee(shares[i], lots[i])
	}
	return nil
}

// feeParts reads three fees in units of 10^-unit.Scale.
func feeParts(to *[3]int64, field string, names [3]string, from [3]text, unit decimal.Decimal) error {
	parts, ok := scaled(decimal.Decimal{Units: 1}, int(unit.Scale))
	if !ok {
		return errors.New("minor_unit: too small")
	}
	for i, name := range names {
		var err error
		if to[i], err = from[i].rate(field+"."+name, parts); err != nil {
			return err
		}
	}
	return nil
}

func (f *fileInstrument) prices(t *Instrument, _ decimal.Decimal) error {
	if err := f.priceLimit(t); err != nil {
		return err
	}
	if t.MaxOrderVolume <= 0 {
		return errors.New("max_order_volume: must be above zero lots")
	}
	s, err := f.Reference.read("reference_price")
	if err != nil {
		return err
	}
	return f.reference(t, s)
}

// reference sets the terms that follow from the reference price s.
func (f *fileInstrument) reference(t *Instrument, s string) error {
	reference, err := t.ParsePrice(plain(s))
	if err != nil {
		return fmt.Errorf("reference_price: %w", err)
	}
	if reference == 0 && !given(f.BelowZero) {
		return errors.New("reference_price: is zero; if prices may be so, say below_zero: true")
	}
	t.Options &^= record.BelowZero
	if given(f.BelowZero) || reference < 0 {
		t.Options |= record.BelowZero
	}
	t.LowerLimit, t.UpperLimit = t.LimitsAround(reference)
	if lower, upper := t.band(reference); lower != t.LowerLimit || upper != t.UpperLimit {
		return errors.New("max_order_volume: the largest order at the price limit farthest from zero is worth more than 2^60 minor units; lower it or choose a larger minor_unit")
	}
	return nil
}

// priceLimit reads the width of the daily limits, a share of the settlement price or an amount.
func (f *fileInstrument) priceLimit(t *Instrument) error {
	if f.LimitRounding.raw != nil && (f.LimitAmount.raw != nil || given(f.BelowZero)) {
		return errors.New("price_limit_rounding: applies only to a price_limit on positive prices; leave it out")
	}
	if f.LimitAmount.raw == nil {
		var err error
		if t.PriceLimit, err = shareLimit("price_limit", f.PriceLimit); err != nil || f.LimitRounding.raw == nil {
			return err
		}
		return f.rounding(t)
	}
	if f.PriceLimit.raw != nil {
		return errors.New("price_limit_amount: price_limit is a share of the settlement price; give either it or an amount")
	}
	limit, err := t.amountLimit("price_limit_amount", f.LimitAmount)
	t.PriceLimit, t.Options = limit, t.Options|record.LimitInTicks
	return err
}

// shareLimit reads a share of the settlement price, in basis points.
func shareLimit(field string, from text) (uint16, error) {
	limit, err := from.rate(field, 10_000)
	if err == nil && (limit < 1 || limit > math.MaxUint16) {
		err = fmt.Errorf("%s: must be at least \"0.0001\" and at most \"6.5535\" of the reference price", field)
	}
	return uint16(limit), err
}

// amountLimit reads a difference of prices, in ticks.
func (t *Instrument) amountLimit(field string, from text) (uint16, error) {
	s, err := from.read(field)
	if err != nil {
		return 0, err
	}
	limit, err := t.ParsePrice(plain(s))
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s: %w", field, err)
	case limit < 1 || limit > math.MaxUint16:
		return 0, fmt.Errorf("%s: must be 1 to %d ticks", field, math.MaxUint16)
	}
	return uint16(limit), nil
}

func (f *fileInstrument) rounding(t *Instrument) error {
	s, err := f.LimitRounding.read("price_limit_rounding")
	if err != nil {
		return err
	}
	for t.Rounding = record.RoundDown; t.Rounding <= record.RoundNearest; t.Rounding++ {
		if t.Rounding.String() == s {
			return nil
		}
	}
	return fmt.Errorf("price_limit_rounding: %q is neither \"down\" nor \"nearest\"; left out, limits are rounded inwards", s)
}

// Check returns an error if an instrument has invalid terms, a reserved name, or the same name as another.
func (s *Set) Check() error {
	seen := make(distinct)
	for i := range s.Instruments {
		t := &s.Instruments[i]
		switch err := t.Check(); {
		case err != nil:
			return fmt.Errorf("Instruments[%d]: %w", i, err)
		case t.Symbol.String() == record.AccountStream:
			return fmt.Errorf("Instruments[%d]: the name %s is reserved for the accounts' stream", i, t.Name())
		}
		if err := seen.add(t); err != nil {
			return fmt.Errorf("Instruments[%d]: %w", i, err)
		}
	}
	return nil
}

// Money returns the currency.
func (s *Set) Money() (a Asset) {
	copy(a.Name[:], s.Currency)
	a.Decimals = uint8(s.Decimals)
	return a
}

// Names returns the names of the instruments.
func (s *Set) Names() (names []string) {
	for i := range s.Instruments {
		names = append(names, s.Instruments[i].Name())
	}
	return names
}

// FormatMoney writes an amount in minor units as a decimal of the currency.
func (s *Set) FormatMoney(minorUnits int64) string { return formatScaled(minorUnits, s.Decimals) }

// ParseMoney turns a decimal amount of the currency into minor units. The error wraps ErrDecimal.
func (s *Set) ParseMoney(amount string) (int64, error) {
	return parseAmount(amount, s.Currency, s.Decimals)
}
