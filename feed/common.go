package feed

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	// lookEvery is how often each cluster is asked for its end, and how often a stream looks for changes of the clusters.
	lookEvery = time.Second
	// absentAfter is the silence after which a cluster counts as absent.
	absentAfter = 5 * time.Second
)

// Common is the source of the common feed: the clusters of a list, whose changes it follows. Its consumers share the
// connections. It is a prometheus.Collector.
type Common struct {
	// HomeLake, if set, is the lake of the cluster whose own feed this server has replaced. A bare number is a position in it.
	HomeLake string

	list interface {
		Now() []clusters.Listed[*cluster]
		Last() []clusters.Listed[*cluster]
		Close()
	}
	implied clusters.Cluster
	log     *slog.Logger
	running sync.WaitGroup
	lookups lookupCounts

	dialExchange catalog.DialExchange
	lake         *LakeServer
}

// OpenCommon fails only if the file is wrong. A cluster whose shard map or certificate is missing is absent until they come.
// lake may be nil.
func OpenCommon(list clusters.List, dial catalog.DialExchange, lake *LakeServer, log *slog.Logger) (*Common, error) {
	c := &Common{log: log, implied: list.Implied, dialExchange: dial, lake: lake}
	follower, err := clusters.Follow(list, clusters.Members[*cluster]{Open: c.open, Close: func(cl *cluster) { cl.retire() }}, log)
	if err != nil {
		return nil, err
	}
	c.list = follower
	return c, nil
}

// Close ends the connections.
func (c *Common) Close() {
	c.list.Close()
	c.running.Wait()
}

// all returns the clusters of the feed.
func (c *Common) all() (all []*cluster) {
	for _, l := range c.list.Last() {
		if !l.SQLOnly {
			all = append(all, l.Member)
		}
	}
	return all
}

// wayBack says how a cluster that has left the feed comes back.
func (c *Common) wayBack(name string) string {
	for _, l := range c.list.Last() {
		if l.SQLOnly && l.Name == name {
			return "remove sqlOnly from the entry " + name
		}
	}
	return "list it again, without sqlOnly"
}

// named returns nil for a name that no cluster has.
func named(all []*cluster, name string) *cluster {
	for _, cl := range all {
		if cl.Name == name {
			return cl
		}
	}
	return nil
}

// origin is where the transactions of one cluster come from: its shards, or an endedCluster.
type origin interface {
	read(context.Context, Viewer, *feedpb.FollowRequest, consumer) error
	// locate returns the position that Now or Oldest stands for.
	locate(ctx context.Context, name string) (string, error)
	lacks(ctx context.Context, instrument string) bool
	history(context.Context) (clusters.History, error)
	// hasGiven reports whether a position, which has a history or a checksum, is one of this cluster.
	hasGiven(context.Context, position) (bool, error)
}

// cluster is one entry of the file.
type cluster struct {
	clusters.Cluster
	life   context.Context // ends when the entry changes
	retire context.CancelFunc
	state  atomic.Pointer[clusterState]
	asked  chan struct{} // closed once state has the result of the first question

	consumers, transactions, interruptions atomic.Int64
}

// clusterState is what was last seen of a cluster.
type clusterState struct {
	life       context.Context // of the connections; it ends with the entry, or when new ones replace them
	disconnect context.CancelFunc

	origin origin           // nil while the cluster's files cannot be used
	tls    *identity.Source // nil for none
	fault  error            // why it is absent
	end    position         // when it last answered
	name   lineage.Name     // of its history, at that time
	isUp   bool             // it has answered the last question
}

func (c *Common) open(entry clusters.Cluster) *cluster {
	cl := &cluster{Cluster: entry, asked: make(chan struct{})}
	cl.life, cl.retire = context.WithCancel(context.Background())
	if entry.SQLOnly && !entry.IsForImports() {
		return cl
	}
	log := c.log.With("cluster", entry.Name)
	state := c.connect(cl, log)
	cl.state.Store(new(state))
	c.running.Go(func() {
		wasAbsent, noteAsked := false, sync.OnceFunc(func() { close(cl.asked) })
		defer noteAsked()
		for {
			before := state
			state = c.look(cl, state, log)
			if cl.life.Err() != nil {
				return
			}
			cl.state.Store(new(state))
			noteAsked()
			if state.life != before.life {
				before.disconnect()
			}
			switch {
			case state.fault != nil && !wasAbsent:
				log.Warn("the cluster is absent", "error", state.fault)
			case state.fault == nil && wasAbsent:
				log.Info("the cluster is back")
			}
			wasAbsent = state.fault != nil
			sleep.Together(cl.life, lookEvery)
		}
	})
	return cl
}

// look asks a cluster for its end. An absent one is also tried with new connections: it may have been made anew, and a
// client keeps to the history and the shards that it has met first.
func (c *Common) look(cl *cluster, state clusterState, log *slog.Logger) clusterState {
	if state.fault != nil {
		fresh := c.connect(cl, log)
		fresh.ask()
		isBetter := fresh.fault == nil && !state.isOnlySlow(fresh)
		if isBetter || state.origin == nil {
			return fresh
		}
		fresh.disconnect()
	}
	state.ask()
	return state
}

