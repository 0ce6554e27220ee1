package prune

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
)

// File knows bounds of its columns.
type File interface {
	Range(column string) (low, high int64, known bool)
	TextRange(column string) (low, high string, known bool)
}

// Filtered is a File that may know that a column lacks a value within its bounds. The value is an int64 or a string.
type Filtered interface {
	Lacks(column string, value any) bool
}

// Null is the result of a rising function that stands for null.
const Null = math.MaxInt64

// Context says what the expressions of a plan mean.
type Context struct {
	Zone *time.Location // of the session
	// Rising returns the SQL function name(time, argument) if its result never falls as the time rises, or else nil.
	Rising func(name, argument string) func(micros int64) int64
	// AnyBusted returns whether BustOf(global_seq, key) is above 0 for some number in a range, or nil if that is unknown.
	AnyBusted func(key string) func(first, last int64) bool
	// Labelled returns the numbers for which Label(number, NULL, key) is a text.
	Labelled func(key, text string) (numbers []int64, isKnown bool)
}

// Condition selects rows. The zero value selects all. It is not goroutine-safe.
type Condition struct {
	// SQL is true for at least the selected rows. It is empty for all rows.
	SQL string
	// IsHidden means that a part of SQL follows from a condition on an expression, which a file's reader cannot apply.
	IsHidden bool
	// Top is set if the plan reads the table once, and needs only its first rows in some order.
	Top      Top
	excludes func(File) bool
}

// Excludes reports whether a file certainly has no selected row.
func (c Condition) Excludes(f File) bool { return c.excludes != nil && c.excludes(f) }

func allOf(parts ...Condition) Condition {
	return Condition{SQL: join(parts, " AND "), IsHidden: anyHidden(parts), excludes: func(f File) bool {
		return slices.ContainsFunc(parts, func(c Condition) bool { return c.Excludes(f) })
	}}
}

func anyOf(parts ...Condition) Condition {
	c := Condition{IsHidden: anyHidden(parts), excludes: func(f File) bool {
		return !slices.ContainsFunc(parts, func(c Condition) bool { return !c.Excludes(f) })
	}}
	if !slices.ContainsFunc(parts, func(c Condition) bool { return c.SQL == "" }) {
		c.SQL = join(parts, " OR ")
	}
	return c
}

func anyHidden(parts []Condition) bool {
	return slices.ContainsFunc(parts, func(c Condition) bool { return c.IsHidden && c.SQL != "" })
}

func join(parts []Condition, with string) string {
	var texts []string
	for _, c := range parts {
		if c.SQL != "" {
			texts = append(texts, "("+c.SQL+")")
		}
	}
	return strings.Join(texts, with)
}

func (c Context) conditions(list []*expression) (each []Condition) {
	for _, e := range list {
		each = append(each, c.condition(e))
	}
	return each
}

// comparisons holds each operator, and the operator that means the same with its sides exchanged.
var comparisons = map[string][2]string{
	"COMPARE_EQUAL": {"=", "="}, "COMPARE_LESSTHAN": {"<", ">"}, "COMPARE_GREATERTHAN": {">", "<"},
	"COMPARE_LESSTHANOREQUALTO": {"<=", ">="}, "COMPARE_GREATERTHANOREQUALTO": {">=", "<="},
}

func (c Context) condition(e *expression) Condition {
	of := e.Children
	switch op, compares := comparisons[e.Type]; {
	case len(of) == 0:
	case compares && len(of) == 2:
		return allOf(c.compare(of[0], op[0], of[1].Constant), c.compare(of[1], op[1], of[0].Constant))
	case e.Type == "CONJUNCTION_AND":
		return allOf(c.conditions(of)...)
	case e.Type == "CONJUNCTION_OR":
		return anyOf(c.conditions(of)...)
	case e.Type == "COMPARE_BETWEEN" && len(of) == 3:
		return c.between(e)
	case e.Type == "COMPARE_IN" && len(of) > 1:
		var each []Condition
		for _, member := range of[1:] {
			each = append(each, c.compare(of[0], "=", member.Constant))
		}
		return anyOf(each...)
	case e.Type == "OPERATOR_NOT":
		return negation(of[0])
	case e.Type == "COMPARE_NOTEQUAL" && len(of) == 2:
		return allOf(onOneText(of[0], of[1], differ), onOneText(of[1], of[0], differ))
	case textTests[e.Function.last()] != nil && len(of) == 2:
		return onOneText(of[0], of[1], textTests[e.Function.last()])
	case e.Type == "OPERATOR_IS_NULL" && c.rising(of[0]) != nil:
		return Condition{excludes: excluder(c.bounds(of[0]), "=", Null)}
	}
	return Condition{}
}

func (c Context) between(e *expression) Condition {
	inclusive := struct {
		Lower bool `json:"lower_inclusive"`
		Upper bool `json:"upper_inclusive"`
	}{true, true}
	_ = json.Unmarshal(e.Data, &inclusive) // in doubt, both ends count
	equal, of := map[bool]string{true: "="}, e.Children
	return allOf(c.compare(of[0], ">"+equal[inclusive.Lower], of[1].Constant), c.compare(of[0], "<"+equal[inclusive.Upper], of[2].Constant))
}

const (
	typeMoment = "TIMESTAMP WITH TIME ZONE"
	typeWall   = "TIMESTAMP"
	typeDate   = "DATE"
)

