package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	yamlreader "k8s.io/apimachinery/pkg/util/yaml"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
)

func newPlan(s *settings) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "plan -f FILE",
		Short: "Say what applying a file would do to its shards, in steps, without doing it",
		Long: "Say what applying a file would do to its InstrumentShards, in steps, without doing it. The API server checks\n" +
			"the file and fills in defaults, as with kubectl apply --dry-run=server; a field that the file\n" +
			"leaves out and something else has set stays as it is. The steps come from the code that the operator runs.\n\n" +
			"Exits with 2 if the API server refuses the file.",
		Example: "  kubectl countinghouse plan -f futures.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			objects, err := readFile(cmd.InOrStdin(), file)
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			plans, err := sess.plans(cmd.Context(), objects)
			if err != nil {
				return err
			}
			return printPlans(s.printer(cmd), plans)
		},
	}
	cmd.Flags().StringVarP(&file, "filename", "f", "", "the file, - for standard input (required)")
	return cmd
}

// readFile returns the InstrumentShards of a file.
func readFile(in io.Reader, name string) ([]*unstructured.Unstructured, error) {
	switch name {
	case "":
		return nil, errors.New("-f: name the file that would be applied, or - for standard input")
	case "-":
	default:
		f, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("-f: %w", err)
		}
		defer f.Close()
		in = f
	}
	var out []*unstructured.Unstructured
	for docs := yamlreader.NewYAMLReader(bufio.NewReader(in)); ; {
		doc, err := docs.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("-f %s: %w", name, err)
		}
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal(doc, &u.Object); err != nil {
			return nil, fmt.Errorf("-f %s: %w", name, err)
		}
		if u.GetKind() == "InstrumentShard" && strings.HasPrefix(u.GetAPIVersion(), v1.GroupVersion.Group+"/") {
			// A plan for the names as they were typed would not be what kubectl applies.
			if err := yamlfile.CheckQuotes[v1.InstrumentShard](doc); err != nil {
				return nil, fmt.Errorf("-f %s: InstrumentShard number %d: %w", name, len(out)+1, err)
			}
			out = append(out, u)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("-f %s: no InstrumentShard of %s in it", name, v1.GroupVersion)
	}
	return out, nil
}

// shardPlan is the plan for one shard of the file.
type shardPlan struct {
	Shard string `json:"shard"`
	New   bool   `json:"new"`
	decide.Plan
}

// plans plans each shard as if the whole file were applied, because a move takes the edits of two shards.
func (s *session) plans(ctx context.Context, objects []*unstructured.Unstructured) ([]shardPlan, error) {
	file := make([]*decide.Situation, len(objects))
	for i, u := range objects {
		var err error
		if file[i], err = s.dryRun(ctx, u); err != nil {
			return nil, err
		}
	}
	plans := []shardPlan{}
	for _, in := range file {
		plan, err := s.plan(ctx, *in, file)
		if err != nil {
			return nil, err
		}
		plans = append(plans, *plan)
	}
	return plans, nil
}

// dryRun returns a shard as it is, and as the API server would store it.
func (s *session) dryRun(ctx context.Context, u *unstructured.Unstructured) (*decide.Situation, error) {
	if u.GetNamespace() == "" {
		u.SetNamespace(s.namespace)
	}
	in := decide.Situation{Live: new(v1.InstrumentShard), Wanted: new(v1.InstrumentShard)}
	key := kube.ObjectKeyFromObject(u)
	switch err := s.kube.Get(ctx, key, in.Live); {
	case apierrors.IsNotFound(err):
		in.Live = nil
	case err != nil:
		return nil, apiError(err)
	}
	if err := s.tryApply(ctx, u, in.Live); err != nil {
		return nil, apiError(err)
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, in.Wanted); err != nil {
		return nil, err
	}
	if in.Wanted.CreationTimestamp.IsZero() {
		in.Wanted.CreationTimestamp = metav1.NewTime(s.now()) // it would be the youngest
	}
	return &in, nil
}

func (s *session) plan(ctx context.Context, in decide.Situation, file []*decide.Situation) (*shardPlan, error) {
	key := kube.ObjectKeyFromObject(in.Wanted)
	var others v1.InstrumentShardList
	if err := s.kube.List(ctx, &others, kube.InNamespace(key.Namespace)); err != nil {
		return nil, apiError(err)
	}
	in.Others = others.Items
	for _, other := range file {
		switch live := shardNamed(in.Others, other.Wanted.Name); {
		case other.Wanted.Namespace != key.Namespace:
		case live == nil:
			in.Others = append(in.Others, *other.Wanted)
		default:
			live.Spec = other.Wanted.Spec
		}
	}
	in.Records = s.movingRecords(ctx, in)
	if in.Live != nil {
		v, err := s.look(ctx, in.Live)
		if err != nil {
			return nil, err
		}
		in.Leader, in.Pods, in.Claims = v.leader, v.pods, v.claims
	}
	plan, err := decide.MakePlan(in)
	if err != nil {
		return nil, err
	}
	return &shardPlan{Shard: key.Name, New: in.Live == nil, Plan: *plan}, nil
}

// movingRecords asks the sources of a shard's moves how many records they store.
func (s *session) movingRecords(ctx context.Context, in decide.Situation) map[string]uint64 {
	layout, sources := decide.NewLayout(in.Wanted, in.Others), map[string]bool{}
	if len(layout.Leaving(in.Wanted.Status.Instruments, false)) > 0 {
		sources[in.Wanted.Name] = true
	}
	for _, a := range layout.Share(nil).Arriving {
		sources[a.From] = true
	}
	records := make(map[string]uint64)
	for name := range sources {
		t, _ := s.count(ctx, layout.Shard(name)) // without an answer, the plan has no estimate
		for stream, n := range t.stored {
			records[stream] = uint64(n)
		}
	}
	return records
}

func printPlans(p *output.Printer, plans []shardPlan) error {
	if p.Format == output.JSON {
		return p.JSON(map[string]any{"plans": plans})
	}
	for i, plan := range plans {
		if i > 0 {
			p.Line("")
		}
		switch {
		case plan.New:
			p.Line("%s would be created:", plan.Shard)
		case len(plan.Steps) == 0:
			p.Line("%s: nothing would be done.", plan.Shard)
		default:
			p.Line("%s: in this order,", plan.Shard)
		}
		for n, step := range plan.Steps {
			printWrapped(p, fmt.Sprintf("%d. %s", n+1, step.Kind), step.What)
		}
		for _, w := range plan.Warnings {
			printWrapped(p, "warning", w)
		}
	}
	return nil
}
