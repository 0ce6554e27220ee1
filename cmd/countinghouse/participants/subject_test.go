package participants

import (
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

func TestANumberThatNamesTwoIsRefused(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	for account, owner := range map[uint64]string{100: "acme", 5: "0100", 6: "0200"} {
		if _, err := pb.NewAccountsClient(w.Exchange).OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: owner}); err != nil {
			t.Fatal(err)
		}
	}
	for word, want := range map[string]string{
		"0100":             "participant: usage: 0100 could be the participant 0100 or the account 100",
		"participant:0100": "0100: stopped",
		"account:0100":     "account 100: stopped",
		"0200":             "0200: stopped",
		"02":               "account 2: stopped",
		"account:acme":     "participant: usage:",
	} {
		var out strings.Builder
		program.Run(t.Context(), Command(new(output.Human)), []string{"stop", w.Address, word, "--reason=test", "--timeout=1m"}, &out, &out)
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("%s: %s", word, &out)
		}
	}
}
