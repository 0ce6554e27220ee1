package query

// to_char, to_timestamp and to_date.

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
	"github.com/countinghouse/countinghouse/lake/query/internal/pattern"
)

func (e *Engine) patternFunctions() []scalar {
	all := []scalar{
		{"internal_to_timestamp", []*Type{textType, textType, textType}, momentType, e.toTimestamp},
		{"to_date", []*Type{textType, textType}, &Type{ID: bindings.TypeDate}, toDate},
	}
	for _, id := range []bindings.Type{bindings.TypeTimestampTZ, bindings.TypeTimestamp, bindings.TypeDate, bindings.TypeInterval, bindings.TypeTime, bindings.TypeDouble} {
		all = append(all, scalar{"internal_to_char", []*Type{{ID: id}, textType, textType, textType}, textType, e.toChar})
	}
	return all
}

// appender writes the value of a row by its pattern. It returns nil for null.
type appender func(b []byte, row int) ([]byte, error)

// toChar takes a value, a pattern, a time zone, and the value's digits if it is a decimal or an integer.
func (e *Engine) toChar(arguments []Vector, rows int, out bindings.Vector) error {
	results, write, buffer := writable(out), e.appenderOf(arguments), []byte{}
	return eachRow(arguments, rows, results, func(row int) error {
		text, err := write(buffer[:0], row)
		if text == nil {
			results.setNull(row)
			return err
		}
		bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), text)
		buffer = text
		return nil
	})
}

func (e *Engine) appenderOf(arguments []Vector) appender {
	values, patterns := &arguments[0], &arguments[1]
	switch values.Type.ID {
	case bindings.TypeTimestampTZ, bindings.TypeDate, bindings.TypeTimestamp:
		return timeAppender(values, parsed(patterns, pattern.OfTime), parsed(&arguments[2], e.clockIn))
	case bindings.TypeInterval, bindings.TypeTime:
		return intervalAppender(values, parsed(patterns, pattern.OfTime))
	}
	return numberAppender(values, &arguments[3], parsed(patterns, pattern.OfNumber))
}

func timeAppender(values *Vector, patternAt func(int) (pattern.Time, error), clockAt func(int) (*clock.Clock, error)) appender {
	return func(b []byte, row int) ([]byte, error) {
		p, err := patternAt(row)
		if err != nil {
			return nil, err
		}
		c, err := clockAt(row)
		if err != nil {
			return nil, err
		}
		t, isFinite := timeAt(values, row, c)
		if !isFinite || len(p) == 0 {
			return nil, nil
		}
		isZoned := values.Type.ID == bindings.TypeTimestampTZ || values.Type.ID == bindings.TypeDate
		if isZoned {
			t = t.In(c.Zone)
		}
		return p.Append(b, t, isZoned), nil
	}
}

// timeAt returns a time in UTC. A date stands for its midnight on the clock.
func timeAt(v *Vector, row int, c *clock.Clock) (t time.Time, isFinite bool) {
	if v.Type.ID == bindings.TypeDate {
		days := int64(At[int32](v, row))
		return time.UnixMicro(c.Instant(days * clock.Day)).UTC(), max(days, -days) < math.MaxInt64/clock.Day
	}
	micros := At[int64](v, row)
	return time.UnixMicro(micros).UTC(), clock.IsFinite(micros)
}

func intervalAppender(values *Vector, patternAt func(int) (pattern.Time, error)) appender {
	return func(b []byte, row int) ([]byte, error) {
		p, err := patternAt(row)
		if len(p) == 0 {
			return nil, err
		}
		if values.Type.ID == bindings.TypeTime {
			return p.AppendInterval(b, 0, 0, At[int64](values, row))
		}
		i := At[interval](values, row)
		return p.AppendInterval(b, int(i.Months), int(i.Days), i.Micros)
	}
}

func numberAppender(floats, digits *Vector, patternAt func(int) (*pattern.Number, error)) appender {
	return func(b []byte, row int) ([]byte, error) {
		p, err := patternAt(row)
		if err != nil {
			return nil, err
		}
		if exact := digits.Bytes(row); len(exact) > 0 {
			return p.Append(b, string(exact), math.MaxInt), nil
		}
		f := At[float64](floats, row)
		if math.IsInf(f, 0) || math.IsNaN(f) {
			return nil, errors.New("to_char takes no Infinity and no NaN")
		}
		decimals := reliableDecimals(f) // with these, a quotient such as 2.01 / 2 rounds as a decimal does
		return p.Append(b, strconv.FormatFloat(f, 'f', decimals, 64), decimals), nil
	}
}

// reliableDecimals returns how many of a float's first 15 digits stand after the point.
func reliableDecimals(f float64) int {
	const afterFirst = 14
	_, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', afterFirst, 64), "e")
	power, _ := strconv.Atoi(exponent) // FormatFloat has written it
	return max(afterFirst-power, 0)
}

// readTimes reads the texts of the first argument by the patterns of the second.
func readTimes(arguments []Vector, rows int, results *Vector, use func(row int, r pattern.Reading) error) error {
	patternAt := parsed(&arguments[1], pattern.OfTime)
	return eachRow(arguments, rows, results, func(row int) error {
		p, err := patternAt(row)
		if err != nil {
			return err
		}
		r, err := p.Read(string(arguments[0].Bytes(row)))
		if err != nil {
			return err
		}
		return use(row, r)
	})
}

func (e *Engine) toTimestamp(arguments []Vector, rows int, out bindings.Vector) error {
	results, clockAt := writable(out), parsed(&arguments[2], e.clockIn)
	return readTimes(arguments, rows, results, func(row int, r pattern.Reading) error {
		c, err := clockAt(row)
		if err != nil {
			return err
		}
		Slice[int64](results, rows)[row] = r.Instant(c.Instant)
		return nil
	})
}

func toDate(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return readTimes(arguments, rows, results, func(row int, r pattern.Reading) error {
		Slice[int32](results, rows)[row] = int32(clock.Date(r.Wall))
		return nil
	})
}
