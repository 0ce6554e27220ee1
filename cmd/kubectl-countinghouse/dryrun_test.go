package main

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/lab/testkit/apiserver"
)

func TestAPIServerPlanSeesANameLeaveWhoeverSetIt(t *testing.T) {
	c, err := kube.New(apiserver.Config(t), kube.Options{Scheme: newWorld(t).kube.Scheme()})
	if err != nil {
		t.Fatal(err)
	}
	sess := &session{kube: c, namespace: "default"}
	file := func(name, spec string) *unstructured.Unstructured {
		objects, err := readFile(strings.NewReader("apiVersion: countinghouse.io/v1\nkind: InstrumentShard\nmetadata: {name: "+name+", namespace: default}\nspec: "+spec), "-")
		if err != nil {
			t.Fatal(err)
		}
		return objects[0]
	}
	// A field that the file leaves out stays, unless kubectl has set it.
	for by, replicas := range map[string]int32{"helm3": 5, "helm4": 5, "plain": 3, fieldOwner: 3} {
		u := file(by, "{instruments: [A, B], replicas: 5}")
		if by == "plain" {
			last, _ := u.MarshalJSON()
			u.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: string(last)})
		}
		if by == "helm3" || by == "plain" {
			err = c.Create(t.Context(), u, kube.FieldOwner(by))
		} else {
			err = c.Apply(t.Context(), kube.ApplyConfigurationFromUnstructured(u), kube.FieldOwner(by))
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			in, err := sess.dryRun(t.Context(), file(by, "{instruments: [B]}"))
			if err != nil {
				t.Fatal(err)
			}
			if spec := in.Wanted.Spec; !slices.Equal(spec.Instruments, []string{"B"}) || spec.Replicas != replicas || len(in.Live.Spec.Instruments) != 2 {
				t.Errorf("%s: %v would become %v on %d members", by, in.Live.Spec.Instruments, spec.Instruments, spec.Replicas)
			}
		}
		if _, err := sess.dryRun(t.Context(), file(by, "{instrument: [B]}")); err == nil || !strings.Contains(err.Error(), "spec.instrument") {
			t.Errorf("%s: a misspelt field: %v", by, err)
		}
	}
}
