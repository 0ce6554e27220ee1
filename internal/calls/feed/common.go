package feed

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

const (
	// lookEvery is how often each cluster is asked for its end, and how often a stream looks for changes of the clusters.
	lookEvery = time.Second
	// absentAfter is the silence after which a cluster counts as absent.
	absentAfter = 5 * time.Second
)

// Common is the source of the common feed: the clusters of a file, whose changes it follows. Its consumers share the
// connections. It is a prometheus.Collector.
type Common struct {
	log     *slog.Logger
	stop    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	listed []*cluster // guarded by mu; replaced, never changed
}

// OpenCommon fails only if the file is wrong. A cluster whose shard map or certificate is missing is absent until they come.
func OpenCommon(path string, log *slog.Logger) (*Common, error) {
	entries, err := clusters.Load(path)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &Common{log: log, stop: stop}
	c.adopt(ctx, entries)
	c.running.Go(func() {
		clusters.Watch(ctx, path, entries, log, func(changed []clusters.Cluster) { c.adopt(ctx, changed) })
	})
	return c, nil
}

// Close ends the connections.
func (c *Common) Close() {
	c.stop()
	c.running.Wait()
}

func (c *Common) all() []*cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.listed
}

// named returns nil for a cluster that the file lacks.
func (c *Common) named(name string) *cluster {
	for _, cl := range c.all() {
		if cl.Name == name {
			return cl
		}
	}
	return nil
}

// adopt keeps the clusters whose entries are unchanged, and replaces the others.
func (c *Common) adopt(ctx context.Context, entries []clusters.Cluster) {
	var next []*cluster
	for _, entry := range entries {
		if entry.SQLOnly {
			continue
		}
		cl := c.named(entry.Name)
		if cl == nil || cl.Cluster != entry {
			cl = c.open(ctx, entry)
		}
		next = append(next, cl)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cl := range c.listed {
		if !slices.Contains(next, cl) {
			cl.retire()
		}
	}
	c.listed = next
}

// origin is where the transactions of one cluster come from: its shards, or an endedCluster.
type origin interface {
	read(context.Context, Viewer, *feedpb.FollowRequest, consumer) error
	// locate returns the position that Now or Oldest stands for.
	locate(ctx context.Context, name string) (string, error)
	lacks(ctx context.Context, instrument string) bool
	history(context.Context) (clusters.History, error)
}

// cluster is one entry of the file.
type cluster struct {
	clusters.Cluster
	life   context.Context // ends when the entry changes
	retire context.CancelFunc
	state  atomic.Pointer[clusterState]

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
	isUp   bool             // it has answered the last question
}

func (c *Common) open(ctx context.Context, entry clusters.Cluster) *cluster {
	cl := &cluster{Cluster: entry}
	cl.life, cl.retire = context.WithCancel(ctx)
	log := c.log.With("cluster", entry.Name)
	state := c.connect(cl, log)
	cl.state.Store(new(state))
	c.running.Go(func() {
		wasAbsent := false
		for {
			before := state
			state = c.look(cl, state, log)
			if cl.life.Err() != nil {
				return
			}
			cl.state.Store(new(state))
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
		state.origin, state.fault = endedCluster{cl.Cluster}, nil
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
	source := Source{Storage: storage, isOneOfMany: true}
	if len(cl.Exchanges()) == 0 {
		return source, nil
	}
	conn, err := connect.Dial(ctx, cl.Exchanges(), certificates)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // it has only read
	source.Exchange = conn
	return source, nil
}

func (s *clusterState) ask() {
	shards, has := s.origin.(Source)
	if !has {
		return
	}
	end, err := shards.named(s.life, Now)
	s.fault, s.isUp = err, err == nil
	if err == nil {
		s.end = end
	}
}

func (s Source) history(ctx context.Context) (clusters.History, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	h, _, err := clusters.AskShards(ctx, s.Storage)
	return h, err
}

// named returns the position that Now or Oldest stands for, with its history.
func (s Source) named(ctx context.Context, name string) (position, error) {
	ctx, cancel := context.WithTimeout(ctx, absentAfter)
	defer cancel()
	p, journal, err := s.resolve(ctx, name)
	if p.globalSeq > 0 {
		p.history = author(journal.GetIdentity().Name(), p.globalSeq)
	}
	return p, err
}

func (s Source) locate(ctx context.Context, name string) (string, error) {
	p, err := s.named(ctx, name)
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

// read is one attempt to read the cluster.
func (cl *cluster) read(ctx context.Context, permit Permit, to *lane) error {
	state := cl.state.Load()
	if state.origin == nil {
		return status.Error(codes.Unavailable, state.fault.Error())
	}
	if err := permit(ctx, cl.Cluster, state.tls); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(state.life, cancel)()
	cl.consumers.Add(1)
	defer cl.consumers.Add(-1)
	history, err := state.origin.history(ctx)
	err = asStatus(ctx, err)
	if err == nil {
		to.history = &history
		err = state.origin.read(ctx, Viewer{All: true}, to.req, to)
	}
	if state.life.Err() != nil {
		return errReconnected
	}
	return err
}

var errReconnected = errors.New("the cluster has a new entry or new connections")
