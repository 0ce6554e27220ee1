package client

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Extend adds the new shards, instruments and patterns of a newer map. It takes nothing from a shard, not even from its
// patterns; see Adopt.
func (c *Client) Extend(newer *Map) {
	newer = newer.withSymbols()
	c.reroute(func(old *routes, m *Map) (added bool) {
		for _, s := range newer.Shards {
			s.Instruments = slices.DeleteFunc(slices.Clone(s.Instruments), func(name string) bool {
				_, named := old.owners.Named(name)
				return named || cmp.Or(old.owner(name), s.Name) != s.Name
			})
			s.Patterns = slices.DeleteFunc(slices.Clone(s.Patterns), func(pattern string) bool {
				owner, has := old.owners.Owner(pattern) // a pattern matches itself, and those that are shorter
				return has && (owner.Name != s.Name || slices.Contains(owner.Patterns, pattern))
			})
			if known := m.Shard(s.Name); known == nil {
				m.Shards, added = append(m.Shards, s), true
			} else if len(s.Instruments)+len(s.Patterns) > 0 {
				known.Instruments, known.Patterns, added = slices.Concat(known.Instruments, s.Instruments), slices.Concat(known.Patterns, s.Patterns), true
			}
		}
		return c.relearnIf(added)
	})
}

// Conflicts are the changes of a newer map after which a start with that map may fail.
type Conflicts struct {
	// Instruments have records in a shard that the newer map does not give them, or their shard did not answer.
	Instruments []string
	// Shards are missing from the newer map, and still needed.
	Shards []string
	// Abandoned are instruments that no other shard has, of a shard that has left without an answer. Only that call reports them.
	Abandoned []string
}

// Adopt makes the client's map that of newer, except for members, and except where the shards contradict it. It asks
// those that lose something, for a few seconds at most. Call it again while there are conflicts: they may pass.
//
// A shard that newer lacks stays while it holds records, or the journal is not open elsewhere. One that does not answer
// stays if it had records when it last did, and newer gives some of its names to no shard.
func (c *Client) Adopt(ctx context.Context, newer *Map) (left Conflicts) {
	newer = newer.withSymbols()
	before, wanted := c.m.Load(), index(newer)
	c.Extend(newer)
	losers := before.losers(wanted)
	if len(losers) == 0 {
		return left
	}
	answers := c.survey(ctx, c.Map().names(), nil)
	live := c.liveStreams(ctx, losers)
	journal := c.journalIsOpen(ctx)
	if ctx.Err() != nil {
		return left
	}
	c.reroute(func(old *routes, m *Map) bool {
		m.Shards = slices.DeleteFunc(m.Shards, func(s Shard) bool {
			if newer.Shard(s.Name) != nil {
				return false
			}
			homeless := slices.DeleteFunc(slices.Concat(s.Instruments, s.Patterns), func(name string) bool { return wanted.owner(name) != "" })
			holds := len(live[s.Name]) > 0 || c.shards[s.Name].holds.Load() && (answers[s.Name] != nil || len(homeless) > 0)
			needed := holds || !journal || before.Shard(s.Name) == nil || old.owner(record.AccountStream) == s.Name
			if needed {
				left.Shards = append(left.Shards, s.Name)
			} else if answers[s.Name] == nil { // no other shard has their records, or the survey had moved them
				left.Abandoned = append(left.Abandoned, s.Instruments...)
			}
			return !needed
		})
		kept := make(map[string]string)
		for i := range m.Shards {
			s := &m.Shards[i]
			for _, name := range staying(s, wanted, answers[s.Name], live) {
				if wanted.owner(name) != s.Name && old.owner(name) == s.Name {
					kept[name] = s.Name
				}
			}
			def := newer.Shard(s.Name)
			if def == nil {
				def = &Shard{Patterns: slices.DeleteFunc(slices.Clone(s.Patterns), func(p string) bool { return wanted.owner(p) != "" })}
			}
			s.Instruments, s.Patterns = def.Instruments, def.Patterns
		}
		m.give(kept)
		left.Instruments = slices.Sorted(maps.Keys(kept))
		return c.relearnIf(!reflect.DeepEqual(m, old.Map))
	})
	return left
}

// relearnIf makes the client ask the shards about their moves again if its map has changed, and returns changed. The caller
// holds mu.
func (c *Client) relearnIf(changed bool) bool {
	if changed {
		for _, s := range c.shards {
			s.movesIndex = 0
		}
	}
	return changed
}

// losers returns the shards from which newer may take a stream.
func (r *routes) losers(newer *routes) (names []string) {
	loses := make(map[string]bool)
	for _, s := range newer.Shards {
		for _, name := range slices.Concat(s.Instruments, s.Patterns) { // a pattern matches those that are shorter
			if owner := r.owner(name); owner != s.Name {
				loses[owner] = true
			}
		}
	}
	for _, s := range r.Shards {
		now := newer.Shard(s.Name)
		if now == nil || loses[s.Name] || slices.ContainsFunc(s.Patterns, func(p string) bool { return !slices.Contains(now.Patterns, p) }) ||
			slices.ContainsFunc(s.Instruments, func(name string) bool { return newer.owner(name) != s.Name }) {
			names = append(names, s.Name)
		}
	}
	return names
}

// staying returns the streams that s keeps whatever a newer map says. One that has ended may leave the map, but may not
// enter another shard.
func staying(s *Shard, newer *routes, h *storagepb.ShardHoldings, live map[string][]string) []string {
	names, answered := live[s.Name]
	if h == nil || !answered {
		return s.Instruments
	}
	for _, name := range slices.Concat(h.Held, h.Frozen) {
		if newer.owner(name) != "" || name == record.AccountStream {
			names = append(names, name)
		}
	}
	return names
}

// liveStreams returns, for each of the shards that answers, the streams that have records and have not ended.
func (c *Client) liveStreams(ctx context.Context, shards []string) map[string][]string {
	live := make(map[string][]string)
	for _, name := range shards {
		asking, cancel := context.WithTimeout(ctx, surveyWait)
		held, err := c.durableInstruments(asking, name, false)
		if cancel(); err != nil {
			continue
		}
		live[name] = nil
		for _, st := range held.Instruments {
			if isLive(st) {
				live[name] = append(live[name], st.Instrument)
			}
		}
	}
	return live
}

// isLive reports whether a stream from DurableInstruments needs its shard.
func isLive(st *storagepb.InstrumentStats) bool {
	return st.LastSeq > 0 && (!st.Ended || st.LastSeq > st.TrimmedSeq)
}

func (c *Client) journalIsOpen(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	state, _ := c.Journal(ctx) // nil is not open
	return state.IsOpen()
}
