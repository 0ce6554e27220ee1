package storagenode_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

const (
	clusterName = "test"
	shardName   = "s1"
	testTimeout = 30 * time.Second
)

// member is one node of a test cluster. It runs in this process.
type member struct {
	t       testing.TB
	cluster *cluster
	id      string
	address string
	dir     string
	config  replica.Config
	fatal   chan error

	running atomic.Pointer[node] // nil while the member is stopped
}

// node is a running member.
type node struct {
	listener net.Listener
	replica  *replica.Replica
	server   *storagenode.Server
	conn     *grpc.ClientConn
}

type cluster struct {
	t       testing.TB
	dir     string
	members []*member
	logs    *testlog.Buffer
	change  func(*replica.Config)
	options storagenode.Options
	dial    credentials.TransportCredentials // for the tests' own connections

	holdsMover bool
	heals      bool // see healUntil
}

// newCluster starts n voters that own the instruments A, B and C.
func newCluster(t testing.TB, n int, change func(*replica.Config)) *cluster {
	t.Helper()
	return newClusterOf(t, n, storagenode.Options{}, change)
}

// newClusterOf is newCluster with options for the servers.
func newClusterOf(t testing.TB, n int, o storagenode.Options, change func(*replica.Config)) *cluster {
	t.Helper()
	return newClusterWith(t, n, o, insecure.NewCredentials(), change)
}

func newClusterWith(t testing.TB, n int, o storagenode.Options, dial credentials.TransportCredentials, change func(*replica.Config)) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), logs: new(testlog.Buffer), options: o, dial: dial, change: change}
	t.Cleanup(func() {
		for _, m := range c.members {
			m.stop()
		}
		if t.Failed() && os.Getenv("SHOWLOG") != "" {
			t.Log(c.logs.String())
		}
	})
	var peers []datadir.Peer
	listeners := make([]net.Listener, n)
	for i := range n {
		l, err := net.Listen("tcp", ports.For(t))
		if err != nil {
			t.Fatal(err)
		}
		listeners[i] = l
		peers = append(peers, datadir.Peer{ID: fmt.Sprintf("m%d", i), Address: l.Addr().String()})
	}
	for i, p := range peers {
		c.add(p, listeners[i], func(cfg *replica.Config) { cfg.Peers = peers })
	}
	return c
}

// add starts a member that serves the listener.
func (c *cluster) add(p datadir.Peer, l net.Listener, change func(*replica.Config)) *member {
	c.t.Helper()
	m := &member{t: c.t, cluster: c, id: p.ID, address: p.Address, dir: filepath.Join(c.dir, p.ID), fatal: make(chan error, 1)}
	m.config = replica.Config{
		Cluster: clusterName, Shard: shardName, ID: p.ID, Address: p.Address, DataDir: m.dir,
		Instruments:      symbols("A", "B", "C"),
		HeartbeatTimeout: 300 * time.Millisecond, LeaderLease: 300 * time.Millisecond,
		SnapshotInterval: time.Hour, TrailingEntries: 8,
		DiskReserveBytes: -1, BallastBytes: -1,
		OnFatal: func(err error) {
			select {
			case m.fatal <- err:
			default:
			}
		},
		Logger: slog.New(slog.NewTextHandler(c.logs, &slog.HandlerOptions{Level: slog.LevelDebug})).With("member", p.ID),
	}
	m.config.WAL.SegmentBytes = 1 << 20
	m.config.Store.MemtableBytesMax = 256 << 10
	change(&m.config)
	if c.change != nil {
		c.change(&m.config)
	}
	if err := m.start(l); err != nil {
		c.t.Fatal(err)
	}
	c.members = append(c.members, m)
	return m
}

// join starts an empty member that the shard does not know yet.
func (c *cluster) join(id string) *member {
	c.t.Helper()
	l, err := net.Listen("tcp", ports.For(c.t))
	if err != nil {
		c.t.Fatal(err)
	}
	return c.add(datadir.Peer{ID: id, Address: l.Addr().String()}, l, func(cfg *replica.Config) { cfg.Join = true })
}

