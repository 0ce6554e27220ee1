package main

import (
	"fmt"
	"strings"
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/ownership"
	"github.com/countinghouse/countinghouse/lab/testkit/apiserver"
)

func TestAPIServerCommandsDoNotBreakAServerSideApply(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := kube.New(apiserver.Config(t), kube.Options{Scheme: newWorld(t).kube.Scheme()})
	must(err)
	sess := &session{kube: kube.WithFieldOwner(c, v1.PluginFieldManager)}
	move := func(s *v1.InstrumentShard) error {
		return sess.editSpec(t.Context(), s, func(s *v1.InstrumentShard) {
			s.Spec.Instruments, s.Spec.Patterns, s.Spec.MoveBytesPerSecond = append(s.Spec.Instruments, "X"), []string{"P*"}, 4096
		})
	}
	patch := func(s *v1.InstrumentShard) error {
		return c.Patch(t.Context(), s, kube.RawPatch(types.MergePatchType, []byte(`{"spec":{"image":"new","instruments":["A","X"]}}`)), kube.FieldOwner("kubectl-patch"))
	}
	scale := func(s *v1.InstrumentShard) error {
		return c.SubResource("scale").Update(t.Context(), s, kube.WithSubResourceBody(&autoscalingv1.Scale{ObjectMeta: s.ObjectMeta, Spec: autoscalingv1.ScaleSpec{Replicas: 5}}), kube.FieldOwner("kubectl"))
	}
	for i, step := range []struct {
		before      string
		command     func(*v1.InstrumentShard) error
		after, want string
	}{
		{"{instruments: [A], moveBytesPerSecond: 2048}", move, "{instruments: [A], moveBytesPerSecond: 2048}", "[A] [] 2048 3 "},
		{"{instruments: [A]}", move, "{instruments: [A, X]}", "[A X] [] 4096 3 "},
		{"{}", move, "{}", "[] [] 4096 3 "},
		{"{replicas: 1, image: a}", scale, "{replicas: 3}", "[] [] 0 3 "},
		{"{instruments: [A]}", patch, "{instruments: [A]}", "[A X] [] 0 3 new"},
		{"{instruments: [A]}", patch, "{instruments: [A], image: newer}", "[A X] [] 0 3 newer"},
	} {
		s := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprint("applied-", i)}}
		apply := func(spec string) {
			objects, err := readFile(strings.NewReader("apiVersion: countinghouse.io/v1\nkind: InstrumentShard\nmetadata: {name: "+s.Name+", namespace: default}\nspec: "+spec), "-")
			must(err)
			must(c.Apply(t.Context(), kube.ApplyConfigurationFromUnstructured(objects[0]), kube.FieldOwner("helm")))
			s.Spec = v1.InstrumentShardSpec{}
			must(c.Get(t.Context(), kube.ObjectKeyFromObject(s), s))
		}
		apply(step.before)
		must(step.command(s))
		_, err := (&ownership.Reconciler{Writer: c, Uncached: c}).Reconcile(t.Context(), ctrl.Request{NamespacedName: kube.ObjectKeyFromObject(s)})
		must(err)
		apply(step.after)
		if got := fmt.Sprint(s.Spec.Instruments, s.Spec.Patterns, s.Spec.MoveBytesPerSecond, s.Spec.Replicas) + " " + s.Spec.Image; got != step.want {
			t.Errorf("%s, then %s: %q, want %q", step.before, step.after, got, step.want)
		}
	}
}
