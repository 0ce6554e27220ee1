// Package stranded removes the pod of a lake in a bucket that Kubernetes has evicted from a dead node.
//
// No kubelet confirms the end of such a pod, so it would stay until somebody deletes the node. The exporter's Service
// also leads to pods that are not ready, and would send it half of all calls. If the pod still runs, that does no harm:
// any number of exporters may write to one lake.
package stranded

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// confirmsWithin is how long a kubelet gets after the pod's grace period.
const confirmsWithin = 5 * time.Second

type reconciler struct {
	client.Client
	now func() time.Time
}

// Setup registers the controller.
func Setup(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).Named("stranded").
		For(&corev1.Pod{}, builder.WithPredicates(predicate.NewPredicateFuncs(mayBeStranded))).
		Complete(&reconciler{m.GetClient(), time.Now})
}

func mayBeStranded(o client.Object) bool {
	pod := o.(*corev1.Pod)
	isLake := pod.Labels[resource.LabelName] == "countinghouse" && pod.Labels[resource.LabelComponent] == "history"
	hasClaim := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
	return isLake && !hasClaim && !pod.DeletionTimestamp.IsZero()
}

func (r *reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pod := new(corev1.Pod)
	err := r.Get(ctx, req.NamespacedName, pod)
	if err != nil || !mayBeStranded(pod) {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	graceEnds := pod.DeletionTimestamp.Time
	if left := graceEnds.Add(confirmsWithin).Sub(r.now()); left > 0 {
		return ctrl.Result{RequeueAfter: left}, nil
	}
	err = r.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID})
	return ctrl.Result{}, client.IgnoreNotFound(err)
}
