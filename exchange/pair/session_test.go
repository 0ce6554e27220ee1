package pair

import (
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// A session keeps orders in flight until a handover ends it: first at the standby, which takes over, and then at the
// same exchange, which hands back. The sequence numbers show that exactly the answered orders were executed, in order.
func TestASessionKeepsItsOrderThroughHandovers(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter, w.closeWait = 2*time.Second, time.Minute
	w.run()
	covered := func() (active int) {
		w.until("a whole pair", func() bool {
			active = 1 - active
			s := w.nodes[active].driver.Status()
			return s.Active && s.Covered && w.current[active].Load() != nil && w.current[1-active].Load() == nil
		})
		return active
	}
	conn, err := grpc.NewClient(w.servers[1-covered()], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	w.until("the standby serves", func() bool {
		_, err := pb.NewControlClient(conn).Role(t.Context(), &pb.RoleRequest{})
		return err == nil
	})
	router := w.current[covered()].Load().Router()
	router.OpenAccount(1)
	router.Deposit(1, 1e13, 0)
	entry := pb.NewOrderEntryClient(conn)
	order := &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: 1,
		TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC,
	}
	const recordsEach = 2
	var last, uncertain uint64
	check := func(got *pb.OrderResponse) {
		switch {
		case got.RejectReason == "uncertain":
			uncertain++
		case got.RejectReason == "unavailable" || got.RejectReason == "backlog-full": // on a slow machine
		case got.RejectReason != "" || got.Seq <= last || last > 0 && got.Seq > last+recordsEach*(1+uncertain):
			t.Fatalf("after record %d and %d uncertain orders: %v", last, uncertain, got)
		default:
			last, uncertain = got.Seq, 0
		}
	}
	for range 2 {
		active := w.nodes[covered()]
		s, err := entry.Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		const window = 32
		for id := uint64(0); ; id++ {
			if s.Send(&pb.SessionRequest{RequestId: id, Request: &pb.SessionRequest_Submit{Submit: order}}); id < window {
				continue
			}
			if id == 4*window && !active.driver.Resign() {
				t.Fatal("the roles have changed by themselves")
			}
			answer, err := s.Recv()
			if err != nil && id >= 4*window {
				break
			}
			if err != nil || answer.RequestId != id-window {
				t.Fatal(id-window, answer, err)
			}
			check(answer.Response)
		}
		got, err := entry.Submit(t.Context(), order)
		if err != nil {
			t.Fatal(err)
		}
		check(got)
	}
}
