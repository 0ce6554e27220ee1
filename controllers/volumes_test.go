package controllers

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// reclaim returns what happens to the volume of each of the world's claims if the claim is
// deleted.
func (w *world) reclaim() map[string]corev1.PersistentVolumeReclaimPolicy {
	w.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	if err := w.list(&claims); err != nil {
		w.t.Fatal(err)
	}
	out := make(map[string]corev1.PersistentVolumeReclaimPolicy)
	for _, c := range claims.Items {
		out[c.Name] = w.volumePolicy(c.Spec.VolumeName)
	}
	return out
}

func (w *world) volumePolicy(name string) corev1.PersistentVolumeReclaimPolicy {
	w.t.Helper()
	volume := new(corev1.PersistentVolume)
	if err := w.client.Get(w.t.Context(), types.NamespacedName{Name: name}, volume); err != nil {
		w.t.Fatal(err)
	}
	return volume.Spec.PersistentVolumeReclaimPolicy
}

// Deleting a namespace deletes its claims. Only the volumes that are to be retained survive this.
func TestVolumesOutlastTheirNamespace(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	expect := func(want corev1.PersistentVolumeReclaimPolicy) {
		t.Helper()
		got := w.reclaim()
		for id, policy := range got {
			if policy != want {
				t.Errorf("%s: %s", id, policy)
			}
		}
		if len(got) != 3 {
			t.Errorf("%v", got)
		}
	}
	expect(corev1.PersistentVolumeReclaimRetain)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	w.converge()
	expect(corev1.PersistentVolumeReclaimDelete)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionRetain })
	w.converge()
	expect(corev1.PersistentVolumeReclaimRetain)
	w.expect()
}

// A replaced member's volume is still deleted, unless its claim went away because the namespace is being deleted.
func TestVolumeOfALostMember(t *testing.T) {
	for name, c := range map[string]struct {
		ends bool
		want corev1.PersistentVolumeReclaimPolicy
	}{
		"replaced":       {false, corev1.PersistentVolumeReclaimDelete},
		"namespace ends": {true, corev1.PersistentVolumeReclaimRetain},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			namespace := new(corev1.Namespace)
			namespace.Name, namespace.Finalizers = w.name.Namespace, []string{"kubernetes"}
			if err := w.client.Create(t.Context(), namespace); err != nil {
				t.Fatal(err)
			}
			w.runs(3)
			claim := new(corev1.PersistentVolumeClaim)
			if err := w.client.Get(t.Context(), types.NamespacedName{Namespace: w.name.Namespace, Name: "futures-1"}, claim); err != nil {
				t.Fatal(err)
			}
			if c.ends {
				if err := w.client.Delete(t.Context(), namespace); err != nil {
					t.Fatal(err)
				}
			}
			w.lose("futures-1")
			w.converge()
			if got := w.volumePolicy(claim.Spec.VolumeName); got != c.want {
				t.Errorf("%s", got)
			}
		})
	}
}

// An operator that is limited to some namespaces may not change volumes. Its shards still work.
func TestVolumesThatMayNotBeChanged(t *testing.T) {
	w := newWorld(t)
	w.operator = withoutVolumes(w.client)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 1 })
	w.converge()
	w.expect()
}

// A shard that is created again, before the garbage collector has deleted what belongs to
// the last one, waits for it. It must not adopt volumes that are about to be deleted.
func TestShardIsCreatedBeforeTheLastOneIsCollected(t *testing.T) {
	createdBeforeCollection(t, newWorld)
}

