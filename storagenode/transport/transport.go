// Package transport carries Raft's messages and snapshots between the members of a shard,
// over gRPC.
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// SnapshotChunkBytesMax bounds Options.SnapshotChunkBytes.
const SnapshotChunkBytesMax = 1 << 20

// MessageBytesMax is the maximum size of a message. The gRPC server of a storage node
// must accept it.
const MessageBytesMax = 16 << 20

// The metadata keys that every call to a storage node carries.
const (
	MetadataCluster = "countinghouse-cluster"
	MetadataShard   = "countinghouse-shard"
	// MetadataTimeline is the shard's highest timeline that the caller has seen, in
	// decimal. It is optional. A member of an earlier timeline refuses the call.
	MetadataTimeline = "countinghouse-timeline"
	// MetadataMember is the id of the member that a Raft message is for. Any other member refuses the message. After
	// restarts, a member's name may resolve to an address that now belongs to another member, and Raft would count that
	// member's answers twice.
	MetadataMember = "countinghouse-member"
	// MetadataGroup says to which Raft group the sender of a Raft message belongs; see Options.Group.
	MetadataGroup = "countinghouse-group"
	// MetadataRestore marks the calls of a restore. Only they may write to a shard that owns record.RestoreStream.
	MetadataRestore = "countinghouse-restore"
)

const (
	defaultMessageBytesMax    = 4 << 20
	defaultPipelineMax        = 32
	defaultAppendTimeout      = 10 * time.Second
	defaultVoteTimeout        = time.Second
	defaultSnapshotIdle       = 30 * time.Second
	defaultSnapshotFinish     = 10 * time.Minute
	defaultSnapshotPace       = 100 << 20
	windowBytes               = 8 << 20
	bufferBytes               = 128 << 10 // per connection and direction
	reconnectBaseDelay        = 20 * time.Millisecond
	reconnectMaxDelay         = 500 * time.Millisecond
	connectTimeout            = time.Second
	keepaliveInterval         = 10 * time.Second
	keepaliveTimeout          = 5 * time.Second
	entryOverheadBytes        = 64
	heartbeatTimeoutFallback  = 2 * time.Second
	errTransportClosedMessage = "raft transport is closed"
)

var errTransportClosed = errors.New(errTransportClosedMessage)

