package controllers

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/reclaim"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const badImage = "countinghouse:typo"

// pullsNothingBad prevents pods with badImage from starting.
func (w *world) pullsNothingBad() {
	w.cluster = func() {
		var pods corev1.PodList
		if err := w.list(&pods); err != nil {
			w.t.Fatal(err)
		}
		w.dead = map[string]bool{}
		for _, p := range pods.Items {
			if p.Spec.Containers[0].Image == badImage {
				w.dead[p.Name] = true
			}
		}
		for i := range pods.Items {
			if p := &pods.Items[i]; w.dead[p.Name] && p.Status.Phase == "" {
				p.Status.Phase = corev1.PodPending
				if err := w.client.Status().Update(context.Background(), p); err != nil {
					w.t.Fatal(err)
				}
			}
		}
	}
}

// An image that does not exist blocks any change. Correcting the image is enough to
// continue.
func TestImageIsCorrected(t *testing.T) {
	long.Scenario(t)
	for name, begin := range map[string]func(*world){
		"from the beginning": func(w *world) { w.createShard(3) },
		"in a rollout":       func(w *world) { w.runs(3) },
		"as members join": func(w *world) {
			w.runs(3)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.pullsNothingBad()
			begin(w)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = badImage })
			w.converge()
			if len(w.dead) == 0 {
				t.Fatal("every pod has started")
			}
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = "countinghouse:right" })
			w.converge()
			w.expect()
		})
	}
}

// A pod on a lost node is deleted only once. It ends with the node.
func TestPodThatDoesNotEndIsDeletedOnce(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	pod := w.pod("futures-1")
	pod.Finalizers = []string{"test/node"}
	if err := w.client.Update(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	claim := new(corev1.PersistentVolumeClaim)
	if err := w.client.Get(t.Context(), client.ObjectKeyFromObject(pod), claim); err != nil {
		t.Fatal(err)
	}
	delete(w.disks, claim.UID)
	if err := w.client.Delete(t.Context(), claim); err != nil {
		t.Fatal(err)
	}
	w.converge()
	if pod = w.pod("futures-1"); pod == nil || pod.DeletionTimestamp.IsZero() {
		t.Fatalf("%+v", pod)
	}
	before := w.writes
	for range 3 {
		if err := w.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	if n := w.writes - before; n > 0 {
		t.Errorf("%d writes while a pod does not end", n)
	}
	pod.Finalizers = nil
	if err := w.client.Update(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.expect()
}

func (w *world) deleteShard() {
	w.t.Helper()
	if err := w.client.Delete(context.Background(), w.shard()); err != nil {
		w.t.Fatal(err)
	}
	w.converge()
	if w.shard().Name != "" {
		w.t.Fatal("it is still there")
	}
}

// A shard that was never formed leaves no volumes, because no shard could be formed on
// them again. One that was formed keeps its data, as its policy says.
func TestShardIsCreatedOnceMore(t *testing.T) {
	for name, image := range map[string]string{"never formed": badImage, "with data": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.pullsNothingBad()
			w.createShard(3)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = image })
			w.converge()
			if w.formed == (image == badImage) {
				t.Fatalf("formed: %t", w.formed)
			}
			w.deleteShard()
			w.createShard(3)
			w.converge()
			w.expect()
		})
	}
}

// If only volumes of abandoned members are left, the operator forms no new shard, adopts
// no volume, and does not write again and again.
func TestOnlyAbandonedVolumesAreLeft(t *testing.T) {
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
	for i := range claims.Items {
		if c := &claims.Items[i]; c.Annotations[built.AnnotationRecovery] == "" {
			if err := w.client.Delete(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.createShard(3)
	w.converge()
	s := w.shard()
	if c := meta.FindStatusCondition(s.Status.Conditions, v1.ConditionReconciling); len(s.Status.Members) > 0 || s.Status.Bootstrapped || !strings.Contains(c.Message, "futures-1") {
		t.Errorf("%+v: %s", s.Status.Members, c.Message)
	}
	w.expectStalled("futures-1")
}

// A shard that is created over too few old volumes for a quorum says so, and can be
// recovered from one of them.
func TestTooFewVolumesAreLeft(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.deleteShard()
	for _, id := range []string{"futures-0", "futures-2"} {
		if err := w.client.Delete(t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: w.name.Namespace, Name: id}}); err != nil {
			t.Fatal(err)
		}
	}
	w.createShard(3)
	w.converge()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionQuorumLost); c.Status != "True" || !strings.Contains(c.Message, "2 of 3") {
		t.Errorf("%+v", c)
	}
	w.recoverFrom("futures-1")
	w.converge()
	w.expect()
}

