package stranded

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// onePod is an API server with one pod.
type onePod struct {
	client.Client
	pod    corev1.Pod
	forced bool
}

func (c *onePod) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	c.pod.DeepCopyInto(o.(*corev1.Pod))
	return nil
}

func (c *onePod) Delete(_ context.Context, _ client.Object, opts ...client.DeleteOption) error {
	c.forced = *new(client.DeleteOptions).ApplyOptions(opts).GracePeriodSeconds == 0
	return nil
}

func TestOnlyAnOverduePodOfALakeInABucketIsRemoved(t *testing.T) {
	now := time.Unix(1e9, 0)
	claim := corev1.VolumeSource{PersistentVolumeClaim: new(corev1.PersistentVolumeClaimVolumeSource)}
	for name, c := range map[string]struct {
		change func(*corev1.Pod)
		forced bool
		again  time.Duration
	}{
		"overdue":      {change: func(*corev1.Pod) {}, forced: true},
		"in time":      {change: func(p *corev1.Pod) { p.DeletionTimestamp.Time = now }, again: confirmsWithin},
		"not evicted":  {change: func(p *corev1.Pod) { p.DeletionTimestamp = nil }},
		"with a claim": {change: func(p *corev1.Pod) { p.Spec.Volumes = []corev1.Volume{{VolumeSource: claim}} }},
		"a writer":     {change: func(p *corev1.Pod) { p.Labels[resource.LabelComponent] = resource.ComponentWriter }},
	} {
		server := new(onePod)
		server.pod.Labels = map[string]string{resource.LabelName: "countinghouse", resource.LabelComponent: "history"}
		server.pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-time.Minute)}
		c.change(&server.pod)
		r := reconciler{server, func() time.Time { return now }}
		next, err := r.Reconcile(t.Context(), ctrl.Request{})
		if err != nil || server.forced != c.forced || next.RequeueAfter != c.again {
			t.Errorf("%s: removed %t, again after %v: %v", name, server.forced, next.RequeueAfter, err)
		}
	}
}
