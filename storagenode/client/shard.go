package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// shard holds the connections to one Raft group. def's name and instruments are constant;
// SetMembers and learn change the members.
type shard struct {
	cluster string
	def     *Shard
	options []grpc.DialOption
	hosts   *hosts.Book
	route   func() []grpc.DialOption // further options of a connection that is made now
	pin     *pin
	life    context.Context // done once the shard is closed
	end     context.CancelFunc

	distances distances

	timeline   atomic.Uint64 // the highest that a leader has reported
	movesIndex uint64        // of the holdings that the map reflects; guarded by Client.mu
	holds      atomic.Bool   // it had records when it last answered

	mu      sync.Mutex
	members []Member         // the shard map's members, at least one; then any that only the leader has named
	listed  int              // how many of members are from the shard map
	links   map[string]*link // by address
	leader  string           // address of the last known leader, or empty
	next    int              // member that is asked next when no leader is known
	late    bool             // the last call to the leader has outlasted its caller's deadline
	closed  bool
}

// link is a connection and how many calls use it.
type link struct {
	linkRoute
	users    int
	kept     bool // see keepConnected
	examined bool // see suspect
	doubted  bool // suspect was called since the last examination began
	silent   bool // see watchSilent
}

// linkRoute is how a link reaches its member.
type linkRoute struct {
	conn   *connection
	detour bool // conn leads through another member
}

// connection is a gRPC connection that knows its socket.
type connection struct {
	*grpc.ClientConn
	socket atomic.Pointer[net.Conn] // the current one; nil before the first dial, and with another dialler
}

func newShard(cluster string, def *Shard, book *hosts.Book) *shard {
	life, end := context.WithCancel(context.Background())
	return &shard{
		cluster: cluster, def: def, hosts: book, life: life, end: end, route: func() []grpc.DialOption { return nil },
		members: slices.Concat(def.Members, def.learned), listed: len(def.Members), links: make(map[string]*link),
	}
}

// newConn returns a connection to an address. It dials when it is first used.
func (s *shard) newConn(address string, more ...grpc.DialOption) (c *connection, err error) {
	c = new(connection)
	dialler := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		socket, err := s.hosts.Dial(ctx, address)
		if err == nil {
			c.socket.Store(&socket)
		}
		return socket, err
	})
	c.ClientConn, err = grpc.NewClient(passthrough+url.PathEscape(address), slices.Concat([]grpc.DialOption{dialler, s.hosts.StateNamespace(address)}, s.options, s.route(), more)...)
	return c, err
}

// wrongNode reports whether err shows that the connection to address reaches the wrong node. DNS may return a member's
// old address, which another node has taken since. wrongNode then closes the socket, so that the next call resolves the
// name again.
func (s *shard) wrongNode(address string, err error) bool {
	r := rpcerr.FromError(err)
	// A member that does not lead never names itself as the leader.
	if r == nil || !errors.Is(r, rpcerr.ErrWrongCluster) && (!errors.Is(r, rpcerr.ErrNotLeader) || r.LeaderAddress != address) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.links[address]; ok {
		if socket := l.conn.socket.Swap(nil); socket != nil {
			_ = (*socket).Close()
		}
	}
	return true
}

func (s *shard) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.end()
	var errs []error
	for _, l := range s.links {
		errs = append(errs, l.conn.Close())
	}
	clear(s.links)
	return errors.Join(errs...)
}

func (s *shard) setMembers(members []Member) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	s.members, s.listed = members, len(members)
	if !s.has(s.leader) {
		s.leader = ""
	}
	s.sweep()
	return nil
}

// has reports whether a present member has the address. The caller holds mu.
func (s *shard) has(address string) bool {
	return slices.ContainsFunc(s.members, func(m Member) bool { return m.Address == address })
}

// sweep closes idle connections to addresses that belong to neither a member nor the leader. The caller holds mu.
func (s *shard) sweep() {
	for address, l := range s.links {
		if l.users == 0 && address != s.leader && !s.has(address) {
			_ = l.conn.Close() // there is nothing to flush: no call is left
			delete(s.links, address)
		}
	}
}

// outgoing adds the metadata that identifies the shard to ctx.
func (s *shard) outgoing(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, ClusterKey, s.cluster, ShardKey, s.def.Name)
	if t := s.timeline.Load(); t > 0 {
		ctx = WithTimeline(ctx, t)
	}
	return s.pin.outgoing(ctx)
}

// WithTimeline returns a context whose calls carry the highest timeline that the caller has seen; see TimelineKey.
func WithTimeline(ctx context.Context, timeline uint64) context.Context {
	return metadata.AppendToOutgoingContext(ctx, TimelineKey, strconv.FormatUint(timeline, 10))
}

