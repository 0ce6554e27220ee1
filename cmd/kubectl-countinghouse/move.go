package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

const editsSpecs = "The command edits the shards' specs, and the operator does the rest. Make the same edit in your manifests or\n" +
	"Helm values, or applying them will move everything back."

func newMove(s *settings) *cobra.Command {
	var r reshaping
	var to string
	var callOff bool
	cmd := r.bind(&cobra.Command{
		Use:   "move INSTRUMENT|PATTERN... --to SHARD",
		Short: "Move instruments to another shard with their records, while they trade",
		Long:  "Move instruments to another shard with their records, while they trade. __ACCOUNT__ takes the journal along.\n\n" + editsSpecs,
		Example: "  kubectl countinghouse move IF2501 --to index\n  kubectl countinghouse move 'IO26*' --to options\n" +
			"  kubectl countinghouse move IF2501 --call-off",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			if callOff == (to != "") {
				return program.Exit(program.ExitUsage, errors.New("give either --to SHARD or --call-off"))
			}
			return r.run(cmd, s, to, func(_ context.Context, _ *session, shards []v1.InstrumentShard) ([]relocation, error) {
				return relocations(shards, names, to)
			})
		},
	})
	cmd.Flags().StringVar(&to, "to", "", "the shard that gets them")
	cmd.Flags().BoolVar(&callOff, "call-off", false, "give instruments that have not moved yet back to the shard that has them")
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "only say what would move")
	return cmd
}

// relocations gives names and patterns to a shard. If to is empty, each goes to the shard that has it.
func relocations(shards []v1.InstrumentShard, names []string, to string) (out []relocation, err error) {
	long := longNames(shards)
	for _, name := range names {
		m, stream := relocation{Name: name, To: to}, placement.Stream(name)
		if other := long.Of(stream); other != stream && other != name && name != stream {
			return nil, program.Exit(program.ExitUsage, fmt.Errorf("no shard has %s: its symbol %s belongs to %s", name, stream, other))
		}
		i := slices.IndexFunc(shards, func(s v1.InstrumentShard) bool { return slices.Contains(s.Status.Instruments, stream) })
		if m.Pattern = i < 0; m.Pattern {
			i = slices.IndexFunc(shards, func(s v1.InstrumentShard) bool { return slices.Contains(s.Status.Patterns, name) })
		}
		if i < 0 {
			return nil, program.Exit(program.ExitUsage, fmt.Errorf("no shard has an instrument or a pattern %q: kubectl countinghouse status lists them", name))
		}
		if m.From = shards[i].Name; to == "" {
			if m.To = m.From; m.Pattern || decide.NewLayout(&shards[i], shards).Home(name) == m.From {
				return nil, fmt.Errorf("%s belongs to shard %s, and has no move to call off: move it back with --to", name, m.From)
			}
		}
		out = append(out, m)
	}
	return out, nil
}

func newDrain(s *settings) *cobra.Command {
	var r reshaping
	var to []string
	cmd := r.bind(&cobra.Command{
		Use:   "drain SHARD",
		Short: "Move everything off a shard, so that it can be deleted",
		Long: "Move all instruments, patterns and stubs off a shard, so that it can be deleted. Each goes to the shard with the\n" +
			"fewest instruments. A shard that has only the accounts is spared, if there is another.\n\n" + editsSpecs,
		Example: "  kubectl countinghouse drain index --to futures\n  kubectl delete ishard index",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.drained = args[0]
			return r.run(cmd, s, r.drained, func(_ context.Context, _ *session, shards []v1.InstrumentShard) ([]relocation, error) {
				heirs, err := heirsOf(r.drained, shards, to)
				if err != nil {
					return nil, program.Exit(program.ExitUsage, err)
				}
				return bequeath(shardNamed(shards, r.drained), shards, heirs), nil
			})
		},
	})
	cmd.Flags().StringSliceVar(&to, "to", nil, "the shards that get its instruments (default: all that are available)")
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "only say what would move")
	return cmd
}

// heirsOf returns the shards that get the instruments of a drained one. A shard with an empty spec is a second
// choice, because it may have been drained itself.
func heirsOf(drained string, shards []v1.InstrumentShard, asked []string) ([]string, error) {
	for _, name := range asked {
		if name == drained || shardNamed(shards, name) == nil {
			return nil, fmt.Errorf("--to %s: name another shard of the same cluster", name)
		}
	}
	var usual, empty, accounts []string
	for i := range shards {
		switch s := &shards[i]; {
		case s.Name == drained || !decide.CanMove(s):
		case onlyAccounts(s):
			accounts = append(accounts, s.Name)
		case len(s.Spec.Instruments)+len(s.Spec.Patterns) == 0:
			empty = append(empty, s.Name)
		default:
			usual = append(usual, s.Name)
		}
	}
	for _, heirs := range [][]string{asked, usual, empty, accounts} {
		if len(heirs) > 0 {
			return heirs, nil
		}
	}
	return nil, fmt.Errorf("no other shard of the cluster is available to take the instruments of %s: create one", drained)
}

// bequeath divides a shard's patterns and instruments among heirs. Streams that it has by a pattern follow the
// pattern, and what other shards have or ask for is left to them.
func bequeath(from *v1.InstrumentShard, shards []v1.InstrumentShard, heirs []string) (out []relocation) {
	count := make(map[string]int)
	owners := make(map[string]string)
	for i := range shards {
		s := &shards[i]
		count[s.Name] = len(s.Status.Instruments)
		for _, name := range slices.Concat(decide.Streams(s), s.Spec.Patterns, s.Status.Instruments) {
			if s.Name != from.Name {
				owners[name] = s.Name
			}
		}
	}
	give := func(names []string, pattern bool) {
		for _, name := range names {
			to, taken := owners[name]
			if !taken {
				to = slices.MinFunc(heirs, func(a, b string) int { return count[a] - count[b] })
			}
			count[to]++
			out = append(out, relocation{Name: name, Pattern: pattern, From: from.Name, To: to})
		}
	}
	give(from.Spec.Patterns, true)
	give(decide.Streams(from), false)
	give(decide.NewLayout(from, shards).Unnamed(from.Status.Instruments)[""], false)
	slices.SortFunc(out, func(a, b relocation) int { return strings.Compare(a.Name, b.Name) })
	return out
}
