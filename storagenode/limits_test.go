package storagenode_test

import (
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// limited starts a shard with a single member, whose server has the given options.
func limited(t *testing.T, o storagenode.Options) *member {
	t.Helper()
	return newClusterOf(t, 1, o, nil).leader()
}

// limitedWithRecords is limited with 20000 records of A. They are written before the options apply, because a short
// ReaderTimeout may end the writer's stream too.
func limitedWithRecords(t *testing.T, o storagenode.Options) *member {
	t.Helper()
	m := limited(t, storagenode.Options{})
	write(t, m, "A", 1, 20000, 1000)
	m.stop()
	m.cluster.options = o
	m.restart()
	return m.cluster.leader()
}

// narrow connects with a small, fixed window. So data that the client does not read soon
// stays in the server.
func narrow(t *testing.T, m *member) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+m.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// value returns the sum of one of the member's metrics over all labels.
func value(t *testing.T, m *member, name string) (sum float64) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(m.running.Load().server)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			for _, x := range f.Metric {
				sum += x.GetGauge().GetValue() + x.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// A client that requests records and does not read them loses its stream, which unpins the store.
func TestAReaderThatTakesNothingLosesItsStream(t *testing.T) {
	const timeout = 200 * time.Millisecond
	m := limitedWithRecords(t, storagenode.Options{ReaderTimeout: timeout, QueriesMax: 1, ChunkBytes: 64 << 10})
	stream, err := storagepb.NewQueryClient(narrow(t, m)).Scan(testContext(t), &storagepb.ScanRequest{Instrument: "A"})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "it has begun", func() bool {
		return value(t, m, "countinghouse_node_queries")+value(t, m, "countinghouse_node_readers_ended_total") > 0
	})
	eventually(t, "its place is free", func() bool {
		got, err := scan(t, m, &storagepb.ScanRequest{Instrument: "A", ToSeq: 1})
		return err == nil && len(got) == 128
	})
	eventually(t, "the end of its stream is counted", func() bool { return value(t, m, "countinghouse_node_readers_ended_total") == 1 })
	for err == nil { // read what was in flight
		_, err = stream.Recv()
	}
	wantRefusal(t, err, rpcerr.ErrOverloaded)
	// A client that reads slowly keeps its stream. If the machine has stalled the client, it was right to end it.
	eventually(t, "a slow client reads everything", func() bool {
		if value(t, m, "countinghouse_node_queries") > 0 {
			return false
		}
		longest, err := readSlowly(t, m, 20000*128)
		if err != nil && longest < timeout*3/4 {
			t.Fatalf("a client that paused for %v at most: %v", longest, err)
		}
		return err == nil
	})
}

// readSlowly scans instrument A with pauses, until it has the given bytes. It returns the longest time between two answers.
func readSlowly(t *testing.T, m *member, bytes int) (longest time.Duration, err error) {
	last := time.Now()
	stream, err := m.query().Scan(testContext(t), &storagepb.ScanRequest{Instrument: "A"})
	if err != nil {
		t.Fatal(err)
	}
	for read := 0; read < bytes; {
		r, err := stream.Recv()
		longest, last = max(longest, time.Since(last)), time.Now()
		if err != nil {
			return longest, err
		}
		if read += len(r.Data); read%(512<<10) == 0 {
			time.Sleep(50 * time.Millisecond) // a reader that processes the records
		}
	}
	return longest, nil
}

// A writer that does not read its answers loses its stream. Everything that it sent is
// stored once.
func TestAWriterThatTakesNoAnswersLosesItsStream(t *testing.T) {
	long.Scenario(t)
	m := limited(t, storagenode.Options{ReaderTimeout: 200 * time.Millisecond})
	epoch := open(t, m, "A", 1).Epoch
	stream, err := storagepb.NewIngestClient(narrow(t, m)).Append(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan uint64)
	go func() {
		seq := uint64(1)
		for ; stream.Send(&storagepb.AppendRequest{Batch: batch(t, "A", epoch, seq, 1)}) == nil; seq++ {
		}
		sent <- seq
	}()
	eventually(t, "its stream is ended", func() bool { return value(t, m, "countinghouse_node_readers_ended_total") == 1 })
	for err == nil { // read what was in flight
		_, err = stream.Recv()
	}
	seq := <-sent
	wantRefusal(t, err, rpcerr.ErrOverloaded)
	if last := open(t, m, "A", epoch+1).LastSeq; last == 0 || last >= seq {
		t.Errorf("last seq %d, %d batches were sent", last, seq)
	}
}

func TestAppendStreamsAndConnectionsAreLimited(t *testing.T) {
	m := limited(t, storagenode.Options{AppendStreamsMax: 1, ConnectionsMax: 3})
	first, err := m.ingest().Append(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the stream is open", func() bool { return value(t, m, "countinghouse_node_append_streams") == 1 })
	second, err := m.ingest().Append(testContext(t))
	if err == nil {
		_, err = second.Recv()
	}
	wantRefusal(t, err, rpcerr.ErrOverloaded)
	if err := first.CloseSend(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "there is a place again", func() bool { return value(t, m, "countinghouse_node_append_streams") == 0 })

	var conns []net.Conn
	for range 6 {
		conn, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	eventually(t, "connections are refused", func() bool { return value(t, m, "countinghouse_node_connections_refused_total") > 0 })
	if n := value(t, m, "countinghouse_node_connections"); n > 3 {
		t.Errorf("%v connections are open", n)
	}
	for _, conn := range conns {
		conn.Close()
	}
	eventually(t, "there is a place again", func() bool { return value(t, m, "countinghouse_node_connections") <= 1 })
	write(t, m, "B", 1, 10, 1)
}

func TestAMemberReturnsWhileClientsHoldAllTheirConnections(t *testing.T) {
	const connectionsMax = 24
	c := newClusterOf(t, 3, storagenode.Options{ConnectionsMax: connectionsMax}, nil)
	write(t, c.leader(), "A", 1, 10, 10)
	away := c.leader()
	away.stop()
	for _, m := range c.members {
		if m == away {
			continue
		}
		m.admin().Status(testContext(t), &storagepb.StatusRequest{}) // the test's own connection gets its place
		var err error
		for range connectionsMax {
			conn := narrow(t, m)
			_, err = grpc_health_v1.NewHealthClient(conn).Check(testContext(t), &grpc_health_v1.HealthCheckRequest{})
		}
		if err == nil {
			t.Fatal("clients have taken all connections")
		}
	}
	away.restart()
	eventually(t, "the member leads again, for which it must call the others", func() bool {
		c.leader().admin().TransferLeadership(testContext(t), &storagepb.TransferLeadershipRequest{Id: away.id})
		return away.leads()
	})
}

// If all stream slots are taken, a new writer gets the slot of an idle stream.
func TestAnIdleStreamGivesItsPlaceAway(t *testing.T) {
	m := limited(t, storagenode.Options{AppendStreamsMax: 2, ReaderTimeout: 50 * time.Millisecond})
	var idle []storagepb.Ingest_AppendClient
	for i := range 2 {
		s, err := m.ingest().Append(testContext(t))
		if err != nil {
			t.Fatal(err)
		}
		idle = append(idle, s)
		// Open them one after another, so that the first has been idle longest.
		eventually(t, "it is open", func() bool { return value(t, m, "countinghouse_node_append_streams") == float64(i+1) })
	}
	eventually(t, "a writer has a place", func() bool {
		stream, err := m.ingest().Append(testContext(t))
		if err != nil {
			return false
		}
		defer func() { _ = stream.CloseSend() }()
		if err := stream.Send(&storagepb.AppendRequest{Batch: []byte("nonsense")}); err != nil {
			return false
		}
		a, err := stream.Recv()
		return err == nil && a.Error != nil
	})
	ended := 0
	for _, s := range idle[:1] {
		if _, err := s.Recv(); err != nil {
			wantRefusal(t, err, rpcerr.ErrOverloaded)
			ended++
		}
	}
	if ended == 0 {
		t.Error("nobody gave its place away")
	}
}

// A client that sends many requests and never reads loses its connection. That frees its
// memory.
func TestReadersThatNeverReadTakeBoundedMemory(t *testing.T) {
	m := limitedWithRecords(t, storagenode.Options{ReaderTimeout: 50 * time.Millisecond, QueriesMax: 16})
	conn := narrow(t, m)
	dials := map[string]bool{}
	for ended := 0.0; ended < 12; ended = value(t, m, "countinghouse_node_readers_ended_total") {
		stream, err := storagepb.NewQueryClient(conn).Scan(testContext(t), &storagepb.ScanRequest{Instrument: "A"}, grpc.WaitForReady(true))
		if err == nil {
			_, err = stream.Header()
		}
		if err != nil {
			continue // the connection was closed, or too many queries are running
		}
		if pr, ok := peer.FromContext(stream.Context()); ok {
			dials[pr.LocalAddr.String()] = true
		}
		before := ended
		eventually(t, "its stream is ended, or its connection", func() bool {
			return value(t, m, "countinghouse_node_readers_ended_total") > before || stream.Context().Err() != nil
		})
	}
	if len(dials) < 3 {
		t.Errorf("12 streams that were not read, on the connections %v", dials)
	}
}
