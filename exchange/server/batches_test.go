package server

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

func (f *fixture) batches(t *testing.T, keys ...string) pb.BatchEntry_BatchesClient {
	t.Helper()
	s, err := pb.NewBatchEntryClient(f.conn).Batches(metadata.AppendToOutgoingContext(t.Context(), keys...))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// buys returns orders with the request ids 1 to n. change may be nil.
func buys(n uint64, change func(id uint64, r *pb.SubmitRequest)) *pb.SessionBatch {
	b := new(pb.SessionBatch)
	for id := uint64(1); id <= n; id++ {
		r := buy()
		if change != nil {
			change(id, r)
		}
		b.Requests = append(b.Requests, sessionRequest(id, r))
	}
	return b
}

// receiveAnswers receives at least n answers, or fewer and the error that ends the call.
func receiveAnswers(s pb.BatchEntry_BatchesClient, n int) (all []*pb.SessionResponse, err error) {
	for len(all) < n {
		m, err := s.Recv()
		if err != nil {
			return all, err
		}
		all = append(all, m.Answers...)
	}
	return all, nil
}

func TestABatchIsNoTransaction(t *testing.T) {
	f := start(t, Options{})
	s, b := f.batches(t), buys(4, func(id uint64, r *pb.SubmitRequest) {
		r.ClientOrderId = []uint64{0, 7, 8, 7, 7}[id]
		r.Volume, r.Resend = []int64{0, 1, 0, 1, 1}[id], id == 4
	})
	b.Requests = append(b.Requests, &pb.SessionRequest{RequestId: 5, Request: &pb.SessionRequest_Cancel{Cancel: &pb.CancelRequest{Instrument: buy().Instrument, Account: buy().Account, OrderId: 1 << 60}}})
	_ = s.Send(b)
	got, err := receiveAnswers(s, 5)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"", "bad-volume", "duplicate-id", "", "unknown-order"} {
		if got[i].RequestId != uint64(i+1) || got[i].Response.RejectReason != want {
			t.Errorf("want %q: %v", want, got[i])
		}
	}
	if !proto.Equal(got[0].Response, got[3].Response) {
		t.Errorf("the resend has another answer: %v", got)
	}
}

func TestABatchIsDurableOnlyWhenItIs(t *testing.T) {
	f := start(t, Options{})
	for _, end := range []error{nil, errors.New("disk on fire")} {
		s := f.batches(t)
		_ = s.Send(buys(100, func(id uint64, r *pb.SubmitRequest) { r.Durable = id%2 == 1 }))
		<-f.x.arrived // once for all
		plain, err := receiveAnswers(s, 50)
		if err != nil || len(plain) != 50 || f.server.durableWaits.Load() != 50 {
			t.Fatalf("%d answers while %d wait: %v", len(plain), f.server.durableWaits.Load(), err)
		}
		f.x.release(end)
		durable, err := receiveAnswers(s, 50)
		if err != nil || len(durable) != 50 || f.server.durableWaits.Load() != 0 {
			t.Fatalf("%d answers while %d wait: %v", len(durable), f.server.durableWaits.Load(), err)
		}
		for i, a := range durable {
			if p := plain[i]; p.RequestId != uint64(2*i+2) || p.Response.Durable || p.Response.GlobalSeq <= a.Response.GlobalSeq {
				t.Fatalf("%v after %v", p, a)
			}
			if r := a.Response; a.RequestId != uint64(2*i+1) || r.State != resting || r.Durable != (end == nil) || (end != nil) != strings.Contains(r.Message, "disk on fire") {
				t.Fatalf("after %v: %v", end, a)
			}
		}
	}
}

func TestABadBatchEndsOnlyItsOwnCall(t *testing.T) {
	f := start(t, Options{MessageBytesMax: 1024})
	third := func(change func(*pb.SubmitRequest)) *pb.SessionBatch {
		return buys(5, func(id uint64, r *pb.SubmitRequest) {
			if id == 3 {
				change(r)
			}
		})
	}
	encoded := func(b *pb.SessionBatch, spoil func([]byte) []byte) proto.Message {
		text, _ := proto.Marshal(b)
		m := new(emptypb.Empty)
		m.ProtoReflect().SetUnknown(spoil(text))
		return m
	}
	notUTF8 := func(b []byte) []byte { return []byte(strings.Replace(string(b), "text", "te\xfft", 1)) }
	other := f.batches(t)
	for says, c := range map[string]struct {
		message  proto.Message
		answered int
	}{
		"send up to 1024":                {buys(batch.ElementsMax+1, nil), 0},
		"cannot parse":                   {encoded(buys(5, nil), func(b []byte) []byte { return b[:len(b)-1] }), 0},
		"forced: is set in request_id 3": {third(func(r *pb.SubmitRequest) { r.Forced = true }), 2},
		"send at most 1024":              {third(func(r *pb.SubmitRequest) { r.Reason = strings.Repeat("x", 1024) }), 2},
		"request_id 3 cannot be decoded": {encoded(third(func(r *pb.SubmitRequest) { r.ClientOrderText = "text" }), notUTF8), 2},
	} {
		s, before := f.batches(t), f.x.Stats().Core.Orders
		_ = s.SendMsg(c.message)
		got, err := receiveAnswers(s, 5)
		if ran := f.x.Stats().Core.Orders - before; len(got) != c.answered || ran != uint64(c.answered) || !strings.Contains(status.Convert(err).Message(), says) {
			t.Errorf("want %q: %d ran, %d are answered: %v", says, ran, len(got), err)
		}
		_ = other.Send(buys(batch.ElementsMax, func(_ uint64, r *pb.SubmitRequest) { r.Volume = 0 }))
		if got, err := receiveAnswers(other, batch.ElementsMax); err != nil {
			t.Fatalf("another client has %d answers: %v", len(got), err)
		}
	}
}

