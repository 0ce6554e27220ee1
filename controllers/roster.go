package controllers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/shards/roster"
)

// The keys of a view's ConfigMap, which the chart writes.
const (
	keyClusters = "clusters.yaml"
	keyForget   = "forget" // names, separated by commas
)

// clustersFile is the content of keyClusters.
type clustersFile struct {
	Clusters []clusters.Cluster `json:"clusters"`
}

func (r *Reconciler) setupRosters(m ctrl.Manager) error {
	ofNamespace := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []ctrl.Request {
		return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace(), Name: roster.ConfigMap}}}
	})
	ofRelease := predicate.NewPredicateFuncs(func(o client.Object) bool { return len(shardOf(o)) == 0 })
	recordsChanged := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, now := &e.ObjectOld.(*v1.InstrumentShard).Status, &e.ObjectNew.(*v1.InstrumentShard).Status
		return before.HoldsRecords != now.HoldsRecords || before.Bootstrapped != now.Bootstrapped
	}}
	return ctrl.NewControllerManagedBy(m).Named("roster").
		Watches(&corev1.Service{}, ofNamespace, builder.WithPredicates(ofRelease)).
		Watches(&v1.InstrumentShard{}, ofNamespace, builder.WithPredicates(recordsChanged)).
		WithOptions(controller.Options{RateLimiter: retry.Delays()}).Complete(rosterReconciler{r})
}

// rosterReconciler stores the roster of each namespace.
type rosterReconciler struct{ *Reconciler }

// FaultyClusters returns the names of the clusters that have lost a writer, an exporter or a view, by namespace.
// It is safe for concurrent use.
func (r *Reconciler) FaultyClusters() map[string][]string {
	all := make(map[string][]string)
	for namespace, names := range r.faulty.Range {
		all[namespace.(string)] = names.([]string)
	}
	return all
}

func (r rosterReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	s, err := r.surveyClusters(ctx, req.Namespace)
	if err != nil {
		return ctrl.Result{}, err
	}
	if len(s.shards) > 0 {
		works, err := r.worksIn(ctx, req.Namespace)
		if err != nil || !works {
			r.faulty.Delete(req.Namespace)
			return ctrl.Result{RequeueAfter: requeueLater}, err
		}
	}
	if faulty := s.roster.Faulty(); len(faulty) > 0 {
		r.faulty.Store(req.Namespace, faulty)
	} else {
		r.faulty.Delete(req.Namespace)
	}
	err = r.store(ctx, s)
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return ctrl.Result{RequeueAfter: requeueAtOnce}, nil
	case err != nil:
		return ctrl.Result{}, fmt.Errorf("ConfigMap %s: %w", req.NamespacedName, err)
	case len(s.roster) == 0:
		return ctrl.Result{}, nil
	}
	r.warnOfNewFaults(s)
	return ctrl.Result{RequeueAfter: viewRecheck}, nil // no watch reports a ConfigMap
}

func (r rosterReconciler) store(ctx context.Context, s *clusterSurvey) error {
	exists, text := s.stored.ResourceVersion != "", s.roster.String()
	switch {
	case len(s.roster) == 0 && exists:
		return client.IgnoreNotFound(r.Delete(ctx, s.stored, client.Preconditions{ResourceVersion: &s.stored.ResourceVersion}))
	case len(s.roster) == 0, s.stored.Data[roster.Key] == text:
		return nil
	}
	s.stored.Data = map[string]string{roster.Key: text}
	if exists {
		return r.Update(ctx, s.stored)
	}
	s.stored.Labels = map[string]string{resource.LabelName: "countinghouse", resource.LabelManagedBy: "countinghouse-operator"}
	return r.Create(ctx, s.stored)
}

func (r rosterReconciler) warnOfNewFaults(s *clusterSurvey) {
	for _, name := range s.roster.Faulty() {
		if r.Events == nil || slices.Equal(s.before[name].Faults, s.roster[name].Faults) {
			continue
		}
		about := client.Object(s.stored)
		if i := slices.IndexFunc(s.shards, func(shard v1.InstrumentShard) bool { return shard.Spec.Cluster == name }); i >= 0 {
			about = s.shards[i].DeepCopy()
		}
		r.Events.Eventf(about, nil, corev1.EventTypeWarning, "ClusterLeftBehind", "Reconcile", "%s", note.Event(s.roster.Warning(name)))
	}
}

// clusterSurvey is what the operator sees and remembers of a namespace's clusters.
type clusterSurvey struct {
	shards         []v1.InstrumentShard // the cache's own
	now            roster.Namespace
	stored         *corev1.ConfigMap // without a version if there is none
	before, roster roster.Roster
}

func (r *Reconciler) surveyClusters(ctx context.Context, namespace string) (*clusterSurvey, error) {
	var shards v1.InstrumentShardList
	var services corev1.ServiceList
	for _, list := range []client.ObjectList{&shards, &services} {
		if err := r.List(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
	}
	s := &clusterSurvey{
		shards: shards.Items,
		now:    roster.Namespace{Clusters: partsOf(shards.Items, services.Items), Views: make(map[string]roster.View)},
		stored: &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: roster.ConfigMap}},
	}
	err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(s.stored), s.stored)
	if client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	s.before, err = roster.Parse(s.stored.Data[roster.Key])
	if err != nil {
		return nil, err
	}
	hasServices := make(map[string]bool)
	for _, view := range s.before.Views() {
		hasServices[view] = false
	}
	for i := range services.Items {
		if view := services.Items[i].Labels[labelView]; view != "" {
			hasServices[view] = true
		}
	}
	for view, runs := range hasServices {
		s.now.Views[view], err = r.readView(ctx, client.ObjectKey{Namespace: namespace, Name: view}, runs)
		if err != nil {
			return nil, err
		}
	}
	s.roster = s.before.Updated(s.now)
	return s, nil
}

func (r *Reconciler) readView(ctx context.Context, key client.ObjectKey, hasServices bool) (roster.View, error) {
	var values corev1.ConfigMap
	if err := r.Uncached.Get(ctx, key, &values); err != nil {
		return roster.View{}, client.IgnoreNotFound(err)
	}
	var file clustersFile
	if err := yaml.Unmarshal([]byte(values.Data[keyClusters]), &file); err != nil {
		return roster.View{}, fmt.Errorf("ConfigMap %s: %w", key.Name, err)
	}
	view := roster.View{Runs: hasServices && len(file.Clusters) > 0, Forget: strings.Split(values.Data[keyForget], ",")}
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
		certified := strings.TrimSuffix(s.Annotations[annotationCertificate], resource.RoleSecret("", string(identity.Exporter)))
		cluster := cmp.Or(s.Labels[resource.LabelCluster], certified, "countinghouse")
		p := all[cluster]
		p.HasWriter = p.HasWriter || isWriter
		p.HasExporter = p.HasExporter || isExporter
		all[cluster] = p
	}
	return all
}
