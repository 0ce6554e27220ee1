package controllers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// world simulates a small cluster: an API server, a kubelet that runs pods, and a shard
// with the rules of Raft's membership. It records violations: actions that must never
// happen.
type world struct {
	t        *testing.T
	client   client.WithWatch // the test's own client
	operator client.WithWatch // the operator's client
	cache    client.Reader    // what the operator reads if its cache lags; nil: operator
	name     types.NamespacedName
	pod      func(id string) *corev1.Pod // returns a member's pod, nil for none
	// cluster simulates the rest of the cluster before each step of the kubelets; nil for
	// nothing.
	cluster func()

	lease  string               // of the operator; "" for none
	admin  Admin                // answers for the shard; nil: the world
	events events.EventRecorder // nil: none

	uids     int
	operates bool               // the current caller is the operator, not the test
	writes   int                // the operator's writes to the API server and the shard
	stopAt   int                // number of the write after which the operator is stopped, once; 0 for never
	stop     context.CancelFunc // ends the operator's current reconciliation

	// The state of the shard.
	formed  bool
	members map[string]*storagepb.Member
	leader  string
	index   uint64
	owned   []string
	disks   map[types.UID]string // claim → ID of the member whose data it has
	patient map[string]int       // attempts until a learner has caught up
	dead    map[string]bool      // pods that do not start
	// ill reports whether a pod that runs is not ready; nil for none.
	ill func(*corev1.Pod) bool
	// admit is what the API server adds to a pod that is created; nil for nothing.
	admit    func(*corev1.Pod)
	defaults built.Defaults
	problems map[string]string // by member, as the leader reports them
	refuses  string            // why the leader takes no records
	broken   []string          // violations
	// token belongs to the last recovery from a lost quorum. abandoned are the members that
	// it abandoned.
	token     string
	trace     []string // the operator's actions, as the steps of a plan
	abandoned map[string]bool
	certs     certificateWorld
	tls       v1.TLSMode // of the shard that createShard creates
	pending   bool       // the leader's membership is not committed
	collects  bool       // the garbage collector is running
	lake      lakeWorld

	mapObstacle string // why the shard map cannot be written

	afterWrite func() // called after each write of the operator, if set
}

// lakeWorld holds the outcome of a shard's restores.
type lakeWorld struct {
	private  bool                             // the image needs a pull secret
	failure  *corev1.ContainerStateTerminated // how restores fail; nil: they succeed
	restored int                              // number of successful restores
}

func newScheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return scheme
}

// newWorld returns a world with a fake API server.
func newWorld(t *testing.T) *world {
	t.Helper()
	w := emptyWorld(t, "trading")
	scheme := newScheme(t)
	// A tracker without field managers is faster, and no test needs them.
	objects := tracker{clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder()), scheme}
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(objects).WithStatusSubresource(&v1.InstrumentShard{}, &corev1.Pod{}).Build()
	w.client = w.watched(interceptor.NewClient(c, interceptor.Funcs{
		Get: objects.get, List: objects.list, SubResourceUpdate: objects.updateStatus,
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if pod, ok := o.(*corev1.Pod); ok && w.admit != nil {
				w.admit(pod)
			}
			if isDryRun(opts) {
				return nil
			}
			made := o.DeepCopyObject().(client.Object) // a rejected object gets no UID
			if made.GetUID() == "" {
				w.uids++
				made.SetUID(types.UID(fmt.Sprintf("uid-%d", w.uids)))
				made.SetCreationTimestamp(metav1.NewTime(w.certs.clock))
			}
			if err := c.Create(ctx, made, opts...); err != nil {
				return err
			}
			return c.Get(ctx, client.ObjectKeyFromObject(made), o)
		},
	}))
	w.operator = w.client
	return w
}

