package main

import (
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/program"
)

func TestActiveExchangeThatStopsWithUndeliveredRecordsFails(t *testing.T) {
	cluster, shards := storage(t)
	both := twoMembers(t, shards, false)
	active, standby := both[0], both[1]
	if takesOrders(t, both, nil) != active {
		active, standby = standby, active
	}
	awaitStandby(t, standby)
	fund(t, active.p)
	cluster.Close()
	out, err := pb.NewOrderEntryClient(active.p.dial(t)).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, PriceTicks: middles["IF2501"], Volume: 1,
	})
	if err != nil || out.OrderId == 0 {
		t.Fatal(out, err)
	}
	if code := active.p.terminate(t); code != program.ExitFailed || !strings.Contains(active.p.log.String(), "undelivered records") {
		t.Errorf("exit code %d: %s", code, active.p.log)
	}
}
