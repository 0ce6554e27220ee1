package controllers

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// replaceUntested is the age at which a pod that does not start is replaced, even without
// evidence that a new one would differ.
const replaceUntested = 3 * time.Minute

// correct replaces a pod that is not running and would be built differently now. Otherwise it
// might never run, for example because its image does not exist. A running pod counts
// towards the quorum and is left to rollout.
func (p *pass) correct(ctx context.Context, pod *corev1.Pod) error {
	if podstate.Running(pod) {
		return nil
	}
	must, err := p.mustReplace(ctx, pod)
	if err != nil || !must {
		return err
	}
	p.later("the pod of member %s, which does not run, is replaced", pod.Name)
	return p.delete(ctx, pod)
}

// mustReplace reports whether a pod must be replaced. For a healthy pod only the shard's spec counts, so that an
// upgrade of the operator restarts no pods. For an unhealthy pod every input counts, since any may be the cause.
func (p *pass) mustReplace(ctx context.Context, pod *corev1.Pod) (bool, error) {
	must, known := p.replaceable[pod.Name]
	if known {
		return must, nil
	}
	must, err := p.differs(ctx, pod)
	if err == nil {
		if p.replaceable == nil {
			p.replaceable = make(map[string]bool)
		}
		p.replaceable[pod.Name] = must
	}
	return must, err
}

func (p *pass) differs(ctx context.Context, pod *corev1.Pod) (bool, error) {
	if p.isBeingFilled(pod) {
		return false, nil
	}
	want, err := p.buildPod(pod.Name, resource.Formation{})
	if err != nil {
		return false, err
	}
	fenced := p.getsFenced(pod.Name)
	if (pod.Annotations[resource.AnnotationFenced] != "") != fenced || !p.isOwned(pod) {
		return true, nil // the pods of a shard that was deleted with --cascade=orphan have no owner
	}
	trouble := !fenced && !podstate.Ready(pod) && !podstate.Starting(pod) || p.raft != nil && p.raft.Members[pod.Name].GetProblem() != ""
	switch {
	case pod.Annotations[resource.AnnotationSpecHash] != want.Annotations[resource.AnnotationSpecHash]:
		return true, nil
	case !trouble:
		return false, nil
	case podstate.Unschedulable(pod) && p.hasVolume(pod.Name) && resource.DemandsSpread(p.shard, pod):
		return true, nil
	case pod.Annotations[resource.AnnotationBuilt] != want.Annotations[resource.AnnotationBuilt]:
		return true, nil
	}
	if !podstate.Stuck(pod, p.now()) {
		return false, nil
	}
	fresh, err := p.buildPod(pod.Name, resource.Formation{})
	return err == nil && p.admittedDifferently(ctx, pod, fresh), nil
}

// isFenced reports whether a member should be taken out of service. Requested members are
// fenced in order, as long as the rest form a quorum.
func (p *pass) isFenced(id string) bool {
	if !p.shard.Fenced(id) || p.recovering() {
		return false
	}
	voters, _ := decide.Electorate(p.shard, p.raft, p.pods)
	named := slices.DeleteFunc(strings.Split(p.shard.Annotations[v1.AnnotationFence], ","), func(m string) bool { return !p.stays(m) })
	if before := slices.Index(named, id); before >= 0 && int32(before) < voters-resource.Quorum(voters) {
		return true
	}
	p.later("member %s stays in service: the others would be no quorum", id)
	return false
}

// getsFenced reports whether a member's next pod is to be out of service. A fence begins only when the
// others are a quorum, and then holds until it is lifted: somebody may be changing the volume.
func (p *pass) getsFenced(id string) bool {
	if !p.isFenced(id) {
		return false
	}
	if pod := p.pods[id]; pod != nil && pod.Annotations[resource.AnnotationFenced] != "" {
		return true
	}
	voters, _ := decide.Electorate(p.shard, p.raft, p.pods)
	ready := int32(0)
	for _, m := range p.status().Members {
		if m.ID == id && m.Fenced {
			return true
		}
		if pod := p.pods[m.ID]; m.ID != id && pod != nil && podstate.Ready(pod) && m.UnsoundSince == nil && (m.Role == v1.RoleLeader || m.Role == v1.RoleFollower) {
			ready++
		}
	}
	return ready >= resource.Quorum(voters)
}

// admittedDifferently reports whether admission would treat the pod differently now, using a dry run of fresh. If the
// dry run is rejected, there is nothing to compare. If a quota rejects it, the pod is still replaced every
// replaceUntested, in case that helps.
func (p *pass) admittedDifferently(ctx context.Context, pod, fresh *corev1.Pod) bool {
	fresh.Name += "-dry-run" // the pod itself exists
	if err := p.r.Create(ctx, fresh, client.DryRunAll); err != nil {
		return overQuota(err) && p.now().After(pod.CreationTimestamp.Add(replaceUntested))
	}
	return !equality.Semantic.DeepEqual(podstate.AdmissionOf(fresh), podstate.AdmissionOf(pod))
}

// admitsSuccessor reports whether the API server would accept a member's next pod, and stalls the shard if not. A quota
// proves nothing, because the present pod still counts against it.
func (p *pass) admitsSuccessor(ctx context.Context, id string) bool {
	next, err := p.buildPod(id, resource.Formation{})
	if err == nil {
		err = p.r.Create(ctx, next, client.DryRunAll) // admission and validation come before the check of the name
	}
	if retry.Refused(err) && !overQuota(err) {
		p.stall("member %s keeps its pod, because a new one would be rejected: %v", id, err)
		return false
	}
	return true
}

func overQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota")
}
