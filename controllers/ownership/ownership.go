// Package ownership keeps the guides' commands from breaking a later server-side apply, as by Helm 4 or Flux.
//
// The API server makes a command the owner of each field that it changes. An apply that states another value then
// fails with a conflict, and an item that the command has added to a list stays there. So the operator takes the spec's
// fields away from the commands:
//
//   - A plain field gets no owner. An apply that states it sets it, and one that does not leaves it alone.
//   - The names and patterns that the plugin has added go to the applier, whose next list replaces them.
package ownership

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// Setup registers the reconciler for changes of a shard's spec. It is a controller of its own, so that it never waits
// for a shard's members.
func Setup(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).Named("ownership").
		For(&v1.InstrumentShard{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		WithOptions(controller.Options{RateLimiter: retry.Delays()}).
		Complete(&Reconciler{Writer: m.GetClient(), Uncached: m.GetAPIReader()})
}

// Reconciler rewrites the managed fields of a shard.
type Reconciler struct {
	client.Writer
	// Uncached reads shards. The cache drops their managed fields.
	Uncached client.Reader
}

// Reconcile takes the fields of one shard away from the commands.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	shard := new(v1.InstrumentShard)
	if err := r.Uncached.Get(ctx, req.NamespacedName, shard); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	before := shard.DeepCopy()
	if changed, err := handOver(shard.ManagedFields); err != nil || !changed {
		return ctrl.Result{}, err
	}
	return ctrl.Result{}, client.IgnoreNotFound(r.Patch(ctx, shard, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})))
}

var (
	spec  = fieldpath.MakePathOrDie("spec")
	lists = []fieldpath.Path{fieldpath.MakePathOrDie("spec", "instruments"), fieldpath.MakePathOrDie("spec", "patterns")}
)

// handOver edits the entries in place. The API server drops those that end up empty.
func handOver(entries []metav1.ManagedFieldsEntry) (changed bool, err error) {
	owned := make([]*fieldpath.Set, len(entries))
	for i, e := range entries {
		if owned[i] = fieldpath.NewSet(); e.FieldsV1 == nil {
			continue
		}
		if err := owned[i].FromJSON(bytes.NewReader(e.FieldsV1.GetRawBytes())); err != nil {
			return false, fmt.Errorf("fields of manager %s: %w", e.Manager, err)
		}
	}
	heir := applier(entries, owned)
	for i := range entries {
		if !isCommand(&entries[i]) {
			continue
		}
		taken := below(owned[i], spec)
		if items := below(taken, lists...); heir >= 0 && entries[i].Manager == v1.PluginFieldManager {
			owned[heir] = owned[heir].Union(items)
		} else {
			taken = taken.Difference(items) // an item causes no conflict, and somebody has added it on purpose
		}
		owned[i], changed = owned[i].Difference(taken), changed || !taken.Empty()
	}
	for i := range entries {
		text, err := owned[i].ToJSON()
		if err != nil {
			return false, fmt.Errorf("fields of manager %s: %w", entries[i].Manager, err)
		}
		entries[i].FieldsV1 = metav1.NewFieldsV1(string(text))
	}
	return changed, nil
}

func isCommand(e *metav1.ManagedFieldsEntry) bool {
	return e.Operation == metav1.ManagedFieldsOperationUpdate &&
		(e.Subresource == "scale" || slices.Contains([]string{v1.PluginFieldManager, "kubectl-patch", "kubectl-edit"}, e.Manager))
}

// applier returns the index of the manager that applies the shard's manifest on the server, or -1. That is one which
// states the lists, or else one beside which only commands have written the spec. Any other may apply just a field or two.
func applier(entries []metav1.ManagedFieldsEntry, owned []*fieldpath.Set) int {
	var appliers, writers []int
	for i := range entries {
		if entries[i].Operation == metav1.ManagedFieldsOperationApply {
			if !below(owned[i], lists...).Empty() {
				return i
			}
			appliers = append(appliers, i)
		}
		if !isCommand(&entries[i]) && !below(owned[i], spec).Empty() {
			writers = append(writers, i)
		}
	}
	for _, i := range appliers {
		if len(writers) == 0 || slices.Equal(writers, []int{i}) {
			return i
		}
	}
	return -1
}

// below returns the fields at and below any of the paths.
func below(fields *fieldpath.Set, paths ...fieldpath.Path) *fieldpath.Set {
	return fields.Difference(fields.RecursiveDifference(fieldpath.NewSet(paths...)))
}
