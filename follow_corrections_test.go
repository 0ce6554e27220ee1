//go:build linux

package countinghouse_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

func TestNoConsumerSkipsABust(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	v.trade("IF2501", 1, 2, "3921.4")
	trade := v.events(following{Types: onlyTrades})[0].Trade
	_, err := pb.NewOperationsClient(v.Exchange).Bust(t.Context(), &pb.BustRequest{Instrument: "IF2501", TradeId: trade.ID, Reason: "wrong price"})
	succeed(t, err)
	v.trade("IF2501", 1, 2, "3900")
	for _, o := range []following{{Shards: v.shards}, {Servers: []string{gateway}}} {
		o.Types = onlyTrades
		events, position, err := v.read(o)
		if status.Code(err) != codes.FailedPrecondition || len(events) != 1 {
			t.Fatalf("without Corrections: %d events, %v", len(events), err)
		}
		o.After, o.Corrections = position, true
		expectEvents(t, v.events(o), "^bust .* price=3921.4 ", "^trade .* price=3900.0 ")
		for tx, err := range countinghouse.Follow(t.Context(), o) {
			if err != nil || *tx.Events[0].Bust != *trade || tx.Act.GetReason() != "wrong price" {
				t.Errorf("%+v, %v", tx, err)
			}
			break
		}
	}
	for query, want := range map[string]string{"types=trade": "event: error", "types=trade&corrections=true": `"reason":"wrong price"`} {
		if _, body := v.get(gateway, query, ""); !strings.Contains(body, want) {
			t.Errorf("%s: %s", query, body)
		}
	}
}
