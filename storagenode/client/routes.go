package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// routes is the client's map with the owner of each instrument. The map that a client is given may be older or newer than
// a move, so the shards have the last word: the client corrects its map by their storagepb.ShardHoldings.
type routes struct {
	*Map
	owners placement.Rules[*Shard]
}

func index(m *Map) *routes {
	r := &routes{Map: m}
	for i := range m.Shards {
		r.owners.Add(&m.Shards[i], m.Shards[i].Instruments, m.Shards[i].Patterns)
	}
	return r
}

// owner returns the name of an instrument's shard, or "".
func (r *routes) owner(instrument string) string {
	if s, has := r.owners.Owner(instrument); has {
		return s.Name
	}
	return ""
}

// Map returns the shard map given to New, as Extend, Adopt and moves have changed it. Each step of a move that the client
// learns of makes it another pointer. Its member lists may be stale; see CurrentMap.
func (c *Client) Map() *Map { return c.m.Load().Map }

// ShardOf is Map().ShardOf in constant time.
func (c *Client) ShardOf(instrument string) *Shard {
	s, _ := c.m.Load().owners.Owner(instrument)
	return s
}

// instrumentsOf returns the names that the map gives a shard, which may just have left it.
func (c *Client) instrumentsOf(shardName string) []string {
	return cmp.Or(c.Map().Shard(shardName), new(Shard)).Instruments
}

// reroute replaces the map by a copy that edit has changed, if edit says so. edit must not write to a Shard's slices.
func (c *Client) reroute(edit func(old *routes, m *Map) bool) {
	c.mu.Lock()
	old := c.m.Load()
	m := &Map{Cluster: old.Cluster, Shards: slices.Clone(old.Shards)}
	changed := !c.closed && edit(old, m)
	if changed {
		for i := range m.Shards {
			if c.shards[m.Shards[i].Name] == nil {
				c.add(&m.Shards[i])
			}
		}
		c.m.Store(index(m))
		for name, s := range c.shards {
			if m.Shard(name) == nil {
				delete(c.shards, name)
				_ = s.close() // this only ends calls that would wait for ever
			}
		}
	}
	if c.mu.Unlock(); changed && c.o.LookAhead {
		c.lookAhead()
	}
}

// give takes names from their shards, and gives each to the one that homes names.
func (m *Map) give(homes map[string]string) {
	if len(homes) == 0 {
		return
	}
	for i := range m.Shards {
		s := &m.Shards[i]
		s.Instruments = slices.DeleteFunc(slices.Clone(s.Instruments), func(name string) bool { return homes[name] != "" })
	}
	for _, name := range slices.Sorted(maps.Keys(homes)) {
		if s := m.Shard(homes[name]); s != nil {
			s.Instruments = append(s.Instruments, name)
		}
	}
}

// learn corrects the map by what a shard holds, and returns that. Names that the map lacks stay unknown.
func (c *Client) learn(ctx context.Context, shardName string) (*storagepb.ShardHoldings, error) {
	h, err := c.Holdings(ctx, shardName)
	if err != nil {
		return nil, err
	}
	c.reroute(func(old *routes, m *Map) bool {
		s, homes := c.shards[shardName], make(map[string]string)
		if s == nil {
			return false
		}
		s.holds.Store(len(h.Held)+len(h.Frozen) > 0)
		for _, name := range h.Held {
			if owner := old.owner(name); owner != "" && owner != shardName {
				homes[name] = shardName
			}
		}
		for _, f := range h.Elsewhere {
			before := len(homes)
			for _, name := range f.Streams {
				if old.owner(name) == shardName {
					homes[name] = f.Peer.GetShard()
				}
			}
			if peer := c.shards[f.Peer.GetShard()]; len(homes) > before && peer != nil {
				peer.movesIndex = 0 // it may forward them again
			} else if len(homes) > before && m.Shard(f.Peer.GetShard()) == nil {
				m.Shards = append(m.Shards, ShardOfPeer(f.Peer))
			}
		}
		m.give(homes)
		stepped := s.movesIndex != h.Index
		s.movesIndex = h.Index
		return stepped || len(homes) > 0
	})
	return h, nil
}

