package subscriber

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Storage is the part of the storage client that senders use. Senders call it
// concurrently.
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

// FromClient returns the Storage that c reaches.
func FromClient(c *client.Client) Storage { return clientStorage{c} }

type clientStorage struct{ c *client.Client }

func (s clientStorage) Shards() *client.Map { return s.c.Map() }

func (s clientStorage) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error) {
	return s.c.OpenStreams(ctx, syms, epoch)
}

func (s clientStorage) Append(ctx context.Context, shard string) (Stream, error) {
	a, err := s.c.Append(ctx, shard)
	if err != nil {
		return nil, err // not a nil *Appender in an interface
	}
	return a, nil
}

func (s clientStorage) Held(ctx context.Context, shard string) (map[record.Symbol]uint64, error) {
	if found, asked := ctx.Value(clientKey{}).(**client.Client); asked {
		*found = s.c
		return nil, context.Canceled
	}
	return heldBy(ctx, s.c, shard)
}

type clientKey struct{}

// clientBehind returns the client of a Storage from FromClient, or nil. A new method of Storage would break callers'
// wrappers, so the question goes through Held, which they pass on.
func clientBehind(ctx context.Context, s Storage) (found *client.Client) {
	_, _ = s.Held(context.WithValue(ctx, clientKey{}, &found), s.Shards().Shards[0].Name) // found is the answer
	return found
}
