package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/mapedit"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// holdingsWait is how long each shard may take to say what it has. For one that is down, the map answers.
const holdingsWait = 2 * time.Second

func rulesOf(m *client.Map) (rules placement.Rules[string]) {
	for _, s := range m.Shards {
		rules.Add(s.Name, s.Instruments, s.Patterns)
	}
	return rules
}

// requests returns a request for each source. After an interruption, the file may be behind the shards.
func (m *moveCommand) requests(ctx context.Context) (all []move.Request, err error) {
	r, file := m.wanted, m.client.Map()
	rules, holders := rulesOf(file), m.holders(ctx)
	if r.All {
		for _, name := range file.Shard(r.From).Instruments {
			if holder := cmp.Or(holders[name], r.From); holder != r.From && holder != r.To {
				return nil, program.Exit(program.ExitUsage, fmt.Errorf("%s is in shard %s: finish that move first, or correct %s", name, holder, m.shards))
			}
		}
		r.Streams = file.Shard(r.From).Instruments
		return []move.Request{r}, nil
	}
	for _, name := range m.given {
		if err := m.checkName(ctx, name); err != nil {
			return nil, err
		}
	}
	bySource := make(map[string][]string)
	for _, name := range r.Streams {
		source, _ := rules.Owner(name)
		if holder := holders[name]; source == "" || holder != "" && holder != r.To {
			source = holder
		}
		switch {
		case source == "":
			return nil, program.Exit(program.ExitUsage, fmt.Errorf("no shard has %s", name))
		case source == r.To:
		case r.From != "" && source != r.From:
			return nil, program.Exit(program.ExitUsage, fmt.Errorf("--from: %s is in shard %s", name, source))
		default:
			bySource[source] = append(bySource[source], name)
		}
	}
	for _, r.From = range slices.Sorted(maps.Keys(bySource)) {
		r.Streams = bySource[r.From]
		all = append(all, r)
	}
	return all, nil
}

// checkName returns an error if a name is invalid, or has the symbol of another instrument.
func (m *moveCommand) checkName(ctx context.Context, name string) error {
	if _, err := instrumentArg(name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, holdingsWait)
	defer cancel()
	_, err := nameOfArg(ctx, m.client, client.Replica{}, name)
	return err
}

// holders returns the shard that has each stream. During a switch, that is the source.
func (m *moveCommand) holders(ctx context.Context) map[string]string {
	holders := make(map[string]string)
	for _, s := range m.client.Map().Shards {
		asking, cancel := context.WithTimeout(ctx, holdingsWait)
		h, _ := m.client.Holdings(asking, s.Name)
		cancel()
		for _, name := range h.GetHeld() {
			holders[name] = cmp.Or(holders[name], s.Name)
		}
		for _, name := range h.GetFrozen() {
			holders[name] = s.Name
		}
	}
	return holders
}

// settle gives the target the moved names in the file. Names without records, and patterns, follow only when all else is done.
func (m *moveCommand) settle(ctx context.Context, r move.Request, moved []string, done bool) error {
	if r.All && !done { // running programs would report a map in which the names have moved, and the patterns have not
		return nil
	}
	h, err := m.client.Holdings(ctx, r.To)
	if err != nil {
		return err
	}
	empty := except(moved, slices.Concat(h.Held, h.Frozen))
	if !done {
		moved = except(moved, empty)
	} else if err := m.relist(ctx, r, empty); err != nil {
		return err
	}
	return m.editMap(ctx, r, moved, r.All)
}

// editMap gives the target the moved names in the file, and the patterns of a drained source.
func (m *moveCommand) editMap(ctx context.Context, r move.Request, moved []string, drained bool) error {
	return mapedit.Edit(m.shards, func(file *client.Map) error {
		from, to, rules := file.Shard(r.From), file.Shard(r.To), rulesOf(file)
		if from == nil || to == nil {
			return fmt.Errorf("it has lost shard %s or %s: put it back", r.From, r.To)
		}
		named := slices.DeleteFunc(slices.Clone(moved), func(name string) bool {
			owner, _ := rules.Owner(name)
			_, byName := rules.Named(name)
			return owner == "" || owner == r.To || !byName && drained && owner == r.From
		})
		for i := range file.Shards {
			file.Shards[i].Instruments = except(file.Shards[i].Instruments, named)
		}
		if to.Instruments = append(to.Instruments, m.names(ctx, named).All(named)...); drained {
			from.Patterns, to.Patterns = nil, append(to.Patterns, from.Patterns...)
		}
		return nil
	})
}

// relist takes names without records from the source's list, and puts them on the target's.
func (m *moveCommand) relist(ctx context.Context, r move.Request, names []string) error {
	if len(names) == 0 {
		return nil
	}
	source, err := m.client.Leader(ctx, r.From)
	if err != nil {
		return err
	}
	if err := m.client.Reassign(ctx, r.From, except(source.Instruments, names)); err != nil {
		return fmt.Errorf("run the command again: %w", err)
	}
	target, err := m.client.Leader(ctx, r.To)
	if err != nil {
		return err
	}
	return m.client.Reassign(ctx, r.To, slices.Concat(target.Instruments, names))
}

// except returns a copy of names without the others.
func except(names, others []string) []string {
	others = slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(others, name)
		return found
	})
}
