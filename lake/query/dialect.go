package query

// This file applies package dialect, and defines the functions in Go that its statements call.

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// asInPostgreSQL returns a statement that gives PostgreSQL's answer, or an error that says what to write.
func (c *Conn) asInPostgreSQL(ctx context.Context, tokens []sqltext.Token, types []string) ([]sqltext.Token, error) {
	tokens, err := dialect.Rewrite(tokens, types)
	if err == nil {
		err = c.convertTimes(ctx, tokens, types)
	}
	return tokens, asRefusal(err)
}

// rewritten is Conn.asInPostgreSQL for a query without parameters.
func (e *Engine) rewritten(ctx context.Context, tokens []sqltext.Token) ([]sqltext.Token, error) {
	c, err := e.Connect()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.asInPostgreSQL(ctx, tokens, nil)
}

// withColumnNames returns a query whose columns have the names of dialect.ColumnName.
func (w *window) withColumnNames(ctx context.Context, query string) (string, error) {
	if !dialect.IsRewritten(query) {
		return query, nil
	}
	all, err := w.text(ctx, "SELECT string_agg(column_name, chr(0)) FROM query($1)", "DESCRIBE ("+query+"\n)")
	var names []string
	for name := range strings.SplitSeq(all, "\x00") {
		names = append(names, `"`+strings.ReplaceAll(dialect.ColumnName(name), `"`, `""`)+`"`)
	}
	return "FROM (" + query + "\n) t(" + strings.Join(names, ", ") + ")", err
}

// asRefusal gives a refusal of package dialect the form of DuckDB's errors.
func asRefusal(err error) error {
	if errors.As(err, new(dialect.RefusalError)) {
		return newError("Not implemented Error: " + err.Error())
	}
	return err
}

func isTime(sqlType string) bool { return sqlType == "DATE" || strings.HasPrefix(sqlType, "TIMESTAMP") }

