// Package hold marks the pod of an exchange or a writer while stopping it would lose records or interrupt trading.
//
// The exchange judges that itself, and one that runs but cannot be asked counts as unsafe. The chart gives a marked
// pod a disruption budget of zero, and its admission policy keeps a rollout from deleting the pod.
// Readiness cannot do this job: the pod must keep getting orders.
package hold

import (
	"context"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// Key names the label of a marked pod, and the annotation with the reason.
const Key = resource.UnsafeToStop

const (
	pollEvery  = 2 * time.Second
	askTimeout = 3 * time.Second // an exchange takes a second to find that storage is down
	workers    = 8
	component  = "exchange"
)

// Reconciler keeps the mark of each exchange's pod up to date.
type Reconciler struct {
	client.Client
	Events events.EventRecorder
	ask    http.Client
}

// SetupWithManager registers the reconciler for the pods of exchanges.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	r.ask.Timeout = askTimeout
	exchanges := predicate.NewPredicateFuncs(func(o client.Object) bool { return isPublisher(o.GetLabels()[resource.LabelComponent]) })
	exchanges.UpdateFunc = func(event.UpdateEvent) bool { return false } // pods are polled
	return ctrl.NewControllerManagedBy(m).Named("hold").For(&corev1.Pod{}, builder.WithPredicates(exchanges)).
		WithOptions(controller.Options{RateLimiter: retry.Delays(), MaxConcurrentReconciles: workers}).Complete(r)
}

// isPublisher takes the name of a component, or of a container.
func isPublisher(name string) bool { return name == component || name == resource.ComponentWriter }

// Reconcile asks one exchange, and marks or releases its pod.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pod := new(corev1.Pod)
	err := r.Get(ctx, req.NamespacedName, pod)
	if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	why, err := r.reason(ctx, pod)
	if err == nil {
		err = r.mark(ctx, pod, why)
	}
	if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	return ctrl.Result{RequeueAfter: pollEvery}, nil
}

// reason returns why an exchange must not stop, or "".
func (r *Reconciler) reason(ctx context.Context, pod *corev1.Pod) (string, error) {
	var pods corev1.PodList
	if err := r.List(ctx, &pods, client.InNamespace(pod.Namespace), client.MatchingLabels{resource.LabelComponent: pod.Labels[resource.LabelComponent]}); err != nil {
		return "", err
	}
	hasPartner := slices.ContainsFunc(pods.Items, func(other corev1.Pod) bool {
		return other.Name != pod.Name && resource.PairOf(other.Name) == resource.PairOf(pod.Name)
	})
	path := "/stoppable"
	// The standby may have been turned off. If its pod is only missing, StatefulSet and budget wait for it by themselves.
	if !hasPartner {
		path += "?alone"
	}
	switch code, text := podstate.Ask(ctx, &r.ask, pod, path); {
	case code == http.StatusConflict:
		return text, nil
	case code == http.StatusOK, !serves(pod):
		return "", nil
	case !pod.DeletionTimestamp.IsZero(): // it closes its port before it ends
		return pod.Annotations[Key], nil
	}
	return resource.CannotAsk, nil // any other answer is a proxy's
}

// serves reports whether the kubelet finds an exchange ready. A sidecar that fails makes the pod unready, but not the
// exchange. If the node is lost, the pod turns unready while the states of all its containers stay as they were.
func serves(pod *corev1.Pod) bool {
	unready := func(c corev1.ContainerStatus) bool { return !c.Ready }
	all := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return podstate.Ready(pod) || slices.ContainsFunc(all, unready) &&
		slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool { return isPublisher(c.Name) && c.Ready })
}

func (r *Reconciler) mark(ctx context.Context, pod *corev1.Pod, why string) error {
	before, held := pod.DeepCopy(), pod.Labels[Key] != ""
	switch {
	case why == pod.Annotations[Key] && held == (why != ""):
		return nil
	case why == "":
		delete(pod.Labels, Key)
		delete(pod.Annotations, Key)
	default:
		metav1.SetMetaDataLabel(&pod.ObjectMeta, Key, "true")
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, Key, why)
	}
	err := r.Patch(ctx, pod, client.MergeFrom(before))
	switch {
	case err != nil:
	case why == resource.CannotAsk:
		r.Events.Eventf(pod, nil, corev1.EventTypeWarning, "Unreachable", "Hold", "evictions and rollouts wait: %s", why)
	case !held && why != "":
		r.Events.Eventf(pod, nil, corev1.EventTypeNormal, "UnsafeToStop", "Hold", "evictions and rollouts wait: %s", why)
	}
	return err
}
