package main

import (
	"encoding/csv"
	"io"

	"github.com/countinghouse/countinghouse/internal/cli/spreadsheet"
	"github.com/countinghouse/countinghouse/lake/query"
)

// writeCSV writes a result with a header. Unless raw is set, no text in it is a formula to a spreadsheet.
func writeCSV(w io.Writer, r *query.Result, raw bool) error {
	out, header := csv.NewWriter(w), true
	write := func(values []string) error {
		for i, v := range values {
			if !raw && (header || !number(r.Columns[i].Type)) {
				values[i] = spreadsheet.Text(v)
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
