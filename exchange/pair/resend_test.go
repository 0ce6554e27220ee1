package pair

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// sender sends durable orders to both exchanges, each as often as it takes to get an answer.
type sender struct {
	t       *testing.T
	rng     *rand.Rand
	account uint64
	entries [2]pb.OrderEntryClient
	answers map[uint64]*pb.OrderResponse // by client order id
	again   int                          // orders that were sent more than once
	history []porcupine.Operation        // durable answers: client order id in, order id out
}

// once is the model for a client that resends an order until it is answered: each id gives exactly one order.
var once = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byID := make(map[any][]porcupine.Operation)
		for _, o := range history {
			byID[o.Input] = append(byID[o.Input], o)
		}
		return slices.Collect(maps.Values(byID))
	},
	Init: func() any { return uint64(0) },
	Step: func(order, _, answer any) (bool, any) { return order == uint64(0) || order == answer, answer },
}

func (s *sender) run(ctx context.Context) {
	for id := s.account << 32; ctx.Err() == nil; id++ {
		order := &pb.SubmitRequest{
			Instrument: "IF2501", Account: s.account, ClientOrderId: id, Side: pb.Side(s.account), Offset: pb.Offset_OFFSET_OPEN,
			PriceTicks: 19600 + s.rng.Int64N(3), Volume: 1, Durable: true,
		}
		if id%64 > 0 { // only a few orders rest and meet others, so that the account's limits are never reached
			order.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
		}
		s.answers[id] = s.insist(order)
		if s.rng.IntN(4) > 0 {
			continue
		}
		order.Resend = true
		old := s.account<<32 + s.rng.Uint64N(id-s.account<<32+1)
		first, again := s.answers[id], s.insist(order)
		again.Epoch = first.Epoch // that of the exchange which answers
		if !proto.Equal(again, first) {
			s.t.Errorf("order %d: the first answer was %v, another one differs", id, first)
		}
		s.checkStatus(ctx, s.entries[s.rng.IntN(2)], old)
	}
}

// checkStatus compares an order's status with the durable answer. It returns false if no exchange answered.
func (s *sender) checkStatus(ctx context.Context, e pb.OrderEntryClient, id uint64) bool {
	status, err := e.OrderStatus(ctx, &pb.OrderStatusRequest{Account: s.account, ClientOrderId: id})
	if grpcstatus.Code(err) == codes.NotFound || err == nil && status.Answer.OrderId != s.answers[id].OrderId {
		s.t.Errorf("order %d: the answer was %v, its status is %v, %v", id, s.answers[id], status, err)
	}
	return err == nil
}

// insist resends an order until an answer says that it is durable, and returns that answer.
func (s *sender) insist(order *pb.SubmitRequest) *pb.OrderResponse {
	for attempt := 0; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		called := time.Now()
		out, err := s.entries[s.rng.IntN(2)].Submit(ctx, order)
		cancel()
		if err == nil && out.Durable {
			s.history = append(s.history, porcupine.Operation{
				ClientId: int(s.account), Input: order.ClientOrderId, Call: called.UnixNano(), Output: out.OrderId, Return: time.Now().UnixNano(),
			})
			if attempt > 0 {
				s.again++
			}
			return out
		}
		if why := out.GetRejectReason(); why != "" && why != risk.Unavailable.String() && why != risk.Uncertain.String() {
			s.t.Errorf("order %v: %v", order, out)
			return out
		}
		order.Resend = true
	}
}

// Under any network partition, an order that is resent until it is acknowledged as durable exists once, and has one
// answer.
func TestSentAgain(t *testing.T) {
	long.Scenario(t)
	seed := *seedFlag
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed %d", seed)
	w := newWorld(t, seed)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	w.fund()

	var entries [2]pb.OrderEntryClient
	for i, address := range w.servers {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		entries[i] = pb.NewOrderEntryClient(conn)
	}
	trading, stop := context.WithCancel(ctx)
	var sending sync.WaitGroup
	var senders [2]*sender
	for i := range senders {
		senders[i] = &sender{
			t: t, rng: rand.New(rand.NewPCG(seed, uint64(i))), account: uint64(i + 1), entries: entries, answers: make(map[uint64]*pb.OrderResponse),
		}
		sending.Go(func() { senders[i].run(trading) })
	}
	w.harm(rand.New(rand.NewPCG(seed, 9)))
	stop()
	sending.Wait()
	x := w.awaitActive()
	w.checkState(x)
	if !porcupine.CheckOperations(once, slices.Concat(senders[0].history, senders[1].history)) {
		t.Error("the answers do not fit together")
	}
	stored := w.storedOrders()
	for _, s := range senders {
		for id, answer := range s.answers {
			if orders := stored[id]; len(orders) != 1 || orders[0] != answer.OrderId {
				t.Errorf("order %d was answered with %v, stored as %v", id, answer, orders)
			}
			for i, e := range entries {
				if !s.checkStatus(ctx, e, id) {
					t.Errorf("order %d: exchange %d does not tell its status", id, i)
				}
			}
		}
		t.Logf("account %d: %d orders, %d of them sent more than once", s.account, len(s.answers), s.again)
	}
}

// storedOrders returns the stored orders' ids by their client order ids.
func (w *world) storedOrders() map[uint64][]uint64 {
	w.t.Helper()
	c, err := client.New(w.direct, client.Options{})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	orders := make(map[uint64][]uint64)
	err = c.Scan(w.t.Context(), record.MustSymbol("IF2501"), client.Range{}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if r := &rs[i]; r.Type == record.TypeOrderInsert {
				b := r.OrderInsert()
				orders[b.ClientOrderID] = append(orders[b.ClientOrderID], b.OrderID)
			}
		}
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return orders
}
