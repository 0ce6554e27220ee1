package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/detour"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// The metadata keys that every call carries; a node of another cluster or shard
// refuses it.
const (
	ClusterKey = "countinghouse-cluster"
	ShardKey   = "countinghouse-shard"
	// TimelineKey holds the shard's highest timeline that the client has seen. An abandoned member, which is on an
	// earlier timeline, refuses the call.
	TimelineKey = "countinghouse-timeline"
	// RestoreKey marks the calls of a restore; see Restoring.
	RestoreKey = "countinghouse-restore"
	// HistoryKey holds Client.History. A shard of another history refuses the call.
	HistoryKey = "countinghouse-history"
	// AllNamedKey makes a shard refuse the call if it has records and no name.
	AllNamedKey = "countinghouse-all-named"
	// LakeKey holds the id of the caller's lake; see AsLake.
	LakeKey = "countinghouse-lake"
)

// RestoreStream is record.RestoreStream, for callers that do not import record.
const RestoreStream = record.RestoreStream

// Options tune a Client. The zero value of a field takes its default.
type Options struct {
	// AttemptTimeout bounds one attempt at a unary call, and the wait for each
	// message of a Scan or Get; default 5 s. The whole call, with its retries,
	// is bounded by the caller's context.
	AttemptTimeout time.Duration
	// RetryPauseMin and RetryPauseMax bound the backoff after a call has failed on all members of a shard. The pause
	// doubles each time and has jitter; defaults 10 ms and 500 ms.
	RetryPauseMin, RetryPauseMax time.Duration
	// TLS holds the client's certificate and the authorities that it trusts. The client then talks only to nodes with a
	// certificate of the intended shard. If TLS is nil, connections are not encrypted. The caller must call TLS.Run.
	TLS *identity.Source
	// LookAhead prepares the client for the loss of a leader; set it for long-lived clients. The client resolves all
	// members' names in advance, in case DNS fails. It also asks each leader for its members every MembersEvery,
	// default 10 s, so it keeps up with a shard whose members are all replaced while the shard map stays the same.
	LookAhead    bool
	MembersEvery time.Duration
	// Lookup, if set, is used instead of DNS. Without it, a client in a pod keeps to its namespace; see hosts.NamespaceVariable.
	Lookup hosts.LookupFunc
	// Dial holds further gRPC options.
	Dial []grpc.DialOption
	// Detour is set by a pair of exchanges or sidecars. While it is on, the journal's shard is reached through the partner.
	Detour *detour.Switch
}

const (
	defaultAttemptTimeout = 5 * time.Second
	defaultRetryPauseMin  = 10 * time.Millisecond
	defaultRetryPauseMax  = 500 * time.Millisecond
	defaultMembersEvery   = 10 * time.Second

	connectTimeout    = time.Second
	reconnectPauseMin = 20 * time.Millisecond
	reconnectPauseMax = 500 * time.Millisecond
	keepaliveInterval = 10 * time.Second
	keepaliveTimeout  = 3 * time.Second
	streamWindowBytes = 1 << 20 // a node sees progress once per quarter of this, which is about one packed message
	connWindowBytes   = 16 << 20
	bufferBytes       = 128 << 10 // of a connection, each way
	receiveBytesMax   = 32 << 20
)

// Client is safe for concurrent use.
type Client struct {
	m     atomic.Pointer[routes]
	o     Options
	hosts *hosts.Book
	end   context.CancelFunc // stops the goroutines that LookAhead starts, and the watch on Detour

	pin         pin
	journalAway atomic.Bool // the last read did without the journal
	followers   followers

	lookingAhead sync.Mutex // so that an older list of addresses never replaces a newer one

	mu     sync.RWMutex // held for writing while m and shards change
	shards map[string]*shard
	closed bool
}

// ErrClosed is returned by every call after Close.
var ErrClosed = errors.New("client is closed")

