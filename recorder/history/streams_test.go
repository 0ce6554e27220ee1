package history

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// queriesMax is the default of a node's --queries-max.
const queriesMax = 256

// node answers scans without a network. Its streams are equally long, and follow each other in the history, like contracts
// that expire.
type node struct {
	length  uint64
	index   map[string]uint64 // of each stream
	answers chan struct{}     // scans wait until it is closed

	running, scans, requested atomic.Int64
}

// startNode returns a node, its client, and all its records as parts.
func startNode(t *testing.T, streams, length uint64) (*node, *client.Client, []Part) {
	t.Helper()
	n := &node{length: length, index: map[string]uint64{}, answers: make(chan struct{})}
	shard := client.Shard{Name: "s1", Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}}}
	var parts []Part
	for i := range streams {
		name := fmt.Sprintf("C%d", i)
		n.index[name], shard.Instruments = i, append(shard.Instruments, name)
		parts = append(parts, Part{End: End{Symbol: record.MustSymbol(name), From: client.Replica{Member: "s1-0"}, Seq: length}, First: 1})
	}
	intercept := grpc.WithStreamInterceptor(func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, _ string, _ grpc.Streamer, _ ...grpc.CallOption) (grpc.ClientStream, error) {
		return &scan{node: n, ctx: ctx}, nil
	})
	offline := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })
	c, err := client.New(&client.Map{Cluster: "test", Shards: []client.Shard{shard}}, client.Options{Dial: []grpc.DialOption{intercept, offline}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return n, c, parts
}

// scan is one call to a node.
type scan struct {
	grpc.ClientStream
	*node
	ctx     context.Context
	request *storagepb.ScanRequest // nil once it is answered
}

func (s *scan) CloseSend() error { return nil }

func (s *scan) SendMsg(m any) error {
	s.request = m.(*storagepb.ScanRequest)
	s.scans.Add(1)
	s.requested.Add(int64(s.request.ToSeq - s.request.FromSeq + 1))
	return nil
}

func (s *scan) RecvMsg(m any) error {
	if s.request == nil {
		return io.EOF
	}
	defer s.running.Add(-1)
	if s.running.Add(1) > queriesMax {
		return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "too many queries")
	}
	select {
	case <-s.answers:
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	rs := make([]record.Record, s.request.ToSeq-s.request.FromSeq+1)
	sym, before := record.MustSymbol(s.request.Instrument), s.index[s.request.Instrument]*s.length
	for i := range rs {
		rs[i].Begin(record.TypeOrderInsert)
		rs[i].Instrument, rs[i].Seq = sym, s.request.FromSeq+uint64(i)
		rs[i].GlobalSeq = before + rs[i].Seq
	}
	m.(*storagepb.Records).Data, s.request = record.SliceBytes(rs), nil
	return nil
}

// expect reads the records with the global sequence numbers from … to.
func expect(t *testing.T, in *Reader, from, to uint64) {
	t.Helper()
	for want := from; want <= to; want++ {
		if r, err := in.Next(); err != nil || r.GlobalSeq != want {
			t.Fatalf("record %d: %v, %v", want, r, err)
		}
	}
}

func TestManyStreamsDoNotOverloadANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c, parts := startNode(t, 2000, 3)
		in := Source{Shards: c}.Open(t.Context(), parts)
		defer in.Close()
		synctest.Wait()
		close(n.answers)
		expect(t, in, 1, 2000*3)
		if _, err := in.Next(); !errors.Is(err, io.EOF) {
			t.Errorf("after the last record: %v", err)
		}
	})
}

func TestCloseEndsStreamsThatWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c, parts := startNode(t, 2000, 3)
		in := Source{Shards: c}.Open(t.Context(), parts)
		synctest.Wait()
		in.Close()
		if _, err := in.Next(); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestReadAheadDoesNotGrowWithTheStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 10_000
		n, c, parts := startNode(t, 2048, length)
		close(n.answers)
		in := Source{Shards: c}.Open(t.Context(), parts)
		defer in.Close()
		expect(t, in, 1, 1)
		synctest.Wait()
		if got := n.requested.Load(); got > budgetRecords {
			t.Errorf("%d records were requested, want at most %d", got, budgetRecords)
		}
		before := n.scans.Load()
		expect(t, in, 2, length)
		if got := n.scans.Load() - before; got > length/1024 {
			t.Errorf("the stream that is being merged took %d more scans, want at most %d", got, length/1024)
		}
	})
}

func TestEmptyPartsTakeNoReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 10_000
		n, c, parts := startNode(t, 2000, length)
		for i := 1; i < len(parts); i++ {
			parts[i].First = length + 1
		}
		close(n.answers)
		in := Source{Shards: c}.Open(t.Context(), parts)
		defer in.Close()
		expect(t, in, 1, length)
		if got := n.scans.Load(); got != 1 {
			t.Errorf("%d scans, want 1", got)
		}
	})
}

func TestAGentleReaderFetchesLittleAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams, length = 100, 3000
		n, c, parts := startNode(t, streams, length)
		in := Source{Shards: c, Gentle: true}.Open(t.Context(), parts)
		defer in.Close()
		if synctest.Wait(); n.running.Load() != 2 {
			t.Errorf("%d scans run at once", n.running.Load())
		}
		close(n.answers)
		if synctest.Wait(); n.requested.Load() > 1<<15 {
			t.Errorf("%d records were requested before the first was read", n.requested.Load())
		}
		expect(t, in, 1, streams*length)
	})
}

func TestStalledReadersShareABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, streams, length = 16, 300, 10_000
		n, c, parts := startNode(t, streams, length)
		close(n.answers)
		before := runtime.NumGoroutine()
		for range readers {
			in := Source{Shards: c}.Open(t.Context(), parts)
			defer in.Close()
			expect(t, in, 1, length/2)
		}
		synctest.Wait()
		if held := n.requested.Load() - readers*length/2; held > budgetRecords {
			t.Errorf("they hold %d records", held)
		}
		if more := runtime.NumGoroutine() - before; more > queriesMax {
			t.Errorf("they have %d goroutines", more)
		}
	})
	if processBudget.granted != 0 {
		t.Errorf("%d records are still granted", processBudget.granted)
	}
}
