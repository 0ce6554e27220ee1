//go:build linux

package writer

import (
	"math"

	"github.com/countinghouse/countinghouse/record"
)

// This file checks the prices and sizes of trades and orders. An event with a quantity is taken as sent: no listing, tick or
// lot limits it. One with a volume has its prices on the instrument's tick.

// isStated reports whether a number was given. A zero that is meant has a scale; see package decimal.
func isStated[D Number](d D) bool { return Decimal(d) != Decimal{} }

func isStatedZero[D Number](d D) bool { return isStated(d) && Decimal(d).Units == 0 }

func (e *Encoder) refuseMixed() {
	e.refuse("it has both lots and quantities: with a volume give all in lots, and otherwise all as quantities")
}

// number returns the zero value for a number that was not stated.
func (e *Encoder) number(field string, d Decimal) record.Number {
	if !isStated(d) {
		return record.Number{}
	}
	d = d.Plain()
	n, fits := record.MakeNumber(d.Units, d.Scale)
	if !fits || d.IsWide() {
		e.refuseDigits(field, d)
	}
	return n
}

func (e *Encoder) refuseDigits(field string, value any) {
	e.refuse("%s %v: use at most %d digits, and %d decimals among them", field, value, record.NumberDigitsMax, record.NumberDecimalsMax)
}

func (e *Encoder) quantity(field string, d Decimal) record.Number {
	if d.Units < 0 {
		e.refuse("%s %s is negative: the side says whether it is bought or sold", field, d)
	}
	return e.number(field, d)
}

// statedLot returns the lot of a stream, which may be nil.
func (s *stream) statedLot() record.Number {
	if s == nil || s.lot.Units == 0 {
		return record.Number{}
	}
	lot, _ := record.MakeNumber(s.lot.Units, s.lot.Scale) // its listing was checked
	return lot
}

func (e *Encoder) lots(field string, lots, least int64) int64 {
	if lots < least || lots > unitsMax {
		e.refuse("%s %d: use %d or more lots, and at most %d digits", field, lots, least, digitsMax)
	}
	return lots
}

// inLots returns a number of lots, of which 0 was not stated.
func inLots(lots int64) record.Number { return record.Number{Units: lots, IsStated: lots != 0} }

// priceInUnits returns a price with the decimals of the current instrument's unit, of which it must be a multiple. It
// returns the zero value for one that was not stated.
func (e *Encoder) priceInUnits(field string, price Decimal) record.Number {
	if !isStated(price) {
		return record.Number{}
	}
	unit := e.current.unit
	n := record.Number{Units: price.Units, Decimals: unit.Scale, IsStated: true}
	isShort := price.Scale == unit.Scale && uint64(price.Units) <= math.MaxUint32 && !price.IsWide()
	if isShort && uint32(price.Units)%uint32(unit.Units) == 0 { // a short division is faster
		return n
	}
	units, isExact := rescale(price, unit.Scale)
	if !isExact || units%unit.Units != 0 {
		e.refuse("%s %s: use a multiple of the tick %s, of at most %d digits", field, price, e.current.tick, digitsMax)
	}
	n.Units = units
	return n
}

// requirePrice refuses a field that was left out. A zero that is meant has a scale; see package decimal.
func (e *Encoder) requirePrice(price Decimal) {
	if !isStated(price) {
		e.refuse(`Price is missing: write a price of zero as MustDecimal("0")`)
	}
}

// requireTick refuses a new price that is only on an earlier tick. A repeated transaction may be from that time.
func (e *Encoder) requireTick(price Decimal, inUnits record.Number) {
	if e.current.perTick == 1 || e.repeats {
		return
	}
	if inUnits.Units%(e.current.perTick*e.current.unit.Units) != 0 {
		e.refuse("Price %s: use a multiple of the tick %s", price, e.current.tick)
	}
}
