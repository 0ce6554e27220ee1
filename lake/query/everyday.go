package query

// The functions that dashboards and PostgreSQL's users expect. everyday.sql gives them the session's time zone.

import (
	"context"
	_ "embed"
	"errors"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
)

//go:embed everyday.sql
var everydaySQL string

// interval is how DuckDB stores one.
type interval struct {
	Months, Days int32
	Micros       int64
}

func (e *Engine) defineEveryday(conn bindings.Connection) error {
	boolean, integer := &Type{ID: bindings.TypeBoolean}, &Type{ID: bindings.TypeInteger}
	for _, s := range slices.Concat(e.patternFunctions(), dialectFunctions(), []scalar{
		{"internal_is_unit", []*Type{textType}, boolean, unitTest(func(clock.Period) bool { return true })},
		{"internal_is_hour", []*Type{textType}, boolean, unitTest(func(p clock.Period) bool { return p == clock.Hour })},
		{prune.Truncated, []*Type{momentType, textType, textType}, momentType, e.truncated},
		{"-", []*Type{momentType, momentType}, &Type{ID: bindings.TypeInterval}, elapsed},
		{"initcap", []*Type{textType}, textType, initcap},
		{"internal_width_bucket", []*Type{textType, textType, textType, integer}, integer, widthBuckets},
	}) {
		if err := s.register(conn); err != nil {
			return err
		}
	}
	return e.Define(context.Background(), everydaySQL)
}

// eachRow calls f for the rows in which no argument is null. The results of the others are null.
func eachRow(arguments []Vector, rows int, results *Vector, f func(row int) error) error {
	hasNulls := slices.ContainsFunc(arguments, func(v Vector) bool { return !v.noNulls(rows) })
	for row := range rows {
		if hasNulls && slices.ContainsFunc(arguments, func(v Vector) bool { return v.Null(row) }) {
			results.setNull(row)
			continue
		}
		if err := f(row); err != nil {
			return err
		}
	}
	return nil
}

// parsed returns a function that parses an argument's text in a row. It does so again only if the text changes.
func parsed[T any](texts *Vector, parse func(string) (T, error)) func(row int) (T, error) {
	var text string
	var value T
	var err error
	isParsed := false
	return func(row int) (T, error) {
		if !isParsed || text != string(texts.Bytes(row)) {
			text, isParsed = string(texts.Bytes(row)), true
			value, err = parse(text)
		}
		return value, err
	}
}

func (e *Engine) clockIn(zone string) (*clock.Clock, error) {
	location, err := e.Zone(zone)
	return &clock.Clock{Zone: location}, err
}

func unitOf(name string) (clock.Period, error) {
	p, isKnown := clock.Unit(name)
	if !isKnown {
		return p, errors.New("the unit is unknown")
	}
	return p, nil
}

// unitTest returns the SQL function that says whether a text names a unit that passes a test.
func unitTest(passes func(clock.Period) bool) func([]Vector, int, bindings.Vector) error {
	return func(arguments []Vector, rows int, out bindings.Vector) error {
		results, unitAt := writable(out), parsed(&arguments[0], unitOf)
		return eachRow(arguments, rows, results, func(row int) error {
			unit, err := unitAt(row)
			Slice[bool](results, rows)[row] = err == nil && passes(unit)
			return nil
		})
	}
}

func (e *Engine) truncated(arguments []Vector, rows int, out bindings.Vector) error {
	results, unitAt, clockAt := writable(out), parsed(&arguments[1], unitOf), parsed(&arguments[2], e.clockIn)
	return eachRow(arguments, rows, results, func(row int) error {
		unit, err := unitAt(row)
		if err != nil {
			return err
		}
		c, err := clockAt(row)
		if err != nil {
			return err
		}
		Slice[int64](results, rows)[row] = c.Truncate(At[int64](&arguments[0], row), unit)
		return nil
	})
}

// elapsed replaces DuckDB's difference of two times. That counts days of the calendar, and so is an hour off across a change of the clock.
func elapsed(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		end, start := At[int64](&arguments[0], row), At[int64](&arguments[1], row)
		micros := end - start
		overflows := (micros < 0) != (end < start)
		if !clock.IsFinite(end) || !clock.IsFinite(start) || overflows {
			return errors.New("the times are infinite, or too far apart to be subtracted")
		}
		Slice[interval](results, rows)[row] = interval{Days: int32(micros / clock.Day), Micros: micros % clock.Day}
		return nil
	})
}

func initcap(arguments []Vector, rows int, out bindings.Vector) error {
	return eachRow(arguments, rows, writable(out), func(row int) error {
		isInWord := false
		text := strings.Map(func(r rune) rune {
			beginsWord := !isInWord
			isInWord = unicode.IsLetter(r) || unicode.IsDigit(r)
			if beginsWord {
				return unicode.ToUpper(r)
			}
			return unicode.ToLower(r)
		}, string(arguments[0].Bytes(row)))
		bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), []byte(text))
		return nil
	})
}

func widthBuckets(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) (err error) {
		texts := [3]string{string(arguments[0].Bytes(row)), string(arguments[1].Bytes(row)), string(arguments[2].Bytes(row))}
		Slice[int32](results, rows)[row], err = widthBucket(texts, At[int32](&arguments[3], row))
		return err
	})
}

var errBuckets = errors.New("width_bucket takes a number, two different finite bounds, and a count above 0")

// widthBucket takes the texts of a number and of its bounds. It computes with floats, unless their error could matter.
func widthBucket(texts [3]string, count int32) (int32, error) {
	var floats [3]float64
	for i, text := range texts {
		f, err := strconv.ParseFloat(text, 64)
		isInfiniteBound := i > 0 && math.IsInf(f, 0)
		if err != nil || math.IsNaN(f) || isInfiniteBound || len(text) > 2*digitsMax {
			return 0, errBuckets
		}
		floats[i] = f
	}
	if count < 1 || count == math.MaxInt32 {
		return 0, errBuckets
	}
	x, low, high, n := floats[0], floats[1], floats[2], float64(count)
	place := (x - low) / (high - low) * n
	doubt := 1e-14 * (math.Abs(x) + math.Abs(low) + math.Abs(high)) / math.Abs(high-low) * n
	isCertain := math.IsInf(x, 0) || math.Abs(place-math.Round(place)) > doubt
	if !isCertain {
		var exact [3]big.Rat
		for i, text := range texts {
			exact[i].SetString(text) // ParseFloat has accepted it
		}
		offset, width := exact[0].Sub(&exact[0], &exact[1]), exact[2].Sub(&exact[2], &exact[1])
		if width.Sign() == 0 {
			return 0, errBuckets
		}
		offset.Mul(offset, big.NewRat(int64(count), 1)).Quo(offset, width)
		place, _ = new(big.Int).Div(offset.Num(), offset.Denom()).Float64()
	}
	return int32(min(max(math.Floor(place), -1), n)) + 1, nil
}
