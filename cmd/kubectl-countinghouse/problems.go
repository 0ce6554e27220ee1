package main

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/survey"
)

// problems returns the faults that no shard and no pod shows.
// It passes over objects that the user may not read.
func (s *session) problems(ctx context.Context, shards []v1.InstrumentShard, isOneShard bool) (all []string, err error) {
	only := ""
	if isOneShard {
		only = shards[0].Spec.Cluster
	}
	all, err = s.clustersLeftBehind(ctx, only)
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, apiError(err)
	}
	if isOneShard {
		return all, nil
	}
	small, err := s.smallVolumes(ctx)
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, apiError(err)
	}
	return slices.Concat(all, small, s.missingShards(ctx, shards)), nil
}

// clustersLeftBehind names each cluster that has lost a part. If only names a cluster, it leaves out the others that have
// shards: their own status names them.
func (s *session) clustersLeftBehind(ctx context.Context, only string) (all []string, err error) {
	seen, err := survey.Take(ctx, s.kube, s.kube, s.namespace)
	if err != nil {
		return nil, err
	}
	for _, cluster := range seen.Roster.Faulty() {
		isAsked := only == "" || only == cluster
		if isAsked || !seen.Now.Clusters[cluster].HasShards {
			all = append(all, seen.Roster.Warning(cluster))
		}
	}
	return all, nil
}

// missingShards names each shard that was deleted with its records.
func (s *session) missingShards(ctx context.Context, shards []v1.InstrumentShard) (all []string) {
	seen := make(map[string]bool)
	for i := range shards {
		name, published := resource.ShardMap(shards[i].Spec.Cluster), new(corev1.ConfigMap)
		if !seen[name] && s.kube.Get(ctx, kube.ObjectKey{Namespace: s.namespace, Name: name}, published) == nil {
			for _, missing := range decide.MissingShards(published, shards) {
				all = append(all, decide.MissingWarning(missing))
			}
		}
		seen[name] = true
	}
	return all
}

// smallVolumes names each claim that has less than the chart's values ask for.
func (s *session) smallVolumes(ctx context.Context) (all []string, err error) {
	var services corev1.ServiceList
	err = s.kube.List(ctx, &services, kube.InNamespace(s.namespace), kube.MatchingLabels{resource.LabelName: "countinghouse"})
	if err != nil {
		return nil, err
	}
	for i := range services.Items {
		name, size := resource.WantedVolume(&services.Items[i])
		if name == "" {
			continue
		}
		var claim corev1.PersistentVolumeClaim
		err := s.kube.Get(ctx, kube.ObjectKey{Namespace: s.namespace, Name: name}, &claim)
		if kube.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if has := claim.Status.Capacity.Storage(); claim.Status.Phase == corev1.ClaimBound && has.Cmp(size) < 0 {
			all = append(all, fmt.Sprintf("volume claim %s has %s, and the values ask for %s: kubectl describe pvc says why it has not grown", name, has, &size))
		}
	}
	return all, nil
}
