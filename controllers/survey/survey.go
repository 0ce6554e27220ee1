// Package survey reads a namespace's roster from Kubernetes, and updates it with what exists. The operator stores the result.
// The plugin takes its own survey, because the operator may be down, or of a release that keeps no roster.
package survey

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/roster"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	// LabelView is a view's name, on its Services and pods.
	LabelView = "countinghouse.io/view"
	// AnnotationCertificate names the secret with the certificate that a Service's pods present.
	AnnotationCertificate = "countinghouse.io/certificate"
)

// The keys of a view's ConfigMap, which the chart writes.
const (
	KeyClusters = "clusters.yaml"
	KeyForget   = "forget" // names, separated by commas
)

// ClustersFile is the content of KeyClusters.
type ClustersFile struct {
	Clusters []clusters.Cluster `json:"clusters"`
}

// Survey is what exists and what is remembered of a namespace's clusters.
type Survey struct {
	Shards         []v1.InstrumentShard // the cache's own
	Now            roster.Namespace
	Stored         *corev1.ConfigMap // without a version if there is none
	Before, Roster roster.Roster
}

// Take reads shards and Services from cached, and ConfigMaps from direct.
func Take(ctx context.Context, cached, direct client.Reader, namespace string) (*Survey, error) {
	var shards v1.InstrumentShardList
	var services corev1.ServiceList
	for _, list := range []client.ObjectList{&shards, &services} {
		if err := cached.List(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
	}
	s := &Survey{
		Shards: shards.Items,
		Now:    roster.Namespace{Clusters: partsOf(shards.Items, services.Items), Views: make(map[string]roster.View)},
		Stored: &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: roster.ConfigMap}},
	}
	err := direct.Get(ctx, client.ObjectKeyFromObject(s.Stored), s.Stored)
	if client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	s.Before, err = roster.Parse(s.Stored.Data[roster.Key])
	if err != nil {
		return nil, err
	}
	hasServices := make(map[string]bool)
	for _, view := range s.Before.Views() {
		hasServices[view] = false
	}
	for i := range services.Items {
		if view := services.Items[i].Labels[LabelView]; view != "" {
			hasServices[view] = true
		}
	}
	for view, runs := range hasServices {
		s.Now.Views[view], err = readView(ctx, direct, client.ObjectKey{Namespace: namespace, Name: view}, runs)
		if err != nil {
			return nil, err
		}
	}
	s.Roster = s.Before.Updated(s.Now)
	return s, nil
}

// Store replaces the stored roster with r. It fails if that has changed since the survey.
func (s *Survey) Store(ctx context.Context, c client.Writer, r roster.Roster) error {
	exists, text := s.Stored.ResourceVersion != "", r.String()
	switch {
	case len(r) == 0 && exists:
		return client.IgnoreNotFound(c.Delete(ctx, s.Stored, client.Preconditions{ResourceVersion: &s.Stored.ResourceVersion}))
	case len(r) == 0, s.Stored.Data[roster.Key] == text:
		return nil
	}
	s.Stored.Data = map[string]string{roster.Key: text}
	if exists {
		return c.Update(ctx, s.Stored)
	}
	s.Stored.Labels = map[string]string{resource.LabelName: "countinghouse", resource.LabelManagedBy: "countinghouse-operator"}
	return c.Create(ctx, s.Stored)
}

func readView(ctx context.Context, direct client.Reader, key client.ObjectKey, hasServices bool) (roster.View, error) {
	var values corev1.ConfigMap
	if err := direct.Get(ctx, key, &values); err != nil {
		return roster.View{}, client.IgnoreNotFound(err)
	}
	var file ClustersFile
	if err := yaml.Unmarshal([]byte(values.Data[KeyClusters]), &file); err != nil {
		return roster.View{}, fmt.Errorf("ConfigMap %s: %w", key.Name, err)
	}
	view := roster.View{Runs: hasServices && len(file.Clusters) > 0, Forget: strings.Split(values.Data[KeyForget], ",")}
	if view.Runs {
		view.Listed = file.Clusters
	}
	return view, nil
}

// partsOf knows writers and exporters by their Services, which last as long as the values have them.
func partsOf(shards []v1.InstrumentShard, services []corev1.Service) map[string]roster.Parts {
	all := make(map[string]roster.Parts)
	for i := range shards {
		s := &shards[i]
		p := all[s.Spec.Cluster]
		p.HasShards = true
		p.IsFormed = p.IsFormed || s.Status.Bootstrapped
		p.HoldsRecords = p.HoldsRecords || s.Status.HoldsRecords
		p.IsRestored = p.IsRestored || s.Spec.Restore != nil
		p.IsFromChart = p.IsFromChart || s.Annotations[v1.AnnotationAppliedWith] != ""
		all[s.Spec.Cluster] = p
	}
	for i := range services {
		s := &services[i]
		isWriter := resource.Publishers().Matches(labels.Set(s.Labels))
		isExporter := s.Labels[resource.LabelComponent] == "history" && strings.HasSuffix(s.Name, "-checkpoints")
		if !isWriter && !isExporter {
			continue
		}
		// Up to v0.6, only the name of its certificate shows an exporter's cluster.
		certified := strings.TrimSuffix(s.Annotations[AnnotationCertificate], resource.RoleSecret("", string(identity.Exporter)))
		cluster := cmp.Or(s.Labels[resource.LabelCluster], certified, "countinghouse")
		p := all[cluster]
		p.HasWriter = p.HasWriter || isWriter
		p.HasExporter = p.HasExporter || isExporter
		all[cluster] = p
	}
	return all
}
