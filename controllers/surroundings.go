package controllers

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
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
	for _, o := range []struct {
		want, have client.Object
		isOn       bool
	}{
		{resource.Peers(p.shard), new(corev1.Service), true},
		{resource.Service(p.shard), new(corev1.Service), true},
		{resource.DisruptionBudget(p.shard, voters, others+p.unsoundButReady()), new(policyv1.PodDisruptionBudget), p.shard.Spec.DisruptionBudget.IsOn()},
		{resource.NetworkPolicy(p.shard, p.r.Namespace), new(networkingv1.NetworkPolicy), p.shard.Spec.NetworkPolicy.IsOn()},
	} {
		keep := p.apply
		if !o.isOn {
			keep = p.withdraw
		}
		if err := p.tolerate(ctx, "objects around the members", keep(ctx, o.want, o.have)); err != nil {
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

// apply creates an object, or gives it the wanted spec, unless it belongs to somebody else. Labels and annotations that
// others have added stay. have is an empty object of the same type.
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
	if err != nil {
		return err
	}
	if !p.isOurs(have) {
		p.stall("%T %s is there already and not the shard's: rename one of them", have, have.GetName())
		return nil
	}
	right := corrected(have, want)
	if equality.Semantic.DeepEqual(right, have) {
		return nil
	}
	wasEdited := have.GetAnnotations()[resource.AnnotationBuilt] == built
	if err := p.r.Update(ctx, right); err != nil {
		return err
	}
	if hasChanged := right.GetResourceVersion() != have.GetResourceVersion(); wasEdited && hasChanged {
		p.event(corev1.EventTypeWarning, "EditUndone", "an edit of %s %s was undone; spec.disruptionBudget and spec.networkPolicy switch those two off",
			want.GetObjectKind().GroupVersionKind().Kind, want.GetName())
	}
	return nil
}

// withdraw deletes an object that is switched off, if it is the shard's.
func (p *pass) withdraw(ctx context.Context, want, have client.Object) error {
	if err := p.r.Get(ctx, client.ObjectKeyFromObject(want), have); err != nil || !p.isOurs(have) {
		return client.IgnoreNotFound(err)
	}
	return p.delete(ctx, have)
}

func (p *pass) isOurs(o client.Object) bool {
	return o.GetLabels()[resource.LabelShard] == p.shard.Name || p.isOwned(o)
}

// corrected returns a copy of have with the spec, owner, labels and annotations of want.
func corrected(have, want client.Object) client.Object {
	right := have.DeepCopyObject().(client.Object)
	right.SetLabels(labels.Merge(have.GetLabels(), want.GetLabels()))
	right.SetAnnotations(labels.Merge(have.GetAnnotations(), want.GetAnnotations()))
	right.SetOwnerReferences(want.GetOwnerReferences())
	switch o := right.(type) {
	case *policyv1.PodDisruptionBudget:
		o.Spec = want.(*policyv1.PodDisruptionBudget).Spec
	case *networkingv1.NetworkPolicy:
		o.Spec = want.(*networkingv1.NetworkPolicy).Spec
	case *corev1.Service:
		o.Spec = withAssigned(want.(*corev1.Service).Spec, &o.Spec)
	}
	return right
}

// withAssigned adds to a Service's spec what the API server has filled in.
func withAssigned(want corev1.ServiceSpec, have *corev1.ServiceSpec) corev1.ServiceSpec {
	if want.ClusterIP == "" || want.ClusterIP == have.ClusterIP {
		want.ClusterIP, want.ClusterIPs = have.ClusterIP, have.ClusterIPs
	}
	want.IPFamilies, want.IPFamilyPolicy = have.IPFamilies, have.IPFamilyPolicy
	if have.SessionAffinity == corev1.ServiceAffinityNone {
		want.SessionAffinity = have.SessionAffinity
	}
	if policy := have.InternalTrafficPolicy; policy != nil && *policy == corev1.ServiceInternalTrafficPolicyCluster {
		want.InternalTrafficPolicy = policy
	}
	return want
}
