//go:build !race

package v1

import (
	"context"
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
	for _, name := range []string{"policy.yaml", "binding.yaml"} {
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
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		last = c.Delete(ctx, shard, client.DryRunAll)
		return want && last == nil || !want && namesTheRemedy(last), nil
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
