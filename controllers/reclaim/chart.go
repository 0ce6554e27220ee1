package reclaim

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// Reconciler makes the volumes of outboxes, lakes and FIX sessions outlast their claims, and so their namespace.
// A request names a claim.
type Reconciler struct {
	client.Client
	// Uncached reads persistent volumes.
	Uncached client.Reader
	// Events receives a warning on a claim whose volume cannot be retained.
	Events events.EventRecorder

	volumes Volumes
}

// SetupWithManager registers the reconciler for the claims of the chart's releases.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).Named("reclaim").
		For(&corev1.PersistentVolumeClaim{}, builder.WithPredicates(predicate.NewPredicateFuncs(ofRelease))).
		WithOptions(controller.Options{RateLimiter: retry.Delays()}).Complete(r)
}

// ofRelease reports whether a claim is the chart's. The claims of a shard follow its retention policy instead.
func ofRelease(claim client.Object) bool {
	return claim.GetLabels()[resource.LabelShard] == "" && resource.Claims().Matches(labels.Set(claim.GetLabels()))
}

// Reconcile retains the volume of a claim once it has one.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	claim := new(corev1.PersistentVolumeClaim)
	if err := r.Get(ctx, req.NamespacedName, claim); err != nil || !ofRelease(claim) || claim.Spec.VolumeName == "" {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	kept, err := r.volumes.Keep(ctx, r.Client, r.Uncached, claim.Spec.VolumeName)
	if retry.Refused(err) {
		r.Events.Eventf(claim, nil, corev1.EventTypeWarning, "VolumeNotRetained", "Retain", "%s", note.Event("the volume would be deleted with the namespace: "+err.Error()))
	}
	if kept || err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: retryAfter}, nil
}