// New returns a client of the shards in m. It connects when it is first used.
func New(m *Map, o Options) (*Client, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	m = m.withSymbols()
	if o.TLS != nil && o.TLS.Self().Cluster != m.Cluster {
		return nil, fmt.Errorf("shard map of cluster %s: the certificate belongs to %s: use one of the same cluster", m.Cluster, o.TLS.Self())
	}
	setDefault(&o.AttemptTimeout, defaultAttemptTimeout)
	setDefault(&o.RetryPauseMin, defaultRetryPauseMin)
	setDefault(&o.RetryPauseMax, defaultRetryPauseMax)
	setDefault(&o.MembersEvery, defaultMembersEvery)
	c := &Client{o: o, shards: make(map[string]*shard, len(m.Shards)), hosts: hosts.New(nil, o.Lookup)}
	c.m.Store(index(m))
	c.pin.asking = make(chan struct{}, 1)
	for i := range m.Shards {
		c.add(&m.Shards[i])
	}
	ctx, end := context.WithCancel(context.Background())
	stopWatching := o.Detour.Watch(c.reconnectJournal)
	c.end = func() {
		stopWatching()
		end()
	}
	if o.LookAhead {
		c.lookAhead()
		go c.hosts.Run(ctx)
		go c.followMembers(ctx)
	}
	return c, nil
}

func (c *Client) add(def *Shard) {
	s := newShard(c.Map().Cluster, def, c.hosts)
	s.options, s.pin = c.dialOptions(s), &c.pin
	s.route = func() []grpc.DialOption { return c.partnerRoute(s) }
	c.shards[def.Name] = s
}

func setDefault(d *time.Duration, value time.Duration) {
	if *d == 0 {
		*d = value
	}
}

func (c *Client) dialOptions(s *shard) []grpc.DialOption {
	o, cluster := c.o, c.Map().Cluster
	transport := insecure.NewCredentials()
	if o.TLS != nil {
		transport = o.TLS.Client(identity.Identity{Cluster: cluster, Role: identity.Node, Shard: s.def.Name})
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithWriteBufferSize(bufferBytes),
		grpc.WithReadBufferSize(bufferBytes),
		grpc.WithInitialWindowSize(streamWindowBytes),
		grpc.WithInitialConnWindowSize(connWindowBytes),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec.New()), grpc.MaxCallRecvMsgSize(receiveBytesMax)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: reconnectPauseMin, Multiplier: 2, Jitter: 0.2, MaxDelay: reconnectPauseMax},
			MinConnectTimeout: connectTimeout,
		}),
	}
	return append(options, o.Dial...)
}

// Close ends all connections and every call that uses them.
func (c *Client) Close() error {
	c.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var errs []error
	for _, s := range c.shards {
		errs = append(errs, s.close())
	}
	return errors.Join(errs...)
}

// shardByName returns a shard of the map.
func (c *Client) shardByName(name string) (*shard, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if s, ok := c.shards[name]; ok {
		return s, nil
	}
	return nil, fmt.Errorf("no shard %q in the shard map of cluster %s", name, c.Map().Cluster)
}

// shardOf returns the shard that owns an instrument.
func (c *Client) shardOf(sym record.Symbol) (*shard, error) {
	if def := c.ShardOf(sym.String()); def != nil {
		return c.shardByName(def.Name)
	}
	return nil, c.Map().Explain(sym.String(), fmt.Errorf("no shard of cluster %s owns instrument %s: add it to the shard map", c.Map().Cluster, sym))
}

