package exchange

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Expired contracts keep their streams. Following and taking over must not cost a call, or an entry in each answer, for
// every one of them.
func TestIdleStreamsCostAStandbyLittle(t *testing.T) {
	long.Scenario(t)
	const idle = 1500
	shards := testShards(1)
	for i := range idle {
		shards[1].Instruments = append(shards[1].Instruments, fmt.Sprintf("X%d", i))
	}
	m := startShards(t, shards).Map()
	active, passive := testConfig(t, m), testConfig(t, m)
	var opens, ends atomic.Int64
	passive.Client.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			err := invoke(ctx, method, req, reply, cc, opts...)
			switch reply := reply.(type) {
			case *storagepb.OpenStreamResponse:
				opens.Add(1)
			case *storagepb.InstrumentsResponse:
				ends.Add(int64(len(reply.Instruments)))
			}
			return err
		})}
	x, rng := open(t, active), rand.New(rand.NewPCG(1, 2))
	fund(t, x)
	s := follow(t, passive)
	for round := range 5 {
		trade(x, rng, 50)
		caughtUp(t, s, x.Published())
		if round == 0 {
			ends.Store(0)
		}
	}
	if n := ends.Load(); n >= idle {
		t.Errorf("the standby was sent the ends of %d streams while it followed 4", n)
	}
	y, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	trade(y, rng, 50)
	if err := y.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if n := opens.Load(); n > idle/20 {
		t.Errorf("%d calls to open %d streams", n, idle)
	}
}

// While the journal is sealed, a follower is not sent the ends of streams without news, but must notice if one of them has become shorter.
func TestAFollowerNoticesALossInAnIdleStream(t *testing.T) {
	m := startStorage(t, 1).Map()
	x := open(t, testConfig(t, m))
	fund(t, x) // the last record is in the accounts' stream
	published := closeDrained(t, x).GlobalSeq
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	sealer := journal.Config{Storage: journal.Remote{Client: c, SearchTimeout: time.Minute, AnswerTimeout: time.Minute}, Incarnation: 99}
	if err := sealer.Seal(bounded(t)); err != nil {
		t.Fatal(err)
	}
	ends, err := history.Of(c).ReadEnds(bounded(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, shorter := range []record.Symbol{{}, symbols[1], record.MustSymbol(record.AccountStream)} {
		read, want := ends.LastSeqs(), shorter != record.Symbol{}
		if want {
			read[shorter]++
			read[symbols[2]]-- // another stream has taken the lost record's place
		}
		f := history.Of(c).FollowAfter(published, read)
		stored, err := f.Read(bounded(t), func(history.Transactions) error { return nil })
		if err != nil && !want || stored != published || f.Lost() != want {
			t.Errorf("%q is shorter: lost %t, %d of %d records stored, %v", shorter, f.Lost(), stored, published, err)
		}
	}
	if seq, err := c.LastSeq(bounded(t), symbols[1], client.Replica{}); err != nil || seq != ends[symbols[1]].Seq {
		t.Errorf("the last seq of %s: %d, %v", symbols[1], seq, err)
	}
}