func emptyWorld(t *testing.T, namespace string) *world {
	w := &world{
		t: t, defaults: built.Defaults{Image: "countinghouse:test"}, problems: map[string]string{}, name: types.NamespacedName{Namespace: namespace, Name: "futures"},
		certs:   newCertificateWorld(),
		members: map[string]*storagepb.Member{}, disks: map[types.UID]string{}, patient: map[string]int{}, dead: map[string]bool{}, abandoned: map[string]bool{},
	}
	w.pod = func(id string) *corev1.Pod {
		pod := new(corev1.Pod)
		if w.client.Get(context.Background(), types.NamespacedName{Namespace: w.name.Namespace, Name: id}, pod) != nil {
			return nil
		}
		return pod
	}
	return w
}

func isDryRun(opts []client.CreateOption) bool {
	o := new(client.CreateOptions)
	o.ApplyOptions(opts)
	return len(o.DryRun) > 0
}

// watched returns a client that counts and checks the operator's writes.
func (w *world) watched(c client.WithWatch) client.WithWatch {
	return interceptor.NewClient(c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if isDryRun(opts) {
				return c.Create(ctx, o, opts...)
			}
			w.mayCreate(o)
			return w.write(c.Create(ctx, o, opts...))
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return w.write(c.Update(ctx, o, opts...))
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if isDryPatch(opts) {
				return c.Patch(ctx, o, p, opts...)
			}
			change, _ := p.Data(o)
			if claim, ok := o.(*corev1.PersistentVolumeClaim); ok && w.operates && strings.Contains(string(change), `"requests"`) {
				w.did(decide.StepGrow, claim.Name)
			}
			return w.write(c.Patch(ctx, o, p, opts...))
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			w.mayDelete(o)
			return w.write(c.Delete(ctx, o, opts...))
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return w.write(c.SubResource(sub).Update(ctx, o, opts...))
		},
	})
}

// write counts a write of the operator and stops the operator after the chosen one.
func (w *world) write(err error) error {
	if !w.operates {
		return err
	}
	w.writes++
	if w.afterWrite != nil {
		w.afterWrite()
	}
	if err == nil && w.writes == w.stopAt {
		w.stop()
		return context.Canceled
	}
	return err
}

func (w *world) did(kind decide.StepKind, member string) {
	w.trace = append(w.trace, strings.TrimSpace(string(kind)+" "+member))
}

// claim reports whether a member has its volume.
func (w *world) claim(id string) bool {
	return w.client.Get(context.Background(), types.NamespacedName{Namespace: w.name.Namespace, Name: id}, new(corev1.PersistentVolumeClaim)) == nil
}

func (w *world) violation(format string, args ...any) {
	w.broken = append(w.broken, fmt.Sprintf(format, args...))
}

// mayCreate checks that all leaving members are labelled when the operator creates a pod,
// so that the scheduler ignores them.
func (w *world) mayCreate(o client.Object) {
	if _, ok := o.(*corev1.Pod); !ok || !w.operates {
		return
	}
	var pods corev1.PodList
	if err := w.list(&pods); err != nil {
		w.t.Fatal(err)
	}
	for _, m := range w.shard().Status.Members {
		i := slices.IndexFunc(pods.Items, func(p corev1.Pod) bool { return p.Name == m.ID })
		if i >= 0 && (m.Role == v1.RoleLost || m.Role == v1.RoleLeaving) && pods.Items[i].Labels[built.LabelLeaving] == "" {
			w.violation("pod %s is created, and that of %s, which is %s, is not marked", o.GetName(), m.ID, m.Role)
		}
	}
}