// Options configure a Transport. Zero fields take their defaults.
type Options struct {
	// Cluster and Shard are sent with every call. Nodes of another cluster or shard refuse it.
	Cluster, Shard string
	// Address is the address under which peers reach this node.
	Address string
	// MessageBytesMax is the size in bytes above which an AppendEntries request is split
	// into several messages; default 4 MiB. A message holds at least one entry.
	MessageBytesMax int
	// PipelineMax is the maximum number of unanswered requests in a pipeline; default 32.
	PipelineMax int
	// AppendTimeout is how long a peer may take to answer AppendEntries, which includes
	// the write to its disk; default 10 s.
	AppendTimeout time.Duration
	// HeartbeatTimeout is how long a peer may take to answer a heartbeat; default 2 s.
	HeartbeatTimeout time.Duration
	// HeartbeatEvery is the time between two heartbeats, unless the library waits longer.
	HeartbeatEvery time.Duration
	// VoteTimeout is the timeout of vote requests and TimeoutNow; default 1 s.
	VoteTimeout time.Duration
	// SnapshotIdleTimeout ends a snapshot transfer without progress; default 30 s.
	SnapshotIdleTimeout time.Duration
	// SnapshotFinishTimeout is how long a peer may take to read the files that it holds,
	// or to check and install the snapshot; default 10 min.
	SnapshotFinishTimeout time.Duration
	// SnapshotChunkBytes is the number of bytes of a snapshot in one message; default and
	// maximum 1 MiB.
	SnapshotChunkBytes int
	// SnapshotBytesPerSecond limits all outgoing snapshot transfers together; default 100
	// MiB, at least 1 MiB, negative for no limit.
	SnapshotBytesPerSecond int64
	// Dial connects to a peer's IP address and port; default TCP. If the peer's process has
	// died, the error must match syscall.ECONNREFUSED.
	Dial hosts.DialFunc
	// Lookup finds the IP addresses of a peer's host; default: the system's resolver.
	Lookup hosts.LookupFunc
	// DialOptions are extra options for the connections to peers.
	DialOptions []grpc.DialOption
	// Raft returns the member's current Raft instance, nil before the first. Without it, the transport cannot tell that
	// a term or a leadership has ended.
	Raft func() *raft.Raft
	// Group returns the value of MetadataGroup; default: none.
	Group func() string
	// MayVote returns an error if the member must not support a candidate whose log ends at lastIndex. The candidate may
	// be the member itself. Default: it may.
	MayVote func(lastIndex uint64, preVote bool) error
	// Witness is the member; default: none.
	Witness Witness
	// OnCaughtUp is called before each acknowledgement that shows all committed entries to be on the member's disk. An
	// error withholds the acknowledgement.
	OnCaughtUp func() error
	// Log says which entries this member has on disk; default: all.
	Log    DurableLog
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	o.MessageBytesMax = cmp.Or(o.MessageBytesMax, defaultMessageBytesMax)
	o.PipelineMax = cmp.Or(o.PipelineMax, defaultPipelineMax)
	o.AppendTimeout = cmp.Or(o.AppendTimeout, defaultAppendTimeout)
	o.HeartbeatTimeout = cmp.Or(o.HeartbeatTimeout, heartbeatTimeoutFallback)
	o.VoteTimeout = cmp.Or(o.VoteTimeout, defaultVoteTimeout)
	o.SnapshotIdleTimeout = cmp.Or(o.SnapshotIdleTimeout, defaultSnapshotIdle)
	o.SnapshotFinishTimeout = cmp.Or(o.SnapshotFinishTimeout, defaultSnapshotFinish)
	o.SnapshotBytesPerSecond = cmp.Or(o.SnapshotBytesPerSecond, defaultSnapshotPace)
	o.SnapshotChunkBytes = cmp.Or(o.SnapshotChunkBytes, SnapshotChunkBytesMax)
	o.SnapshotChunkBytes = min(o.SnapshotChunkBytes, SnapshotChunkBytesMax)
	if o.MayVote == nil {
		o.MayVote = func(uint64, bool) error { return nil }
	}
	if o.OnCaughtUp == nil {
		o.OnCaughtUp = func() error { return nil }
	}
	if o.Log == nil {
		o.Log = syncedLog{}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Transport carries Raft's messages over gRPC. It implements raft.Transport and
// raft.WithPreVote. It deliberately has no method Close: the library would call it at the
// end of each Raft instance, but the transport outlives an instance that is replaced.
//
// All methods may be called from any goroutine.
type Transport struct {
	opts      Options
	consumer  chan raft.RPC
	hosts     *hosts.Book // of the peers
	progress  progressTable
	senders   senderTable
	beats     beats
	transfers transferTable
	metrics   []prometheus.Collector
	pace      *rate.Limiter // for the bytes of snapshots

	handler atomic.Pointer[Handler] // nil while the node starts

	receptionMu sync.Mutex
	reception   *reception // guarded by receptionMu; the latest of the highest term, even if it has ended; nil before the first

	ctx    context.Context // done after Stop; carries the cluster's metadata
	cancel context.CancelFunc

	serving     context.Context // for incoming calls; done after StopServing
	stopServing context.CancelFunc

	installing chan struct{} // holds one element while a snapshot is received
	// logLock keeps entries away from Raft from the last check of a snapshot until the repairs after its installation.
	// A request with entries takes one unit, a snapshot all of them.
	logLock *semaphore.Weighted

	mu         sync.Mutex
	peers      map[raft.ServerAddress]*peer // guarded by mu
	calls      context.Context              // for outgoing calls; guarded by mu
	cancelCall context.CancelFunc           // guarded by mu
	idleEnd    chan struct{}                // closed by EndIdleWaits; nil while nobody waits; guarded by mu
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
)

const logLockUnits = math.MaxInt64

// DurableLog reports which entries of this member's log are on disk; see raftlog.Log.
type DurableLog interface {
	Durable() uint64
	Losses() uint64
	AwaitSince(ctx context.Context, losses, index uint64) error
	// Grown returns a channel that is closed once the log has an entry after index.
	Grown(index uint64) <-chan struct{}
	// Compacted reports whether only the newest snapshot still covers the entry at index.
	Compacted(index uint64) (snapshot raftlog.EntryID, ok bool)
}

// syncedLog is a log that has everything on disk.
type syncedLog struct{}

func (syncedLog) Durable() uint64                                   { return math.MaxUint64 }
func (syncedLog) Losses() uint64                                    { return 0 }
func (syncedLog) Compacted(uint64) (raftlog.EntryID, bool)          { return raftlog.EntryID{}, false }
func (syncedLog) AwaitSince(ctx context.Context, _, _ uint64) error { return ctx.Err() }

// Grown returns a closed channel, because this log cannot announce new entries.
func (syncedLog) Grown(uint64) <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// New returns a transport. Register it with a gRPC server.
func New(o Options) *Transport {
	o = o.withDefaults()
	ctx, cancel := context.WithCancel(WithIdentity(context.Background(), o.Cluster, o.Shard))
	t := &Transport{
		opts:     o,
		consumer: make(chan raft.RPC),
		hosts:    hosts.New(o.Dial, o.Lookup),
		senders:  newSenderTable(),
		pace:     rate.NewLimiter(rate.Inf, SnapshotChunkBytesMax),
		ctx:      ctx,
		cancel:   cancel,
		peers:    make(map[raft.ServerAddress]*peer),

		installing: make(chan struct{}, 1),
		logLock:    semaphore.NewWeighted(logLockUnits),
	}
	if o.SnapshotBytesPerSecond > 0 {
		t.pace.SetLimit(rate.Limit(o.SnapshotBytesPerSecond))
	}
	t.metrics = t.transfers.metrics()
	t.calls, t.cancelCall = context.WithCancel(ctx)
	t.serving, t.stopServing = context.WithCancel(ctx)
	go t.hosts.Run(ctx)
	return t
}

// StopServing ends all incoming streams and refuses new ones. Otherwise a stream lasts as
// long as the peer's process.
func (t *Transport) StopServing() { t.stopServing() }

// Interrupt cancels all outgoing calls. Later calls work as usual.
func (t *Transport) Interrupt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancelCall()
	t.calls, t.cancelCall = context.WithCancel(t.ctx)
}

// WithIdentity returns a context whose outgoing calls name the cluster and shard that
// they are for.
func WithIdentity(ctx context.Context, cluster, shard string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, MetadataCluster, cluster, MetadataShard, shard)
}