// A shard that is created over a quorum of old volumes replaces the member without a
// volume and does not reuse its number.
func TestOneVolumeIsNotLeft(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.deleteShard()
	if err := w.client.Delete(t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: w.name.Namespace, Name: "futures-2"}}); err != nil {
		t.Fatal(err)
	}
	w.createShard(3)
	w.converge()
	w.expect()
	if w.members["futures-2"] != nil || w.members["futures-3"] == nil {
		t.Errorf("%s", w.place())
	}
}

// If a larger volume is refused, the shard continues and its status says why. The volume grows as soon as that is
// allowed; until then the operator only makes dry runs.
func TestVolumesThatCanNotGrow(t *testing.T) {
	w := newWorld(t)
	refuse := true
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if claim, ok := o.(*corev1.PersistentVolumeClaim); ok && refuse && claim.Spec.Resources.Requests.Storage().Value() > 10<<30 {
				if !isDryPatch(opts) {
					w.writes++
				}
				return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), o.GetName(), errors.New("the class does not allow it"))
			}
			return c.Patch(ctx, o, p, opts...)
		},
	})
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Size = resource.MustParse("20Gi") })
	w.converge() // converges only if the operator stops writing
	w.expect()
	c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionVolumesGrown)
	if c == nil || c.Status != "False" || !strings.Contains(c.Message, "futures-0 can not grow") || !strings.Contains(c.Message, "class") {
		t.Errorf("%+v", c)
	}
	refuse = false
	w.converge()
	w.expect()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionVolumesGrown); c != nil || !strings.Contains(w.place(), "claim futures-2 20Gi") {
		t.Errorf("%+v\n%s", c, w.place())
	}
}

