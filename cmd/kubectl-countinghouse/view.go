package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// view is a shard as the API server and its members show it.
type view struct {
	shard  *v1.InstrumentShard
	pods   map[string]*corev1.Pod
	claims map[string]*corev1.PersistentVolumeClaim
	// asked holds, by member, what each has answered.
	asked map[string]answer
	// leader is the status of the member that leads in the latest term, nil for none.
	leader *storagepb.StatusResponse
	// silent is when the operator fell silent, or zero if it is active or its state is unknown.
	silent time.Time
}

// answer is a member's own status, or why there is none.
type answer struct {
	status *storagepb.StatusResponse
	err    error
}

// members returns a client for the given members of a shard, or nil if ids is empty.
func (s *session) members(ctx context.Context, shard *v1.InstrumentShard, ids []string) (*client.Client, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	m := &client.Map{Cluster: shard.Spec.Cluster, Shards: []client.Shard{{Name: shard.Name, Instruments: decide.Streams(shard)}}}
	for _, id := range ids {
		m.Shards[0].Members = append(m.Shards[0].Members, client.Member{ID: id, Address: resource.Address(shard, id)})
	}
	certificate, err := s.certificate(ctx, shard)
	if err != nil {
		return nil, err
	}
	lookup := net.DefaultResolver.LookupHost // without one, a plugin that runs in a pod could reach only that pod's namespace
	return client.New(m, client.Options{AttemptTimeout: s.timeout, TLS: certificate, Lookup: lookup, Dial: []grpc.DialOption{
		connlimit.Reserved(),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			pod, _, _ := strings.Cut(address, ".") // members name each other by their addresses in the cluster
			return s.reach(ctx, shard.Namespace, pod, resource.PortGRPC)
		}),
	}})
}

// certificate returns the operator's certificate, which administrators also use to call a
// shard's members, or nil if the shard has no TLS.
func (s *session) certificate(ctx context.Context, shard *v1.InstrumentShard) (*identity.Source, error) {
	name := resource.OperatorSecret(shard)
	if name == "" {
		return nil, nil
	}
	source, err := s.certificateIn(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("shard %s: its members want %w", shard.Name, err)
	}
	return source, nil
}

// reason returns an error's message without the gRPC status prefix.
func reason(err error) string {
	var answered interface{ GRPCStatus() *status.Status }
	if errors.As(err, &answered) {
		return answered.GRPCStatus().Message()
	}
	return err.Error()
}

// look builds a view from the API server and from every running member.
func (s *session) look(ctx context.Context, shard *v1.InstrumentShard) (*view, error) {
	v := &view{shard: shard, pods: map[string]*corev1.Pod{}, claims: map[string]*corev1.PersistentVolumeClaim{}, asked: map[string]answer{}}
	own := []kube.ListOption{kube.InNamespace(shard.Namespace), kube.MatchingLabels(resource.ShardLabels(shard.Name))}
	var pods corev1.PodList
	var claims corev1.PersistentVolumeClaimList
	if err := s.kube.List(ctx, &pods, own...); err != nil {
		return nil, apiError(err)
	}
	if err := s.kube.List(ctx, &claims, own...); err != nil {
		return nil, apiError(err)
	}
	for i := range pods.Items {
		v.pods[pods.Items[i].Name] = &pods.Items[i]
	}
	for i := range claims.Items {
		v.claims[claims.Items[i].Name] = &claims.Items[i]
	}
	v.silent = s.operatorSilent(ctx, shard)
	s.ask(ctx, v)
	return v, nil
}

// operatorSilent returns when an operator last handled the shard, or zero if one is active. The lease shows that within
// seconds. The age of the status is the fallback, for users who may not read the lease, and for an operator that runs but
// fails to write the status.
func (s *session) operatorSilent(ctx context.Context, shard *v1.InstrumentShard) time.Time {
	if namespace, name, _ := strings.Cut(shard.Status.Operator, "/"); name != "" {
		lease := new(coordinationv1.Lease)
		err := s.kube.Get(ctx, kube.ObjectKey{Namespace: namespace, Name: name}, lease)
		if apierrors.IsNotFound(err) { // the operator's namespace was deleted
			return shard.LastChecked()
		}
		if renewed, holder := lease.Spec.RenewTime, lease.Spec.HolderIdentity; err == nil && renewed != nil &&
			(s.now().Sub(renewed.Time) > silentAfter || holder == nil || *holder == "") {
			return renewed.Time
		}
	}
	if shard.Outdated(s.now()) {
		return shard.LastChecked()
	}
	return time.Time{}
}

// silentAfter is well above the time between two renewals of the operator's lease.
const silentAfter = 20 * time.Second

func isReady(pod *corev1.Pod) bool {
	return isRunning(pod) && podstate.Ready(pod)
}

// running returns the members that have a running pod, in the status's order.
func (v *view) running() (ids []string) {
	for _, m := range v.shard.Status.Members {
		if isRunning(v.pods[m.ID]) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// ask asks every running member for its status, all at once.
func (s *session) ask(ctx context.Context, v *view) {
	ids := v.running()
	c, err := s.members(ctx, v.shard, ids)
	if c == nil {
		for _, id := range ids {
			v.asked[id] = answer{err: err}
		}
		return
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			st, err := c.Status(ctx, v.shard.Name, id)
			mu.Lock()
			defer mu.Unlock()
			v.asked[id] = answer{st, err}
		})
	}
	wg.Wait()
	for _, a := range v.asked {
		if a.err == nil && a.status.State == client.StateLeader && (v.leader == nil || a.status.Term > v.leader.Term) {
			v.leader = a.status
		}
	}
}