// mayDelete records a violation if a deletion costs data or the quorum.
func (w *world) mayDelete(o client.Object) {
	if !w.operates {
		return
	}
	switch o := o.(type) {
	case *corev1.PersistentVolumeClaim:
		s := w.shard()
		empty := s.Status.NextMember == 0 && len(w.owned) == 0 // an earlier shard of the name, which never had records
		if id := w.disks[o.UID]; id != "" && w.members[id] != nil && s.DeletionTimestamp.IsZero() && !empty {
			w.violation("the volume of member %s is deleted", id)
		}
	case *corev1.Pod:
		m := w.members[o.Name]
		if m != nil && w.claim(o.Name) {
			w.did(decide.StepRestart, o.Name)
		}
		if w.recovering() || !w.anyReady() || w.shard().Spec.Hibernated {
			return // there is no quorum to lose
		}
		if m == nil || !m.Voter || !w.shard().DeletionTimestamp.IsZero() || len(w.members) == 1 {
			return
		}
		staying := w.staying()
		others := len(slices.DeleteFunc(slices.Clone(staying), func(id string) bool { return id == o.Name }))
		if slices.Contains(staying, o.Name) && others < w.quorum() {
			w.violation("the pod of %s is deleted: %d of %d voters run, are not ill and are not ending", o.Name, len(staying), w.voters())
		}
		if o.Name == w.leader {
			w.violation("the leader's pod is deleted")
		}
	}
}

// anyReady reports whether a pod of the shard is ready.
func (w *world) anyReady() bool {
	var pods corev1.PodList
	if err := w.list(&pods); err != nil {
		w.t.Fatal(err)
	}
	return slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return podstate.Ready(&p) })
}

func (w *world) voters() (n int) {
	for _, m := range w.members {
		if m.Voter {
			n++
		}
	}
	return n
}

func (w *world) quorum() int { return w.voters()/2 + 1 }

// idles reports whether a pod runs and does not take part in the shard.
func (w *world) idles(pod *corev1.Pod) bool {
	return w.ill != nil && w.ill(pod) || pod.Annotations[built.AnnotationFenced] != ""
}

// running returns the voters whose pod exists. A pod runs until it is gone.
func (w *world) running() []string {
	return w.votersThat(func(pod *corev1.Pod) bool { return !w.idles(pod) })
}

// staying returns the voters whose pod is not being deleted.
func (w *world) staying() []string {
	return w.votersThat(func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp.IsZero() && (!w.idles(pod))
	})
}

func (w *world) votersThat(also func(*corev1.Pod) bool) (ids []string) {
	for id, m := range w.members {
		pod := w.pod(id)
		if m.Voter && pod != nil && pod.Status.Phase == corev1.PodRunning && also(pod) {
			ids = append(ids, id)
		}
	}
	sort.Strings(ids)
	return ids
}

func (w *world) shard() *v1.InstrumentShard {
	s := new(v1.InstrumentShard)
	if err := w.client.Get(context.Background(), w.name, s); client.IgnoreNotFound(err) != nil {
		w.t.Fatal(err)
	}
	return s
}

const brokenImage = "countinghouse:broken"

// kubelet starts pods that have their volume, and ends those that have none.
func (w *world) kubelet() {
	w.t.Helper()
	if w.cluster != nil {
		w.cluster()
	}
	var pods corev1.PodList
	if err := w.list(&pods); err != nil {
		w.t.Fatal(err)
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if pod.Name == built.RestorePod(w.name.Name) {
			w.runRestore(pod)
			continue
		}
		if pod.Status.Phase == corev1.PodRunning && podstate.Ready(pod) == w.idles(pod) {
			w.probe(pod)
			continue
		}
		claim := new(corev1.PersistentVolumeClaim)
		err := w.client.Get(context.Background(), client.ObjectKeyFromObject(pod), claim)
		if err != nil || !claim.DeletionTimestamp.IsZero() || w.dead[pod.Name] || pod.Spec.Containers[0].Image == brokenImage || pod.Status.Phase == corev1.PodRunning {
			continue
		}
		w.bind(claim)
		w.start(pod, claim)
		pod.Status.Phase = corev1.PodRunning
		w.probe(pod)
	}
	w.mount()
	w.collectGarbage()
}

