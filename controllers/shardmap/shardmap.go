// Package shardmap publishes a cluster's shard map as a ConfigMap. Clients mount it, so they
// need no access to the API server.
package shardmap

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
)

// settle is how long changes are batched before a map is written. Creating a thousand shards at once causes changes for
// minutes.
const settle = 500 * time.Millisecond

// recheckEvery is how often an unchanged map is checked, in case it was deleted.
const recheckEvery = time.Minute

// Of returns a cluster's shard map. It lists the shards that are bootstrapped and in use. Non-voting
// members are left out, unless a shard has no voters.
func Of(cluster string, shards []v1.InstrumentShard) *storage.Map {
	m := &storage.Map{Cluster: cluster}
	for i := range shards {
		if shards[i].Spec.Cluster != cluster {
			continue
		}
		if def := of(&shards[i]); def != nil {
			m.Shards = append(m.Shards, *def)
		}
	}
	shards = decide.InForce(cluster, shards)
	for i := range shards {
		dropHandedOver(m, &shards[i])
	}
	slices.SortFunc(m.Shards, func(a, b storage.Shard) int { return cmp.Compare(a.Name, b.Name) })
	return m
}

// dropHandedOver takes the streams and patterns from a shard's entry that its status still lists although another
// shard has taken them over.
func dropHandedOver(m *storage.Map, s *v1.InstrumentShard) {
	givenUp := sets.New(s.Status.Patterns...).Delete(s.Spec.Patterns...)
	if s.Status.Move == nil && len(givenUp) == 0 || m.Shard(s.Name) == nil {
		return
	}
	own := m.Shard(s.Name)
	for _, other := range m.Shards {
		if s.Status.Move != nil && other.Name == s.Status.Move.To {
			own.Instruments = slices.DeleteFunc(own.Instruments, sets.New(s.Status.Move.Moved...).Intersection(sets.New(other.Instruments...)).Has)
		}
		if other.Name != s.Name {
			own.Patterns = slices.DeleteFunc(own.Patterns, func(p string) bool { return givenUp.Has(p) && slices.Contains(other.Patterns, p) })
		}
	}
}

// of returns a shard's entry in the map, or nil if it has none.
func of(s *v1.InstrumentShard) *storage.Shard {
	used := s.Status.HoldsRecords || len(s.Status.Instruments)+len(s.Status.Patterns)+len(s.Status.Arriving) > 0
	if !s.Status.Bootstrapped || !used || len(s.Status.Members) == 0 {
		return nil
	}
	var voting, all []storage.Member
	for _, m := range s.Status.Members {
		all = append(all, storage.Member{ID: m.ID, Address: resource.Address(s, m.ID)})
		if m.Role == v1.RoleLeader || m.Role == v1.RoleFollower {
			voting = append(voting, all[len(all)-1])
		}
	}
	def := &storage.Shard{Name: s.Name, Instruments: slices.Sorted(slices.Values(s.Status.Instruments)), Patterns: slices.Clone(s.Status.Patterns), Members: voting}
	if len(voting) == 0 {
		def.Members = all
	}
	return def
}

// Reconciler keeps the ConfigMaps up to date. A request names the cluster.
type Reconciler struct {
	client.Client
	// Uncached reads what the cache does not hold.
	Uncached client.Reader
	// Events receives a warning on one of the cluster's shards if the map cannot be written.
	Events events.EventRecorder
	// Changes, if set, receives each map that was written, unless it is full.
	Changes chan<- event.GenericEvent

	obstacles sync.Map // by request: string
}

// errForeign means that somebody else has made a ConfigMap with the map's name.
var errForeign = errors.New("already exists and is not the operator's: rename it, or the cluster")

// Obstacle returns why a cluster's map cannot be written until somebody intervenes, or "". It is safe for concurrent use.
func (r *Reconciler) Obstacle(namespace, cluster string) string {
	stored, _ := r.obstacles.Load(types.NamespacedName{Namespace: namespace, Name: cluster})
	why, _ := stored.(string)
	return why
}

// SetupWithManager registers the reconciler for all shards.
func (r *Reconciler) SetupWithManager(m ctrl.Manager) error {
	if r.Uncached == nil {
		r.Uncached = m.GetAPIReader()
	}
	enqueue := func(o client.Object, q workqueue.TypedRateLimitingInterface[ctrl.Request]) {
		if s, ok := o.(*v1.InstrumentShard); ok {
			q.AddAfter(ctrl.Request{NamespacedName: types.NamespacedName{Namespace: s.Namespace, Name: s.Spec.Cluster}}, settle)
		}
	}
	type queue = workqueue.TypedRateLimitingInterface[ctrl.Request]
	return ctrl.NewControllerManagedBy(m).Named("shardmap").Watches(&v1.InstrumentShard{}, handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueue(e.Object, q) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) {
			before, _ := e.ObjectOld.(*v1.InstrumentShard)
			if now, ok := e.ObjectNew.(*v1.InstrumentShard); ok && before != nil && (before.Status.HoldsRecords != now.Status.HoldsRecords || !reflect.DeepEqual(of(before), of(now))) {
				enqueue(now, q)
			}
		},
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(e.Object, q) },
	}).WithOptions(controller.Options{RateLimiter: retry.Delays()}).Complete(r)
}

