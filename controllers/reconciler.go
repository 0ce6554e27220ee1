package controllers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/internal/growth"
	"github.com/countinghouse/countinghouse/controllers/internal/stranded"
	"github.com/countinghouse/countinghouse/controllers/internal/topology"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/reclaim"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/identity"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// askTimeout bounds a reconciliation's total wait for a shard's members, and thus how stale the status can be.
	askTimeout = 5 * time.Second
	// requeueAtOnce is the delay after a conflict, which means that the cache was outdated, and after regroup.
	requeueAtOnce = 50 * time.Millisecond
	// requeueSoon is the delay while a shard is not ready.
	requeueSoon = 2 * time.Second
	// requeueLater is the delay for a shard that needs nothing. No watch reports that its
	// leader refuses records, for example because disks are full.
	requeueLater = 10 * time.Second
	// A shard that has been waiting for t is reconciled again after t/requeueDivisor.
	requeueDivisor = 16
)

// Reconciler reconciles InstrumentShards. Its fields must be set before use.
type Reconciler struct {
	client.Client
	// Uncached reads past the Client's cache. The cache may lag behind the operator's own
	// writes, by a different time for each kind of object. SetupWithManager sets it.
	Uncached client.Reader
	// Defaults apply where a spec has no value.
	Defaults resource.Defaults
	// Namespace is where the operator runs. Its pods there may connect to storage nodes.
	Namespace string
	// Domain is the DNS domain of the Kubernetes cluster; default cluster.local.
	Domain string
	// Dial connects to the members of a shard. Production uses DialMembers.
	Dial Dial
	// Propagation bounds how long a changed secret takes to reach every process that
	// mounts it; default DefaultPropagation.
	Propagation time.Duration
	// Now is the clock for issuing and checking certificates; default time.Now.
	Now func() time.Time
	// Events receives events for the people who run the cluster.
	Events events.EventRecorder
	// Lease is the lease that the operator holds, as namespace/name; "" for none.
	Lease string
	// MapObstacle, if set, is shardmap.Reconciler.Obstacle. Without a current map no exchange finds the shard.
	MapObstacle func(namespace, cluster string) string
	// MapChanges, if set, is shardmap.Reconciler.Changes. Without it, views learn of a new map later.
	MapChanges <-chan event.GenericEvent
	// Workers is the number of concurrent reconciliations, at least 1.
	Workers int

	indexed  bool // the Client's cache has the index indexShard
	volumes  reclaim.Volumes
	topology topology.Cache
	// inventories holds an inventory for each shard, by namespaced name.
	inventories sync.Map
	// faulty holds the result of FaultyClusters.
	faulty sync.Map
	// watched holds when the last turn of each namespace's roster began, if it has succeeded.
	watched sync.Map
	// dialShards, if set, stands in for the function of that name.
	dialShards func(*storage.Map, *identity.Source, hosts.LookupFunc) (*storage.Client, error)

	tenuresMu sync.Mutex
	managers  map[string]namespaceManager // by namespace
}

func (r *Reconciler) now() time.Time {
	if r.Now == nil {
		return time.Now()
	}
	return r.Now()
}

// SetupWithManager registers the reconciler for shards and what belongs to them.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	if r.Uncached == nil {
		r.Uncached = m.GetAPIReader()
	}
	for _, o := range []client.Object{&corev1.Pod{}, &corev1.PersistentVolumeClaim{}} {
		if err := m.GetFieldIndexer().IndexField(context.Background(), o, indexShard, shardOf); err != nil {
			return fmt.Errorf("index of %T: %w", o, err)
		}
	}
	r.indexed = true
	if err := stranded.Setup(m); err != nil {
		return err
	}
	if err := r.setupViews(m); err != nil {
		return err
	}
	if err := r.setupRosters(m); err != nil {
		return err
	}
	if err := (&growth.Reconciler{Client: r.Client, Events: r.Events}).SetupWithManager(m); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(m).
		// A change of the status alone needs no reconciliation.
		For(&v1.InstrumentShard{}, builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))).
		Owns(&corev1.Pod{}).Owns(&corev1.Service{}).Owns(&policyv1.PodDisruptionBudget{}).Owns(&networkingv1.NetworkPolicy{}).
		Watches(&corev1.PersistentVolumeClaim{}, handler.EnqueueRequestsFromMapFunc(ofShard)).
		Watches(&v1.InstrumentShard{}, handler.EnqueueRequestsFromMapFunc(r.concerned), builder.WithPredicates(shareChanged)).
		Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(r.certifiers)).
		WithOptions(controller.Options{MaxConcurrentReconciles: r.Workers, RateLimiter: retry.Delays()}).
		Complete(r)
}