func createdBeforeCollection(t *testing.T, newWorld func(*testing.T) *world) {
	w := newWorld(t)
	w.tls = v1.TLSOff
	w.createShard(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	w.converge()
	if err := w.client.Delete(t.Context(), w.shard()); err != nil {
		t.Fatal(err)
	}
	w.formed, w.members = false, map[string]*storagepb.Member{}
	w.createShard(3)
	for range 3 {
		if err := w.reconcile(); err != nil {
			t.Fatal(err)
		}
		if s := w.shard().Status; len(s.Members) > 0 || s.NextMember > 0 {
			t.Fatalf("members on volumes that end: %+v", s.Members)
		}
	}
	w.converge()
	w.expect()
	if strings.Contains(w.place(), "futures-3") {
		t.Errorf("%s", w.place())
	}
}

// A missing storage class or too large a size can be corrected in the spec, as long as no volume exists yet.
func TestStorageIsCorrected(t *testing.T) {
	for name, wrong := range map[string]v1.StorageSpec{
		"class": {Size: resource.MustParse("10Gi"), ClassName: "fats"},
		"size":  {Size: resource.MustParse("10Ti")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.cluster = func() {
				var claims corev1.PersistentVolumeClaimList
				if err := w.list(&claims); err != nil {
					t.Fatal(err)
				}
				for _, c := range claims.Items {
					class := c.Spec.StorageClassName
					w.dead[c.Name] = class != nil && *class == "fats" || c.Spec.Resources.Requests.Storage().Value() > 1<<40
				}
			}
			w.createShard(3)
			right := w.shard().Spec.Storage
			w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Size, s.Storage.ClassName = wrong.Size, wrong.ClassName })
			w.converge()
			if w.formed {
				t.Fatal("it runs")
			}
			w.spec(func(s *v1.InstrumentShardSpec) { s.Storage = right })
			w.converge()
			w.expect()
			if s := w.shard().Status; s.NextMember != 3 {
				t.Errorf("%+v", s.Members)
			}
		})
	}
}

// withoutVolumes returns a client that may not touch persistent volumes.
func withoutVolumes(c client.WithWatch) client.WithWatch {
	refuse := func(o client.Object) error {
		if _, ok := o.(*corev1.PersistentVolume); ok {
			return apierrors.NewForbidden(corev1.Resource("persistentvolumes"), o.GetName(), errors.New("no rights"))
		}
		return nil
	}
	return interceptor.NewClient(c, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if err := refuse(o); err != nil {
				return err
			}
			return c.Get(ctx, key, o, opts...)
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if err := refuse(o); err != nil {
				return err
			}
			return c.Patch(ctx, o, p, opts...)
		},
	})
}

// With --cascade=orphan the garbage collector takes the owner off each claim, and then lets the shard go.
func TestOrphanedClaimsGetNoOwnerAgain(t *testing.T) {
	for name, stale := range map[string]bool{"fresh cache": false, "the cache lacks the deletion": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
			w.converge()
			shard := w.shard()
			shard.Finalizers = []string{metav1.FinalizerOrphanDependents}
			claim := w.claimOf("futures-1")
			claim.OwnerReferences = nil
			if err := errors.Join(w.client.Update(t.Context(), shard), w.client.Delete(t.Context(), shard), w.client.Update(t.Context(), claim)); err != nil {
				t.Fatal(err)
			}
			if stale {
				w.cache = interceptor.NewClient(w.client, interceptor.Funcs{
					Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
						if into, ok := o.(*v1.InstrumentShard); ok {
							shard.DeepCopyInto(into)
							return nil
						}
						return c.Get(ctx, key, o, opts...)
					},
				})
			}
			if err := w.reconcile(); err != nil {
				t.Fatal(err)
			}
			if owners := w.claimOf("futures-1").OwnerReferences; len(owners) > 0 {
				t.Errorf("the claim will be deleted with %+v", owners)
			}
		})
	}
}

func TestNoInstrumentsWhileClaimsCannotBeKept(t *testing.T) {
	w, refused := newWorld(t), true
	w.refuse("patch", "*v1.PersistentVolumeClaim", &refused)
	w.createShard(1)
	w.converge()
	if len(w.owned) > 0 {
		t.Errorf("the shard takes records of %v, and its deletion would delete them", w.owned)
	}
	refused = false
	w.converge()
	w.expect()
}

// The operator may stop between changing a volume and saying so in the status.
func TestRetainAfterAnInterruptedChangeToDelete(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	before := w.shard().Status
	w.converge()
	shard := w.shard()
	shard.Status = before
	if err := w.client.Status().Update(t.Context(), shard); err != nil {
		t.Fatal(err)
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = v1.RetentionRetain })
	w.converge()
	for id, policy := range w.reclaim() {
		if policy != corev1.PersistentVolumeReclaimRetain {
			t.Errorf("%s: %s", id, policy)
		}
	}
}

