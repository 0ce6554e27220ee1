package controllers

import (
	"bytes"
	"maps"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
)

var threeMembers = []string{"futures-0", "futures-1", "futures-2"}

// restore creates a copy of an object as a backup tool does: with a new UID, and without status or owners.
func (w *world) restore(saved client.Object) client.Object {
	w.t.Helper()
	o := saved.DeepCopyObject().(client.Object)
	o.SetUID("")
	o.SetResourceVersion("")
	o.SetOwnerReferences(nil)
	switch o := o.(type) {
	case *v1.InstrumentShard:
		o.Status = v1.InstrumentShardStatus{}
	case *corev1.Pod:
		o.Status = corev1.PodStatus{}
	}
	w.must(w.client.Create(w.t.Context(), o))
	if _, isClaim := o.(*corev1.PersistentVolumeClaim); isClaim {
		w.disks[o.GetUID()] = w.disks[saved.GetUID()]
	}
	return o
}

// takeClaims deletes claims, and returns them by name. Their volumes stay.
func (w *world) takeClaims(ids ...string) map[string]*corev1.PersistentVolumeClaim {
	w.t.Helper()
	saved := make(map[string]*corev1.PersistentVolumeClaim)
	for _, id := range ids {
		saved[id] = w.claimOf(id)
		w.must(w.client.Delete(w.t.Context(), w.claimOf(id)))
	}
	return saved
}

// loseAll deletes the shard and its claims, and returns them as a backup has them.
func (w *world) loseAll(ids ...string) (*v1.InstrumentShard, map[string]*corev1.PersistentVolumeClaim) {
	w.t.Helper()
	shard := w.shard()
	w.deleteShard()
	return shard, w.takeClaims(ids...)
}

func (w *world) hibernate(is bool) {
	w.t.Helper()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = is })
	w.converge()
}

// expectMembers is expect, and checks that no member was replaced.
func (w *world) expectMembers(n int32) {
	w.t.Helper()
	w.expect()
	if w.shard().Status.NextMember != n {
		w.t.Errorf("a member was replaced:\n%s", w.place())
	}
}

func (w *world) stallsWith(want string) {
	w.t.Helper()
	if !w.isStalled() {
		w.t.Errorf("not stalled: %+v", meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionReconciling))
	}
	w.says(v1.ConditionStalled, want)
}

func (w *world) doesNotStall() {
	w.t.Helper()
	if w.isStalled() {
		w.t.Errorf("%+v", meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionStalled))
	}
}

func TestClaimsAreMadeAgainOnTheSameDisks(t *testing.T) {
	for name, meanwhile := range map[string]func(*world, *corev1.PersistentVolumeClaim){
		"unseen":                   func(*world, *corev1.PersistentVolumeClaim) {},
		"after they count as lost": func(w *world, _ *corev1.PersistentVolumeClaim) { w.converge() },
		"by hand, without labels":  func(_ *world, c *corev1.PersistentVolumeClaim) { c.Labels, c.Annotations = nil, nil },
		"with renamed volumes": func(w *world, c *corev1.PersistentVolumeClaim) {
			volume := new(corev1.PersistentVolume)
			w.must(w.client.Get(w.t.Context(), client.ObjectKey{Name: c.Spec.VolumeName}, volume))
			volume.Name += "-renamed"
			c.Spec.VolumeName = w.restore(volume).GetName()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.runs(3)
			w.hibernate(true)
			for _, claim := range w.takeClaims(threeMembers...) {
				meanwhile(w, claim)
				w.restore(claim)
			}
			w.hibernate(false)
			w.expectMembers(3)
		})
	}
}

// A snapshot may be restored under the old volume's name.
func TestAClaimOnAnotherDiskDoesNotCount(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	w.whenDeleted(v1.RetentionDelete)
	w.hibernate(true)
	saved := w.takeClaims("futures-0")["futures-0"]
	volume := new(corev1.PersistentVolume)
	w.must(w.client.Get(t.Context(), client.ObjectKey{Name: saved.Spec.VolumeName}, volume))
	volume.Spec.CSI.VolumeHandle = "from-a-snapshot"
	w.must(w.client.Update(t.Context(), volume))
	w.restore(saved)
	w.hibernate(false)
	w.stallsWith("may be an old copy")
	if w.pod("futures-0") != nil {
		t.Error("the member runs")
	}
	w.deleteShard() // as the message says
	w.createShard(1)
	w.converge()
	w.expectMembers(1)
}

func TestAnAbandonedMemberDoesNotReturn(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	saved := w.claimOf("futures-0")
	w.lose("futures-0")
	w.lose("futures-1")
	w.converge()
	w.recoverFrom("futures-2")
	w.must(w.reconcile())
	w.restore(saved)
	w.converge()
	w.expect()
}