// indexShard indexes cached objects by the name of their shard. Without it each
// reconciliation would scan the objects of all shards.
const indexShard = "shard"

func shardOf(o client.Object) []string {
	if name := o.GetLabels()[resource.LabelShard]; name != "" {
		return []string{name}
	}
	return nil
}

// ofShard returns the shard of a volume claim, which may have no owner reference to it.
func ofShard(_ context.Context, o client.Object) []ctrl.Request {
	var out []ctrl.Request
	for _, name := range shardOf(o) {
		out = append(out, ctrl.Request{NamespacedName: types.NamespacedName{Namespace: o.GetNamespace(), Name: name}})
	}
	return out
}

// Reconcile brings a shard closer to its spec.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	shard := new(v1.InstrumentShard)
	if err := r.Get(ctx, req.NamespacedName, shard); apierrors.IsNotFound(err) {
		return r.leave(ctx, req.NamespacedName)
	} else if err != nil {
		return ctrl.Result{}, err
	}
	if works, err := r.worksIn(ctx, req.Namespace); err != nil || !works {
		return ctrl.Result{RequeueAfter: requeueLater}, err
	}
	readGivenUp(shard.Status.Recovery)
	p := &pass{r: r, shard: shard, before: shard.Status.DeepCopy()}
	err := p.run(ctx)
	if apierrors.IsConflict(err) { // the cache was older than the last write
		return ctrl.Result{RequeueAfter: requeueAtOnce}, nil
	}
	if err != nil {
		return ctrl.Result{}, fmt.Errorf("shard %s: %w", req.NamespacedName, err)
	}
	return ctrl.Result{RequeueAfter: p.again()}, nil
}

// leave cleans up after a deleted shard.
func (r *Reconciler) leave(ctx context.Context, shard types.NamespacedName) (ctrl.Result, error) {
	r.inventories.Delete(shard)
	err := errors.Join(reclaim.DropForming(ctx, r, r.Uncached, shard), r.leaveNamespace(ctx, shard.Namespace))
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: requeueAtOnce}, nil
	}
	return ctrl.Result{}, err
}

// again returns the delay until the next reconciliation. It grows while the shard waits
// for the same thing, which may take days.
func (p *pass) again() time.Duration {
	kind := v1.ConditionReconciling
	switch {
	case p.regrouped:
		return requeueAtOnce
	case p.settled() && !p.upkeep || p.shard.Spec.Paused && p.shard.DeletionTimestamp.IsZero():
		return requeueLater
	case p.status().Move != nil:
		return requeueSoon
	case p.settled():
		kind = v1.ConditionCertificatesReady
	}
	c := meta.FindStatusCondition(p.before.Conditions, kind)
	if c == nil || c.Reason == reasonDone || c.ObservedGeneration != p.shard.Generation {
		return requeueSoon
	}
	return min(max(time.Since(c.LastTransitionTime.Time)/requeueDivisor, requeueSoon), requeueLater)
}

// reasonDone is the reason of ConditionReconciling while the shard waits for nothing.
const reasonDone = "Done"

// pass is one reconciliation of a shard.
type pass struct {
	r      *Reconciler
	shard  *v1.InstrumentShard
	before *v1.InstrumentShardStatus
	// view is set in the pass of a view. Then shard is not stored, and only names the view as its cluster.
	view *corev1.Service

	pods   map[string]*corev1.Pod                   // by member
	claims map[string]*corev1.PersistentVolumeClaim // by member
	admin  Admin
	raft   *decide.View  // nil if no leader answers
	asked  time.Duration // time spent waiting for members so far
	// answers has the own status of each member that has answered.
	answers map[string]*storagepb.StatusResponse
	// layout is the cluster around the shard; accept sets it.
	layout *decide.Layout
	// inventory is empty if no leader answers.
	inventory inventory
	// authoritySecret is the secret of the cluster's authority, as last read or written.
	authoritySecret *corev1.Secret
	// reformed is set after step has changed the membership, leader or instruments, which makes raft stale.
	reformed bool
	// regrouped is set after regroup has made its change.
	regrouped bool
	// hosts has the host names of certificates, by the name of their secret; follow sets it.
	hosts map[string][]string
	// waits is what the shard waits for or does next, for the status.
	waits []string
	// stalled is the first of waits that needs intervention, or "".
	stalled string
	// upkeep is set during a CA rotation. The shard still matches its spec.
	upkeep bool
	// replaceable holds the results of mustReplace, by member.
	replaceable map[string]bool
	// refusal is why a requested recovery does not start; "" for none.
	refusal string
	// nodes are the cluster's nodes.
	nodes topology.Nodes
	// unspread is why spread leaves a quorum on one node or in one zone, or "".
	unspread string
}

