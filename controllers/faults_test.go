package controllers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func (w *world) claimOf(id string) *corev1.PersistentVolumeClaim {
	w.t.Helper()
	claim := new(corev1.PersistentVolumeClaim)
	if err := w.client.Get(w.t.Context(), types.NamespacedName{Namespace: w.name.Namespace, Name: id}, claim); err != nil {
		w.t.Fatal(err)
	}
	return claim
}

// Somebody deletes the claims of a hibernated shard. Without a quorum nothing is replaced,
// and the volumes, which have all records, stay.
func TestVolumesStayWhileNobodyReplacesThem(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = true })
	w.converge()
	var volumes []string
	for _, id := range []string{"futures-0", "futures-1"} {
		claim := w.claimOf(id)
		volumes = append(volumes, claim.Spec.VolumeName)
		if err := w.client.Delete(t.Context(), claim); err != nil {
			t.Fatal(err)
		}
	}
	w.converge()
	for _, v := range volumes {
		if got := w.volumePolicy(v); got != corev1.PersistentVolumeReclaimRetain {
			t.Errorf("%s: %s", v, got)
		}
	}
}

// A change of the retention policy takes effect even if the shard is paused when it is deleted.
func TestPolicyOfAPausedShard(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Paused = true })
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionRetain })
	w.converge()
	w.deleteShard()
	for _, id := range []string{"futures-0", "futures-1", "futures-2"} {
		if claim := w.claimOf(id); w.volumePolicy(claim.Spec.VolumeName) != corev1.PersistentVolumeReclaimRetain {
			t.Errorf("%s goes with its claim", claim.Spec.VolumeName)
		}
	}
}

// A shard that refuses to form over the volumes of abandoned members does not own them.
func TestVolumesOfAbandonedMembersOutlastALaterShard(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.loseThreeOfFive()
	w.recoverFrom("futures-3")
	w.converge()
	w.deleteShard()
	var claims corev1.PersistentVolumeClaimList
	if err := w.list(&claims); err != nil {
		t.Fatal(err)
	}
	var abandoned []string
	for i := range claims.Items {
		c := &claims.Items[i]
		if c.Annotations[built.AnnotationRecovery] != "" {
			abandoned = append(abandoned, c.Name)
		} else if err := w.client.Delete(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	w.createShard(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	w.converge()
	w.deleteShard()
	if len(abandoned) == 0 {
		t.Fatal("there are none")
	}
	for _, id := range abandoned {
		w.claimOf(id)
	}
}

// A member that has lost its claim keeps voting until its replacement does. A rollout must not delete its
// pod, which would not come back.
func TestALostMemberVotesUntilItIsReplaced(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.cluster = func() { w.dead["futures-3"] = true } // the replacement does not start
	claim := w.claimOf("futures-1")
	if err := w.client.Delete(t.Context(), claim); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	w.converge()
	if pod := w.pod("futures-1"); pod == nil || !isOld(pod) {
		t.Errorf("%+v", pod)
	}
	w.cluster, w.dead = nil, map[string]bool{}
	w.converge()
	w.expect()
}

// A fence that the operator has refused stays refused when the pod is recreated.
func TestTheQuorumIsNeverFenced(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.annotate(v1.AnnotationFence, "futures-1,futures-0")
	w.converge()
	if err := w.client.Delete(t.Context(), w.pod("futures-0")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if pod := w.pod("futures-0"); pod.Annotations[built.AnnotationFenced] != "" || len(w.running()) != 2 {
		t.Errorf("%v run", w.running())
	}
}

// If a quota blocks a new member's volume, the other members' pods are still recreated.
func TestARefusedVolumeStopsNoPods(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*corev1.PersistentVolumeClaim); ok {
				return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), o.GetName(), errors.New("exceeded quota: storage"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
	w.converge()
	if err := w.client.Delete(t.Context(), w.pod("futures-2")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if !slices.Contains(w.running(), "futures-2") {
		t.Errorf("%v run", w.running())
	}
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionStalled); c.Status != "True" {
		t.Errorf("%+v", c)
	}
}

// While a shard waits for a person to act, its status does not change, however much time passes.
func TestAStalledShardCausesNoWrites(t *testing.T) {
	long.Scenario(t)
	for name, stall := range map[string]func(*world){
		"quorum": func(w *world) {
			w.lose("futures-0")
			w.lose("futures-1")
		},
		"image": func(w *world) {
			w.pullsNothingBad()
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = badImage })
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			stall(w)
			w.converge()
			w.pass(time.Hour)
			before := w.writes
			for range 5 {
				w.certs.clock = w.certs.clock.Add(2 * time.Second)
				if err := w.reconcile(); err != nil {
					t.Fatal(err)
				}
			}
			if n := w.writes - before; n != 0 {
				t.Errorf("%d writes: %+v", n, w.shard().Status.Conditions)
			}
		})
	}
}

// With two operators, as from two releases of the chart, only one manages a shard, even if neither can read the other's lease.
// The second takes over when the first is gone.
func TestOneOperatorForAShard(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.lease = "first/operator"
	w.runs(3)
	quiet := func(lease string) {
		t.Helper()
		w.lease = lease
		before := w.writes
		w.converge()
		if n := w.writes - before; n != 0 {
			t.Errorf("%s: %d writes to the shard of another operator", lease, n)
		}
	}
	for range 3 { // the first one keeps running
		w.spec(func(s *v1.InstrumentShardSpec) {
			s.Instruments = append(s.Instruments, fmt.Sprintf("I%d", len(s.Instruments)))
		})
		quiet("second/operator")
		w.lease = "first/operator"
		w.pass(managerMax * 2 / 3)
		w.expectSpec()
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
	quiet("second/operator")
	w.pass(managerMax)
	w.expect()
	w.expectSpec()
	if got := w.shard().Status.Operator; got != w.lease {
		t.Errorf("%s looks after the shard", got)
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
	quiet("first/operator")
	w.deleteShard()
	w.lease = "second/operator"
	w.converge()
	var notes corev1.ConfigMapList
	if err := w.list(&notes); err != nil || len(notes.Items) > 0 {
		t.Errorf("%d ConfigMaps are left, %v", len(notes.Items), err)
	}
}

// The operator leaves a foreign ConfigMap alone, even if it has the same name as its own.
func TestAConfigMapOfSomebodyElse(t *testing.T) {
	w := newWorld(t)
	w.lease = "first/operator"
	theirs := built.ManagerObject(w.name.Namespace, "", time.Time{})
	theirs.Data = map[string]string{"theirs": "data"}
	if err := w.client.Create(t.Context(), theirs); err != nil {
		t.Fatal(err)
	}
	w.runs(3)
	w.expect()
	w.deleteShard()
	if err := w.client.Get(t.Context(), client.ObjectKeyFromObject(theirs), theirs); err != nil || theirs.Data["theirs"] != "data" || len(theirs.Data) != 1 {
		t.Errorf("%v, %v", theirs.Data, err)
	}
}

// Lowering replicas again removes new members that could not start.
func TestAnAdditionIsTakenBack(t *testing.T) {
	long.Scenario(t)
	for name, stuck := range map[string]func(*world){
		"no pod starts":       func(w *world) { w.cluster = func() { w.dead["futures-3"] = true } },
		"it never catches up": func(w *world) { w.cluster = func() { w.patient["futures-3"] = 1000 } },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			stuck(w)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
			for range 20 {
				if err := w.reconcile(); err != nil {
					t.Fatal(err)
				}
				w.kubelet()
			}
			w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 })
			w.converge()
			w.expect()
			if w.claim("futures-3") || w.claim("futures-4") {
				t.Error("the volume of a member that never joined is left")
			}
		})
	}
}