func TestAnInOrderBatchStopsInItsMiddle(t *testing.T) {
	p := startRelayed(t, Options{})
	p.farLease.End()
	s := p.far.batches(t, pb.InOrderKey, "1")
	_ = s.Send(buys(5, func(id uint64, r *pb.SubmitRequest) {
		if id == 1 {
			r.Side = 0
		}
	}))
	if got, err := receiveAnswers(s, 5); len(got) > 2 || !got[len(got)-1].Response.Inconclusive(false) || status.Code(err) != codes.Unavailable {
		t.Errorf("%v: %v", got, err)
	}
}

func TestABatchIsRelayedInOrder(t *testing.T) {
	p := startRelayed(t, Options{})
	s := p.near.batches(t)
	_ = s.Send(buys(50, func(id uint64, r *pb.SubmitRequest) { r.ClientOrderId = id }))
	p.hold(50)()
	got, err := receiveAnswers(s, 50)
	for i, a := range got {
		if id := uint64(i + 1); a.RequestId != id || a.Response.ClientOrderId != id || a.Response.State != resting || i > 0 && a.Response.GlobalSeq <= got[i-1].Response.GlobalSeq {
			t.Fatalf("answer %d: %v", id, a)
		}
	}
	if err != nil || p.calls.Load() != 0 || p.streams.Load() != 1 {
		t.Errorf("%d single calls, %d streams: %v", p.calls.Load(), p.streams.Load(), err)
	}
}

// breakable is a connection that counts single calls, and can break its streams.
type breakable struct {
	grpc.ClientConnInterface
	isEarlier bool // the exchange knows no batches
	calls     atomic.Int64
	cut       atomic.Pointer[context.CancelFunc]
}

func (c *breakable) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	c.calls.Add(1)
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func (c *breakable) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, cancel := context.WithCancel(ctx)
	if c.cut.Store(&cancel); c.isEarlier {
		method += "Unknown"
	}
	return c.ClientConnInterface.NewStream(ctx, d, method, options...)
}

// crowd leaves a durable call waiting, and makes others until one has gone in a batch, or that was refused.
func crowd(t *testing.T, f *fixture, conn *breakable) pb.OrderEntryClient {
	entry, r := pb.NewOrderEntryClient(batch.Over(conn)), buy()
	r.Durable = true
	go entry.Submit(t.Context(), r)
	<-f.x.arrived
	wait.Limit(time.Minute).Until(t, "a stream", func() bool {
		before := conn.calls.Load()
		_, err := entry.Cancel(t.Context(), &pb.CancelRequest{})
		return err == nil && (conn.calls.Load() == before || conn.isEarlier && conn.cut.Load() != nil)
	})
	return entry
}

func TestConcurrentCallsShareBatches(t *testing.T) {
	for _, isEarlier := range []bool{false, true} {
		f := start(t, Options{})
		conn := &breakable{ClientConnInterface: f.conn, isEarlier: isEarlier}
		entry := crowd(t, f, conn)
		var callers sync.WaitGroup
		for id := range uint64(200) {
			callers.Go(func() {
				r := buy()
				if r.ClientOrderId = id + 1; id == 100 {
					r.ClientOrderText = strings.Repeat("x", 1<<20)
				}
				got, err := entry.Submit(t.Context(), r)
				if id == 100 && status.Code(err) != codes.ResourceExhausted || id != 100 && (got.GetClientOrderId() != id+1 || got.State != resting) {
					t.Errorf("order %d: %v, %v", id+1, got, err)
				}
			})
		}
		if callers.Wait(); f.x.Stats().Core.Orders != 200 {
			t.Errorf("%d orders", f.x.Stats().Core.Orders)
		}
		f.x.release(nil)
	}
}

func TestACallOnABrokenStreamMayHaveRun(t *testing.T) {
	f := start(t, Options{})
	conn, r := &breakable{ClientConnInterface: f.conn}, buy()
	entry := crowd(t, f, conn)
	r.Durable = true
	go func() {
		<-f.x.arrived
		(*conn.cut.Load())()
	}()
	var reached peer.Peer
	if got, err := entry.Submit(t.Context(), r, grpc.Peer(&reached)); status.Code(err) != codes.Unavailable || reached.Addr == nil || f.x.Stats().Core.Orders != 2 {
		t.Errorf("%v, %v; it has reached %v, which has %d orders", got, err, reached.Addr, f.x.Stats().Core.Orders)
	}
	f.x.release(nil)
}
