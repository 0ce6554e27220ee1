package main

import (
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Its standby does not give the records up, not even after a restart, or alone. They are delivered when the exchange is back.
func TestActiveExchangeThatStopsWithUndeliveredRecordsFails(t *testing.T) {
	long.Scenario(t)
	cluster, shards := storage(t)
	both := twoMembers(t, shards, false)
	active, standby := both[0], both[1]
	if takesOrders(t, both, nil) != active {
		active, standby = standby, active
	}
	awaitStandby(t, standby)
	fund(t, active.p)
	journal := cluster.Of("s1")[0].ID
	if err := cluster.KillNode(journal); err != nil {
		t.Fatal(err)
	}
	out, err := pb.NewOrderEntryClient(active.p.dial(t)).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, PriceTicks: middles["IF2501"], Volume: 1,
	})
	if err != nil || out.OrderId == 0 {
		t.Fatal(out, err)
	}
	if code := active.p.terminate(t); code != program.ExitFailed || !strings.Contains(active.p.log.String(), "undelivered records") {
		t.Errorf("exit code %d: %s", code, active.p.log)
	}

	standby.p.kill()
	if err := cluster.StartNode(t.Context(), journal); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, "records that storage lacks", standby.alone()...)
	for _, m := range both {
		m.args = append(m.args, "--takeover-after", "400ms") // a start waits 8 times as long for the partner
	}
	standby.start(t)
	standby.p.await(t, "takeover ADDRESS --accept-loss")
	active.start(t)
	live, err := pb.NewOrderEntryClient(takesOrders(t, both, nil).p.dial(t)).LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1, Current: true})
	if err != nil || len(live.Orders) != 1 {
		t.Errorf("the order is lost: %v, %v", live, err)
	}
}
