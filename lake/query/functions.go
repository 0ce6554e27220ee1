package query

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

var (
	textType     = &Type{ID: bindings.TypeVarchar}
	bigintType   = &Type{ID: bindings.TypeBigInt}
	unsignedType = &Type{ID: bindings.TypeUBigInt}
	momentType   = &Type{ID: bindings.TypeTimestampTZ}
)

// defineFunctions defines the SQL functions that are written in Go.
func (e *Engine) defineFunctions() error {
	c, err := e.connectBare()
	if err != nil {
		return err
	}
	defer c.disconnect()
	all := append(priceFunctions(), []scalar{
		{"client_id", []*Type{textType}, unsignedType, clientIDs},
		{"internal_client_text", []*Type{unsignedType}, textType, clientTexts},
		{"text_id", []*Type{textType}, bigintType, textIDs},
		{"internal_stated", []*Type{textType, textType, textType}, textType, e.statedTerms},
		{"internal_pair_lot", []*Type{textType, textType}, priceType(tables.PriceDecimals), e.pairLots},
		{prune.BustOf, []*Type{bigintType, textType}, bigintType, e.bustsOf},
		{linkFunction, []*Type{bigintType, bigintType, textType, textType, bigintType, textType}, bigintType, e.linkedNumbers},
		{prune.Label, []*Type{bigintType, textType, textType}, textType, e.labelsOfAccounts},
		{accountFunction, []*Type{textType, {ID: bindings.TypeBoolean}, textType}, textType, e.accountForms},
		{prune.Certain, []*Type{momentType, textType, textType, textType}, &Type{ID: bindings.TypeBoolean}, e.refuseDoubted},
		{"internal_undoes", []*Type{bigintType, textType}, &Type{ID: bindings.TypeBoolean}, e.undoAny},
		{"internal_checkpoint_end", []*Type{momentType, textType, textType}, bigintType, e.checkpointEnds},
		{"internal_begins_order", []*Type{bigintType, textType, {ID: bindings.TypeBoolean}, textType}, &Type{ID: bindings.TypeBoolean}, e.beginOrders},
		{"internal_kept_rows", []*Type{bigintType, textType, textType}, bigintType, e.keptRows},
		{"internal_kept_value", []*Type{bigintType, textType, textType, bigintType, textType}, textType, e.keptValues},
		{"internal_unpacked", []*Type{textType, textType}, &Type{ID: bindings.TypeBlob}, unpacked},
		{"internal_lent", []*Type{textType, textType}, textType, e.callLent},
		{"internal_symbol", []*Type{textType}, textType, symbols},
		{"internal_time_and_seq", []*Type{momentType, bigintType}, &Type{ID: bindings.TypeHugeInt}, timesAndSeqs},
		{"internal_period", []*Type{{ID: bindings.TypeInterval}}, textType, periods},
	}...)
	for name, f := range timeFunctions {
		run := func(arguments []Vector, rows int, out bindings.Vector) error { return f.run(e, arguments, rows, out) }
		all = append(all, scalar{name, []*Type{momentType, textType}, &Type{ID: f.result}, run})
	}
	for _, s := range all {
		if err := s.register(c.conn); err != nil {
			return err
		}
	}
	return errors.Join(e.registerScan(c.conn), e.defineEveryday(c.conn), e.defineShifts(c.conn), e.defineJSON(c.conn))
}

func clientIDs(arguments []Vector, rows int, out bindings.Vector) error {
	texts, ids := &arguments[0], writable(out)
	for row := range rows {
		if texts.Null(row) {
			ids.setNull(row)
			continue
		}
		Slice[uint64](ids, rows)[row], _ = clientid.Of(string(texts.Bytes(row)))
	}
	return nil
}

func clientTexts(arguments []Vector, rows int, out bindings.Vector) error {
	ids, texts := &arguments[0], writable(out)
	for row := range rows {
		if ids.Null(row) || At[uint64](ids, row) == 0 {
			texts.setNull(row)
			continue
		}
		text, _ := clientid.Text(At[uint64](ids, row))
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), text)
	}
	return nil
}

func textIDs(arguments []Vector, rows int, out bindings.Vector) error {
	texts, ids := &arguments[0], writable(out)
	for row := range rows {
		if texts.Null(row) {
			ids.setNull(row)
			continue
		}
		Slice[uint64](ids, rows)[row] = record.TextID(texts.lentText(row))
	}
	return nil
}

// symbols returns the symbols of instruments' names, and null for an invalid name.
func symbols(arguments []Vector, rows int, out bindings.Vector) error {
	names, results := &arguments[0], writable(out)
	var name, symbol string
	for row := range rows {
		if !names.Null(row) && name != string(names.Bytes(row)) {
			name, symbol = string(names.Bytes(row)), ""
			if s, err := record.PublishedSymbol(name); err == nil {
				symbol = s.String()
			}
		}
		if names.Null(row) || symbol == "" {
			results.setNull(row)
			continue
		}
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), symbol)
	}
	return nil
}

// timesAndSeqs returns numbers that sort as the pairs of a time and a seq do. DuckDB compares them faster than pairs.
// Neither column of a table has nulls.
func timesAndSeqs(arguments []Vector, rows int, out bindings.Vector) error {
	times, seqs, results := Slice[int64](&arguments[0], rows), Slice[int64](&arguments[1], rows), Slice[[2]int64](writable(out), rows)
	for row := range results {
		results[row] = [2]int64{seqs[row], times[row]} // a HUGEINT begins with its lower half
	}
	return nil
}

