package growth

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

func TestAClaimOnlyGrows(t *testing.T) {
	for _, c := range []struct {
		asked, want string
		phase       corev1.PersistentVolumeClaimPhase
		isRefused   bool
	}{
		{"data=3Gi", "3Gi", corev1.ClaimBound, false},
		{"data=3Gi", "2Gi", corev1.ClaimBound, true},
		{"data=3Gi", "2Gi", corev1.ClaimPending, false},
		{"data=1Gi", "2Gi", corev1.ClaimBound, false},
		{"data=much", "2Gi", corev1.ClaimBound, false},
		{"other=3Gi", "2Gi", corev1.ClaimBound, false},
	} {
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "writer-0", Annotations: map[string]string{"countinghouse.io/claim": c.asked}}}
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Status: corev1.PersistentVolumeClaimStatus{Phase: c.phase}}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("2Gi")}
		var server interceptor.Funcs
		if c.isRefused {
			server.Patch = func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
				return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), "data", errors.New("its class cannot resize"))
			}
		}
		said := events.NewFakeRecorder(1)
		r := Reconciler{Client: fake.NewClientBuilder().WithObjects(service, claim).WithInterceptorFuncs(server).Build(), Events: said}
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(service)})
		err = errors.Join(err, r.Get(t.Context(), client.ObjectKeyFromObject(claim), claim))
		got, warned := claim.Spec.Resources.Requests.Storage().String(), len(said.Events) > 0
		if err != nil || got != c.want || warned != c.isRefused {
			t.Errorf("%+v: %s, a warning: %t, %v", c, got, warned, err)
		}
	}
}