// compare returns the condition that e stands in a relation to a constant.
func (c Context) compare(e *expression, op string, constant value) Condition {
	if constant.Type != e.Result {
		return Condition{}
	}
	if e.Function.last() == BustOf {
		return c.busted(e, op, constant)
	}
	if e.column == "" {
		if through, isKnown := c.compareThrough(e, op, constant); isKnown {
			through.IsHidden = true
			return through
		}
	}
	if text, ok := constant.text(); ok && e.column != "" && !strings.Contains(text, "\x00") {
		return Condition{
			SQL:      fmt.Sprintf(`"%s" %s '%s'`, e.column, op, strings.ReplaceAll(text, "'", "''")),
			excludes: orLacks(excluder(func(f File) (string, string, bool) { return f.TextRange(e.column) }, op, text), e.column, op, text),
		}
	}
	var n int64
	if json.Unmarshal(constant.Value, &n) != nil {
		return Condition{}
	}
	out := Condition{excludes: excluder(c.bounds(e), op, n)}
	switch {
	case e.column == "":
	case e.Result.ID == "BIGINT":
		out.SQL = fmt.Sprintf(`"%s" %s %d`, e.column, op, n)
		out.excludes = orLacks(out.excludes, e.column, op, n)
	case e.Result.ID == typeMoment && max(n, -n) != math.MaxInt64: // which is infinity
		out.SQL = fmt.Sprintf(`"%s" %s make_timestamptz(%d::BIGINT)`, e.column, op, n)
	}
	return out
}

// orLacks also excludes a Filtered file that lacks the value to which a column must be equal.
func orLacks(excludes func(File) bool, column, op string, value any) func(File) bool {
	if op != "=" {
		return excludes
	}
	return func(f File) bool {
		filtered, isFiltered := f.(Filtered)
		return excludes(f) || isFiltered && filtered.Lacks(column, value)
	}
}

// bounds returns the lowest and highest value that an expression may have in a file.
type bounds[T any] func(File) (low, high T, known bool)

func excluder[T cmp.Ordered](of bounds[T], op string, constant T) func(File) bool {
	if of == nil {
		return nil
	}
	less, equal, greater := op[0] == '<', strings.HasSuffix(op, "="), op[0] == '>'
	return func(f File) bool {
		low, high, known := of(f)
		possible := less && low < constant || equal && low <= constant && constant <= high || greater && high > constant
		return known && !possible
	}
}

// bounds returns nil for an expression that it does not understand.
func (c Context) bounds(e *expression) bounds[int64] {
	if e.column != "" {
		return func(f File) (int64, int64, bool) { return f.Range(e.column) }
	}
	of := e.Children
	if f := c.rising(e); f != nil {
		return through(c.bounds(of[0]), bothEnds(f))
	}
	if e.Function.last() == "timezone" && len(of) == 2 && of[1].column == "time" {
		name, _ := of[0].Constant.text()
		if zone, err := clock.Zone(name); err == nil {
			return wall(c.bounds(of[1]), zone)
		}
	}
	if e.Function.last() == Truncated && len(of) == 3 {
		return truncated(c.bounds(of[0]), of[1].Constant, of[2].Constant)
	}
	if e.Type != "OPERATOR_CAST" || len(of) != 1 {
		return nil
	}
	switch [2]string{of[0].Result.ID, e.Result.ID} {
	case [2]string{typeMoment, typeWall}:
		return wall(c.bounds(of[0]), c.Zone)
	case [2]string{typeMoment, typeDate}:
		return through(wall(c.bounds(of[0]), c.Zone), bothEnds(clock.Date))
	case [2]string{typeWall, typeDate}:
		return through(c.bounds(of[0]), bothEnds(clock.Date))
	}
	return nil
}

// rising returns the function that e applies to the column time, if it is a rising one.
func (c Context) rising(e *expression) func(int64) int64 {
	if len(e.Children) != 2 || e.Children[0].column != "time" {
		return nil
	}
	argument, ok := e.Children[1].Constant.text()
	if !ok {
		return nil
	}
	return c.Rising(e.Function.last(), argument)
}

func wall(of bounds[int64], zone *time.Location) bounds[int64] {
	return through(of, (&clock.Clock{Zone: zone}).WallRange)
}

// Truncated is the SQL function (time, unit, time zone) that calls clock.Clock.Truncate.
const Truncated = "internal_truncated"

func truncated(of bounds[int64], unit, zone value) bounds[int64] {
	unitName, _ := unit.text()
	zoneName, isConstant := zone.text()
	period, isKnown := clock.Unit(unitName)
	location, err := clock.Zone(zoneName)
	if !isKnown || !isConstant || err != nil {
		return nil
	}
	c := &clock.Clock{Zone: location}
	return through(of, func(low, high int64) (int64, int64) {
		return c.Range(low, high, func(t int64) int64 { return c.Truncate(t, period) })
	})
}

func bothEnds(f func(int64) int64) func(low, high int64) (int64, int64) {
	return func(low, high int64) (int64, int64) { return f(low), f(high) }
}

func through(of bounds[int64], f func(low, high int64) (int64, int64)) bounds[int64] {
	if of == nil {
		return nil
	}
	return func(file File) (low, high int64, known bool) {
		if low, high, known = of(file); known {
			low, high = f(low, high)
		}
		return low, high, known
	}
}