// runRestore advances a restore pod.
func (w *world) runRestore(pod *corev1.Pod) {
	w.t.Helper()
	switch {
	case pod.Status.Phase == corev1.PodSucceeded || !pod.DeletionTimestamp.IsZero():
		return
	case !slices.Contains(w.owned, storage.RestoreStream):
		w.violation("a restore runs while the shard takes records of others")
	case w.lake.private && len(pod.Spec.ImagePullSecrets) == 0:
		pod.Status.Phase = corev1.PodPending
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: built.RestoreContainer, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}}
	case w.lake.failure != nil:
		pod.Status.Phase = corev1.PodRunning
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: built.RestoreContainer, RestartCount: 7, LastTerminationState: corev1.ContainerState{Terminated: w.lake.failure}}}
	case pod.Status.Phase != corev1.PodRunning:
		pod.Status.Phase = corev1.PodRunning
	default:
		pod.Status.Phase = corev1.PodSucceeded
		w.lake.restored++
	}
	if err := w.client.Status().Update(context.Background(), pod); err != nil {
		w.t.Fatal(err)
	}
}

// probe reports whether a pod is ready.
func (w *world) probe(pod *corev1.Pod) {
	w.t.Helper()
	condition := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(w.certs.clock)}
	if w.idles(pod) {
		condition.Status = corev1.ConditionFalse
	}
	pod.Status.Conditions = []corev1.PodCondition{condition}
	if err := w.client.Status().Update(context.Background(), pod); err != nil {
		w.t.Fatal(err)
	}
}

// collectGarbage deletes objects whose owners are all gone, as the cluster's garbage
// collector does. A volume claim stays while a pod uses it.
func (w *world) collectGarbage() {
	w.t.Helper()
	var pods corev1.PodList
	var claims corev1.PersistentVolumeClaimList
	var services corev1.ServiceList
	var secrets corev1.SecretList
	var budgets policyv1.PodDisruptionBudgetList
	var policies networkingv1.NetworkPolicyList
	shard := w.shard()
	w.collects = false
	for _, list := range []client.ObjectList{&pods, &claims, &services, &secrets, &budgets, &policies} {
		if err := w.list(list); err != nil {
			w.t.Fatal(err)
		}
		items, err := meta.ExtractList(list)
		if err != nil {
			w.t.Fatal(err)
		}
		for _, item := range items {
			o := item.(client.Object)
			i := slices.IndexFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.Name == w.name.Name })
			_, isClaim := o.(*corev1.PersistentVolumeClaim)
			if i < 0 || o.GetOwnerReferences()[i].UID == shard.UID {
				continue
			}
			w.collects = true
			if !o.GetDeletionTimestamp().IsZero() || isClaim && w.pod(o.GetName()) != nil {
				continue
			}
			if err := w.client.Delete(context.Background(), o); client.IgnoreNotFound(err) != nil {
				w.t.Fatal(err)
			}
		}
	}
}

// bind gives a claim its volume, which is deleted with the claim unless somebody changes
// that.
func (w *world) bind(claim *corev1.PersistentVolumeClaim) {
	w.t.Helper()
	if claim.Spec.VolumeName != "" {
		return
	}
	volume := new(corev1.PersistentVolume)
	volume.Name = "volume-" + string(claim.UID)
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "disks.example.com", VolumeHandle: "disk-" + string(claim.UID)}
	claim.Spec.VolumeName = volume.Name
	if err := errors.Join(w.client.Create(context.Background(), volume), w.client.Update(context.Background(), claim)); err != nil {
		w.t.Fatal(err)
	}
}

// start simulates the start of a storage node. An empty volume is formatted, and the
// volume of another member is rejected. A member of the shard must never start with an
// empty one.
func (w *world) start(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) {
	id, args := pod.Name, pod.Spec.Containers[0].Args
	switch owner := w.disks[claim.UID]; {
	case w.abandoned[id]:
		w.violation("%s starts although it was abandoned", id)
	case owner == id:
		w.obey(id, args)
	case owner != "":
		w.violation("%s starts on the volume of %s", id, owner)
	case w.members[id] != nil:
		w.violation("%s is a member and comes back with an empty volume", id)
	default:
		w.disks[claim.UID] = id
		peers := ""
		for _, a := range args {
			if p, ok := strings.CutPrefix(a, "--peers="); ok {
				peers = p
			}
		}
		if peers == "" {
			return
		}
		if w.formed && w.members[id] == nil {
			w.violation("%s forms the shard once more, with %s", id, peers)
			return
		}
		w.form(peers)
	}
}

