package program

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestASecondSourceIsRefused(t *testing.T) {
	for line, want := range map[string]string{
		"--lake a --lake a":                "",
		"--listen a --listen b":            "",
		"--to a --to b":                    "",
		"--lake a --lake b":                `has "a" already: list several clusters`,
		"--lake a --lake=":                 `has "a" already`,
		"--clusters a --clusters b":        `has "a" already`,
		"--file a -f b":                    `has "a" already`,
		"--dir a --lake elsewhere --dir b": `has "a" already`,
	} {
		root, read := new(cobra.Command), &cobra.Command{Use: "read", RunE: func(*cobra.Command, []string) error { return nil }}
		root.AddCommand(read)
		root.PersistentFlags().String("dir", "default", "")
		for _, name := range []string{"lake", "clusters", "listen"} {
			read.Flags().String(name, "default", "")
		}
		read.Flags().StringP("file", "f", "", "")
		read.Flags().StringSlice("to", nil, "")
		var said strings.Builder
		code, wantCode := Run(t.Context(), root, strings.Fields("read "+line), io.Discard, &said), ExitUsage
		if want == "" {
			wantCode = ExitOK
		}
		if code != wantCode || !strings.Contains(said.String(), want) {
			t.Errorf("%s: exit code %d: %s", line, code, &said)
		}
	}
}