// hasMicros reports whether a type, or that of a list's elements, counts microseconds.
func hasMicros(sqlType string) bool {
	return slices.Contains([]string{"TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "TIME", "INTERVAL"}, strings.TrimSuffix(sqlType, "[]"))
}

// convertTimes applies dialect.TimeText and dialect.Rounded to the texts of which only DuckDB knows that they stand for times.
func (c *Conn) convertTimes(ctx context.Context, tokens []sqltext.Token, types []string) error {
	var asked []int
	fateAt := dialect.Fates(tokens)
	for at, t := range tokens {
		text, _ := dialect.PlainText(t)
		mayBeRounded := dialect.Rounded(text) != text && fateAt(at) != dialect.IsCut
		if converted, err := dialect.TimeText(text); err != nil || converted != text || mayBeRounded {
			asked = append(asked, at)
		}
	}
	if len(asked) == 0 {
		return nil
	}
	d, err := c.describer(ctx, sqltext.Join(tokens))
	if err != nil {
		return err
	}
	found := typesAsArguments(tokens, len(types), asked)
	untyped := slices.DeleteFunc(slices.Clone(asked), func(at int) bool { return found[at] != "" })
	(&inference{Conn: d, tokens: tokens, types: types}).typesAt(ctx, untyped, found)
	for _, at := range asked {
		text, _ := dialect.PlainText(tokens[at])
		converted, err := asTime(text, found[at], func() dialect.Fate { return fateAt(at) })
		if err != nil {
			return err
		}
		tokens[at].Text = quote(converted)
	}
	return nil
}

// asTime returns the text that DuckDB casts to a type as PostgreSQL casts the given one.
func asTime(text, sqlType string, fate func() dialect.Fate) (string, error) {
	if err := dialect.Check(text, fate); err != nil {
		return "", err
	}
	if rounded := dialect.Rounded(text); rounded != text && hasMicros(sqlType) && fate() != dialect.IsCut {
		text = rounded
	}
	if !isTime(sqlType) {
		return text, nil
	}
	return dialect.TimeText(text)
}

// typesAsArguments returns the types of the tokens at some places that are arguments of views.
func typesAsArguments(tokens []sqltext.Token, parameters int, places []int) map[int]string {
	tokens, types := slices.Clone(tokens), make([]string, parameters+len(places))
	for i, at := range places {
		tokens[at].Kind, tokens[at].Text = sqltext.Parameter, "$"+strconv.Itoa(parameters+i+1)
	}
	typeArguments(tokens, types)
	found := make(map[int]string)
	for i, at := range places {
		found[at] = types[parameters+i]
	}
	return found
}

// withTimes returns the arguments of a statement, with asTime applied.
func (s *Statement) withTimes(args []*string) ([]*string, error) {
	args = slices.Clone(args)
	fates := sync.OnceValue(s.fatesOfParameters)
	for i, value := range args {
		if value == nil {
			continue
		}
		converted, err := asTime(*value, s.types[i], func() dialect.Fate { return fates()[i] })
		if err != nil {
			return nil, asRefusal(err)
		}
		args[i] = &converted
	}
	return args, nil
}

// fatesOfParameters says of each parameter whether it is compared with the times of events.
func (s *Statement) fatesOfParameters() []dialect.Fate {
	tokens, each := sqltext.Tokens(s.uncast), make([]dialect.Fate, len(s.types))
	fateAt := dialect.Fates(tokens)
	for at, t := range tokens {
		if i := parameterIndex(t, len(each)); i >= 0 && each[i] != dialect.IsCut {
			each[i] = cmp.Or(fateAt(at), each[i])
		}
	}
	return each
}

// At returns the statement for a transaction that has begun at some time, which is what now() means there.
func (s *Statement) At(began time.Time) *Statement {
	at := s.clone()
	at.text = dialect.At(s.text, began)
	if at.text != s.text {
		at.uncast = dialect.At(s.uncast, began)
	}
	return at
}

func dialectFunctions() []scalar {
	all := []scalar{
		{"quote_ident", []*Type{textType}, textType, eachText(func(name string) (string, error) { return dialect.QuoteName(name), nil })},
		{dialect.FormatFunction, []*Type{textType, moreTexts}, textType, formats},
		{"internal_even", []*Type{floatType}, floatType, eachFloat(math.RoundToEven)},
		{dialect.StartFunction, []*Type{bigintType}, bigintType, starts},
		{"internal_respelled", []*Type{anyType, textType}, textType, respelled},
		{"internal_packed", []*Type{{ID: bindings.TypeInterval}}, &Type{ID: bindings.TypeHugeInt}, packedIntervals},
		{"internal_unpacked", []*Type{{ID: bindings.TypeHugeInt}}, &Type{ID: bindings.TypeInterval}, unpackedIntervals},
		{"internal_finite", []*Type{floatType}, floatType, finite},
		{"internal_regexp_replace", []*Type{textType, textType, textType, textType}, textType, eachRegexp((*dialect.Regexp).Replace)},
		{"internal_regexp_split", []*Type{textType, textType, textType, textType}, textType, eachRegexp((*dialect.Regexp).Split)},
	}
	for _, json := range []*Type{textType, {ID: bindings.TypeBlob}} {
		arguments := []*Type{json, textType, textType}
		all = append(all, scalar{"internal_json_member_text", arguments, textType, eachMember(json, dialect.JSONText)},
			scalar{"internal_json_member", arguments, textType, eachMember(json, func(member jsontext.Value) []byte { return member })})
	}
	for _, id := range []bindings.Type{
		bindings.TypeDate, bindings.TypeTimestamp, bindings.TypeTimestampTZ, bindings.TypeTimestampNS, bindings.TypeTime, bindings.TypeTimeTZ, bindings.TypeInterval,
	} {
		all = append(all, scalar{dialect.FiniteFunction, []*Type{{ID: id}}, &Type{ID: id}, finiteTimes})
	}
	for name, convert := range dialect.Converters {
		all = append(all, scalar{name, []*Type{textType}, textType, eachText(convert)})
	}
	return all
}

// eachText returns the SQL function of one text.
func eachText(of func(string) (string, error)) func([]Vector, int, bindings.Vector) error {
	return func(arguments []Vector, rows int, out bindings.Vector) error {
		if staysAsItIs(&arguments[0], rows, of) {
			bindings.VectorReferenceVector(out, arguments[0].native)
			return nil
		}
		textAt := parsed(&arguments[0], of)
		return eachRow(arguments, rows, writable(out), func(row int) error {
			text, err := textAt(row)
			bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), []byte(text))
			return err
		})
	}
}

