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

// Extend adds the new shards, instruments and patterns of a newer map. It ignores moves and removals; see Adopt.
func (c *Client) Extend(newer *Map) {
	c.reroute(func(old *routes, m *Map) (added bool) {
		for _, s := range newer.Shards {
			s.Instruments = slices.DeleteFunc(slices.Clone(s.Instruments), func(name string) bool {
				_, named := old.owners.Named(name)
				return named
			})
			s.Patterns = slices.DeleteFunc(slices.Clone(s.Patterns), func(pattern string) bool {
				return slices.ContainsFunc(old.Shards, func(s Shard) bool { return slices.Contains(s.Patterns, pattern) })
			})
			if known := m.Shard(s.Name); known == nil {
				m.Shards, added = append(m.Shards, s), true
			} else if len(s.Instruments)+len(s.Patterns) > 0 {
				known.Instruments, known.Patterns, added = slices.Concat(known.Instruments, s.Instruments), slices.Concat(known.Patterns, s.Patterns), true
			}
		}
		return added
	})
}

// Conflicts are the changes of a newer map after which a start with that map may fail.
type Conflicts struct {
	// Instruments have records in a shard that the newer map does not give them, or their shard did not answer.
	Instruments []string
	// Shards are missing from the newer map, and still needed.
	Shards []string
	// Abandoned are instruments that have left the map with a shard that did not answer. Only that call reports them.
	Abandoned []string
}

// Adopt makes the client's map that of newer, except for members, and except where the shards contradict it. It asks
// those that lose something, for a few seconds at most. Call it again while there are conflicts: they may pass.
//
// A shard that newer lacks leaves unless it says that it holds records, or the journal is not open elsewhere. If it is
// only down, no sender passes its records, so the journal keeps them.
func (c *Client) Adopt(ctx context.Context, newer *Map) (left Conflicts) {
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
			h := answers[s.Name]
			needed := !journal || len(h.GetHeld())+len(h.GetFrozen())+len(live[s.Name]) > 0 || before.Shard(s.Name) == nil || old.owner(record.AccountStream) == s.Name
			if needed {
				left.Shards = append(left.Shards, s.Name)
			} else if h == nil {
				left.Abandoned = append(left.Abandoned, slices.DeleteFunc(slices.Concat(s.Instruments, s.Patterns), func(name string) bool { return wanted.owner(name) != "" })...)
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
			def := cmp.Or(newer.Shard(s.Name), new(Shard))
			s.Instruments, s.Patterns = def.Instruments, def.Patterns
		}
		m.give(kept)
		left.Instruments = slices.Sorted(maps.Keys(kept))
		return !reflect.DeepEqual(m, old.Map)
	})
	return left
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
		held, err := c.DurableInstruments(asking, name)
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
