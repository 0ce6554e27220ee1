// Package readers routes read-only clients to standby exchanges.
//
// The chart's Service for readers selects pods by resource.LabelReads. Pods are created with
// it, so without an operator the Service leads to every exchange.
package readers

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

const (
	// pollEvery is how often exchanges are polled. No event signals a takeover.
	pollEvery = 2 * time.Second
	// askTimeout bounds one health check.
	askTimeout = time.Second
)

// labelRelease is on all pods of a release of the chart.
const labelRelease = "app.kubernetes.io/instance"

// Reconciler removes the active exchange from the readers' Service while its pair has a
// standby. A request names the release.
type Reconciler struct {
	client.Client
	ask http.Client
}

// SetupWithManager registers the reconciler for the pods of exchanges.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	r.ask.Timeout = askTimeout
	return ctrl.NewControllerManagedBy(m).Named("readers").
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(ofRelease)).WithOptions(controller.Options{RateLimiter: retry.Delays()}).Complete(r)
}

func ofRelease(_ context.Context, o client.Object) []ctrl.Request {
	if o.GetLabels()[resource.LabelReads] == "" {
		return nil
	}
	return []ctrl.Request{{NamespacedName: types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetLabels()[labelRelease]}}}
}

// Reconcile labels the exchanges of a release.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var pods corev1.PodList
	if err := r.List(ctx, &pods, client.InNamespace(req.Namespace), client.MatchingLabels{labelRelease: req.Name}, client.HasLabels{resource.LabelReads}); err != nil {
		return ctrl.Result{}, err
	}
	active, standsBy := make([]bool, len(pods.Items)), make(map[string]bool)
	for i := range pods.Items {
		var other bool
		active[i], other = r.role(ctx, &pods.Items[i])
		if other {
			standsBy[resource.PairOf(pods.Items[i].Name)] = true
		}
	}
	var all error
	for i := range pods.Items {
		pod := &pods.Items[i]
		reads := strconv.FormatBool(!active[i] || !standsBy[resource.PairOf(pod.Name)])
		if pod.Labels[resource.LabelReads] == reads {
			continue
		}
		before := pod.DeepCopy()
		pod.Labels[resource.LabelReads] = reads
		all = errors.Join(all, client.IgnoreNotFound(r.Patch(ctx, pod, client.MergeFrom(before))))
	}
	if len(pods.Items) == 0 || all != nil {
		return ctrl.Result{}, all
	}
	return ctrl.Result{RequeueAfter: pollEvery}, nil
}

// role reports whether an exchange is active or a standby. An unreachable one is neither.
func (r *Reconciler) role(ctx context.Context, pod *corev1.Pod) (active, standsBy bool) {
	if !podstate.Ready(pod) || !pod.DeletionTimestamp.IsZero() || r.health(ctx, pod, "") != http.StatusOK {
		return false, false
	}
	health := r.health(ctx, pod, "active")
	return health == http.StatusOK, health == http.StatusServiceUnavailable
}

// health asks an exchange for the health of one of its services. It returns 0 without an answer.
func (r *Reconciler) health(ctx context.Context, pod *corev1.Pod, service string) int {
	code, _ := podstate.Ask(ctx, &r.ask, pod, "/readyz?service="+service)
	return code
}
