package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/util/retry"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// relocation gives an instrument or a pattern to a shard.
type relocation struct {
	Name    string `json:"name"`
	Pattern bool   `json:"pattern,omitempty"`
	From    string `json:"from"`
	To      string `json:"to"`
}

// list returns the part of a spec in which the name belongs.
func (m relocation) list(spec *v1.InstrumentShardSpec) *[]string {
	if m.Pattern {
		return &spec.Patterns
	}
	return &spec.Instruments
}

// in reports whether a list has the name, or its symbol.
func (m relocation) in(list []string) bool { return slices.ContainsFunc(list, m.is()) }

// is returns a function that reports whether a name stands for the same stream or pattern.
func (m relocation) is() func(name string) bool {
	stream := placement.Stream(m.Name)
	return func(name string) bool { return name == m.Name || name == stream }
}

// longNames returns the long names in the specs.
func longNames(shards []v1.InstrumentShard) placement.Names {
	lists := make([][]string, len(shards))
	for i := range shards {
		lists[i] = shards[i].Spec.Instruments
	}
	return placement.NamesIn(lists...)
}

// reshaping is what move, drain and rebalance share: it writes relocations into the specs, and waits for the operator.
type reshaping struct {
	wait    time.Duration
	rate    resource.QuantityValue
	cluster string
	dryRun  bool
	drained string      // the shard that must end up empty, if any
	loads   []shardLoad // what rebalance has measured
}

func (r *reshaping) bind(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().DurationVar(&r.wait, "wait", 30*time.Minute, "how long to wait for the operator; 0: do not wait")
	cmd.Flags().Var(&r.rate, "bytes-per-second", "set spec.moveBytesPerSecond of the targets, such as 8Mi; 0: leave it")
	cmd.Flags().StringVar(&r.cluster, "of", "", "the spec.cluster of the shards, if the namespace has several")
	return cmd
}

// run carries out what choose returns for the shards of one cluster: that of the named shard, if there is a name.
func (r *reshaping) run(cmd *cobra.Command, s *settings, named string, choose func(context.Context, *session, []v1.InstrumentShard) ([]relocation, error)) error {
	sess, err := s.connect(s)
	if err != nil {
		return err
	}
	ctx, p := cmd.Context(), s.printer(cmd)
	if named != "" {
		shard, err := sess.shard(ctx, named)
		if err != nil {
			return err
		}
		r.cluster = shard.Spec.Cluster
	}
	shards, err := sess.shardsOf(ctx, r.cluster)
	if err != nil {
		return err
	}
	moves, err := choose(ctx, sess, shards)
	if err != nil {
		return err
	}
	long := longNames(shards)
	for i := range moves {
		moves[i].Name = long.Of(moves[i].Name)
	}
	if p.Format == output.Human {
		printLoads(p, r.loads)
		printRelocations(p, moves)
	}
	if !r.dryRun {
		if err = r.edit(ctx, sess, shards, moves); err == nil && r.wait > 0 {
			err = r.await(ctx, sess, p, moves)
		}
	}
	if err != nil {
		return err
	}
	return r.conclude(p, moves)
}

func (r *reshaping) conclude(p *output.Printer, moves []relocation) error {
	switch {
	case p.Format == output.JSON:
		return p.JSON(struct {
			Loads   []shardLoad  `json:"loads,omitempty"`
			Moves   []relocation `json:"moves"`
			Applied bool         `json:"applied"`
			Done    bool         `json:"done"`
		}{r.loads, append([]relocation{}, moves...), !r.dryRun, !r.dryRun && r.wait > 0})
	case len(moves) == 0 && r.drained == "":
		p.Line("Nothing needs to move.")
	case r.dryRun && r.loads != nil:
		p.Line("Nothing was changed. To measure again and move, add --apply.")
	case r.dryRun:
		p.Line("Nothing was changed.")
	case r.wait == 0:
		p.Line("The operator was asked. kubectl countinghouse status shows the progress.")
	case r.drained != "":
		p.Line("Shard %s is empty, and can be deleted. Make the same change in your manifests.", r.drained)
	default:
		p.Line("Done. Make the same change in your manifests.")
	}
	return nil
}

func printRelocations(p *output.Printer, moves []relocation) {
	var rows [][]string
	for _, m := range moves {
		rows = append(rows, []string{m.Name, m.From, m.To})
	}
	if len(rows) > 0 {
		p.Table([]string{"instrument", "from", "to"}, rows)
	}
}

// shardsOf returns the shards of a cluster. An empty name stands for the namespace's only cluster.
func (s *session) shardsOf(ctx context.Context, cluster string) ([]v1.InstrumentShard, error) {
	shards, err := s.shards(ctx, "")
	if err != nil {
		return nil, err
	}
	shards = slices.DeleteFunc(shards, func(x v1.InstrumentShard) bool { return cluster != "" && x.Spec.Cluster != cluster })
	if len(shards) == 0 {
		return nil, program.Exit(program.ExitUsage, fmt.Errorf("no such shards in namespace %s: check --namespace and --of", s.namespace))
	}
	if slices.ContainsFunc(shards, func(x v1.InstrumentShard) bool { return x.Spec.Cluster != shards[0].Spec.Cluster }) {
		return nil, program.Exit(program.ExitUsage, fmt.Errorf("namespace %s has several clusters: name one, as in --of %s", s.namespace, shards[0].Spec.Cluster))
	}
	return shards, nil
}

