package decide

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Helm neither deletes nor changes a shard that a rollback or an upgrade takes out of a release. Its spec then names
// instruments that the release has given to other shards. The operator goes by the spec without those names, and does
// not edit it: Helm 3 would not put them back when the shard returns to the release.

// InForce returns the shards, and gives those of one cluster the specs that the operator goes by; see
// v1.AnnotationAppliedWith. The result shares its memory with shards.
func InForce(cluster string, shards []v1.InstrumentShard) []v1.InstrumentShard {
	var all []*v1.InstrumentShard
	for i := range shards {
		if shards[i].Spec.Cluster == cluster {
			all = append(all, &shards[i])
		}
	}
	return replaced(shards, yielding(all))
}

// replaced returns shards with those of changed in place of their namesakes.
func replaced(shards []v1.InstrumentShard, changed map[string]*v1.InstrumentShard) []v1.InstrumentShard {
	if len(changed) == 0 {
		return shards
	}
	shards = slices.Clone(shards)
	for i := range shards {
		if s := changed[shards[i].Name]; s != nil {
			shards[i] = *s
		}
	}
	return shards
}

// yielding returns a copy of each shard that was left behind, without the names and patterns that its successors have.
func yielding(shards []*v1.InstrumentShard) map[string]*v1.InstrumentShard {
	left, out := successors(shards), make(map[string]*v1.InstrumentShard)
	for _, s := range shards {
		if left[s.Name] == nil {
			continue
		}
		names, patterns := sets.New[string](), sets.New[string]()
		for _, other := range shards {
			if left[s.Name].Has(other.Name) && left[other.Name] == nil {
				names.Insert(Streams(other)...)
				patterns.Insert(other.Spec.Patterns...)
			}
		}
		copied := *s
		copied.Spec.Instruments = slices.DeleteFunc(slices.Clone(s.Spec.Instruments), func(name string) bool { return names.Has(placement.Stream(name)) })
		copied.Spec.Patterns = slices.DeleteFunc(slices.Clone(s.Spec.Patterns), patterns.Has)
		out[s.Name] = &copied
	}
	return out
}

// successors returns, for each shard that was left behind, the shards that were applied without it.
func successors(shards []*v1.InstrumentShard) map[string]sets.Set[string] {
	groups := make(map[string][]string) // the shards with the same annotation
	for _, s := range shards {
		with := s.Annotations[v1.AnnotationAppliedWith]
		groups[with] = append(groups[with], s.Name)
	}
	if len(groups) < 2 {
		return nil
	}
	lists := make(map[string]sets.Set[string], len(groups))
	for with := range groups {
		lists[with] = sets.New(strings.Split(with, ",")...)
	}
	out := make(map[string]sets.Set[string])
	for earlier, names := range groups {
		for later, others := range groups {
			witnesses := lists[earlier].Intersection(sets.New(others...))
			for _, name := range names {
				if len(witnesses) > 0 && !lists[later].Has(name) {
					out[name] = witnesses.Union(lists[later]).Union(out[name])
				}
			}
		}
	}
	return out
}