func (m *member) start(l net.Listener) error {
	var err error
	if l == nil {
		if l, err = net.Listen("tcp", m.address); err != nil {
			return err
		}
	}
	n := &node{listener: l}
	open := replica.Open
	if m.cluster.heals {
		open = replica.OpenOrRepair
	}
	if n.replica, err = open(m.config); err != nil {
		l.Close()
		return err
	}
	options := m.cluster.options
	options.Version = "test"
	n.server = storagenode.New(n.replica, options)
	if m.cluster.holdsMover {
		n.server.HoldMover()
	}
	go n.server.Serve(l)
	n.conn, err = grpc.NewClient("passthrough:///"+m.address,
		grpc.WithTransportCredentials(m.cluster.dial), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(16<<20)))
	m.running.Store(n)
	return err
}

func (m *member) restart() {
	m.t.Helper()
	if err := m.start(nil); err != nil {
		m.t.Fatal(err)
	}
}

// isRunning reports whether the member is running.
func (m *member) isRunning() bool { return m.running.Load() != nil }

// leads reports whether the member runs and believes that it leads.
func (m *member) leads() bool {
	n := m.running.Load()
	return n != nil && n.replica.IsLeader()
}

// stop stops the member without a leadership transfer.
func (m *member) stop() {
	n := m.running.Swap(nil)
	if n == nil {
		return
	}
	n.server.Stop()
	n.listener.Close() // Serve may not have taken it yet
	if err := n.replica.Close(); err != nil {
		m.t.Errorf("close %s: %v", m.id, err)
	}
	n.conn.Close()
}

// conn returns the client's connection. Calls to a stopped member fail.
func (m *member) conn() grpc.ClientConnInterface {
	if n := m.running.Load(); n != nil {
		return n.conn
	}
	return stopped{}
}

// stopped is the connection to a stopped member.
type stopped struct{}

func (stopped) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	return rpcerr.ErrUnavailable
}

func (stopped) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, rpcerr.ErrUnavailable
}

func (m *member) ingest() storagepb.IngestClient { return storagepb.NewIngestClient(m.conn()) }
func (m *member) query() storagepb.QueryClient   { return storagepb.NewQueryClient(m.conn()) }
func (m *member) admin() storagepb.AdminClient   { return storagepb.NewAdminClient(m.conn()) }

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return transport.WithIdentity(ctx, clusterName, shardName)
}

var eventually = wait.Limit(testTimeout).Until

// leader waits until a leader owns the instruments, and returns it.
func (c *cluster) leader() *member {
	c.t.Helper()
	var found *member
	ctx := testContext(c.t)
	eventually(c.t, "a leader", func() bool {
		for _, m := range c.members {
			if !m.leads() {
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			got, err := m.query().Instruments(ctx, &storagepb.InstrumentsRequest{})
			cancel()
			if err == nil && len(got.Instruments) > 0 {
				found = m
				return true
			}
		}
		return false
	})
	return found
}

func (c *cluster) followers() []*member {
	leader := c.leader()
	var out []*member
	for _, m := range c.members {
		if m != leader && m.isRunning() {
			out = append(out, m)
		}
	}
	return out
}

func symbols(names ...string) []record.Symbol {
	out := make([]record.Symbol, len(names))
	for i, n := range names {
		out[i] = record.MustSymbol(n)
	}
	return out
}

// records returns n records of an instrument, from sequence number first.
func records(name string, first uint64, n int) []record.Record {
	rs := make([]record.Record, n)
	for i := range rs {
		seq := first + uint64(i)
		r := &rs[i]
		r.Version, r.Type, r.Seq, r.GlobalSeq, r.Time = record.Version, record.TypeOrderInsert, seq, seq, int64(seq)*1000
		r.Instrument = record.MustSymbol(name)
		o := r.OrderInsert()
		o.OrderID, o.Account, o.Price, o.Volume = seq, seq%7+1, int64(seq%100), 1
	}
	return rs
}

func batch(t testing.TB, name string, epoch, first uint64, n int) []byte {
	t.Helper()
	b, err := record.AppendBatch(nil, epoch, records(name, first, n))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// open opens a stream at m, or at the new leader if m has lost leadership.
func open(t testing.TB, m *member, name string, epoch uint64) *storagepb.OpenStreamResponse {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); ; epoch++ {
		r, err := m.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: name, Epoch: epoch})
		if err == nil {
			return r
		}
		if e := rpcerr.FromError(err); e == nil || !rpcerr.Retryable(e.Code) || time.Now().After(deadline) {
			t.Fatalf("open %s at epoch %d: %v", name, epoch, err)
		}
		m = m.cluster.leader()
	}
}

