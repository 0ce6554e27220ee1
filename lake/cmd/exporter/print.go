package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
)

func (f *flags) print(cmd *cobra.Command, r *result) error {
	p := output.New(f.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
	if f.format == output.JSON {
		return p.JSON(r)
	}
	var rows [][]string
	for _, t := range r.Tables {
		rows = append(rows, []string{t.Name, output.Count(t.Rows), output.Count(t.Files), output.Bytes(uint64(t.Bytes))})
	}
	p.Table([]string{"table", "rows", "files", "size"}, rows)
	p.Line("%s is complete up to record %s (%s)", r.Lake, output.Count(r.Through), fmt.Sprintf("%.1f s", r.Seconds))
	return nil
}