func TestARestoredClaimIsNotReplacedWhileItIsPending(t *testing.T) {
	class := "restored"
	for name, change := range map[string]func(*corev1.PersistentVolumeClaim){
		"another class":   func(c *corev1.PersistentVolumeClaim) { c.Spec.StorageClassName = &class },
		"written by hand": func(c *corev1.PersistentVolumeClaim) { c.Annotations = nil },
		"for a volume that is being prepared": func(c *corev1.PersistentVolumeClaim) {
			c.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"restore": "nightly"}}
		},
		"from a snapshot": func(c *corev1.PersistentVolumeClaim) {
			c.Annotations, c.Spec.DataSource = nil, &corev1.TypedLocalObjectReference{Kind: "VolumeSnapshot", Name: "nightly"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.runs(1)
			shard, claims := w.loseAll("futures-0")
			claims["futures-0"].Spec.VolumeName, w.dead["futures-0"] = "", true
			change(claims["futures-0"])
			restored := w.restore(claims["futures-0"]).(*corev1.PersistentVolumeClaim)
			w.restore(shard)
			w.converge()
			w.pass(time.Hour)
			if w.claimOf("futures-0").UID != restored.UID {
				t.Fatal("the claim was replaced")
			}
			w.says(v1.ConditionProgressing, "waiting for a restore")
			if showsRestore := restored.Spec.DataSource != nil || restored.Spec.Selector != nil; w.isStalled() == showsRestore {
				t.Errorf("stalled: %t", w.isStalled())
			}
			w.hibernate(true)
			w.says(v1.ConditionReady, "as its spec says")
			clear(w.dead)
			w.hibernate(false)
			w.expectMembers(1)
		})
	}
}

func TestARestoredPodStaysUntilItsFilesAreBack(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	shard, saved := w.shard(), w.pod("futures-0")
	w.deleteShard()
	saved.Spec.InitContainers, w.dead["futures-0"] = []corev1.Container{{Name: "restore-wait"}}, true
	pod := w.restore(saved).(*corev1.Pod)
	pod.Status.Phase = corev1.PodPending
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "restore-wait", State: corev1.ContainerState{Running: new(corev1.ContainerStateRunning)}}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}}}}
	w.must(w.client.Status().Update(t.Context(), pod))
	w.restore(shard)
	w.converge()
	w.pass(time.Hour)
	w.doesNotStall()
	w.says(v1.ConditionReconciling, "restore-wait")
	w.hibernate(true)
	w.hibernate(false)
	w.pass(fillsWithin)
	w.stallsWith("restore-wait")
	if w.pod("futures-0").UID != pod.UID {
		t.Fatal("the pod was deleted")
	}
	clear(w.dead)
	w.converge()
	w.expectMembers(1)
	if w.pod("futures-0").UID == pod.UID {
		t.Error("the pod has no owner, and stays for ever")
	}
}

func TestAShardIsRestoredBeforeItsClaimsAndSecrets(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	var secrets corev1.SecretList
	w.must(w.list(&secrets))
	trust := w.secret("demo-ca").Data[identity.TrustFile]
	shard, claims := w.loseAll(threeMembers...)
	w.must(w.client.DeleteAllOf(t.Context(), new(corev1.Secret), client.InNamespace(w.name.Namespace)))
	w.restore(shard)
	w.converge()
	w.doesNotStall()
	for i := range secrets.Items {
		w.restore(&secrets.Items[i])
	}
	w.pass(arrivesWithin)
	w.stallsWith("waits for their claims")
	w.dead["futures-1"] = true // two members would elect a leader, and replace the third
	for _, id := range threeMembers {
		w.restore(claims[id])
		w.converge()
	}
	clear(w.dead)
	w.converge()
	w.expectMembers(3)
	if !bytes.Equal(w.secret("demo-ca").Data[identity.TrustFile], trust) {
		t.Error("the cluster has another authority")
	}
}

// A backup tool reads the claims first, and copies their volumes later.
func TestClaimsFromTheBackupOfAFormingShardStay(t *testing.T) {
	w := newWorld(t)
	var marks []string
	w.afterWrite = func() {
		if w.claim("futures-0") {
			if mark := w.claimOf("futures-0").Annotations[built.AnnotationForming]; mark != "" {
				marks = append(marks, mark)
			}
		}
	}
	w.runs(3)
	w.afterWrite = nil
	for _, mark := range []string{marks[0], marks[len(marks)-1]} {
		shard, claims := w.loseAll(threeMembers...)
		claims["futures-0"].Annotations[built.AnnotationForming] = mark
		for _, claim := range claims {
			w.restore(claim)
		}
		w.converge()
		w.restore(shard)
		w.converge()
		w.expectMembers(3)
	}
}

func TestARestoredClaimThatTheGroupHasNeverKnownStays(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	shard, claims := w.loseAll("futures-0")
	w.restore(claims["futures-0"])
	later := built.Claim(shard, "futures-1", false)
	w.restore(later)
	w.restore(shard)
	w.converge()
	w.expect()
	if !w.claim("futures-1") {
		t.Error("the claim was deleted")
	}
}

func TestAClaimWithoutLabelsIsNamed(t *testing.T) {
	w := newWorld(t)
	w.restore(&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: w.name.Namespace, Name: "futures-1"}})
	w.runs(3)
	w.stallsWith("volume claim futures-1 is not the shard's")
	if w.claim("futures-0") {
		t.Error("a new shard is formed beside it")
	}
}

func TestAnAuthorityOutlastsItsShards(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	before := w.secret("demo-exchange-tls").Data
	w.deleteShard()
	w.runs(1)
	w.expect()
	if !maps.EqualFunc(w.secret("demo-exchange-tls").Data, before, bytes.Equal) {
		t.Error("an engine's copy of its certificate is worthless")
	}
}

func TestAnAuthorityFromAnEarlierBackupStalls(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	saved := w.secret("demo-ca")
	w.rotate("now")
	w.loseSecret("demo-ca")
	w.restore(saved)
	w.converge()
	w.stallsWith("secret demo-ca is older")
	w.loseSecret("demo-ca")
	w.waits(4)
	w.expect()
}
