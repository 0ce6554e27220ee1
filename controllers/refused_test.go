package controllers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// refusalText stands for the message of a webhook, a policy or a missing permission.
const refusalText = "the policy of this test"

// refuse makes the API server reject one verb on one kind of object while on is set. It returns a counter of the rejections.
func (w *world) refuse(verb, kind string, on *bool) (times *int) {
	return w.fail(verb, kind, on, apierrors.NewForbidden(corev1.Resource(kind), "", errors.New(refusalText)))
}

// fail is refuse with any error.
func (w *world) fail(verb, kind string, on *bool, with error) (times *int) {
	times = new(int)
	refused := func(v string, o client.Object) error {
		if !*on || v != verb || fmt.Sprintf("%T", o) != kind {
			return nil
		}
		*times++
		return with
	}
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if err := refused("create", o); err != nil {
				return err
			}
			return c.Create(ctx, o, opts...)
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			if err := refused("update", o); err != nil {
				return err
			}
			return c.Update(ctx, o, opts...)
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if err := refused("patch", o); err != nil {
				return err
			}
			return c.Patch(ctx, o, p, opts...)
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			if err := refused("delete", o); err != nil {
				return err
			}
			return c.Delete(ctx, o, opts...)
		},
	})
	return times
}

// Whichever write the API server rejects, the shard keeps its members and its status names the rejection. Once the write is
// allowed again, the shard recovers by itself.
func TestEveryRefusedWrite(t *testing.T) {
	long.Scenario(t)
	around := []client.Object{&corev1.Service{}, &policyv1.PodDisruptionBudget{}, &networkingv1.NetworkPolicy{}}
	writes := map[string][]string{
		"*v1.Pod": {"create", "patch", "delete"}, "*v1.PersistentVolumeClaim": {"create", "patch", "delete"}, "*v1.PersistentVolume": {"patch"},
		"*v1.Secret": {"create", "update"},
	}
	for _, o := range around {
		writes[fmt.Sprintf("%T", o)] = []string{"create", "update"}
	}
	for kind, verbs := range writes {
		for _, verb := range verbs {
			t.Run(verb+" "+kind, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				w.runs(5)
				on := true
				times := w.refuse(verb, kind, &on)
				w.disturb(verb, around)
				said := false
				for range 60 {
					_ = w.reconcile()
					for _, c := range w.shard().Status.Conditions {
						said = said || strings.Contains(c.Message, refusalText)
					}
					w.everyoneTalks()
					w.kubelet()
					w.certs.clock = w.certs.clock.Add(10 * time.Second)
				}
				if *times == 0 {
					t.Error("the operator makes no such write")
				}
				if w.pod("futures-1") == nil && verb+kind != "create*v1.Pod" {
					t.Error("a member has no pod any more")
				}
				if !said {
					t.Errorf("refused %d times, and the status does not say it: %+v", *times, w.shard().Status.Conditions)
				}
				if kind == "*v1.PodDisruptionBudget" || verb+kind == "patch*v1.Pod" {
					w.broken = nil // drains use the old budget, and the scheduler the old labels
				}
				on = false
				w.pass(managerMax)
				w.waits(3)
				w.expect()
				w.expectSpec()
			})
		}
	}
}

// disturb makes changes that cause the operator to do every kind of write.
func (w *world) disturb(verb string, around []client.Object) {
	w.t.Helper()
	evicted := w.pod("futures-0")
	w.cluster = func() {
		pod := w.pod("futures-0")
		w.dead["futures-0"] = pod != nil && pod.UID == evicted.UID
	}
	evicted.Status.Phase, evicted.Status.Conditions = corev1.PodFailed, nil
	err := errors.Join(w.client.Status().Update(w.t.Context(), evicted),
		w.client.Delete(w.t.Context(), w.claimOf("futures-2")), w.client.Delete(w.t.Context(), w.pod("futures-1")))
	for _, o := range around {
		o = o.DeepCopyObject().(client.Object)
		err = errors.Join(err, w.client.Get(w.t.Context(), w.name, o))
		if verb == "update" {
			o.SetAnnotations(nil)
			err = errors.Join(err, w.client.Update(w.t.Context(), o))
		} else {
			err = errors.Join(err, w.client.Delete(w.t.Context(), o))
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.loseSecret("demo-trader-tls")
	w.annotate(built.AnnotationRotate, "now")
	replicas := int32(3)
	if verb == "create" {
		replicas = 5 // the member that has lost its volume is replaced
	}
	w.spec(func(s *v1.InstrumentShardSpec) {
		s.Replicas, s.Image, s.Storage.Size, s.Storage.Retention.WhenDeleted = replicas, fixedImage, resource.MustParse("20Gi"), v1.RetentionDelete
	})
}

// Whatever error a write fails with, every member still gets a pod with the new spec.
func TestAFailedWriteHoldsUpNothingElse(t *testing.T) {
	long.Scenario(t)
	denied := apierrors.NewBadRequest(refusalText)                   // by a webhook that names no code
	unanswered := apierrors.NewInternalError(errors.New("no reply")) // the webhook is down
	for name, c := range map[string]struct {
		verb, kind string
		with       error
		change     func(*v1.InstrumentShardSpec)
		stalled    bool
	}{
		"the claim of a former member": {"delete", "*v1.PersistentVolumeClaim", denied, func(s *v1.InstrumentShardSpec) { s.Replicas = 3 }, true},
		"a larger claim":               {"patch", "*v1.PersistentVolumeClaim", unanswered, func(s *v1.InstrumentShardSpec) { s.Storage.Size = resource.MustParse("20Gi") }, false},
		"the operator's note":          {"update", "*v1.ConfigMap", unanswered, func(*v1.InstrumentShardSpec) {}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.lease = "system/operator"
			w.runs(5)
			times := w.fail(c.verb, c.kind, new(true), c.with)
			for _, change := range []func(*v1.InstrumentShardSpec){c.change, func(s *v1.InstrumentShardSpec) { s.Image = fixedImage }} {
				w.spec(change)
				for range 25 {
					w.certs.clock = w.certs.clock.Add(managerRenew)
					_ = w.reconcile()
					w.kubelet()
					w.everyoneTalks()
				}
			}
			s := w.shard()
			for _, m := range s.Status.Members {
				if pod := w.pod(m.ID); m.Role != v1.RoleLeaving && (pod == nil || pod.Spec.Containers[0].Image != fixedImage) {
					t.Errorf("member %s has no pod with the new image", m.ID)
				}
			}
			if *times == 0 || s.Status.ReadyReplicas != s.Spec.Replicas || meta.IsStatusConditionTrue(s.Status.Conditions, v1.ConditionStalled) != c.stalled {
				t.Errorf("%d failures, %d ready, want stalled %t: %+v", *times, s.Status.ReadyReplicas, c.stalled, s.Status.Conditions)
			}
		})
	}
}

// Somebody else's finalizer may hold a deleted shard for days.
func TestADeletedShardKeepsItsStatusTrue(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	s := w.shard()
	s.Finalizers = []string{"example.com/backup"}
	if err := errors.Join(w.client.Update(t.Context(), s), w.client.Delete(t.Context(), s), w.client.Delete(t.Context(), w.pod("futures-2"))); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if st := w.shard().Status; st.ReadyReplicas != 2 || meta.IsStatusConditionTrue(st.Conditions, v1.ConditionReady) {
		t.Errorf("%d ready: %+v", st.ReadyReplicas, st.Conditions)
	}
}
