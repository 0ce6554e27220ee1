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

// The policy of a paused shard counts too when it is deleted.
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

// The pod of a member that has lost its claim votes until the replacement does. A rollout
// must not take it away, because it would not come back.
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

// A fence that the operator has refused is refused also when the pod is made again.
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

// A quota that refuses the volume of a new member does not keep the pods of the others from
// coming back.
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

// While a shard waits for somebody, its status stays as it is, however late it gets.
func TestAStalledShardCausesNoWrites(t *testing.T) {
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

// Of two operators, as of two releases of the chart, one looks after a shard, even if neither
// can read the other's lease. The other takes it when the first one is gone.
func TestOneOperatorForAShard(t *testing.T) {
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
	for range 3 { // the first one works on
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

// A ConfigMap of somebody else stays as it is, even if it has the name of the operator's.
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

// New members that can not start are taken back with the number of members.
func TestAnAdditionIsTakenBack(t *testing.T) {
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

// A quota that refuses the pod of a new member stops no change of the others.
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

// A shard that never had a leader has no records: volume claims that somebody deletes, for
// example because their storage class does not work, are made again.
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

// A fenced member is taken back also when the shard has no leader without it.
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

// A fence does not take a member away that has come to be needed.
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

// The name of a member that was replaced takes no other member's place in a fence.
func TestAFenceOfAFormerMemberIsForgotten(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.annotate(v1.AnnotationFence, "futures-9,futures-1")
	w.converge()
	if pod := w.pod("futures-1"); pod.Annotations[built.AnnotationFenced] == "" {
		t.Errorf("%+v", w.shard().Status.Conditions)
	}
}

// Members that do not run read their certificates when they start: nobody waits for them.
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
