package tape_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/gatewaytest"
	"github.com/countinghouse/countinghouse/gateways/tape"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// The records that the exchange had when the tape was opened may be lost in a takeover.
func TestATapeDoesNotWaitForLostRecords(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	// It is durable after the instrument's first records.
	if _, err := pb.NewAccountsClient(w.Exchange).Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1, Durable: true}); err != nil {
		t.Fatal(err)
	}
	for _, last := range []uint64{1000, 1_000_000} { // the second is further ahead than a tape looks back
		ctx, cancel := context.WithCancel(t.Context())
		trades := tape.New(w.Storage, "IF2501", last, slog.New(slog.DiscardHandler))
		var running sync.WaitGroup
		running.Go(func() { trades.Run(ctx) })
		select {
		case <-trades.Ready():
			if from := trades.TradesFrom(); from != 1 {
				t.Errorf("with seq %d it has not read the stream from its beginning: %d", last, from)
			}
		case <-time.After(30 * time.Second):
			t.Errorf("with seq %d it never gets ready", last)
		}
		cancel()
		running.Wait()
	}
}