// Pods are recreated even while the API server rejects status updates, and an event says that the status is outdated.
func TestARefusedStatusStopsNoRepair(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		SubResourceUpdate: func(context.Context, client.Client, string, client.Object, ...client.SubResourceUpdateOption) error {
			return apierrors.NewForbidden(corev1.Resource("instrumentshards/status"), "futures", errors.New(refusalText))
		},
	})
	recorder := events.NewFakeRecorder(100)
	w.events = recorder
	for _, id := range []string{"futures-0", "futures-1"} {
		if err := w.client.Delete(t.Context(), w.pod(id)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.reconcile(); err == nil {
		t.Error("the refusal is not returned, so nothing is retried")
	}
	if w.pod("futures-0") == nil || w.pod("futures-1") == nil {
		t.Errorf("pods are missing:\n%s", w.place())
	}
	said := false
	for len(recorder.Events) > 0 {
		said = strings.Contains(<-recorder.Events, refusalText) || said
	}
	if !said {
		t.Error("no event names the refusal")
	}
}

// A quota allows no pods, and all pods are deleted. The status reports it at once, as does a single event. The pods come back
// after the quota is lifted.
func TestRefusedPodsAreStated(t *testing.T) {
	w := newWorld(t)
	quota := false
	w.operator = interceptor.NewClient(w.client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*corev1.Pod); ok && quota {
				return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("exceeded quota: few"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	w.runs(3)
	quota = true
	var pods corev1.PodList
	if err := w.list(&pods); err != nil {
		t.Fatal(err)
	}
	for i := range pods.Items {
		if err := w.client.Delete(context.Background(), &pods.Items[i]); err != nil {
			t.Fatal(err)
		}
	}
	recorder := events.NewFakeRecorder(10)
	w.events = recorder
	for range 3 {
		if err := w.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	st := w.shard().Status
	for condition, want := range map[string]metav1.ConditionStatus{v1.ConditionAvailable: "False", v1.ConditionDegraded: "True", v1.ConditionStalled: "True"} {
		if c := meta.FindStatusCondition(st.Conditions, condition); c.Status != want {
			t.Errorf("%+v", c)
		}
	}
	if c := meta.FindStatusCondition(st.Conditions, v1.ConditionReconciling); !strings.Contains(c.Message, "exceeded quota: few") {
		t.Errorf("the reason is missing: %+v", c)
	}
	if st.ReadyReplicas != 0 || st.Leader != "" {
		t.Errorf("%d ready, led by %q", st.ReadyReplicas, st.Leader)
	}
	if n := len(recorder.Events); n != 1 {
		t.Errorf("%d events", n)
	}
	quota = false
	w.converge()
	w.expect()
}

func TestDelayAfterErrorsIsBounded(t *testing.T) {
	r := retry.Delays()
	var last time.Duration
	for range 50 {
		last = r.When(ctrl.Request{})
	}
	if last != retry.DelayMax {
		t.Errorf("after 50 errors in a row: %v", last)
	}
}

// No pod is restarted while another voter is being evicted, even if the cache does not
// show the eviction yet.
func TestNoRestartBesideAnEviction(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = "countinghouse:next" })
	var old corev1.PodList
	if err := w.list(&old); err != nil {
		t.Fatal(err)
	}
	evicted := w.pod("futures-2")
	evicted.Finalizers = []string{"test/stops"}
	if err := errors.Join(w.client.Update(t.Context(), evicted), w.client.Delete(t.Context(), evicted)); err != nil {
		t.Fatal(err)
	}
	w.cache = interceptor.NewClient(w.client, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			if pods, ok := l.(*corev1.PodList); ok {
				old.DeepCopyInto(pods)
				return nil
			}
			return c.List(ctx, l, opts...)
		},
	})
	for range 3 {
		if err := w.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	w.cache = nil
	if s := w.shard(); len(w.broken) > 0 || len(w.trace) > 0 && w.trace[len(w.trace)-1] == "restart futures-1" {
		t.Errorf("%v %v: %+v", w.broken, w.trace, s.Status.Conditions)
	}
	evicted = w.pod("futures-2")
	evicted.Finalizers = nil
	if err := w.client.Update(t.Context(), evicted); err != nil {
		t.Fatal(err)
	}
	w.converge()
	w.expect()
}

// keeper is a shard that refuses to give up an instrument. Its error contains a growing number of records.
type keeper struct {
	*world
	records int
}

func (k *keeper) AssignInstruments(ctx context.Context, names []string) error {
	if slices.Contains(names, "IC2501") {
		return k.world.AssignInstruments(ctx, names)
	}
	k.records++
	refusal := rpcerr.New(storagepb.Code_CODE_INVALID, "instrument IC2501 holds %d records and can not be taken off the shard's list", k.records)
	refusal.LastSeq = uint64(k.records)
	return refusal
}

// An instrument that the shard can not give up does not block the replacement of pods.
// The status does not change with the number of its records.
func TestInstrumentWithRecordsStays(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.admin = &keeper{world: w}
	w.spec(func(s *v1.InstrumentShardSpec) {
		s.Instruments, s.Image = []string{"IF2501", "NEW"}, "countinghouse:next"
	})
	w.converge()
	want, err := built.SpecHash(w.shard())
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"futures-0", "futures-1", "futures-2"} {
		if got := w.pod(id).Annotations[built.AnnotationSpecHash]; got != want {
			t.Errorf("%s was not replaced", id)
		}
	}
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionReconciling); c.Status != "True" || !strings.Contains(c.Message, "IC2501 holds") {
		t.Errorf("%+v", c)
	}
	// The shard map comes from the status. Without the instrument no exchange could start.
	if all := []string{"IC2501", "IF2501", "NEW"}; !slices.Equal(w.shard().Status.Instruments, all) || !slices.Equal(w.owned, all) {
		t.Errorf("the status has %v, the shard %v", w.shard().Status.Instruments, w.owned)
	}
	other := &v1.InstrumentShard{Spec: v1.InstrumentShardSpec{Cluster: "demo", Instruments: []string{"IC2501"}}}
	if own, _ := decide.Instruments(other, []v1.InstrumentShard{*w.shard()}); len(own) > 0 {
		t.Error("another shard gets the instrument")
	}
}

func TestWhoWaitsLongIsLookedAtLessOften(t *testing.T) {
	at := func(since time.Duration, paused bool, waits ...string) time.Duration {
		s := &v1.InstrumentShard{Spec: v1.InstrumentShardSpec{Paused: paused}}
		p := &pass{shard: s, waits: waits, before: &v1.InstrumentShardStatus{Conditions: []metav1.Condition{
			{Type: v1.ConditionReconciling, Status: metav1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-since))},
		}}}
		return p.again()
	}
	for name, c := range map[string]struct{ got, least, most time.Duration }{
		"settled":     {at(0, false), requeueLater, requeueLater},
		"paused":      {at(0, true, "the shard is paused"), requeueLater, requeueLater},
		"just begun":  {at(0, false, "something"), requeueSoon, requeueSoon},
		"for a while": {at(2*time.Minute, false, "something"), 7 * time.Second, 9 * time.Second},
		"for days":    {at(100*time.Hour, false, "something"), requeueLater, requeueLater},
	} {
		if c.got < c.least || c.got > c.most {
			t.Errorf("%s: %v", name, c.got)
		}
	}
	p := &pass{shard: new(v1.InstrumentShard), waits: []string{"something"}, before: new(v1.InstrumentShardStatus)}
	if got := p.again(); got != requeueSoon {
		t.Errorf("seen first: %v", got)
	}
}

