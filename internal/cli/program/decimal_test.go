package program

import (
	"flag"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func numericCommands() (root, sub *cobra.Command) {
	root, sub = &cobra.Command{Use: "root"}, &cobra.Command{Use: "sub", RunE: func(*cobra.Command, []string) error { return nil }}
	root.AddCommand(sub)
	root.PersistentFlags().Uint64("account", 0, "")
	fs := sub.Flags()
	fs.Int32("lots", 5, "")
	fs.Int64Slice("ids", nil, "")
	fs.Float64("rate", 0, "")
	fs.String("name", "", "")
	return root, sub
}

func TestNumbersInFlagsAreDecimal(t *testing.T) {
	for typed, want := range map[string]string{
		"account=0100": "100", "account=089": "89", "account=000": "0", "account=0_100": "100", "account=1_000": "1000",
		"lots=-010": "-10", "lots=010": "10", "ids=010,08": "[10,8]", "rate=00.5": "0.5", "rate=1e3": "1000", "name=0100": "0100",
		"account=0x40": "", "account=0b1": "", "account=0o7": "", "account=1,000": "", "account=1.5": "", "account=": "",
		"ids=1,0x2": "", "rate=0x1p4": "", "rate=NaN": "",
	} {
		root, sub := numericCommands()
		code := Run(t.Context(), root, []string{"sub", "--" + typed}, io.Discard, io.Discard)
		name, _, _ := strings.Cut(typed, "=")
		if got := sub.Flag(name).Value.String(); (code == ExitUsage) != (want == "") || want != "" && got != want {
			t.Errorf("--%s is %s with exit code %d, want %q", typed, got, code, want)
		}
	}
}

func TestDecimalFlagsKeepTheirHelp(t *testing.T) {
	_, sub := numericCommands()
	sub.Flags().UintSlice("accounts", nil, "")
	sub.Flags().IntSlice("ports", nil, "")
	before := sub.Flags().FlagUsages()
	if Decimal(sub.Flags()); sub.Flags().FlagUsages() != before {
		t.Errorf("%s\nwas\n%s", sub.Flags().FlagUsages(), before)
	}
}

func TestNumbersInStandardFlagsAreDecimal(t *testing.T) {
	fs, help := flag.NewFlagSet("", flag.ContinueOnError), new(strings.Builder)
	fs.SetOutput(help)
	runs, quick := fs.Int("runs", 0, ""), fs.Bool("quick", false, "")
	DecimalStandard(fs)
	fs.PrintDefaults()
	if err := fs.Parse([]string{"-quick", "-runs", "010"}); err != nil || *runs != 10 || !*quick || strings.Contains(help.String(), "panic") {
		t.Errorf("%d, %v: %s", *runs, err, help)
	}
}
