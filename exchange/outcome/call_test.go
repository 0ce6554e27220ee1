package outcome

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// succession is an exchange that is replaced once, just before it gets an order. Order ids are positions.
type succession struct {
	epochs    [2]uint32
	before    uint64 // the client order id
	keeps     int    // of the orders before
	isNoticed bool   // that order gets no answer
	lookUp    error  // in place of the answer for an order that is gone

	isReplaced bool
	executed   []uint64
	lookUps    int
}

func refusal(reason string) error {
	detailed, _ := status.New(codes.NotFound, reason).WithDetails(&pb.ErrorDetail{Reason: reason})
	return detailed.Err()
}

func (x *succession) Do(_ context.Context, _ time.Time, calls []batch.Call) {
	for i := range calls {
		calls[i].Err, calls[i].Reached = batch.ErrNotRun, nil
	}
	for i := range calls {
		c, r := &calls[i], calls[i].Request.(*pb.SubmitRequest)
		c.Reached = new(peer.Peer)
		if r.ClientOrderId == x.before && !x.isReplaced {
			x.isReplaced, x.executed, x.epochs[0] = true, x.executed[:x.keeps], x.epochs[1]
			if x.isNoticed {
				return
			}
		}
		x.executed = append(x.executed, r.ClientOrderId)
		c.Err = nil
		*c.Answer = pb.OrderResponse{GlobalSeq: uint64(len(x.executed)), Epoch: x.epochs[0], Durable: r.Durable}
	}
}

func (x *succession) LookUp(_ context.Context, inquiries []*Inquiry) error {
	for _, q := range inquiries {
		x.lookUps++
		found, err := new(pb.OrderResponse), x.lookUp
		for i, id := range x.executed {
			if id == q.ClientOrderID {
				found.GlobalSeq, err = uint64(i+1), nil
			}
		}
		if err := q.Take(found, err); err != nil {
			return err
		}
	}
	return nil
}

// submit has a letter for each order: p for plain, and d for durable. In the result, o is overtaken and ? unknown.
func submit(x Exchange, kinds string) (results string) {
	c := Call{Requests: make([]Request, len(kinds))}
	for i, kind := range kinds {
		q := &c.Requests[i]
		q.ID, q.Durable, q.IsOpen, q.Err, q.Message = uint64(i+1), kind == 'd', true, batch.ErrNotRun, &q.Order
		q.Order.ClientOrderId, q.Order.Durable = q.ID, q.Durable
	}
	for attempts := 0; attempts < 5 && c.Attempt(context.Background(), x) != nil; {
		attempts++
	}
	c.Finish()
	for i := range c.Requests {
		switch q := &c.Requests[i]; {
		case q.Err != nil || q.Answer.TooOld():
			results += "?"
		case q.Answer.RejectReason == "overtaken":
			results += "o"
		case q.Answer.Durable:
			results += "d"
		default:
			results += "p"
		}
	}
	return results
}

func TestACallSpansATakeover(t *testing.T) {
	absent, forgotten, silent := refusal("unknown-order"), refusal("too-old"), status.Error(codes.Unavailable, "silent")
	for _, c := range []struct {
		name, kinds, want string
		exchange          succession
		executed          int
	}{
		{"lost orders are sent again", "ppppd", "ddddd", succession{epochs: [2]uint32{1, 2}, before: 5, keeps: 2, isNoticed: true, lookUp: absent}, 5},
		{"also without a durable one", "ppppp", "ppppp", succession{epochs: [2]uint32{1, 2}, before: 5, keeps: 2, isNoticed: true, lookUp: absent}, 5},
		{"unless later ones have run", "ppppd", "doodd", succession{epochs: [2]uint32{1, 2}, before: 4, keeps: 1, lookUp: absent}, 3},
		{"an earlier release names no epoch", "ppppd", "doodd", succession{before: 4, keeps: 1, lookUp: absent}, 3},
		{"forgotten is not lost", "ppppd", "d??dd", succession{epochs: [2]uint32{1, 2}, before: 4, keeps: 1, lookUp: forgotten}, 3},
		{"nor is unknown kept", "ppppd", "???dd", succession{epochs: [2]uint32{1, 2}, before: 4, keeps: 1, lookUp: silent}, 3},
		{"a durable answer proves no later one", "pdpp", "ddpp", succession{epochs: [2]uint32{1, 2}}, 4},
	} {
		if got := submit(&c.exchange, c.kinds); got != c.want || len(c.exchange.executed) != c.executed {
			t.Errorf("%s: %s, want %s; executed %v", c.name, got, c.want, c.exchange.executed)
		}
	}
}

func TestOneSurvivorProvesTheEarlierOrdersOfItsEpoch(t *testing.T) {
	const count = 1000
	x := &succession{epochs: [2]uint32{1, 2}, before: count, keeps: count - 10, isNoticed: true, lookUp: refusal("unknown-order")}
	if got := submit(x, strings.Repeat("p", count-1)+"d"); got != strings.Repeat("d", count) || x.lookUps > 2*lookUpsMax {
		t.Errorf("%d look-ups: %s", x.lookUps, got)
	}
}
