package client

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// UnnamedKey marks a writer's calls to a shard for which its map names no instrument. Such a shard does not wait for
// its first assignment, since none may come.
const UnnamedKey = "countinghouse-unnamed"

func (c *Client) markUnnamed(ctx context.Context, shardName string) context.Context {
	if len(c.instrumentsOf(shardName)) > 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, UnnamedKey, "1")
}

// byPattern returns the shard that owns an instrument only by a pattern, or nil.
func (r *routes) byPattern(instrument string) *Shard {
	if _, named := r.owners.Named(instrument); named {
		return nil
	}
	s, _ := r.owners.Owner(instrument)
	return s
}

// ByPattern returns the shard that owns an instrument only by a pattern, or nil. Shards do not know their patterns, so
// a writer must Claim such an instrument.
func (c *Client) ByPattern(instrument string) *Shard { return c.m.Load().byPattern(instrument) }

// HasPatterns reports whether shards may own instruments that the map does not name.
func (m *Map) HasPatterns() bool {
	return slices.ContainsFunc(m.Shards, func(s Shard) bool { return len(s.Patterns) > 0 })
}

// Naming returns a map in which the shards also name those of the instruments that their patterns give them.
func (m *Map) Naming(instruments iter.Seq[record.Symbol]) *Map {
	if !m.HasPatterns() {
		return m
	}
	r, homes := index(m), make(map[string]string)
	for sym := range instruments {
		if s := r.byPattern(sym.String()); s != nil {
			homes[sym.String()] = s.Name
		}
	}
	named := &Map{Cluster: m.Cluster, Shards: slices.Clone(m.Shards)}
	named.give(homes)
	return named
}

// Claim adds instruments to a shard's list. The caller must know that no other shard has records of them.
func (c *Client) Claim(ctx context.Context, shardName string, instruments []string) error {
	return c.ClaimAt(ctx, shardName, instruments, 0)
}

// ClaimAt is Claim by a caller who knows that all members follow a level. Beside many instruments it costs far less.
func (c *Client) ClaimAt(ctx context.Context, shardName string, instruments []string, followed feature.Level) error {
	return c.route(c.markUnnamed(ctx, shardName), shardName, Replica{}, func(ctx context.Context, conn *grpc.ClientConn) error {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		_, err := storagepb.NewClaimsClient(conn).Claim(ctx, &storagepb.ClaimRequest{Instruments: instruments, Followed: uint32(followed)})
		return err
	})
}

// ClaimUnheld is Claim for those of the instruments that the map gives the shard, and that no other shard has. It fails
// unless all shards answer, because a stream must never begin twice.
func (c *Client) ClaimUnheld(ctx context.Context, shardName string, instruments []string) error {
	shards := c.Map().names()
	answers, frozen := c.survey(ctx, shards, nil), make(map[string]bool)
	for _, name := range shards {
		if answers[name] == nil {
			return fmt.Errorf("shard %s gets its new instruments once shard %s says that it does not have them: %w", shardName, name, rpcerr.ErrUnavailable)
		}
		for _, stream := range answers[name].Frozen {
			frozen[stream] = true
		}
	}
	r := c.m.Load() // the answers have corrected it
	return c.Claim(ctx, shardName, slices.DeleteFunc(slices.Clone(instruments), func(name string) bool { return r.owner(name) != shardName || frozen[name] }))
}

// heldByPattern returns the streams that a shard has, or has released, and that it owns only by a pattern.
func (c *Client) heldByPattern(ctx context.Context, shardName string) ([]string, error) {
	r := c.m.Load()
	s := r.Shard(shardName)
	if s == nil || len(s.Patterns) == 0 {
		return nil, nil
	}
	h, err := c.Holdings(ctx, shardName)
	return slices.DeleteFunc(slices.Concat(h.GetHeld(), h.GetFrozen()), func(name string) bool { return r.byPattern(name) != s }), err
}

// claimToOpen claims those of the instruments that a pattern gives the shard, and of which it has no history.
func (c *Client) claimToOpen(ctx context.Context, shardName string, instruments []string) error {
	if instruments = slices.DeleteFunc(instruments, func(name string) bool { return c.ByPattern(name) == nil }); len(instruments) == 0 {
		return nil
	}
	held, err := c.heldByPattern(ctx, shardName)
	slices.Sort(held)
	instruments = slices.DeleteFunc(instruments, func(name string) bool {
		_, has := slices.BinarySearch(held, name)
		return has
	})
	if err != nil || len(instruments) == 0 {
		return err
	}
	return c.Claim(ctx, shardName, instruments)
}

// ListOf returns what belongs on a shard's list: its names, and those of its present streams that its patterns give it
// and that have not ended.
func (m *Map) ListOf(shardName string, present *storagepb.InstrumentsResponse) []string {
	r, s := index(m), m.Shard(shardName)
	if s == nil {
		return nil
	}
	list := slices.Clone(s.Instruments)
	for _, st := range present.GetInstruments() {
		if !st.Ended && r.byPattern(st.Instrument) == s {
			list = append(list, st.Instrument)
		}
	}
	return list
}