// timeFunction is an SQL function of a time and of a text with its settings, which views.sql puts together. Its result
// never falls as the time rises, so a condition on the result selects files by their first and last time.
type timeFunction struct {
	result bindings.Type
	with   func(e *Engine, settings string) (func(micros int64) int64, error)
}

var timeFunctions = map[string]timeFunction{
	"internal_bar_start":   {bindings.TypeTimestampTZ, barStart},
	"internal_clock_day":   {bindings.TypeDate, clockDay},
	"internal_settled_day": {bindings.TypeDate, ofSettlements((*cut).tradingDay)},
	"internal_settled_seq": {bindings.TypeBigInt, ofSettlements((*cut).booksBegin)},
}

func (f timeFunction) run(e *Engine, arguments []Vector, rows int, out bindings.Vector) (err error) {
	times, settings, results := &arguments[0], &arguments[1], writable(out)
	var at func(int64) int64
	var set string
	uniform := times.noNulls(rows) && settings.noNulls(rows) && settings.sameStrings(rows)
	var end int
	for row := 0; row < rows; row = end {
		if end = row + 1; times.Null(row) || settings.Null(row) {
			results.setNull(row)
			continue
		}
		if at == nil || !uniform && set != string(settings.Bytes(row)) {
			set = string(settings.Bytes(row))
			if at, err = f.with(e, set); err != nil {
				return err
			}
		}
		n := at(recordable(At[int64](times, row)))
		if uniform && row%runRows == 0 && n != prune.Null {
			run := Slice[int64](times, rows)[row:min(row+runRows, rows)]
			if at(recordable(slices.Min(run))) == at(recordable(slices.Max(run))) {
				end = row + len(run)
			}
		}
		switch {
		case n == prune.Null:
			results.setNull(row)
		case f.result == bindings.TypeDate:
			setAll(Slice[int32](results, rows)[row:end], int32(n))
		default:
			setAll(Slice[int64](results, rows)[row:end], n)
		}
	}
	return nil
}

// runRows is how many rows a timeFunction answers at once if their first and last time have the same result.
const runRows = 64

// recordable limits a time to those of records, which count nanoseconds in 64 bits. Others, such as infinity, would overflow.
func recordable(micros int64) int64 { return min(max(micros, math.MinInt64/1000), math.MaxInt64/1000) }

func setAll[T any](values []T, to T) {
	for i := range values {
		values[i] = to
	}
}

func (v *Vector) noNulls(rows int) bool {
	for row := 0; row < rows && v.valid != nil; row++ {
		if v.Null(row) {
			return false
		}
	}
	return true
}

// sameStrings reports whether all rows repeat one string, as those of a constant do. It may miss equal copies.
func (v *Vector) sameStrings(rows int) bool {
	all := Slice[byte](v, rows*stringBytes)
	return rows == 0 || bytes.Equal(all[stringBytes:], all[:len(all)-stringBytes])
}

// rising is prune.Context.Rising.
func (e *Engine) rising(name, settings string) func(int64) int64 {
	f, ok := timeFunctions[name]
	if !ok {
		return nil
	}
	at, _ := f.with(e, settings) // the query reports wrong settings
	return at
}

// periods writes intervals as barStart reads them.
func periods(arguments []Vector, rows int, out bindings.Vector) error {
	intervals, texts := &arguments[0], writable(out)
	for row := range rows {
		if intervals.Null(row) {
			texts.setNull(row)
			continue
		}
		i := At[interval](intervals, row)
		days := min(int64(i.Days), 367*periodYearsMax) // too many still, but without overflow
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), fmt.Sprint(i.Months, days*clock.Day+i.Micros))
	}
	return nil
}

const periodYearsMax = 1000

func barStart(_ *Engine, settings string) (func(int64) int64, error) {
	var p clock.Period
	c, err := clockOf(settings, &p.Months, &p.Micros)
	if err != nil {
		return nil, err
	}
	if min(p.Months, p.Micros) != 0 || p.Months == p.Micros || p.Months > 12*periodYearsMax || p.Micros > 366*periodYearsMax*clock.Day {
		return nil, fmt.Errorf("a period is either months, or days and less, and has at most %d years", periodYearsMax)
	}
	return func(t int64) int64 { return c.BarStart(t, p) }, nil
}

func clockDay(_ *Engine, settings string) (func(int64) int64, error) {
	var starts int64
	var weekends bool
	c, err := clockOf(settings, &starts, &weekends)
	if err != nil {
		return nil, err
	}
	return func(t int64) int64 { return c.TradingDay(t, starts, weekends) }, nil
}

// clockOf reads settings that end with a time zone.
func clockOf(settings string, before ...any) (*clock.Clock, error) {
	var name string
	if _, err := fmt.Sscan(settings, append(before, &name)...); err != nil {
		return nil, errors.New("an argument is null or empty")
	}
	zone, err := clock.Zone(name)
	return &clock.Clock{Zone: zone}, err
}

// ofSettlements returns a function whose settings are the key of a window.
func ofSettlements(f func(*cut, int64) int64) func(*Engine, string) (func(int64) int64, error) {
	return func(e *Engine, key string) (func(int64) int64, error) {
		r, err := e.readingOf(key)
		if err != nil {
			return nil, err
		}
		if err := r.cut.facts.daysErr; err != nil {
			return nil, err
		}
		return func(t int64) int64 { return f(r.cut, t) }, nil
	}
}
