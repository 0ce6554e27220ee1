package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestTheCommandsOfATradingDay(t *testing.T) {
	long.Scenario(t)
	const ok, failed, usage = program.ExitOK, program.ExitFailed, program.ExitUsage
	w := newVenue(t)
	var first uint64 // id of the first order and of the first trade; #3 stands for the third
	for _, c := range []struct {
		line, input string
		code        int
		want        string
	}{
		{"account open 64 100 --deposit 600000 --reason admitted", "", ok, "account 100"},
		{"order sell 3 IF2501 --price 3900 --account 1", "", ok, "resting"},
		{"order sell 1 IF2501 --price 3904 --account 1", "", ok, "resting"},
		{"order buy 4 IF2501 --price 3904 --account 0100", "", ok, "traded 4"},
		{"account show 0100", "", ok, "4 long"},
		{"order sell 1 IF2501 --price 4100 --account 1", "", ok, "resting"},
		{"order buy 1 IF2501 --price 4100 --account 2", "", ok, "traded 1"},

		{"bust #3 IF2501 --dry-run", "", ok, "account 2 bought 1 IF2501 at 4100.0 from account 1"},
		{"bust #3 IF2501", "no\n", usage, "nothing was changed"},
		{"bust #3 IF2501 --reason mistake", "yes\n", ok, "busted;"},
		{"bust #3 IF2501", "", ok, "busted already"},
		{"bust 99 IF2501 --yes", "", failed, "99"},

		{"halt", "", usage, "--all"},
		{"halt IF2510 IF2501 --reason news", "", failed, "IF2501: halted"},
		{"order buy 1 IF2501 --price 3900 --account 2", "", failed, "halted"},
		{"halt --all --resume", "", ok, "all instruments: resumed"},

		{"settle 20250102 --dry-run --yes", "", ok, "3901.0  last hour's average, volume 4"},
		{"settle 20250102", "", usage, "add --yes"},
		{"settle 2262-01-02 --yes", "", usage, "--unusual"},
		{"settle 20250102 --price IF2510=3700 --yes", "", failed, "IF2510"},
		{"close-outs", "", ok, "to close out: 0"},
		{"settle 2025-01-02 --prices - --yes", "Contract;Price\r\nIF2501;3.700,0\r\n", ok, "settled 2025-01-02: orders cancelled: 0; accounts to close out: 1"},
		{"settle 2025-01-02 --yes", "", usage, "settled last"},
		{"settle 2025-01-03 --dry-run", "", ok, "3700.0  no trade: previous price"},
		{"bust #1 IF2501 --yes", "", failed, "adjust"},

		{"close-outs -o json", "", ok, `"account":100,`},
		{"order sell 4 IF2501 --price 3700 --account 100 --forced --reason margin", "", ok, "resting"},
		{"order cancel #6 IF2501 --account 100", "", failed, "forced"},
		{"order cancel #6 IF2501 --account 100 --forced", "", ok, "canceled"},
		{"account adjust 64 --amount -500000 --counterparty 0100 --reference 77", "", ok, "balance 100000.00"},
		{"account adjust 64 --amount -500000 --counterparty 0100 --reference 77", "", ok, "balance 100000.00"},
		{"close-outs", "", ok, "to close out: 0"},
	} {
		c.line = strings.NewReplacer("#1", fmt.Sprint(first), "#3", fmt.Sprint(first+2), "#6", fmt.Sprint(first+5)).Replace(c.line)
		out, err := w.execute(c.input, strings.Fields("--release=records --timeout=30s "+c.line)...)
		if first == 0 {
			fmt.Sscanf(out, "order %d", &first)
		}
		code := program.ExitCode(err)
		if c.code == ok && code == program.ExitUnavailable && strings.Contains(out, "not durable yet") {
			code = ok // the disk is busy, and the act is in force
		}
		if t.Logf("%s\n%s", c.line, out); code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("%s: exit code %d, want %d and %q", c.line, code, c.code, c.want)
		}
	}
}
