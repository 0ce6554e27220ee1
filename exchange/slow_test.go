package exchange

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// slowWait is the StorageWait of tests in which the whole work takes longer than that, but no step of it does.
const slowWait = 3 * time.Second

// slowed delays every request to the given methods of the shards, until slow ends.
func slowed(slow context.Context, c Config, delay time.Duration, methods ...string) Config {
	pause := func(method string) {
		if slices.Contains(methods, method) {
			sleep.For(slow, delay)
		}
	}
	c.StorageWait, c.Client.AttemptTimeout = slowWait, 10*time.Second
	c.Client.Dial = []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			pause(method)
			return invoke(ctx, method, req, reply, cc, opts...)
		}),
		grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			s, err := open(ctx, d, cc, method, opts...)
			return slowStream{s, func() { pause(method) }}, err
		}),
	}
	return c
}

// openSlowly starts an exchange. During the start, a shard accepts only recordsPerWait records within StorageWait.
func openSlowly(t *testing.T, c Config, recordsPerWait int) *Exchange {
	t.Helper()
	const batches = 20
	slow, end := context.WithCancel(t.Context())
	defer end()
	c.Delivery.BatchRecords = recordsPerWait / batches
	began := time.Now()
	x := open(t, slowed(slow, c, slowWait/batches, storagepb.Ingest_Append_FullMethodName))
	if took := time.Since(began); took < slowWait {
		t.Errorf("the start took only %v", took)
	}
	return x
}

type slowStream struct {
	grpc.ClientStream
	pause func()
}

func (s slowStream) SendMsg(m any) error {
	s.pause()
	return s.ClientStream.SendMsg(m)
}

// After a start without the shards, delivery begins even if comparing and fencing together outlast StorageWait.
func TestSlowClaim(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	traded(t, config, 1)
	config = slowed(t.Context(), config, slowWait*55/100, storagepb.Query_Scan_FullMethodName, storagepb.Ingest_OpenStream_FullMethodName)
	config.OfflineAfter = time.Nanosecond
	x := open(t, config)
	if x.Recovery().Fenced {
		t.Fatalf("it started with the shards: %+v", x.Recovery())
	}
	if err := x.WaitDurable(bounded(t), x.Router().Deposit(1, 1, 0).GlobalSeq); err != nil {
		t.Fatalf("%v: %v", err, x.Stats().Subscriber.LastError)
	}
}

// slowReader takes a third longer than slowWait for size bytes, and fails once ctx has ended, as a stream does.
type slowReader struct {
	io.ReadCloser
	ctx  context.Context
	size int
}

func (r slowReader) Read(p []byte) (int, error) {
	p = p[:min(len(p), r.size/30+1)]
	time.Sleep(slowWait * 4 / 3 * time.Duration(len(p)) / time.Duration(r.size))
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.ReadCloser.Read(p)
}

// A checkpoint may take longer than StorageWait to arrive, but its source may not be silent for that long.
func TestSlowCheckpointSource(t *testing.T) {
	long.Scenario(t)
	config := testConfig(t, startStorage(t, 1).Map())
	traded(t, config, 1)
	f, err := CheckpointDir(config).Open(0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := io.Copy(io.Discard, f)
	if err != nil {
		t.Fatal(err)
	}
	fromArchives := func() succession.Checkpoint {
		c, err := config.Succession(nil, config.books())
		if err != nil {
			t.Fatal(err)
		}
		label, err := c.Disk.Label()
		if err != nil {
			t.Fatal(err)
		}
		return c.Fetch(bounded(t), succession.Wanted{History: label.History, Sources: c.Archives, Patient: true}, 0)
	}
	silent := func(ctx context.Context, _ uint64) (io.ReadCloser, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	slow := func(ctx context.Context, after uint64) (io.ReadCloser, error) {
		f, err := CheckpointDir(config).Open(after)
		return slowReader{f, ctx, int(size)}, err
	}
	config.StorageWait, config.Archives = slowWait, []checkpoint.Source{silent, slow}
	if err := config.complete(); err != nil {
		t.Fatal(err)
	}
	if fromArchives() == nil {
		t.Error("no checkpoint was fetched")
	}
	asked := 0
	config.StorageWait, config.Archives = time.Minute, []checkpoint.Source{func(_ context.Context, after uint64) (io.ReadCloser, error) {
		if asked++; asked == 1 {
			return nil, syscall.ECONNREFUSED
		}
		return CheckpointDir(config).Open(after)
	}}
	if fromArchives() == nil {
		t.Error("an exporter that was still starting was not asked again")
	}
}

// Fencing many streams may outlast StorageWait, which limits each call.
func TestSlowFence(t *testing.T) {
	long.Scenario(t)
	shards := testShards(1)
	for i := range 2 * 1024 { // three calls
		shards[1].Instruments = append(shards[1].Instruments, fmt.Sprintf("X%d", i))
	}
	config := testConfig(t, startShards(t, shards).Map())
	if r := open(t, slowed(t.Context(), config, slowWait*35/100, storagepb.Ingest_OpenStream_FullMethodName)).Recovery(); !r.Fenced {
		t.Errorf("%+v", r)
	}
}

// The search for the records that overlap a backlog may outlast StorageWait, too.
func TestSlowComparison(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	x := open(t, config)
	fund(t, x)
	up := down(t, storage, "s2")
	trade(x, rand.New(rand.NewPCG(1, 2)), 1000)
	delivered(t, x, 0)
	x.config.CloseWait = time.Millisecond
	closed, err := x.Close()
	if err != nil {
		t.Fatal(err)
	}
	up()
	if err := storage.AwaitLeaders(t.Context()); err != nil {
		t.Fatal(err)
	}
	x = open(t, slowed(t.Context(), config, slowWait/7, storagepb.Query_Scan_FullMethodName)) // a search takes about ten
	mustEqual(t, "the state", closed.State, state(t, x))
}
