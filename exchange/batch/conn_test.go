package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// stalled is an exchange that takes all calls, and answers none.
type stalled struct {
	singles atomic.Int64
	opensIn time.Duration
}

func (s *stalled) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	s.singles.Add(1)
	<-ctx.Done()
	return ctx.Err()
}

func (s *stalled) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	time.Sleep(s.opensIn)
	return stalledStream{ctx: ctx}, nil
}

type stalledStream struct {
	grpc.ClientStream
	ctx context.Context
}

func (stalledStream) Header() (metadata.MD, error) { return metadata.MD{}, nil }
func (s stalledStream) Context() context.Context   { return s.ctx }
func (stalledStream) SendMsg(any) error            { return nil }

func (s stalledStream) RecvMsg(any) error {
	<-s.ctx.Done()
	return s.ctx.Err()
}

// Single calls cost more, so falling back on them would prolong a stall.
func TestCallsThatPileUpStayInBatches(t *testing.T) {
	long.Scenario(t)
	synctest.Test(t, func(t *testing.T) {
		exchange := new(stalled)
		entry := pb.NewOrderEntryClient(Over(exchange))
		ctx, cancel := context.WithCancel(t.Context())
		call := func(n int) int64 {
			for range n {
				go entry.Submit(ctx, new(pb.SubmitRequest))
			}
			synctest.Wait()
			return exchange.singles.Load()
		}
		first := call(2)
		for range 12 {
			if singles := call(laneCallsMax/10) - first; singles > 0 {
				t.Fatalf("%d single calls", singles)
			}
		}
		cancel()
		time.Sleep(2 * laneAge) // until the last lane retires
		synctest.Wait()
	})
}

func TestCallsWaitForALaneThatIsOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exchange := &stalled{opensIn: time.Second}
		conn := Over(exchange)
		ctx, cancel := context.WithCancel(t.Context())
		for range 100 {
			go pb.NewOrderEntryClient(conn).Submit(ctx, new(pb.SubmitRequest))
		}
		synctest.Wait()
		for _, isSent := range []bool{false, true} { // the lane opens during the second call
			calls, deadline := []Call{{Request: new(pb.CancelRequest)}}, time.Now().Add(600*time.Millisecond)
			conn.Do(ctx, deadline, calls)
			if !time.Now().Equal(deadline) || calls[0].Err == nil || (calls[0].Reached != nil) != isSent {
				t.Errorf("%v after its deadline: %+v", time.Since(deadline), calls[0])
			}
		}
		if singles := exchange.singles.Load(); singles != 1 {
			t.Errorf("%d single calls", singles)
		}
		cancel()
		time.Sleep(2 * laneAge)
		synctest.Wait()
	})
}

func TestCallsOnOneLaneEndAtTheirOwnDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := Over(new(stalled))
		var calling sync.WaitGroup
		for _, millis := range []int{300, 100, 500, 100, 200} {
			calling.Go(func() {
				calls, deadline := []Call{{Request: new(pb.CancelRequest)}, {Request: new(pb.CancelRequest)}}, time.Now().Add(time.Duration(millis)*time.Millisecond)
				conn.Do(t.Context(), deadline, calls)
				if !time.Now().Equal(deadline) || status.Code(calls[1].Err) != codes.DeadlineExceeded {
					t.Errorf("%v after its deadline: %+v", time.Since(deadline), calls[1])
				}
			})
			synctest.Wait()
		}
		calling.Wait()
		time.Sleep(2 * laneAge)
		synctest.Wait()
	})
}