// A claim left by a shard that never formed is not adopted by the next shard of the same name.
func TestAClaimWithoutRecordsIsLeft(t *testing.T) {
	w := newWorld(t)
	earlier := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Name: w.name.Name, Namespace: w.name.Namespace}}
	claim := built.Claim(earlier, "futures-0", false)
	w.must(w.client.Create(t.Context(), claim))
	reclaim.MarkNeverUsed(claim, []types.UID{claim.UID})
	w.must(w.client.Update(t.Context(), claim))
	w.createShard(3)
	w.converge()
	w.expect()
	if w.claimOf("futures-0").UID == claim.UID {
		t.Error("it is used")
	}
}

// A member that can not start is reported after a while, and only once, whatever state the kubelet shows.
func TestAMemberThatNeverStartsIsStated(t *testing.T) {
	crashed := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}}
	for want, states := range map[string][]corev1.ContainerStatus{
		"secret": {{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}}}},
		"OOMKilled": {
			{RestartCount: 7, LastTerminationState: crashed, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
			{RestartCount: 7, LastTerminationState: crashed, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		},
	} {
		t.Run(want, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			w.dead["futures-1"] = true
			if err := w.client.Delete(t.Context(), w.pod("futures-1")); err != nil {
				t.Fatal(err)
			}
			w.converge()
			w.certs.clock = w.certs.clock.Add(time.Hour)
			if last := states[0].LastTerminationState.Terminated; last != nil {
				last.FinishedAt = metav1.NewTime(w.certs.clock)
			}
			writes := 0
			for i := range 6 {
				pod := w.pod("futures-1")
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{states[i%len(states)]}
				if err := w.client.Status().Update(t.Context(), pod); err != nil {
					t.Fatal(err)
				}
				before := w.writes
				if err := w.reconcile(); err != nil {
					t.Fatal(err)
				}
				if i > 0 {
					writes += w.writes - before
				}
				c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionStalled)
				if c.Status != "True" || !strings.Contains(c.Message, "futures-1") || !strings.Contains(c.Message, want) {
					t.Errorf("%+v", c)
				}
			}
			if writes > 0 {
				t.Errorf("%d writes while nothing changes", writes)
			}
		})
	}
}

// A shard is deleted and created again to restore it. Another one that names its instrument must not get that meanwhile.
func TestARefusalOutlastsTheOwner(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	other := v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Name: "options", UID: "uid-0"}, Spec: v1.InstrumentShardSpec{Cluster: "demo", Instruments: []string{"IC2501"}}}
	_, other.Status.RefusedInstruments = decide.Instruments(&other, []v1.InstrumentShard{*w.shard()})
	if own, _ := decide.Instruments(&other, nil); len(own) > 0 {
		t.Error("it takes the instrument of a deleted shard")
	}
	again := w.shard()
	again.Status = v1.InstrumentShardStatus{}
	if _, refused := decide.Instruments(again, []v1.InstrumentShard{other}); len(refused) > 0 {
		t.Errorf("the owner is refused %v", refused)
	}
	again.Spec.Instruments = nil
	if own, _ := decide.Instruments(&other, []v1.InstrumentShard{*again}); len(own) == 0 {
		t.Error("it does not get an instrument that the owner has given up")
	}
}

// The first members may have been replaced by the time that one of them starts. With the rest as its peers, it would form
// a second Raft group.
func TestALateFirstMemberFormsNoShard(t *testing.T) {
	w := newWorld(t)
	w.dead["futures-2"] = true
	w.createShard(3)
	w.converge()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Image = "countinghouse:next" })
	w.converge()
	c := w.pod("futures-2").Spec.Containers[0]
	if c.Image != "countinghouse:next" || strings.Contains(strings.Join(c.Args, " "), "--peers") {
		t.Errorf("%s %v", c.Image, c.Args)
	}
}

// A status can be lost, as when the resource is restored from a backup.
func TestInstrumentWithRecordsReturnsToTheStatus(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.admin = &keeper{world: w}
	s := w.shard()
	s.Status.Instruments = []string{"IF2501"}
	if err := w.client.Status().Update(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Instruments = []string{"IF2501", "NEW"} })
	w.converge()
	if all := []string{"IC2501", "IF2501", "NEW"}; !slices.Equal(w.shard().Status.Instruments, all) || !slices.Equal(w.owned, all) {
		t.Errorf("the status has %v, the shard %v", w.shard().Status.Instruments, w.owned)
	}
}