// noteMoves is learn, if an answer of the shard's leader shows a step of a move that is new to the client.
func (c *Client) noteMoves(ctx context.Context, shardName string, movesIndex uint64) (err error) {
	c.mu.RLock()
	s := c.shards[shardName]
	isNew := s != nil && s.movesIndex != movesIndex
	if c.mu.RUnlock(); isNew && movesIndex != 0 {
		_, err = c.learn(ctx, shardName)
	}
	return err
}

// AskAll calls ask, which asks each of the shards for its instruments or its position, until the map has stayed the same
// during a call. A stream that moves between two answers may be in neither, but the later answer then changes the map.
// One that is being handed over may be in both; see storagepb.InstrumentStats.Moving.
func (c *Client) AskAll(ctx context.Context, ask func([]Shard) error) error {
	for {
		m := c.Map()
		if err := ask(m.Shards); c.Map() == m {
			return err
		} else if ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
}

// surveyWait is how long a shard may take to say what it holds, if the client can do without its answer.
const surveyWait = time.Second

// survey is learn for several shards at once. It returns the answers that came in time, or before one was enough.
func (c *Client) survey(ctx context.Context, shards []string, enough func(*storagepb.ShardHoldings) bool) map[string]*storagepb.ShardHoldings {
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	answers := make(map[string]*storagepb.ShardHoldings)
	for _, name := range shards {
		asking.Go(func() {
			if h, err := c.learn(ctx, name); err == nil {
				mu.Lock()
				defer mu.Unlock()
				if answers[name] = h; enough != nil && enough(h) {
					cancel()
				}
			}
		})
	}
	asking.Wait()
	return answers
}

func (m *Map) names() (names []string) {
	for i := range m.Shards {
		names = append(names, m.Shards[i].Name)
	}
	return names
}

func holding(sym record.Symbol) func(*storagepb.ShardHoldings) bool {
	return func(h *storagepb.ShardHoldings) bool { return slices.Contains(h.Held, sym.String()) }
}

// Locate asks all shards for a stream, for up to a second, and corrects the map. It returns the shard that has the
// stream's records, or "".
func (c *Client) Locate(ctx context.Context, sym record.Symbol) string {
	for name, h := range c.survey(ctx, c.Map().names(), holding(sym)) {
		if holding(sym)(h) {
			return name
		}
	}
	return ""
}

// switchPauseMax bounds the pause between two calls about a stream that is being handed over.
const switchPauseMax = 50 * time.Millisecond

var errRerouted = errors.New("the stream is in another shard now")

// onOwner is onLeader for a call about one stream, which it follows from shard to shard.
func (c *Client) onOwner(ctx context.Context, sym record.Symbol, call func(context.Context, *shard, *grpc.ClientConn) error) error {
	pauses := pauser{min: c.o.RetryPauseMin, max: switchPauseMax}
	for {
		owner := c.m.Load().owner(sym.String())
		rerouted := func() bool { return c.m.Load().owner(sym.String()) != owner }
		s, err := c.shardToRead(ctx, sym)
		if err == nil {
			err = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) error {
				if rerouted() {
					return errRerouted
				}
				return call(ctx, s, conn)
			})
		}
		if err == nil || ctx.Err() != nil || errors.As(err, new(errYield)) {
			return err
		}
		again := errors.Is(err, errRerouted)
		if refusal := rpcerr.FromError(err); errors.Is(err, rpcerr.ErrNotOwner) && !rerouted() {
			if again = refusal.Where != ""; again {
				c.survey(ctx, []string{s.def.Name, refusal.Where}, holding(sym))
			} else {
				c.Locate(ctx, sym)
			}
		}
		if !again && !rerouted() || pauses.wait(ctx) != nil {
			return err
		}
	}
}
