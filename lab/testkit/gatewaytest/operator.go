package gatewaytest

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Bust busts the nth trade of IF2501, counted from 0, and returns its id.
func (w *World) Bust(t *testing.T, nth int) uint64 {
	t.Helper()
	w.Drain(t)
	var ids []uint64
	must(t, w.Storage.Scan(t.Context(), record.MustSymbol("IF2501"), client.Range{}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if rs[i].Type == record.TypeTradeExecuted {
				ids = append(ids, rs[i].TradeExecuted().TradeID)
			}
		}
		return nil
	}))
	_, err := pb.NewOperationsClient(w.Exchange).Bust(t.Context(), &pb.BustRequest{Instrument: "IF2501", TradeId: ids[nth], Reason: "a typing error"})
	must(t, err)
	w.awaitDurable(t)
	return ids[nth]
}

// ForceClose has an operator offer one long lot of account 1 in IF2501 at 4000. It returns the order's id.
func (w *World) ForceClose(t *testing.T) uint64 {
	t.Helper()
	o, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_CLOSE, Price: "4000", Volume: 1, Forced: true, Durable: true, Reason: "margin call",
	})
	if err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	return o.OrderId
}