// recovering reports whether a recorded recovery is not complete.
func (w *world) recovering() bool {
	rec := w.shard().Status.Recovery
	return rec != nil && rec.Phase != v1.RecoveryDone
}

// obey carries out a --recover flag, once for each token: the member becomes its shard's
// only voter.
func (w *world) obey(id string, args []string) {
	i := slices.IndexFunc(args, func(a string) bool { return strings.HasPrefix(a, "--recover=") })
	if i < 0 || w.token == strings.TrimPrefix(args[i], "--recover=") {
		return
	}
	w.token = strings.TrimPrefix(args[i], "--recover=")
	if rec := w.shard().Status.Recovery; rec == nil || rec.Token != w.token || rec.Survivor != id {
		w.violation("%s recovers, which is not recorded: %+v", id, rec)
	}
	if len(w.running()) >= w.quorum() {
		w.violation("%s recovers while there is a quorum", id)
	}
	for other, m := range w.members {
		if other == id {
			m.Voter = true
			continue
		}
		if w.client.Get(context.Background(), types.NamespacedName{Namespace: w.name.Namespace, Name: other}, new(corev1.Pod)) == nil {
			w.violation("%s recovers while %s has a pod", id, other)
		}
		w.abandoned[other] = true
		delete(w.members, other)
	}
	w.index++
}

func (w *world) form(peers string) {
	w.formed = true
	for _, p := range strings.Split(peers, ",") {
		id, address, _ := strings.Cut(p, "=")
		w.members[id] = &storagepb.Member{Id: id, Address: address, Voter: true}
		// A member's own volume is not foreign, whenever the member starts.
		claim := new(corev1.PersistentVolumeClaim)
		if w.client.Get(context.Background(), types.NamespacedName{Namespace: w.name.Namespace, Name: id}, claim) == nil {
			w.disks[claim.UID] = id
		} else {
			w.violation("%s has no volume when the shard is formed", id)
		}
	}
	w.index = 1
}

// The shard as an Admin.

func (w *world) Leader(context.Context) (*storagepb.StatusResponse, error) {
	running := w.running()
	if !w.formed || len(running) < w.quorum() {
		w.leader = ""
		return nil, rpcerr.ErrUnavailable
	}
	if !slices.Contains(running, w.leader) {
		w.leader = running[0]
	}
	st := &storagepb.StatusResponse{Id: w.leader, MembershipIndex: w.index, MembershipPending: w.pending, RefusesAppends: w.refuses, Instruments: slices.Clone(w.owned), Recovery: &storagepb.Recovery{Token: w.token}}
	for id, m := range w.members {
		m.Problem = w.problems[id]
		st.Members = append(st.Members, m)
	}
	for id := range w.abandoned {
		st.Recovery.Abandoned = append(st.Recovery.Abandoned, &storagepb.Member{Id: id})
	}
	return st, nil
}

func (w *world) change(index uint64, do func()) error {
	if index != w.index {
		return rpcerr.ErrInvalid
	}
	do()
	w.index++
	return w.write(nil)
}

func (w *world) AddLearner(_ context.Context, id, address string, index uint64) error {
	return w.change(index, func() {
		w.did(decide.StepJoin, id)
		w.members[id] = &storagepb.Member{Id: id, Address: address}
		w.patient[id] = 2
	})
}

func (w *world) Promote(_ context.Context, id string, index uint64) error {
	if w.patient[id]--; w.patient[id] > 0 {
		return rpcerr.ErrUnavailable
	}
	return w.change(index, func() { w.members[id].Voter = true })
}

func (w *world) Remove(_ context.Context, id string, index uint64) error {
	if id == w.leader {
		return rpcerr.ErrInvalid
	}
	running := w.running()
	left, voters := len(running), w.voters()
	if m := w.members[id]; m != nil && m.Voter {
		voters--
		if slices.Contains(running, id) {
			left--
		}
	}
	if left < voters/2+1 {
		return rpcerr.ErrInvalid
	}
	return w.change(index, func() {
		w.did(decide.StepLeave, id)
		delete(w.members, id)
	})
}