// Reconcile writes the map of a cluster if it has changed, and deletes it with the last shard.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	result, err := r.publish(ctx, req)
	switch {
	case err == nil:
		r.obstacles.Delete(req.NamespacedName)
	case retry.Refused(err) || errors.Is(err, errForeign):
		r.obstacles.Store(req.NamespacedName, err.Error())
	}
	return result, err
}

func (r *Reconciler) publish(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var shards v1.InstrumentShardList
	if err := r.List(ctx, &shards, client.InNamespace(req.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return ctrl.Result{}, err
	}
	have := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: req.Namespace, Name: resource.ShardMap(req.Name)}}
	err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(have), have)
	exists := err == nil
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	foreign := exists && have.Labels[resource.LabelCluster] != req.Name
	first := slices.IndexFunc(shards.Items, func(s v1.InstrumentShard) bool { return s.Spec.Cluster == req.Name })
	if first < 0 {
		if !exists || foreign {
			return ctrl.Result{}, nil
		}
		return ctrl.Result{}, client.IgnoreNotFound(r.Delete(ctx, have))
	}
	if foreign {
		return ctrl.Result{}, fmt.Errorf("ConfigMap %s %w", have.Name, errForeign)
	}
	m, missing := Of(req.Name, shards.Items), decide.MissingShards(have, shards.Items)
	m.Shards = append(m.Shards, missing...)
	for _, s := range missing {
		r.warn(&shards.Items[first], "ShardMissing", decide.MissingWarning(s))
	}
	if err := m.Check(); err != nil { // no shard is formed yet, or two have yet to settle a claim
		log.FromContext(ctx).V(1).Info("the shard map stays as it is", "because", err.Error())
		return ctrl.Result{RequeueAfter: recheckEvery}, nil
	}
	text, err := m.YAML()
	if err != nil {
		return ctrl.Result{}, err
	}
	want := resource.ShardMapObject(req.Namespace, req.Name, string(text))
	want.Annotations = map[string]string{resource.AnnotationHolders: holders(req.Name, shards.Items, missing)}
	if exists && same(have, want) {
		return ctrl.Result{RequeueAfter: recheckEvery}, nil
	}
	if exists {
		want.ResourceVersion = have.ResourceVersion
		err = r.Update(ctx, want)
	} else {
		err = r.Create(ctx, want)
	}
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return ctrl.Result{RequeueAfter: settle}, nil
	}
	if err != nil {
		r.warn(&shards.Items[first], "ShardMapOutdated", fmt.Sprintf("ConfigMap %s: %v", want.Name, err))
		return ctrl.Result{}, fmt.Errorf("shard map of cluster %s: %w", req.Name, err)
	}
	select {
	case r.Changes <- event.GenericEvent{Object: want}:
	default:
	}
	if err := r.touchPods(ctx, want); err != nil {
		log.FromContext(ctx).Error(err, "some pods get the new shard map only when their kubelet next looks for changes")
	}
	return ctrl.Result{RequeueAfter: recheckEvery}, nil
}

// holders returns the value of resource.AnnotationHolders.
func holders(cluster string, shards []v1.InstrumentShard, missing []storage.Shard) string {
	names := sets.New[string]()
	for i := range shards {
		if s := &shards[i]; s.Spec.Cluster == cluster && s.Status.HoldsRecords {
			names.Insert(s.Name)
		}
	}
	for _, s := range missing {
		names.Insert(s.Name)
	}
	return strings.Join(sets.List(names), ",")
}

func same(a, b *corev1.ConfigMap) bool {
	const key = resource.ShardMapKey
	return a.Data[key] == b.Data[key] && bytes.Equal(a.BinaryData[key], b.BinaryData[key]) && a.Annotations[resource.AnnotationHolders] == b.Annotations[resource.AnnotationHolders]
}

func (r *Reconciler) warn(on *v1.InstrumentShard, reason, text string) {
	if r.Events != nil {
		r.Events.Eventf(on.DeepCopy(), nil, corev1.EventTypeWarning, reason, "Publish", "%s", note.Event(text))
	}
}

// touchPods touches the pods that mount the map, so that their kubelets refresh it immediately
// instead of after a minute or more.
func (r *Reconciler) touchPods(ctx context.Context, m *corev1.ConfigMap) error {
	var pods corev1.PodList
	if err := r.Uncached.List(ctx, &pods, client.InNamespace(m.Namespace), client.MatchingLabels{resource.LabelAccess: resource.AccessAllowed}); err != nil {
		return err
	}
	var errs []error
	for i := range pods.Items {
		pod := &pods.Items[i]
		if !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.ConfigMap != nil && v.ConfigMap.Name == m.Name }) {
			continue
		}
		before := pod.DeepCopy()
		if pod.Annotations == nil {
			pod.Annotations = map[string]string{}
		}
		pod.Annotations[resource.AnnotationShardMap] = m.ResourceVersion
		errs = append(errs, client.IgnoreNotFound(r.Patch(ctx, pod, client.MergeFrom(before))))
	}
	return errors.Join(errs...)
}