func shardNamed(shards []v1.InstrumentShard, name string) *v1.InstrumentShard {
	if i := slices.IndexFunc(shards, func(s v1.InstrumentShard) bool { return s.Name == name }); i >= 0 {
		return &shards[i]
	}
	return nil
}

func onlyAccounts(s *v1.InstrumentShard) bool {
	return len(s.Spec.Patterns) == 0 && slices.Equal(s.Spec.Instruments, []string{record.AccountStream})
}

// edit adds the names to their targets, and only then removes them elsewhere. If it is interrupted, each name still has
// a shard, and the command can be repeated.
func (r *reshaping) edit(ctx context.Context, sess *session, shards []v1.InstrumentShard, moves []relocation) error {
	add := func(s *v1.InstrumentShard) {
		for _, m := range moves {
			if list := m.list(&s.Spec); m.To == s.Name && !m.in(*list) {
				*list = append(*list, m.Name)
			}
			if m.To == s.Name && !r.rate.IsZero() {
				s.Spec.MoveBytesPerSecond = r.rate.Value()
			}
		}
	}
	remove := func(s *v1.InstrumentShard) {
		for _, m := range moves {
			if list := m.list(&s.Spec); m.To != s.Name {
				*list = slices.DeleteFunc(*list, m.is())
			}
		}
	}
	for _, change := range []func(*v1.InstrumentShard){add, remove} {
		for i := range shards {
			if err := sess.editSpec(ctx, &shards[i], change); err != nil {
				return fmt.Errorf("shard %s: %w", shards[i].Name, apiError(err))
			}
		}
	}
	return nil
}

// editSpec patches a shard if change has an effect. A patch replaces whole lists, so it starts over after a conflict.
func (s *session) editSpec(ctx context.Context, shard *v1.InstrumentShard, change func(*v1.InstrumentShard)) error {
	changed := shard.DeepCopy()
	if change(changed); equality.Semantic.DeepEqual(changed.Spec, shard.Spec) {
		return nil
	}
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		live := new(v1.InstrumentShard)
		if err := s.kube.Get(ctx, kube.ObjectKeyFromObject(shard), live); err != nil {
			return err
		}
		before := live.DeepCopy()
		change(live)
		return s.kube.Patch(ctx, live, kube.MergeFromWithOptions(before, kube.MergeFromWithOptimisticLock{}))
	})
}

// await waits until the shards that take part have what their specs say, and prints the progress.
func (r *reshaping) await(ctx context.Context, sess *session, p *output.Printer, moves []relocation) error {
	deadline := sess.now().Add(r.wait)
	for printed := ""; ctx.Err() == nil; sleep.For(ctx, sess.poll) {
		shards, err := sess.shardsOf(ctx, r.cluster)
		if err != nil {
			return err
		}
		busy, err := r.busy(shards, moves)
		if busy == nil {
			return err
		}
		text := busy.Name + ": " + sess.next(&view{shard: busy, silent: sess.operatorSilent(ctx, busy)})
		if m := busy.Status.Move; m != nil {
			text += " (" + moveProgress(m) + ")"
		}
		if text != printed {
			printed = text
			p.Note("%s", text)
		}
		if sess.now().After(deadline) {
			return fmt.Errorf("not done after %s, and the operator goes on: %s", r.wait, text)
		}
	}
	p.Note("the operator goes on: see kubectl countinghouse status, or move --call-off")
	return ctx.Err()
}

// busy returns a shard that is not done yet, sources first, or nil. It fails if somebody has changed the specs again.
func (r *reshaping) busy(shards []v1.InstrumentShard, moves []relocation) (*v1.InstrumentShard, error) {
	var waiting *v1.InstrumentShard
	sources := map[string]bool{r.drained: true}
	for _, m := range moves {
		sources[m.From] = true
		to := shardNamed(shards, m.To)
		if to == nil || !m.in(*m.list(&to.Spec)) {
			return nil, fmt.Errorf("the move of %s was called off: shard %s no longer asks for it", m.Name, m.To)
		}
		if !m.in(to.Status.Instruments) && !slices.Contains(to.Status.Patterns, m.Name) {
			waiting = to
		}
	}
	for i := range shards {
		s, st := &shards[i], &shards[i].Status
		if sources[s.Name] && (st.ObservedGeneration < s.Generation || st.Move != nil || len(decide.NewLayout(s, shards).Leaving(st.Instruments, false)) > 0) ||
			s.Name == r.drained && (st.HoldsRecords || len(st.Instruments) > 0) {
			return s, nil
		}
	}
	return waiting, nil
}

func moveProgress(m *v1.MoveStatus) string {
	text := fmt.Sprintf("%s, %d of %d instruments moved", m.Phase, len(m.Moved), len(m.Instruments))
	if m.Records > 0 {
		text += fmt.Sprintf(", %s of %s records copied", output.Count(m.Copied), output.Count(m.Records))
	}
	return text
}