func (w *world) TransferLeadership(context.Context, string) error {
	for _, id := range w.running() {
		if id != w.leader {
			w.did(decide.StepTransfer, w.leader)
			w.leader = id
			return w.write(nil)
		}
	}
	return rpcerr.ErrUnavailable
}

func (w *world) SafeToRestart(_ context.Context, id string) (bool, string, error) {
	others := slices.DeleteFunc(w.running(), func(running string) bool { return running == id })
	return !w.members[id].Voter || len(others) >= w.quorum(), "the others are no quorum", nil
}

func (w *world) AssignInstruments(_ context.Context, instruments []string) error {
	var claims corev1.PersistentVolumeClaimList
	if err := w.list(&claims); err != nil {
		w.t.Fatal(err)
	}
	for _, c := range claims.Items {
		if c.Labels[built.LabelShard] == w.name.Name && len(c.OwnerReferences) > 0 && w.shard().Spec.Storage.Retention.WhenDeleted == v1.RetentionRetain {
			w.violation("the shard gets instruments, and claim %s would be deleted with it", c.Name)
		}
	}
	if w.shard().Status.Restore != nil && w.lake.restored == 0 && !slices.Contains(instruments, storage.RestoreStream) {
		w.violation("the shard takes records of others before it is restored")
	}
	w.did(decide.StepInstruments, "")
	w.owned = slices.Clone(instruments)
	return w.write(nil)
}

func (w *world) Records(context.Context) (int64, error) { return 4711, nil }

func (w *world) Close() error { return nil }

func (w *world) reconciler() *Reconciler {
	return &Reconciler{
		Client: w.lagging(), Uncached: w.operator, Defaults: w.defaults, Namespace: "countinghouse-system",
		Dial: func(m *storage.Map, tls *identity.Source, _ hosts.LookupFunc) (Admin, error) {
			if err := errors.Join(m.Check(), w.mayDial(tls)); err != nil || w.admin == nil {
				return w, err
			}
			return w.admin, nil
		},
		Now: w.certs.now, Events: w.events, Lease: w.lease, MapObstacle: func(string, string) string { return w.mapObstacle },
	}
}

// lagging returns the operator's client with reads from the lagging cache.
func (w *world) lagging() client.Client {
	if w.cache == nil {
		return w.operator
	}
	return interceptor.NewClient(w.operator, interceptor.Funcs{
		Get: func(ctx context.Context, _ client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			return w.cache.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, _ client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			return w.cache.List(ctx, l, opts...)
		},
	})
}

// reconcile runs one reconciliation and returns its error.
func (w *world) reconcile() error {
	r := w.reconciler() // as if the operator had just started
	w.operates = true
	defer func() { w.operates = false }()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.stop = cancel
	_, err := r.Reconcile(ctx, ctrl.Request{NamespacedName: w.name})
	w.mayEvict()
	return err
}

// mayEvict records a violation if the disruption budget lets a drain evict so many pods
// that no quorum is left.
func (w *world) mayEvict() {
	budget := new(policyv1.PodDisruptionBudget)
	if w.client.Get(context.Background(), w.name, budget) != nil || w.recovering() || !w.formed {
		return
	}
	var pods corev1.PodList
	if err := w.list(&pods); err != nil {
		w.t.Fatal(err)
	}
	healthy := 0
	for i := range pods.Items {
		if pods.Items[i].DeletionTimestamp.IsZero() && podstate.Ready(&pods.Items[i]) {
			healthy++
		}
	}
	desired := 0
	if least := budget.Spec.MinAvailable; least != nil {
		desired = least.IntValue()
	} else if most := budget.Spec.MaxUnavailable; most != nil { // counted from spec.replicas
		desired = int(w.shard().Spec.Replicas) - most.IntValue()
	}
	if may, spare := healthy-desired, len(w.staying())-w.quorum(); may > 0 && may > spare {
		w.violation("a drain may take %d pods, and the shard can do without %d of %d voters", may, spare, w.voters())
	}
}