// isOnlySlow reports whether a question has only waited too long, as it does behind the records on a full link. New
// connections would then drop what is on its way.
func (s *clusterState) isOnlySlow(fresh clusterState) bool {
	hasSameHistory := s.end.history != "" && s.end.history == fresh.end.history
	return hasSameHistory && errors.Is(s.fault, context.DeadlineExceeded)
}

// connect reads a cluster's files, and follows them for the state's life.
func (c *Common) connect(cl *cluster, log *slog.Logger) (state clusterState) {
	state.life, state.disconnect = context.WithCancel(cl.life)
	if cl.TLSDir != "" {
		state.tls, state.fault = identity.Open(cl.TLSDir, identity.Options{Logger: log})
	}
	if cl.HasEnded() { // its certificate may have expired
		state.origin, state.fault = endedCluster{cl.Cluster, c.sourceOf(cl, nil)}, nil
	} else if state.fault == nil {
		state.origin, state.fault = c.dial(state.life, cl, state.tls, log)
	}
	return state
}

// dial connects to a cluster's shards and exchange until ctx ends.
func (c *Common) dial(ctx context.Context, cl *cluster, certificates *identity.Source, log *slog.Logger) (origin, error) {
	file := &mapfile.File{Path: cl.Shards, Log: log}
	m, err := file.Read()
	if err != nil {
		return nil, err
	}
	storage, err := client.New(m, client.Options{TLS: certificates})
	if err != nil {
		return nil, err
	}
	c.running.Go(func() {
		file.Follow(ctx, storage)
		_ = storage.Close() // it has only read
	})
	if certificates != nil {
		c.running.Go(func() { certificates.Run(ctx) })
	}
	source := c.sourceOf(cl, storage)
	if len(cl.Exchanges()) == 0 {
		return source, nil
	}
	if source.Exchange, err = c.dialExchange(ctx, cl.Exchanges(), certificates); err != nil {
		return nil, err
	}
	return source, nil
}

// sourceOf takes nil for a cluster that has ended.
func (c *Common) sourceOf(cl *cluster, storage *client.Client) Source {
	return Source{Storage: storage, Lake: c.lake, cluster: cl.Name, isOneOfMany: true, known: new(knowledge)}
}

func (s *clusterState) ask() {
	shards, has := s.origin.(Source)
	if !has {
		return
	}
	end, name, err := shards.named(s.life, Now)
	s.fault, s.isUp = err, err == nil
	if err == nil {
		s.end, s.name = end, name
	}
}

func (s Source) history(ctx context.Context) (clusters.History, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	h, _, err := clusters.AskShards(ctx, s.Storage)
	return h, err
}

// named returns the position that Now or Oldest stands for, with its history, and the name of that history.
func (s Source) named(ctx context.Context, name string) (position, lineage.Name, error) {
	ctx, cancel := context.WithTimeout(ctx, absentAfter)
	defer cancel()
	p, journal, err := s.resolve(ctx, name)
	if p.globalSeq > 0 {
		p.history = author(journal.GetIdentity().Name(), p.globalSeq)
	}
	return p, journal.GetIdentity().Name(), err
}

func (s Source) locate(ctx context.Context, name string) (string, error) {
	p, _, err := s.named(ctx, name)
	return p.String(), err
}

// locate is origin.locate. For an absent cluster it also returns a position, which is certain to skip nothing.
func (cl *cluster) locate(ctx context.Context, name string) (string, error) {
	if cl.state.Load().fault != nil { // it may have returned since it was asked
		sleep.For(ctx, lookEvery+lookEvery/2)
	}
	state := cl.state.Load()
	at, err := "", state.fault
	if err == nil {
		at, err = state.origin.locate(ctx, name)
	}
	switch {
	case err == nil:
		return at, nil
	case name == Now:
		return state.end.String(), err
	}
	return beginning, err
}

// Permit returns an error with a gRPC status unless the caller in ctx may read a cluster. source has the cluster's
// certificates, or is nil.
type Permit func(ctx context.Context, cluster clusters.Cluster, source *identity.Source) error

// Everybody is the Permit for all callers and clusters.
func Everybody(context.Context, clusters.Cluster, *identity.Source) error { return nil }

// checkPermit passes a cluster whose files are missing, because read asks again.
func (cl *cluster) checkPermit(ctx context.Context, permit Permit, state *clusterState) error {
	if state.origin == nil {
		return nil
	}
	return permit(ctx, cl.Cluster, state.tls)
}

// read is one attempt to read the cluster, which it leaves to do.
func (cl *cluster) read(ctx context.Context, permit Permit, do func(context.Context, origin) error) error {
	state := cl.state.Load()
	if state.origin == nil {
		return status.Error(codes.Unavailable, state.fault.Error())
	}
	if err := cl.checkPermit(ctx, permit, state); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(state.life, cancel)()
	cl.consumers.Add(1)
	defer cl.consumers.Add(-1)
	err := do(ctx, state.origin)
	if state.life.Err() != nil {
		return errReconnected
	}
	return err
}

var errReconnected = errors.New("the cluster has a new entry or new connections")
