package subscriber

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/countinghouse/countinghouse/internal/recovery/journal/direct"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Storage is the part of the storage client that senders use. Senders call it
// concurrently.
//
// Behind a journal, every record passes through Append once, packed in a batch of record.JournalStream. A Process makes
// the other calls, for which Storage has no methods, with a client; see ProcessConfig.Client.
type Storage interface {
	// Shards returns the current shard map. Until there is a journal, shards and streams with records are only added.
	Shards() *client.Map
	// OpenStreams opens the first few of a shard's streams with an epoch, as client.Client.OpenStreams does.
	OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error)
	// Append starts a stream of batches to a shard's leader, until ctx ends.
	Append(ctx context.Context, shard string) (Stream, error)
	// Held returns the last seq of each stream of a shard. It omits streams last opened by a restore: until the sender
	// reopens them, an earlier exchange could still open them.
	Held(ctx context.Context, shard string) (map[record.Symbol]uint64, error)
}

// Stream is a stream of batches, as client.Appender. Send and Recv are called
// by one goroutine each; a batch's bytes stay as they are until its answer.
type Stream interface {
	Send(batch []byte) error
	Recv() (client.Ack, error)
	Close()
}

// directStorage is a Storage as package direct takes it.
type directStorage struct{ Storage }

func (s directStorage) Append(ctx context.Context, shard string) (direct.Stream, error) {
	return s.Storage.Append(ctx, shard)
}

// FromClient returns the Storage that c reaches.
func FromClient(c *client.Client) Storage { return &clientStorage{Client: direct.Client{Client: c}} }

type clientStorage struct {
	direct.Client
	last atomic.Pointer[clientMap]
}

func (s *clientStorage) Append(ctx context.Context, shard string) (Stream, error) {
	return s.Client.Append(ctx, shard)
}

// clientMap is a shard map that FromClient has handed out.
type clientMap struct {
	copy, original *client.Map
}

// clients has the client of each such map while the map lives. Storage cannot get a method that returns the client,
// because callers implement it. But a wrapper passes the map on, and so keeps the client's certificates.
var clients sync.Map // from weak.Pointer[client.Map] to *client.Client

func (s *clientStorage) Shards() *client.Map {
	m, now := s.last.Load(), s.Map()
	if m == nil || m.original != now {
		m = &clientMap{new(*now), now} // several clients may share the original
		key := weak.Make(m.copy)
		clients.Store(key, s.Client.Client)
		runtime.AddCleanup(m.copy, clients.Delete, any(key))
		s.last.Store(m)
	}
	return m.copy
}

// lentClient returns the caller's client, or nil.
func (p *Process) lentClient(m *client.Map) *client.Client {
	found, _ := clients.Load(weak.Make(m))
	c, _ := found.(*client.Client)
	return cmp.Or(p.config.Client, c)
}

// ownClient returns a client that follows the Storage's map, and a function that closes it.
func (p *Process) ownClient(ctx context.Context, m *client.Map) (*client.Client, func(), error) {
	c, err := client.New(m, client.Options{LookAhead: true})
	if err != nil {
		return nil, nil, err
	}
	p.config.Log.Info("the journal is reached at the addresses of the Storage's map, without TLS; ProcessConfig.Client changes that")
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() {
		for sleep.For(ctx, p.recheck) {
			c.Adopt(ctx, p.config.Storage.Shards())
		}
	})
	return c, func() { stop(); following.Wait(); c.Close() }, nil
}
