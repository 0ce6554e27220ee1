package main

import (
	"io"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/spreadsheet"
	"github.com/countinghouse/countinghouse/lake/query"
)

// writeCSV writes a result with a header. Unless raw is set, no text in it is a formula to a spreadsheet.
func writeCSV(w io.Writer, r *query.Result, raw bool) error {
	const null = "\xff" // which is no UTF-8, and so no text
	header := true
	write := func(values []string) error {
		for i, v := range values {
			isText := header || !number(r.Columns[i].Type)
			switch {
			case v == null:
				values[i] = ""
			case isText && !raw:
				values[i] = spreadsheet.Cell(spreadsheet.Text(v))
			case isText:
				values[i] = spreadsheet.Cell(v)
			}
		}
		header = false
		_, err := io.WriteString(w, strings.Join(values, ",")+"\n")
		return err
	}
	if err := write(names(r)); err != nil {
		return err
	}
	return eachRow(r, null, write)
}