// Restoring marks a context's calls as part of a restore, so they may write to a shard that
// owns record.RestoreStream.
func Restoring(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, RestoreKey, "true")
}

// met records a leader's timeline. It rejects a timeline older than one already seen, because
// that leader is an abandoned member.
func (s *shard) met(st *storagepb.StatusResponse) error {
	if err := s.stranger(st); err != nil {
		return err
	}
	for {
		highest := s.timeline.Load()
		switch {
		case st.Timeline < highest && slices.Contains(st.Instruments, record.RestoreStream): // a restored shard
			s.timeline.CompareAndSwap(highest, st.Timeline)
		case st.Timeline < highest:
			return s.abandoned(st, highest)
		case st.Timeline == highest || s.timeline.CompareAndSwap(highest, st.Timeline):
			return nil
		}
	}
}

func (s *shard) abandoned(st *storagepb.StatusResponse, highest uint64) error {
	return rpcerr.New(storagepb.Code_CODE_ABANDONED, "%s leads timeline %d of shard %s, which was recovered without it and is in timeline %d",
		st.Id, st.Timeline, s.def.Name, highest)
}

// on runs call on the connection to an address.
func (s *shard) on(ctx context.Context, address string, call func(context.Context, *grpc.ClientConn) error) error {
	conn, err := s.acquire(address)
	if err != nil {
		return err
	}
	defer s.release(address)
	err = s.rerouted(conn, call(s.outgoing(ctx), conn))
	// gRPC may report the deadline before ctx's own timer fires. Wait for the timer, because callers check ctx.Err.
	if deadline, ok := ctx.Deadline(); err != nil && ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	return err
}

// acquire returns the connection to an address, creating it if necessary, and holds it until
// release. It also accepts leader hints that are not in the map, because members move.
func (s *shard) acquire(address string) (*grpc.ClientConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	l, ok := s.links[address]
	if !ok {
		conn, err := s.newConn(address)
		if err != nil {
			return nil, fmt.Errorf("connect to %s: %w", address, err)
		}
		l = &link{linkRoute: linkRoute{conn: conn}}
		s.links[address] = l
	}
	l.users++
	return l.conn.ClientConn, nil
}

// keepConnected keeps the connection to an address open for as long as a member has that address.
func (s *shard) keepConnected(address string) {
	if _, err := s.acquire(address); err != nil {
		return // the first call will report the error
	}
	defer s.release(address)
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.links[address]; l != nil && !l.kept {
		l.kept = true
		go hosts.KeepConnected(l.conn.ClientConn)
	}
}

// hold keeps another reference to an address's connection until ctx is done. The caller
// already holds one, so it exists unless the client is closed.
func (s *shard) hold(ctx context.Context, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.links[address]; ok {
		l.users++
		context.AfterFunc(ctx, func() { s.release(address) })
	}
}

func (s *shard) release(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.links[address]; ok { // else the client is closed
		l.users--
		s.sweep()
	}
}

// passthrough keeps grpc-go from resolving addresses itself. The dialler resolves them at each connect, because a
// member's name has a new address after each restart, and none while the member starts.
const passthrough = "passthrough:///"

// addressOf returns the address that conn was made for.
func addressOf(conn *grpc.ClientConn) string {
	address, _ := url.PathUnescape(strings.TrimPrefix(conn.Target(), passthrough)) // newConn has escaped it
	return address
}

// candidate returns the address to try next: the leader if it is known, otherwise each member in turn. It skips the
// addresses in asked, and returns "" if none is left.
func (s *shard) candidate(asked map[string]bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != "" && !asked[s.leader] {
		return s.leader
	}
	for range s.members {
		address := s.members[s.next%len(s.members)].Address
		s.next++
		if !asked[address] {
			return address
		}
	}
	return ""
}

// confirm notes that address has answered as the leader.
func (s *shard) confirm(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lead(address)
	s.late = false
}

// timedOut notes that a caller's deadline has passed during a call to address. After two in a row the client forgets the
// leader. Otherwise callers whose deadlines are shorter than AttemptTimeout would never leave one that has gone silent.
func (s *shard) timedOut(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != address {
		return
	}
	if s.late {
		s.lead("")
	}
	s.late = !s.late
}

// notLeader records that address did not answer as the leader, and follows its leader hint. It ignores a hint that points
// to the same address.
func (s *shard) notLeader(address string, err error) {
	hint := ""
	if r := rpcerr.FromError(err); r != nil && errors.Is(r, rpcerr.ErrNotLeader) && r.LeaderAddress != address {
		hint = r.LeaderAddress
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if hint != "" || s.leader == address {
		s.lead(hint)
	}
}

// lead records address as the leader's. The caller holds mu.
func (s *shard) lead(address string) {
	if s.leader != address {
		s.leader = address
		s.sweep()
	}
}
