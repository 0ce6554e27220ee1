package controllers

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// surroundings creates and updates the shard's Services, disruption budget and network policy. If the API server
// rejects one, it continues with the others.
func (p *pass) surroundings(ctx context.Context) error {
	voters, others := decide.Electorate(p.shard, p.raft, p.pods)
	if p.leaves() { // the leaving voter's pod will count among the others
		if after := others + 1; resource.Quorum(voters-1)+after > resource.Quorum(voters)+others {
			voters, others = voters-1, after
		}
	}
	for _, o := range []struct{ want, have client.Object }{
		{resource.Peers(p.shard), new(corev1.Service)},
		{resource.Service(p.shard), new(corev1.Service)},
		{resource.DisruptionBudget(p.shard, voters, others+p.unsoundButReady()), new(policyv1.PodDisruptionBudget)},
		{resource.NetworkPolicy(p.shard, p.r.Namespace), new(networkingv1.NetworkPolicy)},
	} {
		if err := p.tolerate(ctx, "objects around the members", p.apply(ctx, o.want, o.have)); err != nil {
			return err
		}
	}
	return nil
}

// leaves reports whether the next membership change removes a voter that has a pod.
func (p *pass) leaves() bool {
	if p.raft == nil {
		return false
	}
	m := decide.NextMove(p.status().Members, p.raft, p.shard.Spec.Replicas)
	pod := p.pods[m.ID]
	return m.Kind == decide.MoveRemove && p.raft.Members[m.ID].GetVoter() && pod != nil && pod.DeletionTimestamp.IsZero()
}

// apply creates or updates an object, unless it is up to date or belongs to somebody
// else. have is an empty object of the same type.
func (p *pass) apply(ctx context.Context, want, have client.Object) error {
	built, err := resource.Hash(want)
	if err != nil {
		return err
	}
	want.SetAnnotations(map[string]string{resource.AnnotationBuilt: built})
	err = p.r.Get(ctx, client.ObjectKeyFromObject(want), have)
	if apierrors.IsNotFound(err) {
		if err := p.r.Create(ctx, want); !apierrors.IsAlreadyExists(err) {
			return err
		}
		err = p.r.Uncached.Get(ctx, client.ObjectKeyFromObject(want), have) // it is new, or lacks the labels that the cache selects
	}
	if err != nil || have.GetAnnotations()[resource.AnnotationBuilt] == built {
		return err
	}
	if have.GetLabels()[resource.LabelShard] != p.shard.Name {
		p.stall("%T %s is there already and not the shard's: rename one of them", have, have.GetName())
		return nil
	}
	want.SetResourceVersion(have.GetResourceVersion())
	if service, ok := want.(*corev1.Service); ok {
		service.Spec.ClusterIP = have.(*corev1.Service).Spec.ClusterIP
	}
	return p.r.Update(ctx, want)
}
