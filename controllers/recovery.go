package controllers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// recover rebuilds a shard after a permanent loss of quorum, from the member named in AnnotationRecoverFrom. The status
// records the decision before anything happens, and each phase before the next one begins:
//
//   - Isolating: all other members are abandoned. They count as lost and get no new pods.
//     Their volume claims are marked, so that they are never used for members again. Their
//     pods end.
//   - Restarting: once their pods are gone, the survivor's pod is replaced by one that makes it the
//     only voter.
//   - Refilling: the survivor leads. The annotation is removed, and lost members are
//     replaced as usual.
//   - Done: the shard has all its members.
func (p *pass) recover(ctx context.Context) error {
	if name := p.shard.Annotations[v1.AnnotationRecoverFrom]; name != "" && !p.recovering() {
		if p.refusal = p.mayNotRecover(name); p.refusal != "" {
			p.reportRefusal(name)
			return nil
		}
		if err := p.decide(ctx, name); err != nil {
			return err
		}
	}
	rec := p.status().Recovery
	if rec == nil {
		return nil
	}
	switch rec.Phase {
	case v1.RecoveryIsolating:
		return p.isolate(ctx, rec)
	case v1.RecoveryRestarting:
		return p.restartSurvivor(ctx, rec)
	case v1.RecoveryRefilling:
		return p.finishRecovery(ctx, rec)
	}
	return nil
}

// recovering reports whether a recovery has begun and the survivor does not lead yet.
func (p *pass) recovering() bool {
	rec := p.status().Recovery
	return rec != nil && (rec.Phase == v1.RecoveryIsolating || rec.Phase == v1.RecoveryRestarting)
}

// mayNotRecover returns why the shard cannot continue from a member, or "".
func (p *pass) mayNotRecover(name string) string {
	if p.raft != nil {
		return fmt.Sprintf("member %s leads the shard: there is a quorum, and nothing is to be recovered", p.raft.Leader)
	}
	lost, members, is := decide.QuorumLost(p.shard, p.raft)
	if !is {
		return fmt.Sprintf("%d of %d members have lost their volume: the others can elect a leader once they run. "+
			"If the disk of another is gone for good though its volume claim is there, delete the claim first", lost, members)
	}
	i := slices.IndexFunc(p.status().Members, func(m v1.MemberStatus) bool { return m.ID == name })
	survivors := decide.Survivors(p.status().Members)
	switch {
	case i < 0:
		return fmt.Sprintf("the shard has no member %q: name one of %s", name, strings.Join(survivors, ", "))
	case p.shard.Fenced(name):
		return fmt.Sprintf("member %s is taken out of service: take it back first", name)
	case cannotOpen(p.answers[name]):
		return fmt.Sprintf("member %s cannot open its files: name another", name)
	case !slices.Contains(survivors, name):
		return fmt.Sprintf("member %s has no data of the shard: name one of %s", name, strings.Join(survivors, ", "))
	}
	return ""
}

// reportRefusal emits an event, once for each reason.
func (p *pass) reportRefusal(name string) {
	if c := meta.FindStatusCondition(p.before.Conditions, v1.ConditionRecovery); c != nil && c.Reason == reasonRefused && c.Message == p.refusal {
		return
	}
	p.event(corev1.EventTypeWarning, "RecoveryRefused", "no recovery from %s: %s", name, p.refusal)
}

// decide records the decision to recover.
func (p *pass) decide(ctx context.Context, name string) error {
	st := p.status()
	now := time.Now().UTC()
	rec := &v1.RecoveryStatus{
		Survivor: name, Token: now.Format("20060102T150405.000Z"), StartedAt: metav1.NewTime(now.Truncate(time.Second)), Phase: v1.RecoveryIsolating,
	}
	for i := range st.Members {
		if m := &st.Members[i]; m.ID != name {
			m.Role = v1.RoleLost
			rec.Abandoned = append(rec.Abandoned, m.ID)
		}
	}
	st.Recovery = rec
	p.event(corev1.EventTypeWarning, "Recovering", "the shard goes on from member %s alone; %s are abandoned, and what they acknowledged without it is lost",
		name, strings.Join(rec.Abandoned, ", "))
	return p.remember(ctx)
}

func (p *pass) isAbandoned(id string) bool {
	rec := p.status().Recovery
	return rec != nil && slices.Contains(rec.Abandoned, id)
}

// recoveryToken returns the recovery token for a member's pod, or "".
func (p *pass) recoveryToken(id string) string {
	rec := p.status().Recovery
	if rec == nil || rec.Survivor != id || rec.Phase != v1.RecoveryRestarting && rec.Phase != v1.RecoveryRefilling {
		return ""
	}
	return rec.Token
}