func TestScalingInKeepsAHealthyMember(t *testing.T) {
	for name, harm := range map[string]func(*world){
		"damaged": func(w *world) { w.problems["futures-0"] = "a table is damaged" },
		"unready": func(w *world) { w.ill = func(p *corev1.Pod) bool { return p.Name == "futures-0" } },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			harm(w)
			w.kubelet()
			w.converge()
			w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 1 })
			w.converge()
			if len(w.members) != 1 || w.members["futures-1"] == nil {
				t.Errorf("want futures-1 alone:\n%s", w.place())
			}
			w.expect()
		})
	}
}

// A member that has not joined yet cannot help to elect a leader.
func TestQuorumIsLostWhileAMemberJoins(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t)
	w.runs(1)
	w.dead["futures-2"] = true
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 })
	w.converge()
	w.members["futures-1"].Voter = true // as the operator of v0.5 leaves it
	w.converge()
	w.lose("futures-1")
	w.converge()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionQuorumLost); c.Status != metav1.ConditionTrue || !strings.Contains(c.Message, "1 of 2") {
		t.Errorf("%+v", c)
	}
	w.recoverFrom("futures-0")
	w.converge()
	w.expect()
}

// loseAVoterAndALearner leaves two of three voters, and a lost learner that was to replace the third. No further member
// starts.
func (w *world) loseAVoterAndALearner() {
	w.t.Helper()
	w.runs(3)
	w.cluster = func() { w.patient["futures-3"], w.dead["futures-4"] = 100, true }
	w.lose("futures-0")
	w.converge()
	if m := w.members["futures-3"]; m == nil || m.Voter {
		w.t.Fatalf("futures-3 is no learner:\n%s", w.place())
	}
	w.lose("futures-3")
	w.admin = keepsMembers{w} // or the learner would leave at once
	w.converge()
}

// keepsMembers is a shard whose leader fails to remove a member.
type keepsMembers struct{ *world }

func (keepsMembers) Remove(context.Context, string, uint64) error { return context.DeadlineExceeded }

func TestALostLearnerDoesNotCountForTheQuorum(t *testing.T) {
	w := newWorld(t)
	w.loseAVoterAndALearner()
	if ready, voters := decide.ReadyVoters(w.shard(), nil, map[string]*corev1.Pod{"futures-1": w.pod("futures-1"), "futures-2": w.pod("futures-2")}); ready != 2 || voters != 3 {
		t.Errorf("%d of %d voters are ready, want 2 of 3", ready, voters)
	}
	w.dead["futures-1"] = true // it keeps its volume
	if err := w.client.Delete(t.Context(), w.pod("futures-1"), client.GracePeriodSeconds(0)); err != nil {
		t.Fatal(err)
	}
	w.converge()
	conditions := w.shard().Status.Conditions
	if c := meta.FindStatusCondition(conditions, v1.ConditionQuorumLost); c.Status != metav1.ConditionFalse {
		t.Errorf("%+v", c)
	}
	if c := meta.FindStatusCondition(conditions, v1.ConditionDegraded); !strings.Contains(c.Message, "2 have lost their volume") {
		t.Errorf("%+v", c)
	}
	w.recoverFrom("futures-2")
	w.converge()
	if rec := w.shard().Status.Recovery; rec != nil {
		t.Errorf("futures-1 has records that futures-2 may lack, and is abandoned: %+v", rec)
	}
}

// The status may not show a promotion yet. If such a member did not count, the shard could never be recovered.
func TestALearnerThatIsLostRightAfterItsPromotionCounts(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	w.cluster = func() { w.patient["futures-1"] = 100 }
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 })
	w.converge()
	w.members["futures-1"].Voter = true
	w.lose("futures-1")
	w.converge()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionQuorumLost); c.Status != metav1.ConditionTrue {
		t.Errorf("%+v", c)
	}
}

// A fenced member does not answer, on purpose. Somebody wants to look at its volume.
func TestScalingInSparesAFencedMember(t *testing.T) {
	w := newWorld(t)
	w.runs(5)
	w.annotate(v1.AnnotationFence, "futures-0")
	w.converge()
	w.problems["futures-0"] = "it does not answer the leader"
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 })
	w.converge()
	if len(w.members) != 3 || !w.claim("futures-0") {
		t.Errorf("%s", w.place())
	}
}

func (w *world) whenDeleted(policy v1.RetentionPolicy) {
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Retention.WhenDeleted = policy })
}

