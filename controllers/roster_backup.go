package controllers

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/roster"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// surveyBackups updates a survey with the backups of its stopped clusters. After an error, that backup stays unknown.
func (r rosterReconciler) surveyBackups(ctx context.Context, s *survey.Survey) {
	for _, name := range s.Roster.Stopped(s.Now) {
		backup, err := r.backupOf(ctx, s, name)
		if err != nil {
			log.FromContext(ctx).Error(err, "The backup of a stopped cluster is unknown", "cluster", name)
		}
		if backup == nil {
			continue
		}
		parts := s.Now.Clusters[name]
		parts.Backup, parts.End = roster.BackupIncomplete, backup.GetExported()+backup.GetLagRecords()
		if backup.GetExported() > 0 && backup.GetLagRecords() == 0 && backup.GetProblem() == "" {
			parts.Backup = roster.BackupComplete
		}
		s.Now.Clusters[name] = parts
	}
	s.Roster = s.Before.Updated(s.Now)
}

// backupOf looks for writers before it asks the shards. Their pods outlast their Service, and may still add records.
func (r rosterReconciler) backupOf(ctx context.Context, s *survey.Survey, cluster string) (*storagepb.Backup, error) {
	lingers, err := r.writerLingers(ctx, s.Stored.Namespace)
	if err != nil || lingers {
		return nil, err
	}
	for i := range s.Shards {
		if s.Shards[i].Spec.Cluster != cluster {
			continue
		}
		backup, err := r.askBackup(ctx, &s.Shards[i])
		if err != nil || backup != nil {
			return backup, err
		}
	}
	return nil, nil
}

// writerLingers reports whether a writer or exchange still runs without a Service. Only that would name its cluster.
func (r rosterReconciler) writerLingers(ctx context.Context, namespace string) (bool, error) {
	var pods corev1.PodList
	var services corev1.ServiceList
	for _, list := range []client.ObjectList{&pods, &services} {
		if err := r.List(ctx, list, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: resource.Publishers()}); err != nil {
			return false, err
		}
	}
	return slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
		hasEnded := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		hasService := slices.ContainsFunc(services.Items, func(s corev1.Service) bool {
			return len(s.Spec.Selector) > 0 && labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(pod.Labels))
		})
		return !hasEnded && !hasService
	}), nil
}

// askBackup returns nil unless the shard has the journal, and its leader answers.
func (r rosterReconciler) askBackup(ctx context.Context, shard *v1.InstrumentShard) (*storagepb.Backup, error) {
	p := &pass{r: r.Reconciler, shard: shard.DeepCopy(), before: &shard.Status}
	if err := p.observePods(ctx); err != nil {
		return nil, err
	}
	err := p.ask(ctx)
	if p.admin != nil {
		_ = p.admin.Close() // no call is running
	}
	if p.raft == nil {
		return nil, err
	}
	return p.raft.Backup, nil
}
