//go:build !race

package v1

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

func installPolicy(t *testing.T, c client.Client) {
	t.Helper()
	for _, name := range []string{"policy.yaml", "binding.yaml", "records-policy.yaml", "records-binding.yaml"} {
		text, err := os.ReadFile("../../config/admission/" + name)
		if err != nil {
			t.Fatal(err)
		}
		o := new(unstructured.Unstructured)
		if err := yaml.Unmarshal(text, o); err != nil {
			t.Fatal(err)
		}
		if err := c.Create(t.Context(), o); client.IgnoreAlreadyExists(err) != nil {
			t.Fatal(err)
		}
	}
}

// awaitDeletable polls until a dry run of the deletion has the wanted outcome. The API server loads policies and
// namespaces in the background, and signals neither.
func awaitDeletable(t *testing.T, c client.Client, shard client.Object, want bool) {
	t.Helper()
	awaitDeletion(t, c, shard, want, namesTheRemedy)
}

func awaitDeletion(t *testing.T, c client.Client, shard client.Object, want bool, refused func(error) bool) {
	t.Helper()
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		last = c.Delete(ctx, shard, client.DryRunAll)
		return want && last == nil || !want && refused(last), nil
	})
	if err != nil {
		t.Fatalf("want deletable: %t; the last answer was %v", want, last)
	}
}

func namesTheRemedy(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "--cascade=orphan")
}

func TestAPIServerRefusesToDeleteRetainedClaims(t *testing.T) {
	c := newClient(t)
	installPolicy(t, c)
	create := func(spec, status string) client.Object {
		shard := parseInto(t, newNamespace(t, c), spec)
		if err := c.Create(t.Context(), shard); err != nil {
			t.Fatal(err)
		}
		if err := c.Status().Patch(t.Context(), shard, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))); err != nil {
			t.Fatal(err)
		}
		return shard
	}
	const owns = `{"ownsClaims":true}`
	shard := create("", owns) // Retain is the default
	awaitDeletable(t, c, shard, false)
	for how, err := range map[string]error{
		"by default":        c.Delete(t.Context(), shard),
		"in the background": c.Delete(t.Context(), shard, client.PropagationPolicy(metav1.DeletePropagationBackground)),
		"in the foreground": c.Delete(t.Context(), shard, client.PropagationPolicy(metav1.DeletePropagationForeground)),
		"as a collection":   c.DeleteAllOf(t.Context(), new(InstrumentShard), client.InNamespace(shard.GetNamespace())),
	} {
		if !namesTheRemedy(err) {
			t.Errorf("deleted %s: %v", how, err)
		}
	}
	if err := c.Delete(t.Context(), shard, client.DryRunAll, client.PropagationPolicy(metav1.DeletePropagationOrphan)); err != nil {
		t.Errorf("the remedy is refused: %v", err)
	}
	if err := c.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: shard.GetNamespace()}}); err != nil {
		t.Fatal(err)
	}
	awaitDeletable(t, c, shard, true)
	awaitDeletable(t, c, create("", "null"), true)
	awaitDeletable(t, c, create("", `{"bootstrapped":true}`), true)
	awaitDeletable(t, c, create("spec: {storage: {retention: {whenDeleted: Delete}}}", owns), true)
}

func TestAPIServerRefusesToDeleteRecordsThatAnExchangeNeeds(t *testing.T) {
	c, ctx := newClient(t), t.Context()
	installPolicy(t, c)
	shard := parseInto(t, newNamespace(t, c), "")
	exchange := func(namespace string) *corev1.Service {
		return &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "exchange", Labels: map[string]string{
				"app.kubernetes.io/name": "countinghouse", "app.kubernetes.io/component": "exchange",
			}},
			Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone},
		}
	}
	patch := func(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }
	deletableAfter := func(want bool, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		awaitDeletion(t, c, shard, want, func(err error) bool {
			return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "kubectl countinghouse drain")
		})
	}
	own := exchange(shard.GetNamespace())
	deletableAfter(true, c.Create(ctx, shard))
	deletableAfter(true, c.Create(ctx, exchange(newNamespace(t, c))))
	deletableAfter(true, c.Create(ctx, own))
	for _, holds := range []bool{true, false, true} {
		deletableAfter(!holds, c.Status().Patch(ctx, shard, patch(fmt.Sprintf(`{"status":{"holdsRecords":%t}}`, holds))))
	}
	deletableAfter(true, c.Patch(ctx, shard, patch(`{"metadata":{"annotations":{"`+AnnotationAllowDeletion+`":"true"}}}`)))
	deletableAfter(false, c.Patch(ctx, shard, patch(`{"metadata":{"annotations":null}}`)))
	deletableAfter(true, c.Patch(ctx, own, patch(`{"metadata":{"labels":{"countinghouse.io/cluster":"other"}}}`)))
	deletableAfter(false, c.Patch(ctx, own, patch(`{"metadata":{"labels":{"countinghouse.io/cluster":"countinghouse"}}}`)))
	deletableAfter(true, c.Delete(ctx, own)) // as helm uninstall does
	deletableAfter(false, c.Create(ctx, exchange(shard.GetNamespace())))
	deletableAfter(true, c.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: shard.GetNamespace()}}))
}
