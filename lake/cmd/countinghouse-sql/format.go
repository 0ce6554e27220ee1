package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lake/pgserver"
	"github.com/countinghouse/countinghouse/lake/query"
)

type format string

var formats = []string{"table", "csv", "json", "parquet", "svg"}

func (f *format) String() string { return string(*f) }
func (f *format) Type() string   { return "format" }

func (f *format) Set(s string) error {
	if !slices.Contains(formats, s) {
		return fmt.Errorf("%q: use one of %s", s, strings.Join(formats, ", "))
	}
	*f = format(s)
	return nil
}

func (f format) write(w io.Writer, r *query.Result, raw bool) error {
	out := bufio.NewWriter(w)
	var err error
	switch f {
	case "csv":
		err = writeCSV(out, r, raw)
	case "json":
		err = writeJSON(out, r)
	case "svg":
		err = writeSVG(out, r)
	default:
		err = writeTable(out, r)
	}
	if err != nil {
		return err
	}
	return out.Flush()
}

// bufferMax is the size up to which a buffer is kept for the next row.
const bufferMax = 4 << 20

// encoder appends a value that is not null as text.
type encoder = func(b []byte, v *query.Vector, row int) []byte

// eachRow calls row for each row, with the values as text, which are valid until row
// returns. null replaces null values.
func eachRow(r *query.Result, null string, row func([]string) error) error {
	return eachRowAs(text, r, null, row)
}

func eachRowAs(of func(*query.Type) encoder, r *query.Result, null string, row func([]string) error) error {
	texts := make([]encoder, len(r.Columns))
	for i, c := range r.Columns {
		texts[i] = of(c.Type)
	}
	values, buffer := make([]string, len(r.Columns)), []byte(nil)
	ends := make([]int, len(r.Columns))
	for {
		vectors, n, err := r.Next()
		if err != nil || n == 0 {
			return err
		}
		for k := range n {
			buffer = buffer[:0]
			for i := range vectors {
				if !vectors[i].Null(k) {
					buffer = texts[i](buffer, &vectors[i], k)
				}
				ends[i] = len(buffer)
			}
			begin := 0
			for i, end := range ends {
				values[i], begin = unsafe.String(unsafe.SliceData(buffer[begin:]), end-begin), end
				if vectors[i].Null(k) {
					values[i] = null
				}
			}
			if err := row(values); err != nil {
				return err
			}
			if cap(buffer) > bufferMax {
				buffer = nil
			}
		}
	}
}

func text(t *query.Type) encoder {
	if t.ID == bindings.TypeBoolean {
		return func(b []byte, v *query.Vector, row int) []byte { return fmt.Append(b, query.At[bool](v, row)) }
	}
	return pgserver.Text(t)
}

func nested(t *query.Type) bool {
	return t.ID == bindings.TypeList || t.ID == bindings.TypeStruct || t.ID == bindings.TypeMap
}

func number(t *query.Type) bool {
	switch t.ID {
	case bindings.TypeTinyInt, bindings.TypeSmallInt, bindings.TypeInteger, bindings.TypeBigInt, bindings.TypeHugeInt,
		bindings.TypeUTinyInt, bindings.TypeUSmallInt, bindings.TypeUInteger, bindings.TypeUBigInt, bindings.TypeUHugeInt,
		bindings.TypeFloat, bindings.TypeDouble, bindings.TypeDecimal:
		return true
	}
	return false
}

func names(r *query.Result) []string {
	out := make([]string, len(r.Columns))
	for i, c := range r.Columns {
		out[i] = c.Name
	}
	return out
}

// writeJSON writes an array with an object for each row. Decimals keep all digits.
func writeJSON(w *bufio.Writer, r *query.Result) error {
	keys, plain := make([]string, len(r.Columns)), make([]bool, len(r.Columns))
	for i, c := range r.Columns {
		key, err := json.Marshal(c.Name)
		if err != nil {
			return err
		}
		keys[i], plain[i] = output.Visible(string(key))+":", number(c.Type) || c.Type.ID == bindings.TypeBoolean
	}
	const null = "\x00"
	separator := "[\n"
	of := func(t *query.Type) encoder {
		if nested(t) {
			return pgserver.JSON
		}
		return text(t)
	}
	err := eachRowAs(of, r, null, func(values []string) error {
		_, _ = w.WriteString(separator + "{") // Flush returns the first error
		separator = ",\n"
		for i, v := range values {
			if i > 0 {
				_ = w.WriteByte(',')
			}
			_, _ = w.WriteString(keys[i])
			switch {
			case v == null || plain[i] && strings.ContainsAny(v, "NI"): // JSON has no NaN and no Infinity
				_, _ = w.WriteString("null")
			case plain[i] || nested(r.Columns[i].Type):
				_, _ = w.WriteString(output.Visible(v))
			default:
				writeQuoted(w, v)
			}
		}
		return w.WriteByte('}')
	})
	if err != nil {
		return err
	}
	if separator == "[\n" {
		_, err = w.WriteString("[]\n")
		return err
	}
	_, err = w.WriteString("\n]\n")
	return err
}

// writeQuoted writes a JSON string in pieces, to avoid copies of a large value.
func writeQuoted(w *bufio.Writer, s string) {
	const pieceBytes = 64 << 10
	_ = w.WriteByte('"') // Flush returns the first error
	for s != "" {
		end := min(pieceBytes, len(s))
		for end < len(s) && end > pieceBytes-utf8.UTFMax && !utf8.RuneStart(s[end]) {
			end--
		}
		quoted, _ := json.Marshal(s[:end]) // a string never fails
		_, _ = w.WriteString(output.Visible(string(quoted[1 : len(quoted)-1])))
		s = s[end:]
	}
	_ = w.WriteByte('"')
}

const (
	// The first tableRows rows or tableBytes bytes determine the initial column widths. Later rows can widen them.
	tableRows  = 1000
	tableBytes = 1 << 20
	// Values that are longer than widthMax do not widen their column.
	widthMax = 1000
)

func writeTable(w *bufio.Writer, r *query.Result) error {
	widths := make([]int, len(r.Columns))
	line := func(values []string) error {
		for i, v := range values {
			if i > 0 {
				_, _ = w.WriteString("  ") // Flush returns the first error
			}
			pad := strings.Repeat(" ", max(widths[i]-utf8.RuneCountInString(v), 0))
			if number(r.Columns[i].Type) {
				_, _ = w.WriteString(pad)
			}
			_, _ = w.WriteString(v)
			if !number(r.Columns[i].Type) && i < len(values)-1 {
				_, _ = w.WriteString(pad)
			}
		}
		return w.WriteByte('\n')
	}
	widen := func(values []string) {
		for i, v := range values {
			if n := utf8.RuneCountInString(v); n <= widthMax {
				widths[i] = max(widths[i], n)
			}
		}
	}
	var waiting [][]string
	bytes := 0
	flush := func() error {
		for _, row := range waiting {
			if err := line(row); err != nil {
				return err
			}
		}
		waiting, bytes = waiting[:0], 0
		return nil
	}
	waiting = append(waiting, output.AllVisible(names(r)))
	widen(waiting[0])
	err := eachRow(r, "", func(values []string) error {
		values = output.AllVisible(values)
		widen(values)
		for _, v := range values {
			bytes += len(v)
		}
		if bytes >= tableBytes {
			if err := flush(); err != nil {
				return err
			}
			return line(values)
		}
		row := make([]string, len(values))
		for i, v := range values {
			row[i] = strings.Clone(v)
		}
		if waiting = append(waiting, row); len(waiting) < tableRows {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}
