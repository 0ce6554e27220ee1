package dialect

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// FormatFunction is the SQL function of texts that calls Format.
const FormatFunction = standInPrefix + "format"

var (
	// directive has the number of an argument, a width and a type.
	directive = regexp.MustCompile(`(?s)%(?:(\d+)\$)?(-?\d*)(.?)`)
	// braces matches a place in a pattern of DuckDB's format.
	braces = regexp.MustCompile(`\{\d*(:[^{}"]*)?\}`)
)

// textBytesMax bounds a result of Format or Regexp.Replace, which may repeat an argument, or pad it.
const textBytesMax = 16 << 20

var (
	errBraces    = RefusalError("format fills in %s, %I and %L, and no braces\nWrite format('%s', x), or printf('%.2f', x) for a number's decimals.")
	errDirective = errors.New("format takes %s, %I and %L with an argument for each, and %% for a percent sign")
)

// Format is PostgreSQL's format. An argument is nil for null.
func Format(pattern string, arguments []*string) (string, error) {
	var b strings.Builder
	next, done, usesAny := 1, 0, false
	for _, m := range directive.FindAllStringSubmatchIndex(pattern, -1) {
		b.WriteString(pattern[done:m[0]])
		done = m[1]
		if pattern[m[0]:m[1]] == "%%" {
			b.WriteByte('%')
			continue
		}
		if m[2] >= 0 {
			next, _ = strconv.Atoi(pattern[m[2]:m[3]]) // too large a number is refused below
		}
		width, _ := strconv.ParseInt(pattern[m[4]:m[5]], 10, 20) // 0 if there is none
		text, err := "", errDirective
		if next >= 1 && next <= len(arguments) {
			text, err = formatted(pattern[m[6]:m[7]], arguments[next-1])
		}
		if err != nil && braces.MatchString(pattern) {
			return "", errBraces
		}
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "%*s", width, text)
		if b.Len() > textBytesMax {
			return "", fmt.Errorf("a result of format has more than %d MiB", textBytesMax>>20)
		}
		next, usesAny = next+1, true
	}
	if !usesAny && len(arguments) > 0 && braces.MatchString(pattern) {
		return "", errBraces
	}
	return b.String() + pattern[done:], nil
}

func formatted(kind string, argument *string) (string, error) {
	switch {
	case kind == "s" && argument == nil:
		return "", nil
	case kind == "s":
		return *argument, nil
	case kind == "L" && argument == nil:
		return "NULL", nil
	case kind == "L" && strings.Contains(*argument, `\`):
		return "E" + quote(strings.ReplaceAll(*argument, `\`, `\\`)), nil
	case kind == "L":
		return quote(*argument), nil
	case kind == "I" && argument != nil:
		return QuoteName(*argument), nil
	}
	return "", errDirective
}

var plainName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// keywords are those that PostgreSQL quotes as names, with a space on both sides of each.
const keywords = " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case cast char character check coalesce" +
	" collate collation column concurrently constraint create cross current_catalog current_date current_role current_schema current_time current_timestamp" +
	" current_user dec decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full grant greatest" +
	" group grouping having ilike in initially inner inout int integer intersect interval into is isnull join lateral leading least left like limit localtime" +
	" localtimestamp national natural nchar none normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay placing position" +
	" precision primary real references returning right row select session_user setof similar smallint some substring symmetric table tablesample then time" +
	" timestamp to trailing treat trim true union unique user using values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement" +
	" xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable "

// QuoteName is PostgreSQL's quote_ident.
func QuoteName(name string) string {
	if plainName.MatchString(name) && !strings.Contains(keywords, " "+name+" ") {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