// If a quota blocks a new member's pod, the rollout to the other members continues.
func TestARefusedPodStopsNoRollout(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*corev1.Pod); ok && o.GetName() == "futures-3" {
				return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("exceeded quota: pods"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas, s.Image = 5, fixedImage })
	w.converge()
	for _, id := range []string{"futures-0", "futures-1", "futures-2"} {
		if isOld(w.pod(id)) {
			t.Errorf("%s was not replaced", id)
		}
	}
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionStalled); c.Status != "True" {
		t.Errorf("%+v", c)
	}
}

// A shard that never had a leader has no records. So its claims are recreated if somebody deletes them, for example because their
// storage class does not work.
func TestAShardThatNeverFormedGetsNewClaims(t *testing.T) {
	w := newWorld(t)
	all := []string{"futures-0", "futures-1", "futures-2"}
	for _, id := range all {
		w.dead[id] = true
	}
	w.createShard(3)
	w.converge()
	for _, id := range all {
		if err := w.client.Delete(t.Context(), w.claimOf(id)); err != nil {
			t.Fatal(err)
		}
	}
	w.converge()
	clear(w.dead)
	w.converge()
	w.expect()
}

// A fence can be lifted even if the shard has no leader without the fenced member.
func TestAFencedMemberSavesTheQuorum(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.annotate(v1.AnnotationFence, "futures-1")
	w.converge()
	gone := w.pod("futures-2") // its node does not answer: the pod looks ready, and does nothing
	w.ill = func(pod *corev1.Pod) bool { return pod.UID == gone.UID }
	w.annotate(v1.AnnotationFence, "")
	w.converge()
	if !slices.Contains(w.running(), "futures-1") || w.leader == "" {
		t.Errorf("%v run, %q leads", w.running(), w.leader)
	}
}

// A fence is not applied while the quorum needs the member.
func TestAFenceWaitsForTheOthers(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.dead["futures-2"] = true
	if err := w.client.Delete(t.Context(), w.pod("futures-2")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.annotate(v1.AnnotationFence, "futures-1")
	w.converge()
	if err := w.client.Delete(t.Context(), w.pod("futures-1")); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if len(w.running()) != 2 {
		t.Fatalf("%v run", w.running())
	}
	clear(w.dead)
	w.converge()
	if pod := w.pod("futures-1"); pod.Annotations[built.AnnotationFenced] == "" {
		t.Error("the others are there, and the member is not fenced")
	}
}

// A former member's name in the fence annotation does not keep another member from being fenced.
func TestAFenceOfAFormerMemberIsForgotten(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.annotate(v1.AnnotationFence, "futures-9,futures-1")
	w.converge()
	if pod := w.pod("futures-1"); pod.Annotations[built.AnnotationFenced] == "" {
		t.Errorf("%+v", w.shard().Status.Conditions)
	}
}

// A rotation does not wait for stopped members. They read their certificates when they start.
func TestHibernationStopsNoRotation(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = true })
	w.converge()
	w.rotate("now")
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = false })
	w.converge()
	w.expect()
}

func TestAFenceOutlastsHibernation(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.annotate(v1.AnnotationFence, "futures-1")
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = true })
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = false })
	w.reconcileOnce()
	if w.pod("futures-1").Annotations[built.AnnotationFenced] == "" {
		t.Error("the member starts on the volume that is being inspected")
	}
}