func (p *pass) status() *v1.InstrumentShardStatus { return &p.shard.Status }

func (p *pass) run(ctx context.Context) error {
	defer func() {
		if p.admin != nil {
			_ = p.admin.Close() // no call is running
		}
	}()
	if err := p.observe(ctx); err != nil {
		return err
	}
	p.observeNodes(ctx)
	if err := p.reconcile(ctx); err != nil {
		return errors.Join(err, p.reportFailure(ctx, err))
	}
	return nil
}

func (p *pass) reconcile(ctx context.Context) error {
	if !p.shard.DeletionTimestamp.IsZero() {
		// Another controller's finalizer may delay the deletion. The objects that the shard owns are deleted with it.
		if err := p.retain(ctx); err != nil {
			return err
		}
		p.later("the shard is being deleted")
		return client.IgnoreNotFound(p.report(ctx))
	}
	p.takeInventory(ctx)
	if field, value := p.shard.Spec.FirstUnreadable(); field != "" {
		p.stall("spec.%s has a value that cannot be read, so the operator changes nothing: correct %s", field, value)
	}
	if p.isLeftAlone() {
		if err := errors.Join(p.retain(ctx), p.certificates(ctx)); err != nil {
			return err
		}
		if p.shard.Spec.Paused {
			p.later("the shard is paused")
		}
		return p.report(ctx)
	}
	phases := []func(context.Context) error{p.accept, p.surround, p.certify, p.bootstrap, p.storage, p.annotateHistory, p.explainReplaced}
	if p.shard.Spec.Hibernated {
		phases = append(phases, p.hibernate)
	} else {
		phases = append(phases, p.recover, p.explainDoubt, p.runPods, p.assign, p.restore, p.membership, p.rollout, p.relocate, p.spread)
	}
	for _, phase := range phases {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return p.report(ctx)
}

// isLeftAlone reports whether the operator may change nothing but retention and certificates.
func (p *pass) isLeftAlone() bool { return p.shard.Spec.Paused || len(p.shard.Spec.Unreadable) > 0 }

// surround applies the shard's supporting objects and volume retention. It runs early, because a drain or deletion can
// come at any time and depends on them. A rejected write stops neither the other writes nor the members.
func (p *pass) surround(ctx context.Context) error {
	if err := p.surroundings(ctx); err != nil {
		return err
	}
	if p.r.MapObstacle != nil {
		if why := p.r.MapObstacle(p.shard.Namespace, p.shard.Spec.Cluster); why != "" {
			p.stall("%s", why)
		}
	}
	return p.tolerate(ctx, "retention of volumes", p.retain(ctx))
}

// certify keeps the certificates up to date. A pod whose certificate is missing waits for it,
// and the others run.
func (p *pass) certify(ctx context.Context) error {
	err := p.certificates(ctx)
	if retry.Refused(err) {
		p.condition(v1.ConditionCertificatesReady, false, "Refused", err.Error())
	}
	return p.tolerate(ctx, "certificates", err)
}

// settled reports whether the shard waits for nothing.
func (p *pass) settled() bool { return len(p.waits) == 0 }

// later records what the shard waits for.
func (p *pass) later(format string, args ...any) {
	if what := fmt.Sprintf(format, args...); !slices.Contains(p.waits, what) {
		p.waits = append(p.waits, what)
	}
}

// stall records a problem that needs intervention.
func (p *pass) stall(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	p.later("%s", what)
	p.stalled = cmp.Or(p.stalled, what)
}

// waitsShown bounds how many of pass.waits the status shows.
const waitsShown = 3

// next says what the shard waits for.
func (p *pass) next() string {
	text := strings.Join(p.waits[:min(len(p.waits), waitsShown)], "; ")
	if more := len(p.waits) - waitsShown; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return p.steady(v1.ConditionReconciling, text)
}

// steady returns a condition's old message if it differs from text only in numbers, such as a member's lag, so that the
// status stays the same. Otherwise it returns text.
func (p *pass) steady(kind, text string) string {
	c := meta.FindStatusCondition(p.before.Conditions, kind)
	if c != nil && numbers.ReplaceAllString(c.Message, "$1") == numbers.ReplaceAllString(text, "$1") {
		return c.Message
	}
	return text
}

// numbers matches standalone numbers, not digits within names.
var numbers = regexp.MustCompile(`(^| )[0-9]+\b`)

// observe lists pods and claims, and asks the shard's leader for its members.
func (p *pass) observe(ctx context.Context) error {
	if err := p.observePods(ctx); err != nil {
		return err
	}
	if err := p.observeClaims(ctx, p.r, p.ownCached()...); err != nil {
		return err
	}
	if err := p.warn(ctx); err != nil {
		return err
	}
	if err := p.ask(ctx); err != nil {
		return err
	}
	return p.noteHealing(ctx)
}

func (p *pass) observePods(ctx context.Context) error {
	var pods corev1.PodList
	if err := p.r.List(ctx, &pods, p.ownCached()...); err != nil {
		return err
	}
	p.pods = make(map[string]*corev1.Pod)
	for i := range pods.Items {
		p.pods[pods.Items[i].Name] = &pods.Items[i]
	}
	return nil
}

func (p *pass) observeClaims(ctx context.Context, from client.Reader, own ...client.ListOption) error {
	var claims corev1.PersistentVolumeClaimList
	if err := from.List(ctx, &claims, own...); err != nil {
		return err
	}
	p.claims = make(map[string]*corev1.PersistentVolumeClaim)
	for i := range claims.Items {
		p.claims[claims.Items[i].Name] = &claims.Items[i]
	}
	return nil
}

// own selects the objects of the shard.
func (p *pass) own() []client.ListOption {
	return []client.ListOption{client.InNamespace(p.shard.Namespace), client.MatchingLabels(resource.ShardLabels(p.shard.Name))}
}

// ownCached is own for reads from the Client's cache.
func (p *pass) ownCached() []client.ListOption {
	if !p.r.indexed {
		return p.own()
	}
	return append(p.own(), client.MatchingFields{indexShard: p.shard.Name})
}

// ask looks for the leader among the members with a running pod, and asks each for its own status.
func (p *pass) ask(ctx context.Context) error {
	m := &storage.Map{Cluster: p.shard.Spec.Cluster, Shards: []storage.Shard{{Name: p.shard.Name, Instruments: decide.Streams(p.shard)}}}
	for _, member := range p.status().Members {
		if pod := p.pods[member.ID]; pod != nil && pod.Status.Phase == corev1.PodRunning {
			m.Shards[0].Members = append(m.Shards[0].Members, storage.Member{ID: member.ID, Address: resource.Address(p.shard, member.ID)})
		}
	}
	if len(m.Shards[0].Members) == 0 {
		return nil
	}
	// Ask ready members first: the others may be on a node that does not answer.
	slices.SortStableFunc(m.Shards[0].Members, func(a, b storage.Member) int {
		return cmp.Compare(podstate.Unready(p.pods[a.ID]), podstate.Unready(p.pods[b.ID]))
	})
	tls, ok := p.credentials(ctx)
	if !ok {
		return nil
	}
	admin, err := p.r.Dial(m, tls, podstate.Lookup(p.pods))
	if err != nil {
		return err
	}
	p.admin = admin
	ctx, cancel := p.asking(ctx)
	defer cancel()
	var surveying sync.WaitGroup
	defer surveying.Wait()
	if s, ok := admin.(surveyor); ok {
		surveying.Go(func() { p.answers = s.survey(ctx) })
	}
	st, err := admin.Leader(ctx)
	if err != nil {
		return nil // the phases that need a leader do nothing
	}
	p.raft = decide.ViewOf(st)
	return nil
}

// asking returns a context for one call to the shard's members, limited to the rest of
// askTimeout. Cancel it as soon as they have answered.
func (p *pass) asking(ctx context.Context) (context.Context, context.CancelFunc) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, askTimeout-p.asked)
	return ctx, func() {
		cancel()
		p.asked += time.Since(began)
	}
}

// remember stores the status before an action that must not be repeated.
func (p *pass) remember(ctx context.Context) error {
	if err := p.r.Status().Update(ctx, p.shard); err != nil {
		return err
	}
	p.before = p.shard.Status.DeepCopy()
	return nil
}

// create creates an object unless it exists.
func (p *pass) create(ctx context.Context, o client.Object) error {
	if err := p.r.Create(ctx, o); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// delete deletes an object if it exists. It does not delete an object with the same name
// but another UID, nor a pod that may be restoring its files.
func (p *pass) delete(ctx context.Context, o client.Object) error {
	if pod, isPod := o.(*corev1.Pod); isPod && p.isBeingFilled(pod) {
		p.awaitPod(pod)
		return nil
	}
	uid := o.GetUID()
	return client.IgnoreNotFound(p.r.Delete(ctx, o, client.Preconditions{UID: &uid}))
}