// isolate deletes the pods of the abandoned members and waits until they are gone.
func (p *pass) isolate(ctx context.Context, rec *v1.RecoveryStatus) error {
	p.raft = nil // any leader that answers is abandoned, or depends on abandoned members
	var left []string
	for _, id := range rec.Abandoned {
		if err := p.markAbandoned(ctx, id, rec.Token); err != nil {
			return err
		}
		pod := p.pods[id]
		if pod == nil {
			continue
		}
		left = append(left, id)
		if pod.DeletionTimestamp.IsZero() {
			if err := p.delete(ctx, pod); err != nil {
				return err
			}
		}
	}
	if len(left) > 0 {
		p.later("the pods of abandoned members end: %s; one on a node that is gone for good ends when the node is deleted", strings.Join(left, ", "))
		return nil
	}
	rec.Phase = v1.RecoveryRestarting
	if err := p.remember(ctx); err != nil {
		return err
	}
	return p.restartSurvivor(ctx, rec)
}

// markAbandoned marks the volume claim of an abandoned member, if it has one.
func (p *pass) markAbandoned(ctx context.Context, id, token string) error {
	claim := p.claims[id]
	if claim == nil || claim.Annotations[resource.AnnotationRecovery] != "" {
		return nil
	}
	want := claim.DeepCopy()
	metav1.SetMetaDataAnnotation(&want.ObjectMeta, resource.AnnotationRecovery, token)
	return client.IgnoreNotFound(p.patchClaim(ctx, claim, want))
}

// restartSurvivor deletes the survivor's pod and waits until the survivor leads. runPods
// creates the new pod, which is told to recover.
func (p *pass) restartSurvivor(ctx context.Context, rec *v1.RecoveryStatus) error {
	if p.raft != nil && p.raft.Leader == rec.Survivor && p.raft.Recovery == rec.Token {
		if err := p.dropAnnotation(ctx); err != nil {
			return err
		}
		rec.Phase = v1.RecoveryRefilling
		p.event(corev1.EventTypeNormal, "RecoveredAlone", "member %s leads the shard again, alone; further members join", rec.Survivor)
		return p.remember(ctx)
	}
	p.raft = nil
	p.later("member %s starts as the shard's only voter", rec.Survivor)
	pod := p.pods[rec.Survivor]
	if pod == nil || !pod.DeletionTimestamp.IsZero() || pod.Annotations[resource.AnnotationRecovery] == rec.Token && pod.Annotations[resource.AnnotationFenced] == "" {
		return nil
	}
	return p.delete(ctx, pod)
}

// dropAnnotation removes the annotation that requested the recovery, so that the recovery
// does not start again.
func (p *pass) dropAnnotation(ctx context.Context) error {
	if _, there := p.shard.Annotations[v1.AnnotationRecoverFrom]; !there {
		return nil
	}
	before := p.shard.DeepCopy()
	delete(p.shard.Annotations, v1.AnnotationRecoverFrom)
	status := p.shard.Status.DeepCopy()
	err := p.r.Patch(ctx, p.shard, client.MergeFrom(before))
	p.shard.Status = *status // the response contains the stored status
	return err
}

// finishRecovery completes the recovery once the shard has all its members.
func (p *pass) finishRecovery(ctx context.Context, rec *v1.RecoveryStatus) error {
	if p.raft == nil || p.raft.Voters() < p.shard.Spec.Replicas {
		return nil
	}
	now := metav1.NewTime(time.Now().UTC().Truncate(time.Second))
	rec.Phase, rec.FinishedAt = v1.RecoveryDone, &now
	p.event(corev1.EventTypeNormal, "Recovered", "the shard has all its members again; %s", p.keptClaims())
	return p.remember(ctx)
}

// keptClaims says which volumes of abandoned members still exist.
func (p *pass) keptClaims() string {
	var names []string
	for id, claim := range p.claims {
		if claim.Annotations[resource.AnnotationRecovery] != "" {
			names = append(names, id)
		}
	}
	if len(names) == 0 {
		return "no volume of an abandoned member is left"
	}
	slices.Sort(names)
	return fmt.Sprintf("volumes of abandoned members are kept; when the exchange goes on and nobody needs them: kubectl delete pvc --namespace %s %s",
		p.shard.Namespace, strings.Join(names, " "))
}

const reasonRefused = "Refused"

// recoveryCondition sets the condition for a requested recovery.
func (p *pass) recoveryCondition() {
	st := p.status()
	rec := st.Recovery
	switch {
	case p.refusal != "":
		p.condition(v1.ConditionRecovery, false, reasonRefused, p.refusal)
	case rec == nil:
		meta.RemoveStatusCondition(&st.Conditions, v1.ConditionRecovery)
	case rec.Phase == v1.RecoveryDone:
		p.condition(v1.ConditionRecovery, false, string(rec.Phase), fmt.Sprintf("the shard went on from member %s; %s", rec.Survivor, p.keptClaims()))
	default:
		p.condition(v1.ConditionRecovery, true, string(rec.Phase), fmt.Sprintf("the shard goes on from member %s; %s are abandoned", rec.Survivor, strings.Join(rec.Abandoned, ", ")))
	}
}
