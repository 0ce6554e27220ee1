package main

import (
	"encoding/csv"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/lake/query"
)

// writeCSV writes a result with a header. Unless raw is set, no text in it is a formula to a spreadsheet.
func writeCSV(w io.Writer, r *query.Result, raw bool) error {
	out, header := csv.NewWriter(w), true
	write := func(values []string) error {
		for i, v := range values {
			if !raw && (header || !number(r.Columns[i].Type)) {
				values[i] = asText(v)
			}
		}
		header = false
		return out.Write(values)
	}
	if err := write(names(r)); err != nil {
		return err
	}
	if err := eachRow(r, "", write); err != nil {
		return err
	}
	out.Flush()
	return out.Error()
}

var (
	// numeric matches what a spreadsheet takes for a number, or for a day and a month.
	numeric = regexp.MustCompile(`^ *([$(]?[.,]?\d[\d.,]*([eE][-+]?\d+)?[%)]?|\d\d?[-/]\d\d?) *$`)
	// shownAlike matches the numbers that it shows as they were written.
	shownAlike = regexp.MustCompile(`^(0|[1-9]\d{0,10})$`)
)

// asText puts an apostrophe before a text that a spreadsheet would compute, or change as it does 007. It also marks a
// formula after each semicolon, because in many countries a new cell begins there.
func asText(s string) string {
	if numeric.MatchString(s) && !shownAlike.MatchString(s) {
		return "'" + s
	}
	var out strings.Builder
	for {
		cell, rest, more := strings.Cut(s, ";")
		first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(cell, unicode.IsSpace))
		if strings.ContainsRune("=+-@＝＋－＠", first) || strings.IndexAny(cell, "\t\r\n") == 0 {
			out.WriteByte('\'')
		}
		if !more {
			return out.String() + cell
		}
		out.WriteString(cell + ";")
		s = rest
	}
}
