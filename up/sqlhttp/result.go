package sqlhttp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/internal/cli/spreadsheet"
)

const askForLess = "add a condition or a LIMIT, ask for format=csv, or use a PostgreSQL client"

var (
	errTooMany  = invalid("the result has more than %d rows: %s", rowsMax, askForLess)
	errTooLarge = invalid("the result has more than %d MiB: %s", resultBytesMax>>20, askForLess)
)

var numberTypes = []uint32{pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.NumericOID, pgtype.Float4OID, pgtype.Float8OID}

// result gathers the body of an answer. In JSON each value is a string or null, because many parsers round numbers.
type result struct {
	text          bytes.Buffer
	json          *json.Encoder // nil for CSV
	isRaw         bool          // CSV has no marks for spreadsheets
	types         []uint32
	rows, rowsMax int // of JSON
	sendPart      func([]byte) error
}

func newResult(q *question, fields []pgconn.FieldDescription, sendPart func([]byte) error) *result {
	type column struct {
		Name string `json:"name"`
		Type string `json:"type"`
	}
	r := &result{rowsMax: cmp.Or(q.maxRows, rowsMax), isRaw: q.isRaw, sendPart: sendPart}
	var columns []column
	var names []string
	known := pgtype.NewMap()
	for _, f := range fields {
		r.types = append(r.types, f.DataTypeOID)
		columns = append(columns, column{f.Name, typeName(known, f.DataTypeOID)})
		names = append(names, r.textCell(f.Name))
	}
	if q.wantsCSV {
		r.writeCSV(names)
		return r
	}
	r.json = json.NewEncoder(&r.text)
	r.json.SetEscapeHTML(false)
	r.writeJSON(`{"columns":`, columns)
	r.text.WriteString(`,"rows":[`)
	return r
}

func typeName(known *pgtype.Map, oid uint32) string {
	t, isKnown := known.TypeForOID(oid)
	if !isKnown {
		return "text"
	}
	if element, isArray := strings.CutPrefix(t.Name, "_"); isArray {
		return element + "[]"
	}
	return t.Name
}

// add leaves the result as it was if the row does not fit.
func (r *result) add(values [][]byte) error {
	if r.json == nil {
		r.addCSV(values)
		return r.sendIfFull()
	}
	if r.rows == r.rowsMax {
		return errTooMany
	}
	before := r.text.Len()
	r.addJSON(values)
	if r.text.Len() > resultBytesMax {
		r.text.Truncate(before)
		return errTooLarge
	}
	r.rows++
	return nil
}

func (r *result) sendIfFull() error {
	if r.text.Len() <= resultBytesMax {
		return nil
	}
	defer r.text.Reset()
	return r.sendPart(r.text.Bytes())
}

func (r *result) textOf(column int, value []byte) string {
	if value != nil && r.types[column] == pgtype.BoolOID {
		return strconv.FormatBool(string(value) == "t")
	}
	return string(value)
}

func (r *result) addCSV(values [][]byte) {
	cells := make([]string, len(values))
	for i, value := range values {
		switch {
		case value == nil:
		case slices.Contains(numberTypes, r.types[i]):
			cells[i] = string(value)
		default:
			cells[i] = r.textCell(r.textOf(i, value))
		}
	}
	r.writeCSV(cells)
}

func (r *result) textCell(text string) string {
	if !r.isRaw {
		text = spreadsheet.Text(text)
	}
	return spreadsheet.Cell(text)
}

func (r *result) addJSON(values [][]byte) {
	cells := make([]*string, len(values))
	for i, value := range values {
		if value != nil {
			cells[i] = new(r.textOf(i, value))
		}
	}
	if r.rows > 0 {
		r.text.WriteByte(',')
	}
	r.writeJSON("\n", cells)
}

func (r *result) writeCSV(cells []string) {
	r.text.WriteString(strings.Join(cells, ",") + "\n")
}

func (r *result) writeJSON(prefix string, value any) {
	r.text.WriteString(prefix)
	_ = r.json.Encode(value)          // it has only strings
	r.text.Truncate(r.text.Len() - 1) // the encoder's line break
}

func (r *result) end(isCut bool) []byte {
	if r.json != nil {
		fmt.Fprintf(&r.text, "\n],\"truncated\":%t}\n", isCut)
	}
	return r.text.Bytes()
}
