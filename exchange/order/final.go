package order

import (
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// FinalPrice is the price of an expiring instrument's final settlement. It may have more decimals than a traded price,
// for example if it is an average of an index. The zero value means no price.
type FinalPrice struct {
	Units    int64 // in units of 10^-Decimals of the quoted price
	Decimals uint8
}

// FinalDecimalsMore is the number of decimals that a final price may have beyond the tick's.
const FinalDecimalsMore = 4

// ParseFinalPrice reads a decimal. The error wraps ErrDecimal.
func (t *Instrument) ParseFinalPrice(s string) (FinalPrice, error) {
	d, err := parseDecimal(s)
	if err != nil {
		return FinalPrice{}, fmt.Errorf("final price %w", err)
	}
	decimals := max(int(d.Scale), int(t.Decimals))
	units, ok := scaled(d, decimals)
	if !ok || decimals > int(t.Decimals)+FinalDecimalsMore {
		return FinalPrice{}, fmt.Errorf("final price %s of %s: %w with at most %d decimals", s, t.Name(), ErrDecimal, t.Decimals+FinalDecimalsMore)
	}
	return makeFinal(units, uint8(decimals)), nil
}

// FinalOf returns a price in ticks as a final price.
func (t *Instrument) FinalOf(ticks int64) FinalPrice {
	return makeFinal(ticks*int64(t.TickSize), t.Decimals)
}

// makeFinal gives a price of zero at least one decimal, because the zero FinalPrice means no price.
func makeFinal(units int64, decimals uint8) FinalPrice {
	if units == 0 {
		decimals = max(decimals, 1)
	}
	return FinalPrice{Units: units, Decimals: decimals}
}

// FinalWorth returns the value of one lot at a final price in minor units, and the price in ticks, both rounded to the
// nearest. Rounding per lot makes the longs' gain equal the shorts' loss. ok is false if the price does not fit the
// terms, for example a negative price where those are not allowed.
func (t *Instrument) FinalWorth(f FinalPrice) (worth, ticks int64, ok bool) {
	if f.Units <= 0 && !t.has(record.BelowZero) || f.Decimals < t.Decimals || f.Decimals > t.Decimals+FinalDecimalsMore {
		return 0, 0, false
	}
	tick := int64(t.TickSize)
	for range f.Decimals - t.Decimals {
		tick *= 10
	}
	worth, ok = MulDiv(abs(f.Units), t.TickValue, tick, Nearest)
	ticks, fits := MulDiv(abs(f.Units), 1, tick, Nearest)
	if f.Units < 0 {
		worth, ticks = -worth, -ticks
	}
	return worth, ticks, ok && fits && abs(worth) <= maxAmount
}

// FormatAverage formats the average price turnover / lots. turnover is in ticks × lots, and lots must be positive. The
// price has up to four decimals more than the tick, without trailing zeros in those four.
func (t *Instrument) FormatAverage(turnover, lots int64) string {
	more := int64(1)
	for range FinalDecimalsMore {
		more *= 10
	}
	units := share(abs(turnover), int64(t.TickSize)*more, lots, Nearest)
	if turnover < 0 {
		units = -units
	}
	text := formatScaled(units, int(t.Decimals)+FinalDecimalsMore)
	whole := len(text) - FinalDecimalsMore
	return strings.TrimSuffix(text[:whole+len(strings.TrimRight(text[whole:], "0"))], ".")
}

// String writes the price as a decimal.
func (f FinalPrice) String() string { return formatScaled(f.Units, int(f.Decimals)) }

// ValidDay reports whether day is a date as yyyymmdd, after 1 January 1970. The lake counts days from there, and takes
// 0 for none.
func ValidDay(day uint32) bool {
	_, err := time.Parse("20060102", fmt.Sprint(day))
	return err == nil && day > 19700101
}
