//go:build linux

package countinghouse_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// shaky is a model of a pair that rejects orders for a moment, loses answers, and loses its last orders in a takeover.
type shaky struct {
	pb.UnimplementedBatchEntryServer
	pb.UnimplementedOrderEntryServer

	mu       sync.Mutex
	rng      *rand.Rand
	breaks   int      // that are still to come
	executed []uint64 // client order ids
	final    int      // of those
}

var errBroken = status.Error(codes.Unavailable, "broken")

// run executes some of the orders, and answers some of those.
func (x *shaky) run(orders []*pb.SubmitRequest) (answers []*pb.OrderResponse, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.breaks > 0 && x.rng.IntN(8) < len(orders) {
		x.breaks--
		orders, err = orders[:x.rng.IntN(len(orders)+1)], errBroken
	}
	for _, o := range orders {
		a := &pb.OrderResponse{ClientOrderId: o.ClientOrderId, Durable: o.Durable}
		switch isKnown := slices.Contains(x.executed, o.ClientOrderId); {
		case x.rng.IntN(12) == 0:
			a.RejectReason = "too-many-requests"
		case isKnown && !o.Resend:
			a.RejectReason = "duplicate-id"
		case isKnown:
		case x.rng.IntN(6) == 0:
			a.RejectReason = "backlog-full"
		default:
			x.executed = append(x.executed, o.ClientOrderId)
		}
		answers = append(answers, a)
	}
	if err != nil {
		answers = answers[:x.rng.IntN(max(len(answers), 1))]
	}
	for _, a := range answers {
		if a.RejectReason == "" {
			x.final = max(x.final, slices.Index(x.executed, a.ClientOrderId)+1)
		}
	}
	if err != nil {
		x.executed = x.executed[:x.final+x.rng.IntN(len(x.executed)-x.final+1)]
	}
	return answers, err
}

func (x *shaky) Submit(_ context.Context, o *pb.SubmitRequest) (*pb.OrderResponse, error) {
	answers, err := x.run([]*pb.SubmitRequest{o})
	if err != nil {
		return nil, err
	}
	return answers[0], nil
}

func (x *shaky) Batches(stream pb.BatchEntry_BatchesServer) error {
	stream.SendHeader(nil)
	for {
		in, err := stream.Recv()
		if err != nil {
			return err
		}
		var orders []*pb.SubmitRequest
		for _, r := range in.Requests {
			orders = append(orders, r.GetSubmit())
		}
		answers, err := x.run(orders)
		for i, a := range answers {
			stream.Send(&pb.SessionAnswers{Answers: []*pb.SessionResponse{{RequestId: in.Requests[i].RequestId, Response: a}}})
		}
		if err != nil {
			return err
		}
	}
}

func (x *shaky) OrderStatus(_ context.Context, r *pb.OrderStatusRequest) (*pb.OrderStatusResponse, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if slices.Contains(x.executed, r.ClientOrderId) {
		return new(pb.OrderStatusResponse), nil
	}
	absent, _ := status.New(codes.NotFound, "absent").WithDetails(&pb.ErrorDetail{Reason: "unknown-order"})
	return nil, absent.Err()
}

func (x *shaky) dial(t *testing.T, hasBatches bool) *countinghouse.Trader {
	s := grpc.NewServer()
	pb.RegisterOrderEntryServer(s, x)
	if hasBatches {
		pb.RegisterBatchEntryServer(s, x)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return dialTrader(t, l.Addr().String())
}

func TestSubmitAllKeepsItsOrderThroughRetries(t *testing.T) {
	long.Scenario(t)
	var seeds sync.WaitGroup
	defer seeds.Wait()
	for seed := range uint64(40) {
		x := &shaky{rng: rand.New(rand.NewPCG(seed, 0)), breaks: 3}
		trader, ctx := x.dial(t, seed%4 > 0), patient(t)
		seeds.Go(func() {
			results, _ := trader.SubmitAll(ctx, slices.Repeat([]countinghouse.SubmitRequest{oneLot("A", 1, countinghouse.Buy, "1")}, 40))
			var accepted []uint64
			for _, r := range results {
				if r.Err == nil {
					accepted = append(accepted, r.ClientOrderID)
				} else if !errors.As(r.Err, new(*countinghouse.RejectedError)) {
					t.Errorf("seed %d: %v", seed, r.Err)
				}
			}
			x.mu.Lock()
			defer x.mu.Unlock()
			if len(accepted) < 10 || !slices.Equal(accepted, x.executed) {
				t.Errorf("seed %d: accepted %v, executed %v", seed, accepted, x.executed)
			}
		})
	}
}

func TestSubmitAllAnswersEachOrder(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	orders := slices.Repeat([]countinghouse.SubmitRequest{passing()}, batch.CallsMax+10)
	orders[3].Account, orders[5].Resend = 99, true
	results, err := v.trader.SubmitAll(patient(t), orders)
	if rejected, is := errors.AsType[*countinghouse.RejectedError](err); !is || rejected.Reason != "unknown-account" {
		t.Errorf("the first error is %v", err)
	}
	var last uint64
	for i, r := range results {
		switch {
		case i == 3 || i == 5:
			if r.Err == nil {
				t.Errorf("order %d: %+v", i, r)
			}
		case strings.Contains(fmt.Sprint(r.Err), "backlog-full"): // the outbox is small
		case r.Err != nil || !r.Durable || r.OrderID <= last:
			t.Fatalf("order %d, after the id %d: %+v", i, last, r)
		default:
			last = r.OrderID
		}
	}

	// A program that restarts sends three orders again. Only the second had been executed.
	again := slices.Repeat([]countinghouse.SubmitRequest{passing()}, 3)
	for i, id := range []uint64{1, results[0].ClientOrderID, 2} {
		again[i].ClientOrderID, again[i].Resend = id, true
	}
	got, err := v.trader.SubmitAll(patient(t), again)
	if !strings.HasPrefix(fmt.Sprint(err), "overtaken") || got[1].OrderID != results[0].OrderID {
		t.Errorf("%+v", got)
	}
	if got, err := v.trader.SubmitAll(patient(t), nil); len(got) != 0 || err != nil {
		t.Errorf("no orders: %v, %v", got, err)
	}
}

// passing returns an order that neither trades nor rests.
func passing() countinghouse.SubmitRequest {
	r := oneLot("IF2501", 1, countinghouse.Buy, "3900.2")
	r.TimeInForce = countinghouse.IOC
	return r
}