// staysAsItIs reports whether a function changes no text of a vector. To copy them would take much longer than to ask.
func staysAsItIs(texts *Vector, rows int, of func(string) (string, error)) bool {
	for row := range rows {
		if texts.Null(row) {
			continue
		}
		text := texts.lentText(row)
		if result, err := of(text); err != nil || result != text {
			return false
		}
	}
	return true
}

// parsedPair is parsed for two arguments.
func parsedPair[T any](first, second *Vector, parse func(first, second string) (T, error)) func(row int) (T, error) {
	withFirst := parsed(first, func(a string) (func(int) (T, error), error) {
		return parsed(second, func(b string) (T, error) { return parse(a, b) }), nil
	})
	return func(row int) (T, error) {
		at, _ := withFirst(row) // it has no error
		return at(row)
	}
}

// eachRegexp returns the SQL function of a text, a pattern, its flags, and what to put in place of a match.
func eachRegexp(of func(r *dialect.Regexp, text, replacement string) (string, error)) func([]Vector, int, bindings.Vector) error {
	return func(arguments []Vector, rows int, out bindings.Vector) error {
		regexpAt := parsedPair(&arguments[1], &arguments[2], dialect.CompileRegexp)
		return eachRow(arguments, rows, writable(out), func(row int) error {
			r, err := regexpAt(row)
			if err != nil {
				return err
			}
			text, err := of(r, arguments[0].lentText(row), arguments[3].lentText(row))
			bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), []byte(text))
			return err
		})
	}
}

// eachMember returns the SQL function of JSON, a key, and the key's type. Bytes that are no JSON have no members.
func eachMember(json *Type, show func(jsontext.Value) []byte) func([]Vector, int, bindings.Vector) error {
	return func(arguments []Vector, rows int, out bindings.Vector) error {
		results, keyAt := writable(out), parsedPair(&arguments[1], &arguments[2], dialect.ParseJSONKey)
		return eachRow(arguments, rows, results, func(row int) error {
			key, err := keyAt(row)
			if err != nil {
				return err
			}
			member, err := key.Member(arguments[0].Bytes(row))
			if json != textType && errors.Is(err, dialect.ErrNoJSON) {
				err = nil
			}
			if member != nil {
				member = show(member)
			}
			if member == nil {
				results.setNull(row)
				return err
			}
			results.setText(row, member)
			return err
		})
	}
}

func finite(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		x := At[float64](&arguments[0], row)
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return errors.New("a result is too large, or no real number\nTo get null instead, write try(power(x, y))")
		}
		Slice[float64](results, rows)[row] = x
		return nil
	})
}

// finiteTimes returns its argument, unless that is infinite.
func finiteTimes(arguments []Vector, rows int, out bindings.Vector) error {
	times := &arguments[0]
	for row := range rows {
		if !times.Null(row) && times.isInfinite(row) {
			return errors.New("a part of infinity is asked for\nWrite CASE WHEN isfinite(x) THEN extract(year FROM x) END")
		}
	}
	bindings.VectorReferenceVector(out, times.native)
	return nil
}

func (v *Vector) isInfinite(row int) bool {
	switch v.Type.ID {
	case bindings.TypeDate:
		days := At[int32](v, row)
		return days == math.MaxInt32 || days == -math.MaxInt32
	case bindings.TypeTimestamp, bindings.TypeTimestampTZ, bindings.TypeTimestampNS:
		return !clock.IsFinite(At[int64](v, row))
	}
	return false
}

func formats(arguments []Vector, rows int, out bindings.Vector) error {
	values := make([]*string, len(arguments)-1)
	return eachRow(arguments[:1], rows, writable(out), func(row int) error {
		for i := range values {
			values[i] = nil
			if v := &arguments[i+1]; !v.Null(row) {
				values[i] = new(string(v.Bytes(row)))
			}
		}
		text, err := dialect.Format(string(arguments[0].Bytes(row)), values)
		bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), []byte(text))
		return err
	})
}

// starts refuses a substring that begins at a negative place. That is before the text in PostgreSQL, and counts from its end in DuckDB.
func starts(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		start := At[int64](&arguments[0], row)
		if start < 0 {
			return errors.New("a substring begins at a negative place\nWrite right(x, 2) to count from the end, or greatest(place, 1) to begin no earlier than the text")
		}
		Slice[int64](results, rows)[row] = start
		return nil
	})
}