// checkOwnsClaims checks what the admission policy relies on: if a shard with instruments owns a claim, its status says so.
func (w *world) checkOwnsClaims() {
	w.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	if err := w.list(&claims); err != nil {
		w.t.Fatal(err)
	}
	for _, c := range claims.Items {
		if len(w.owned) > 0 && len(c.OwnerReferences) > 0 && !w.shard().Status.OwnsClaims {
			w.t.Fatalf("after write %d, claim %s would be deleted with the shard, but status.ownsClaims is false", w.writes, c.Name)
		}
	}
}

func TestOwnsClaimsAfterEveryWrite(t *testing.T) {
	w := newWorld(t)
	w.afterWrite = w.checkOwnsClaims
	w.createShard(3)
	for _, policy := range []v1.RetentionPolicy{v1.RetentionDelete, v1.RetentionRetain, v1.RetentionDelete, v1.RetentionRetain} {
		w.whenDeleted(policy)
		w.converge()
		if got := w.shard().Status.OwnsClaims; got != (policy == v1.RetentionDelete) {
			t.Fatalf("%s: status.ownsClaims is %t", policy, got)
		}
		w.expect()
	}
}

func TestOwnsClaimsWithOldClaimsInTheCache(t *testing.T) {
	w := newWorld(t)
	w.afterWrite = w.checkOwnsClaims
	w.runs(3)
	var unowned corev1.PersistentVolumeClaimList
	if err := w.list(&unowned); err != nil {
		t.Fatal(err)
	}
	w.whenDeleted(v1.RetentionDelete)
	w.converge()
	w.whenDeleted(v1.RetentionRetain)
	w.cache = oldClaims(w, &unowned)
	w.converge()
	if w.shard().Status.OwnsClaims {
		t.Error("the claims were not released")
	}
}

func TestOwnsClaimsWhileWritesFail(t *testing.T) {
	w, statusFails, patchFails := newWorld(t), false, false
	w.afterWrite = w.checkOwnsClaims
	w.refuse("patch", "*v1.PersistentVolumeClaim", &patchFails)
	w.operator = interceptor.NewClient(w.operator, interceptor.Funcs{
		SubResourceUpdate: func(ctx context.Context, c client.Client, name string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			if statusFails {
				return errors.New("etcd is away")
			}
			return c.SubResource(name).Update(ctx, o, opts...)
		},
	})
	w.runs(3)
	w.whenDeleted(v1.RetentionDelete)
	statusFails = true
	if err := w.reconcile(); err == nil {
		t.Error("no status was written")
	}
	statusFails = false
	w.converge()
	w.whenDeleted(v1.RetentionRetain)
	patchFails = true
	w.converge()
	if !w.shard().Status.OwnsClaims {
		t.Error("status.ownsClaims is false, but no claim was released")
	}
}

// An older operator owns claims without saying so.
func TestOwnsClaimsThatCannotBeReleased(t *testing.T) {
	w, refused := newWorld(t), true
	w.runs(3)
	w.whenDeleted(v1.RetentionDelete)
	w.converge()
	shard := w.shard()
	shard.Status.OwnsClaims = false
	if err := w.client.Status().Update(t.Context(), shard); err != nil {
		t.Fatal(err)
	}
	w.whenDeleted(v1.RetentionRetain)
	w.refuse("patch", "*v1.PersistentVolumeClaim", &refused)
	w.converge()
	w.checkOwnsClaims()
}

func TestOwnsClaimsIsMissingInTheCRD(t *testing.T) {
	w := newWorld(t)
	w.afterWrite = w.checkOwnsClaims
	w.operator = interceptor.NewClient(w.operator, interceptor.Funcs{
		SubResourceUpdate: func(ctx context.Context, c client.Client, name string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			o.(*v1.InstrumentShard).Status.OwnsClaims = false
			return c.SubResource(name).Update(ctx, o, opts...)
		},
	})
	w.runs(3)
	w.whenDeleted(v1.RetentionDelete)
	if err := w.reconcile(); err != nil {
		t.Fatal(err)
	}
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionStalled); c == nil || !strings.Contains(c.Message, "upgrade the CRD") {
		t.Errorf("Stalled: %+v", c)
	}
}