// Stop ends all streams and connections. Calls that are waiting return an error.
func (t *Transport) Stop() {
	t.cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.conn.Close()
	}
	clear(t.peers)
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.opts.Address) }

// header returns the header of this member's messages.
func (t *Transport) header(id raft.ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: t.EncodePeer(id, t.LocalAddr())}
}

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport and does nothing, so that heartbeats go
// through Raft's main loop like every other message. The library's handler changes the
// term in another goroutine while the main loop uses it. Two nodes could then write
// different entries in one term. The price: a heartbeat waits for the write before it, so
// heartbeat timeouts must be well above the slowest fsync.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// peer is the connection to one remote address.
type peer struct {
	conn *grpc.ClientConn
	raft storagepb.RaftTransportClient
	// heartbeats is a separate stream, because heartbeats must not queue behind entries.
	heartbeats callStream
	appends    callStream
	beat       atomic.Int64 // when the next heartbeat is due, in nanoseconds since began
}

// peer returns the connection to a, and the context for a call. It dials when a is first
// used.
func (t *Transport) peer(a raft.ServerAddress) (context.Context, *peer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return nil, nil, errTransportClosed
	}
	if p, ok := t.peers[a]; ok {
		return t.calls, p, nil
	}
	conn, err := grpc.NewClient("passthrough:///"+string(a), append(t.dialOptions(), t.hosts.StateNamespace(string(a)))...)
	if err != nil {
		return nil, nil, fmt.Errorf("peer %s: %w", a, err)
	}
	p := &peer{conn: conn, raft: storagepb.NewRaftTransportClient(conn)}
	t.peers[a] = p
	if hosts.Named(string(a)) {
		go hosts.KeepConnected(conn)
	}
	return t.calls, p, nil
}

// member is like peer, but the context also names the member that the message is for; see MetadataMember.
func (t *Transport) member(id raft.ServerID, a raft.ServerAddress) (context.Context, *peer, error) {
	calls, p, err := t.peer(a)
	if err != nil {
		return nil, nil, err
	}
	return metadata.AppendToOutgoingContext(t.inGroup(calls), MetadataMember, string(id)), p, nil
}

func (t *Transport) inGroup(ctx context.Context) context.Context {
	if t.opts.Group == nil {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, MetadataGroup, t.opts.Group())
}

