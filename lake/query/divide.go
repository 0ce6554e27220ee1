package query

// divide(a, b, decimals) is the exact quotient. DuckDB's own decimal_division refuses values of 38 digits, as our columns have.

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

// A function of ours has one type of result. So internal_quotient counts units of the last decimal, and the macro multiplies by one
// such unit. round makes the unit's type. DuckDB has a divide of its own, with two arguments.
const divideMacro = `CREATE MACRO divide(a, b) AS system.main.divide(a, b),
  (a, b, decimals) AS internal_quotient(a, b, decimals::INTEGER) * cast_to_type('1e-' || least(greatest(decimals::INTEGER, 0), 37), round(0::DECIMAL(38, 37), decimals::INTEGER));
`

func (e *Engine) defineDivide(conn bindings.Connection) error {
	parameters := []*Type{anyType, anyType, {ID: bindings.TypeInteger}}
	units := &Type{ID: bindings.TypeDecimal, Width: digitsMax}
	if err := (scalar{"internal_quotient", parameters, units, exactQuotients}).register(conn); err != nil {
		return err
	}
	return e.Define(context.Background(), divideMacro)
}

func exactQuotients(arguments []Vector, rows int, out bindings.Vector) error {
	var d division
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		if err := errors.Join(d.dividend.read(&arguments[0], row), d.divisor.read(&arguments[1], row)); err != nil {
			return err
		}
		units, err := d.quotient(int(At[int32](&arguments[2], row)))
		Slice[Int128](results, rows)[row] = units
		return err
	})
}

// operand is units / 10^scale, with a sign of its own. It is reused from row to row.
type operand struct {
	units      big.Int
	scale      int
	isNegative bool
}

// read takes a float by its printed digits. A parameter without a type comes as a text.
func (o *operand) read(v *Vector, row int) error {
	switch id := v.Type.ID; {
	case id == bindings.TypeDecimal, slices.Contains(integerTypes, id):
		o.setStored(v.stored(row), int(v.Type.Scale))
		return nil
	case id == bindings.TypeDouble:
		return o.parse(strconv.FormatFloat(At[float64](v, row), 'e', -1, 64))
	case id == bindings.TypeFloat:
		return o.parse(strconv.FormatFloat(float64(At[float32](v, row)), 'e', -1, 32))
	case id == bindings.TypeVarchar:
		return o.parse(string(v.Bytes(row)))
	}
	return fmt.Errorf("divide takes numbers, not %s", v.Type)
}

func (o *operand) setStored(units Int128, scale int) {
	o.scale, o.isNegative = scale, units.High < 0
	if o.isNegative {
		units = units.negated()
	}
	o.units.SetBits(append(o.units.Bits()[:0], big.Word(units.Low), big.Word(units.High)))
}

func (o *operand) parse(text string) error {
	n, isNumber := parseNumber(text)
	if !isNumber {
		return fmt.Errorf("divide takes numbers, not %.40q", text)
	}
	o.units.SetString("0"+n.Whole+n.Fraction, 10) // they are digits
	o.scale, o.isNegative = len(n.Fraction), n.Negative
	return nil
}

// division holds the memory for one quotient after another.
type division struct {
	dividend, divisor   operand
	scaled, units, rest big.Int
}

// quotient returns so many units of the last decimal, with halves rounded away from zero. With negative decimals, the unit is 1.
func (d *division) quotient(decimals int) (Int128, error) {
	if max(decimals, -decimals) >= digitsMax {
		return Int128{}, fmt.Errorf("divide takes at most %d decimals, not %d", digitsMax-1, decimals)
	}
	above, below := &d.dividend.units, &d.divisor.units
	if below.Sign() == 0 {
		return Int128{}, errors.New("division by zero")
	}
	if shift := decimals + d.divisor.scale - d.dividend.scale; shift >= 0 {
		above = d.scaled.Mul(above, powerOfTen(shift))
	} else {
		below = d.scaled.Mul(below, powerOfTen(-shift))
	}
	d.units.QuoRem(above, below, &d.rest)
	twiceTheRest := d.rest.Lsh(&d.rest, 1)
	if twiceTheRest.Cmp(below) >= 0 {
		d.units.Add(&d.units, powerOfTen(0))
	}
	if decimals < 0 {
		d.units.Mul(&d.units, powerOfTen(-decimals))
	}
	if d.units.Cmp(powerOfTen(digitsMax)) >= 0 {
		return Int128{}, fmt.Errorf("a quotient with %d decimals needs more than %d digits: ask divide for fewer", decimals, digitsMax)
	}
	var words [2]big.Word
	copy(words[:], d.units.Bits())
	units := Int128{Low: uint64(words[0]), High: int64(words[1])}
	if d.dividend.isNegative != d.divisor.isNegative {
		units = units.negated()
	}
	return units, nil
}

var powersOfTen = func() (all [3 * digitsMax]*big.Int) {
	for i := range all {
		all[i] = new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(i)), nil)
	}
	return all
}()

// powerOfTen returns a number that must not be changed.
func powerOfTen(exponent int) *big.Int {
	if exponent < len(powersOfTen) {
		return powersOfTen[exponent]
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil)
}