// converge alternates reconciliations and kubelet steps until nothing changes.
func (w *world) converge() {
	w.t.Helper()
	quiet := 0
	for range 400 {
		before := w.writes
		if err := w.reconcile(); err != nil && !errors.Is(err, context.Canceled) {
			w.t.Fatal(err)
		}
		w.everyoneTalks()
		w.kubelet()
		w.everyoneTalks()
		if quiet++; w.writes != before || w.certs.moved || w.collects {
			quiet = 0
		}
		if quiet == 4 { // a learner is rejected twice before it has caught up
			return
		}
	}
	w.t.Fatalf("no end: %+v", w.shard().Status)
}

// spec changes the shard's spec, as a user does.
func (w *world) spec(change func(*v1.InstrumentShardSpec)) {
	w.t.Helper()
	s := w.shard()
	change(&s.Spec)
	s.Generation++
	if err := w.client.Update(context.Background(), s); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) createShard(replicas int32) {
	w.t.Helper()
	s := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Name: w.name.Name, Namespace: w.name.Namespace, Generation: 1}}
	s.Spec = v1.InstrumentShardSpec{
		Cluster: "demo", Instruments: []string{"IF2501", "IC2501"}, Replicas: replicas,
		Storage: v1.StorageSpec{Size: resource.MustParse("10Gi"), Retention: v1.RetentionSpec{WhenScaled: v1.RetentionDelete, WhenDeleted: v1.RetentionRetain}},
	}
	s.Spec.TLS.Mode = w.tls
	if err := w.client.Create(context.Background(), s); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) list(into client.ObjectList) error {
	return w.client.List(context.Background(), into, client.InNamespace(w.name.Namespace))
}

// recoverFrom requests a recovery, as a user does.
func (w *world) recoverFrom(id string) {
	w.t.Helper()
	s := w.shard()
	if s.Annotations == nil {
		s.Annotations = map[string]string{}
	}
	s.Annotations[v1.AnnotationRecoverFrom] = id
	if err := w.client.Update(context.Background(), s); err != nil {
		w.t.Fatal(err)
	}
}

// place describes the shard's final state, for comparisons.
func (w *world) place() string {
	w.t.Helper()
	var b strings.Builder
	s := w.shard()
	for _, m := range s.Status.Members {
		fmt.Fprintf(&b, "%s ready=%t pod=%s\n", m.ID, m.Ready, m.Pod)
	}
	var ids []string
	for id, m := range w.members {
		ids = append(ids, fmt.Sprintf("%s voter=%t", id, m.Voter))
	}
	sort.Strings(ids)
	var claims corev1.PersistentVolumeClaimList
	var pods corev1.PodList
	if err := errors.Join(w.list(&claims), w.list(&pods)); err != nil {
		w.t.Fatal(err)
	}
	fmt.Fprintf(&b, "raft %v next %d owned %v\n", ids, s.Status.NextMember, w.owned)
	if rec := s.Status.Recovery; rec != nil {
		fmt.Fprintf(&b, "recovered from %s, without %v: %s, asked for %q\n", rec.Survivor, rec.Abandoned, rec.Phase, s.Annotations[v1.AnnotationRecoverFrom])
	}
	for _, c := range claims.Items {
		fmt.Fprintf(&b, "claim %s %s abandoned=%t\n", c.Name, c.Spec.Resources.Requests.Storage(), c.Annotations[built.AnnotationRecovery] != "")
	}
	for _, p := range pods.Items {
		fmt.Fprintf(&b, "pod %s %s %s\n", p.Name, p.Status.Phase, p.Annotations[built.AnnotationSpecHash])
	}
	return b.String() + w.secrets()
}

func isDryPatch(opts []client.PatchOption) bool {
	return len(new(client.PatchOptions).ApplyOptions(opts).DryRun) > 0
}
