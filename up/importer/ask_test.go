package importer

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestThePrintedCommandsWorkInAShell(t *testing.T) {
	t.Chdir(t.TempDir())
	file := save("-it's $x.csv|\ufeffWhen (UTC),\ufeffPairs,Unit's Price $,Amount,a+b,`c`,type|2024-03-04 09:30,A,5,2,x,y,Market buy")
	code, out := execute(t, "--dry-run", "--", file)
	var takers []string
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, "  --") {
			words := must(exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+line).Output())
			_, read := execute(t, strings.Split(strings.TrimSpace(string(words)), "\n")...)
			_, trade, _ := strings.Cut(read, "2024-03-04T09:30:00Z")
			takers = append(takers, fmt.Sprintf("%.4s", strings.Join(strings.Fields(trade), "")))
		}
	}
	if code != program.ExitUsage || !slices.Equal(takers, []string{"A52b", "A52s", "A52n"}) {
		t.Errorf("%q after %s", takers, out)
	}
}

func TestAtATerminalAPersonAnswers(t *testing.T) {
	t.Chdir(t.TempDir())
	p := proposalFor(t, []string{save("A.csv|time,price,qty,side|2024-03-04 09:30,5,2,buy")})
	flags, err := interview(t.Context(), p, commandLine{}, bufio.NewScanner(strings.NewReader("+08:00\nz\nb\ny\n")), io.Discard)
	if got := strings.Join(flags, " "); err != nil || got != "--columns ignore=side --time-zone +08:00 --columns maker-side=side" {
		t.Errorf("%s, %v", got, err)
	}
	for _, replies := range []string{"", "UTC\na\n", "UTC\na\nno\n"} {
		if _, err := interview(t.Context(), p, commandLine{}, bufio.NewScanner(strings.NewReader(replies)), io.Discard); !errors.Is(err, errDeclined) {
			t.Errorf("%q: %v", replies, err)
		}
	}
}

func TestATradeKeepsItsPartiesAndFields(t *testing.T) {
	server := startSidecar(t)
	_, to := prepare(t, server, "", "")
	t.Chdir(t.TempDir())
	file := save("A.csv|time,price,qty,maker_account,taker_account,maker_order_id,maker_fee,taker_fee,taker_fee_asset,desk|1700000000,5,2,al,7,o-1,0.000000000000000001,-3,USD,north")
	succeed(t, server, file, "--columns", "ignore=maker_account+taker_account+maker_order_id+maker_fee+taker_fee+taker_fee_asset+desk")
	if _, out := execute(t, "--server", server, file, "--columns", "fields=desk"); !strings.Contains(out, "give --undo 1") {
		t.Errorf("over the same trades without them: %s", out)
	}
	succeed(t, server, file, "--columns", "fields=desk", "--undo", "1", "--merge", "--own-venue")
	trades := standing(t, to, 0)
	b := trades[0].GetTrade()
	got := fmt.Sprintf("%d %q", len(trades), fmt.Sprintln(b.MakerAccountText, b.TakerAccount, b.MakerOrderText, b.TakerOrderId, b.MakerFee, b.MakerFeeAsset, b.TakerFee, b.TakerFeeAsset, trades[0].Fields))
	if got != `1 "al 7 o-1 0 0.000000000000000001  -3 USD map[desk:north]\n"` {
		t.Error(got)
	}
	succeed(t, server, file, "--columns", "ignore=desk+maker_account+taker_account+maker_order_id+maker_fee+taker_fee+taker_fee_asset", "--replace")
	if trades = standing(t, to, 0); len(trades) != 1 || trades[0].GetTrade().MakerAccountText != "" {
		t.Errorf("after a replacement without them: %v", trades)
	}
}

func TestAMarketIsTheVenuesOwnOnlyIfAPersonSaysSoThroughASidecar(t *testing.T) {
	server := startSidecar(t)
	t.Chdir(t.TempDir())
	const plain, named = ".csv|time,price,qty,id|170000000", ".csv|time,maker_account,taker_account,price,qty,id|170000000"
	for _, c := range [][3]string{
		{"A" + plain + "1,5,1,1", "--engine=history", "stay apart"},
		{"A" + named + "2,al,bo,5,1,2", "", "--engine history-other"},
		{"A" + plain + "3,5,1,3", "--own-venue --merge", "your engine continues"},
		{"A" + plain + "4,5,1,4", "", "--engine history-other"},
		{"A" + named + "5,al,bo,5,1,5", "", "--engine history-other"},
		{"B" + named + "6,al,bo,5,1,6", "", "--engine history-other"},
		{"B" + named + "6,al,bo,5,1,6", "--own-venue", "your engine continues"},
	} {
		if _, out := execute(t, append(strings.Fields(c[1]), "--server", server, save(c[0]))...); !strings.Contains(out, c[2]) {
			t.Errorf("%s: %s", c, out)
		}
	}
}