// send appends batches on a new stream and returns the answers.
func send(t testing.TB, m *member, batches ...[]byte) []*storagepb.AppendResponse {
	t.Helper()
	stream, err := m.ingest().Append(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for _, b := range batches {
			if stream.Send(&storagepb.AppendRequest{Batch: b}) != nil {
				return
			}
		}
		stream.CloseSend()
	}()
	var out []*storagepb.AppendResponse
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatalf("append to %s: %v", m.id, err)
		}
		out = append(out, r)
	}
}

// stored fails the test unless all answers are acknowledgements.
func stored(t testing.TB, answers []*storagepb.AppendResponse) {
	t.Helper()
	for i, a := range answers {
		if a.Error != nil {
			t.Fatalf("batch %d from seq %d: %s %s", i, a.FirstSeq, a.Error.Code, a.Error.Message)
		}
	}
}

// write appends n records in batches of the given size and returns the last sequence
// number. It begins at m. If leadership changes on a busy machine, it opens the stream at
// the new leader and continues where the stream ends.
func write(t testing.TB, m *member, name string, epoch uint64, n, size int) (last uint64) {
	t.Helper()
	opened := open(t, m, name, epoch<<16)
	first := opened.LastSeq + 1
	end := first + uint64(n) - 1
	for next := first; ; {
		var batches [][]byte
		for from := next; from <= end; from += uint64(size) {
			batches = append(batches, batch(t, name, opened.Epoch, from, int(min(end-from+1, uint64(size)))))
		}
		refused := firstRefusal(send(t, m, batches...))
		if refused == nil {
			return end
		}
		if !rpcerr.Retryable(refused.Code) {
			t.Fatalf("write %s: %v", name, refused)
		}
		m = m.cluster.leader()
		opened = open(t, m, name, opened.Epoch+1)
		if next = opened.LastSeq + 1; next > end {
			return end
		}
	}
}

func firstRefusal(answers []*storagepb.AppendResponse) *rpcerr.Error {
	for _, a := range answers {
		if a.Error != nil {
			return rpcerr.FromProto(a.Error)
		}
	}
	return nil
}

// scan reads a range and returns the record bytes.
func scan(t testing.TB, m *member, req *storagepb.ScanRequest) ([]byte, error) {
	t.Helper()
	stream, err := m.query().Scan(testContext(t), req)
	if err != nil {
		return nil, err
	}
	return collect(stream)
}

func collect(stream grpc.ServerStreamingClient[storagepb.Records]) ([]byte, error) {
	var out []byte
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return out, err
		}
		rs, err := codec.RecordsOf(r)
		if err != nil {
			return out, err
		}
		out = append(out, record.SliceBytes(rs)...)
	}
}

// same waits until every running member holds exactly the records 1 to last of the
// instrument, byte for byte.
func (c *cluster) same(name string, last uint64) {
	c.t.Helper()
	want := record.SliceBytes(records(name, 1, int(last)))
	for _, m := range c.members {
		if !m.isRunning() {
			continue
		}
		eventually(c.t, fmt.Sprintf("%s holds %d records of %s", m.id, last, name), func() bool {
			got, err := m.query().Instruments(testContext(c.t), &storagepb.InstrumentsRequest{Stale: true})
			if err != nil {
				return false
			}
			for _, st := range got.Instruments {
				if st.Instrument == name {
					return st.LastSeq >= last
				}
			}
			return false
		})
		got, err := scan(c.t, m, &storagepb.ScanRequest{Instrument: name, Stale: true})
		if err != nil {
			c.t.Fatalf("scan %s: %v", m.id, err)
		}
		if !bytes.Equal(got, want) {
			c.t.Fatalf("%s: %s has %d records, or others than the %d written", m.id, name, len(got)/record.Size, last)
		}
	}
}

func wantRefusal(t testing.TB, err error, want *rpcerr.Error) *rpcerr.Error {
	t.Helper()
	got := rpcerr.FromError(err)
	if got == nil || !errors.Is(got, want) {
		t.Fatalf("got %v, want a refusal %s", err, want.Code)
	}
	return got
}
