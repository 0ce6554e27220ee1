// Package growth enlarges the volume claims of the chart's writers, exchanges and FIX gateways when the values ask for more.
package growth

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// tryEvery is how often a claim is tried again while it is missing or unbound, or its growth is refused.
const tryEvery = 30 * time.Second

// Reconciler grows one claim. A request names the Service that asks for it.
type Reconciler struct {
	client.Client
	Events events.EventRecorder
}

// SetupWithManager registers the reconciler for all Services of the cache.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).Named("growth").For(&corev1.Service{}).
		WithOptions(controller.Options{RateLimiter: retry.Delays()}).Complete(r)
}

// Reconcile never shrinks a claim.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	service, claim := new(corev1.Service), new(corev1.PersistentVolumeClaim)
	if err := r.Get(ctx, req.NamespacedName, service); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	name, size := resource.WantedVolume(service)
	if name == "" {
		return ctrl.Result{}, nil
	}
	err := r.Get(ctx, client.ObjectKey{Namespace: req.Namespace, Name: name}, claim)
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	later := ctrl.Result{RequeueAfter: tryEvery} // also after success: a deleted claim returns with the template's size
	if claim.Status.Phase != corev1.ClaimBound || claim.Spec.Resources.Requests.Storage().Cmp(size) >= 0 {
		return later, nil
	}
	before := claim.DeepCopy()
	claim.Spec.Resources.Requests[corev1.ResourceStorage] = size
	err = r.Patch(ctx, claim, client.MergeFrom(before))
	if retry.Refused(err) && r.Events != nil {
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, "VolumeStays", "Grow", "%s", note.Event(fmt.Sprintf("it cannot grow to %s: %v", &size, err)))
	} else if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	return later, nil
}
