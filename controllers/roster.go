package controllers

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/controllers/roster"
	"github.com/countinghouse/countinghouse/controllers/survey"
)

// watchGapMax is the longest time between two turns of an operator that has not been frozen.
const watchGapMax = 2 * viewRecheck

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
	began := r.now()
	watchedAt, wasWatched := r.watched.LoadAndDelete(req.Namespace) // a turn that fails may miss a writer
	s, err := survey.Take(ctx, r.Client, r.Uncached, req.Namespace)
	if err != nil {
		return ctrl.Result{}, err
	}
	if len(s.Shards) > 0 {
		works, err := r.worksIn(ctx, req.Namespace)
		if err != nil || !works {
			r.faulty.Delete(req.Namespace)
			return ctrl.Result{RequeueAfter: requeueLater}, err
		}
	}
	s.Now.IsWatched = wasWatched && began.Sub(watchedAt.(time.Time)) < watchGapMax
	r.surveyBackups(ctx, s)
	if faulty := s.Roster.Faulty(); len(faulty) > 0 {
		r.faulty.Store(req.Namespace, faulty)
	} else {
		r.faulty.Delete(req.Namespace)
	}
	err = s.Store(ctx, r.Client, s.Roster)
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		if wasWatched {
			r.watched.Store(req.Namespace, watchedAt)
		}
		return ctrl.Result{RequeueAfter: requeueAtOnce}, nil
	case err != nil:
		return ctrl.Result{}, fmt.Errorf("ConfigMap %s: %w", req.NamespacedName, err)
	case len(s.Roster) == 0:
		return ctrl.Result{}, nil
	}
	r.watched.Store(req.Namespace, began)
	r.warnOfNewFaults(s)
	if slices.ContainsFunc(s.Roster.Stopped(s.Now), func(name string) bool { return s.Roster[name].LacksProof() }) {
		return ctrl.Result{RequeueAfter: requeueSoon}, nil // somebody may be waiting to end it
	}
	return ctrl.Result{RequeueAfter: viewRecheck}, nil // no watch reports a ConfigMap
}

func (r rosterReconciler) warnOfNewFaults(s *survey.Survey) {
	for _, name := range s.Roster.Faulty() {
		isNew := !slices.Equal(s.Before[name].Faults, s.Roster[name].Faults)
		if r.Events == nil || !isNew || s.Roster[name].AwaitsShards() { // if its shards never come, the alert fires
			continue
		}
		about := client.Object(s.Stored)
		if i := slices.IndexFunc(s.Shards, func(shard v1.InstrumentShard) bool { return shard.Spec.Cluster == name }); i >= 0 {
			about = s.Shards[i].DeepCopy()
		}
		r.Events.Eventf(about, nil, corev1.EventTypeWarning, "ClusterLeftBehind", "Reconcile", "%s", note.Event(s.Roster.Warning(name)))
	}
}
