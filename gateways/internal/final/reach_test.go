package final_test

import (
	"log/slog"
	"runtime"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// After an election the exchange opens the journal with a new epoch, and its records are still the same.
func TestReachOutlastsAnElection(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w, accounts := gatewaytest.Start(t, 1), record.MustSymbol(record.AccountStream)
	deposit := func() {
		_, err := pb.NewAccountsClient(w.Exchange).Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1, Durable: true})
		must(err)
	}
	deposit()
	last, err := w.Storage.LastSeq(t.Context(), accounts, client.Replica{})
	must(err)
	feed := final.Open(w.Storage, slog.New(slog.DiscardHandler))
	defer feed.Close()
	reached := make(chan error, 1)
	go func() { reached <- feed.Reach(t.Context(), accounts, last+1) }()
	for !feed.Awaited(accounts) && len(reached) == 0 {
		runtime.Gosched()
	}
	must(w.Cluster.KillNode("s1-0"))
	must(w.Cluster.StartNode(t.Context(), "s1-0"))
	deposit()
	must(<-reached)
}