// onLeader calls the shard's leader. While the error is temporary and ctx is not done, it
// retries, on the other members too, so call must be safe to repeat. It backs off only after
// trying every member: a new leader is elected within milliseconds, but at first only that
// member knows.
func (c *Client) onLeader(ctx context.Context, s *shard, call func(context.Context, *grpc.ClientConn) error) error {
	pauses := pauser{min: c.o.RetryPauseMin, max: c.o.RetryPauseMax}
	asked := map[string]bool{} // since the last pause
	redialed := false
	var last answers
	for {
		address := s.candidate(asked)
		if address == "" {
			if last.foreign != nil {
				return last.foreign
			}
			if err := pauses.wait(ctx); err != nil {
				return last.failed(s.def.Name, err)
			}
			clear(asked)
			continue
		}
		asked[address] = true
		late := s.expect(address)
		err := s.on(ctx, address, call)
		if late.Stop(); unanswered(err) {
			s.suspect(address)
		}
		if err == nil {
			s.confirm(address)
			return nil
		}
		if ctx.Err() != nil && cutShort(err) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				s.timedOut(address)
			}
			return last.failed(s.def.Name, ctx.Err())
		}
		if errors.As(err, new(errYield)) {
			return err
		}
		again := s.wrongNode(address, err) && !redialed
		redialed = redialed || again
		if !canRetry(err) && !again && !errors.Is(typed(err), rpcerr.ErrForeign) {
			return fmt.Errorf("shard %s: %w", s.def.Name, typed(err))
		}
		last.note(address, err)
		s.notLeader(address, err)
		c.meetAgain(ctx, s, address, err)
	}
}

// meetAgain checks whether a member that rejects the client's timeline belongs to a restored
// shard of the same name, whose timelines start over.
func (c *Client) meetAgain(ctx context.Context, s *shard, address string, refused error) {
	if r := rpcerr.FromError(refused); r == nil || !errors.Is(r, rpcerr.ErrAbandoned) {
		return
	}
	_ = s.on(ctx, address, func(ctx context.Context, conn *grpc.ClientConn) error {
		return c.askForLeader(ctx, s, conn)
	})
}

// cutShort reports whether an error says only that the call's context has ended.
func cutShort(err error) bool {
	var own errYield
	var once errOnce
	if errors.As(err, &own) || errors.As(err, &once) {
		return false
	}
	code := status.Code(err)
	return code == codes.Canceled || code == codes.DeadlineExceeded ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// attempt bounds one try of a unary call.
func (c *Client) attempt(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.o.AttemptTimeout)
}

// onMember runs call once, on the named member.
func (c *Client) onMember(ctx context.Context, shardName, id string, call func(context.Context, *grpc.ClientConn) error) error {
	s, err := c.shardByName(shardName)
	if err != nil {
		return err
	}
	present := Shard{Members: c.Members(shardName)}
	member := present.Member(id)
	if member == nil {
		return fmt.Errorf("no member %q in shard %s; it has %v", id, shardName, memberIDs(&present))
	}
	if err := s.on(ctx, member.Address, call); err != nil {
		s.wrongNode(member.Address, err)
		return fmt.Errorf("shard %s, member %s: %w", shardName, id, typed(err))
	}
	return nil
}

func memberIDs(s *Shard) []string {
	ids := make([]string, len(s.Members))
	for i := range s.Members {
		ids[i] = s.Members[i].ID
	}
	slices.Sort(ids)
	return ids
}

// typed returns the *rpcerr.Error in err, or err itself if there is none.
func typed(err error) error {
	if r := rpcerr.FromError(err); r != nil {
		return r
	}
	return err
}

// canRetry reports whether the call can succeed later or on another member.
func canRetry(err error) bool {
	var once errOnce
	if errors.As(err, &once) {
		return false
	}
	if r := rpcerr.FromError(err); r != nil {
		return rpcerr.Retryable(r.Code)
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	}
	return false
}

// errOnce marks an error that must not be retried: the call may have taken effect, and repeating it would do harm.
type errOnce struct{ error }

func (e errOnce) Unwrap() error { return e.error }

// once wraps err in errOnce, unless it is an *rpcerr.Error: such a call has had no effect.
func once(err error) error {
	if err == nil || rpcerr.FromError(err) != nil {
		return err
	}
	return errOnce{err}
}

// pauser backs off, with jitter so that clients do not all retry together.
type pauser struct {
	min, max, next time.Duration
}

func (p *pauser) wait(ctx context.Context) error {
	p.next = min(max(2*p.next, p.min), p.max)
	timer := time.NewTimer(p.next/2 + rand.N(p.next/2+1))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