// forgetWrong closes p, the connection to a, if err shows that it reaches the wrong node. The next call resolves the
// name again.
func (t *Transport) forgetWrong(a raft.ServerAddress, p *peer, err error) {
	if r := rpcerr.FromError(err); r == nil || r.Code != storagepb.Code_CODE_WRONG_CLUSTER {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[a] == p {
		p.conn.Close()
		delete(t.peers, a)
	}
}

func (t *Transport) dialOptions() []grpc.DialOption {
	return append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(t.hosts.Dial),
		connlimit.Reserved(),
		grpc.WithWriteBufferSize(bufferBytes),
		grpc.WithReadBufferSize(bufferBytes),
		grpc.WithInitialWindowSize(windowBytes),
		grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec.New()),
			grpc.MaxCallRecvMsgSize(MessageBytesMax), grpc.MaxCallSendMsgSize(MessageBytesMax)),
		// After a peer restarts, reconnect within a heartbeat or two.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: reconnectBaseDelay, Multiplier: 1.6, Jitter: 0.2, MaxDelay: reconnectMaxDelay},
			MinConnectTimeout: connectTimeout,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: keepaliveInterval, Timeout: keepaliveTimeout, PermitWithoutStream: true,
		}),
	}, t.opts.DialOptions...)
}

// Retain closes the connections to non-members and connects to the members in advance, so that they stay reachable if
// DNS fails together with the leader.
func (t *Transport) Retain(members map[raft.ServerAddress]bool) {
	addresses := make([]string, 0, len(members))
	for a := range members {
		addresses = append(addresses, string(a))
		if hosts.Named(string(a)) && string(a) != t.opts.Address {
			_, _, _ = t.peer(a) // the first call reports the error
		}
	}
	t.hosts.Watch(addresses)
	t.mu.Lock()
	defer t.mu.Unlock()
	for a, p := range t.peers {
		if !members[a] {
			p.conn.Close()
			delete(t.peers, a)
		}
	}
}

// Conn returns the connection to the node at address, for calls to its other services.
// The transport owns the connection. The context of each call must come from
// WithIdentity.
func (t *Transport) Conn(address string) (grpc.ClientConnInterface, error) {
	_, p, err := t.peer(raft.ServerAddress(address))
	if err != nil {
		return nil, err
	}
	return p.conn, nil
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.mayVote(args.LastLogIndex, args.LastLogTerm, false); err != nil {
		return err
	}
	return t.unary(id, target, func(ctx context.Context, c storagepb.RaftTransportClient) error {
		r, err := c.RequestVote(ctx, &storagepb.RequestVoteRequest{
			Header: headerToProto(args.RPCHeader), Term: args.Term,
			LastLogIndex: args.LastLogIndex, LastLogTerm: args.LastLogTerm,
			LeadershipTransfer: args.LeadershipTransfer,
		})
		if err == nil {
			resp.RPCHeader, resp.Term, resp.Granted = headerFromProto(r.Header), r.Term, r.Granted
		}
		return err
	})
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.mayVote(args.LastLogIndex, args.LastLogTerm, true); err != nil {
		return err
	}
	return t.unary(id, target, func(ctx context.Context, c storagepb.RaftTransportClient) error {
		r, err := c.RequestPreVote(ctx, &storagepb.RequestPreVoteRequest{
			Header: headerToProto(args.RPCHeader), Term: args.Term,
			LastLogIndex: args.LastLogIndex, LastLogTerm: args.LastLogTerm,
		})
		if err == nil {
			resp.RPCHeader, resp.Term, resp.Granted = headerFromProto(r.Header), r.Term, r.Granted
		}
		return err
	})
}

// TimeoutNow implements raft.Transport. It must have a timeout: the library waits for it
// without one, and refuses entries meanwhile.
func (t *Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.unary(id, target, func(ctx context.Context, c storagepb.RaftTransportClient) error {
		r, err := c.TimeoutNow(ctx, &storagepb.TimeoutNowRequest{Header: headerToProto(args.RPCHeader)})
		if err == nil {
			resp.RPCHeader = headerFromProto(r.Header)
		}
		return err
	})
}

func (t *Transport) unary(id raft.ServerID, target raft.ServerAddress, call func(context.Context, storagepb.RaftTransportClient) error) error {
	calls, p, err := t.member(id, target)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(calls, t.opts.VoteTimeout)
	defer cancel()
	err = call(ctx, p.raft)
	t.forgetWrong(target, p, err)
	return t.noteRefused(err)
}
