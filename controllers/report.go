package controllers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// checkedEvery is how often Checked is refreshed if nothing else changes. Each refresh is a write to the API server.
const checkedEvery = v1.StatusLifetime - time.Minute

// patternsShown bounds the patterns in InstrumentSummary.
const patternsShown = 3

// report stores the status if it has changed, or if Checked is due for a refresh.
func (p *pass) report(ctx context.Context) error {
	st := p.status()
	st.ObservedGeneration, st.Operator = p.shard.Generation, p.r.Lease
	st.Selector = resource.Selector(p.shard.Name)
	st.Leader, st.Replicas, st.ReadyReplicas = "", 0, 0
	if p.raft != nil {
		st.Leader = p.raft.Leader
	}
	for i := range st.Members {
		p.describe(&st.Members[i])
	}
	st.InstrumentSummary = strings.TrimSpace(decide.Summary(placement.NamesIn(p.shard.Spec.Instruments).All(st.Instruments)) + " " + strings.Join(st.Patterns[:min(len(st.Patterns), patternsShown)], " "))
	p.conditions()
	p.spreadCondition()
	p.recoveryCondition()
	p.restoreCondition()
	p.summarize()
	was := meta.FindStatusCondition(p.before.Conditions, v1.ConditionStalled)
	if is := meta.FindStatusCondition(st.Conditions, v1.ConditionStalled); is.Status == metav1.ConditionTrue && (was == nil || was.Message != is.Message) {
		p.event(corev1.EventTypeWarning, "Stalled", "%s", is.Message)
	}
	now := metav1.Now()
	if equality.Semantic.DeepEqual(p.before, st) && st.Checked != nil && now.Sub(st.Checked.Time) < checkedEvery {
		return nil
	}
	st.Checked = &now
	return p.r.Status().Update(ctx, p.shard)
}

// reportFailure stores what was observed before the reconciliation failed, without the failed phase's changes. The
// status must not keep saying that all is well while the API server rejects the members' pods.
func (p *pass) reportFailure(ctx context.Context, err error) error {
	if apierrors.IsConflict(err) || ctx.Err() != nil {
		return nil // not a failure: the next reconciliation follows at once, or the operator is stopping
	}
	p.shard.Status = *p.before.DeepCopy()
	p.waits = nil
	if retry.Refused(err) {
		p.stall("blocked: %v", err)
	} else {
		p.later("blocked: %v", err)
		if c := meta.FindStatusCondition(p.before.Conditions, v1.ConditionReconciling); c == nil || c.Message != p.next() {
			p.event(corev1.EventTypeWarning, "Blocked", "%v", err)
		}
	}
	return client.IgnoreNotFound(p.report(ctx))
}

func (p *pass) describe(m *v1.MemberStatus) {
	st := p.status()
	pod := p.pods[m.ID]
	m.Pod, m.Ready, m.Node = "", false, p.nodeOf(m.ID)
	m.Zone = p.nodes.Zone(m.Node)
	if pod != nil {
		m.Pod, m.Ready = pod.Name, podstate.Ready(pod)
		m.Fenced = pod.Annotations[resource.AnnotationFenced] != ""
	}
	p.timeWait(m, pod)
	// The member's last role would not do: a learner may have been promoted just before it was lost.
	if m.Role == v1.RoleLost && p.raft != nil && !p.raft.Pending {
		m.NonVoter = !p.raft.Members[m.ID].GetVoter()
	}
	if m.Role == v1.RoleLost || m.Role == v1.RoleLeaving {
		return
	}
	if m.Ready {
		st.ReadyReplicas++
	}
	if p.raft == nil {
		if m.Role == v1.RoleLeader {
			m.Role = v1.RoleFollower // there is no leader at present
		}
		if m.Role != v1.RoleJoining {
			st.Replicas++
		}
		return
	}
	r := p.raft.Members[m.ID]
	switch {
	case r == nil:
		return // it is still joining
	case m.ID == p.raft.Leader:
		m.Role = v1.RoleLeader
	case r.Voter:
		m.Role = v1.RoleFollower
	default:
		m.Role = v1.RoleLearner
	}
	st.Replicas++
}

// reasonRecordsRefused is the reason of ConditionAvailable while disks are full.
const reasonRecordsRefused = "RecordsRefused"

func (p *pass) conditions() {
	st := p.status()
	ready, voters := decide.ReadyVoters(p.shard, p.raft, p.pods)
	lost, _, _ := decide.QuorumLost(p.shard, p.raft)
	for _, m := range st.Members {
		if m.NonVoter { // it is lost too, though the quorum does not depend on it
			lost++
		}
	}
	switch {
	case p.hibernates():
		p.condition(v1.ConditionAvailable, false, v1.ReasonHibernated, "the shard takes no records while spec.hibernated is set")
	case st.Leader == "":
		p.condition(v1.ConditionAvailable, false, "NoLeader", "no member leads the shard"+p.unscheduled())
	case ready < resource.Quorum(voters):
		p.tooFewReady(v1.ConditionAvailable, ready, voters)
	case decide.Restoring(p.shard):
		p.condition(v1.ConditionAvailable, false, string(v1.RestoreRunning), "the shard takes no records before it has those of the lake")
	case p.raft.Refuses != "":
		p.condition(v1.ConditionAvailable, false, reasonRecordsRefused, "the shard takes no records: "+p.raft.Refuses)
	default:
		p.condition(v1.ConditionAvailable, true, "LeaderAndQuorum", "a member leads, and a quorum is ready")
	}
	unsound := p.healingConditions()
	if p.hibernates() && lost == 0 {
		p.condition(v1.ConditionDegraded, false, v1.ReasonHibernated, "all members have their volume")
	} else if st.ReadyReplicas < p.shard.Spec.Replicas || lost > 0 {
		message := fmt.Sprintf("%d of %d members are ready, %d have lost their volume", st.ReadyReplicas, p.shard.Spec.Replicas, lost)
		for _, m := range st.Members {
			if m.Fenced {
				message += "; taken out of service: " + m.ID
			}
		}
		p.condition(v1.ConditionDegraded, true, "MembersMissing", message+p.unscheduled())
	} else if problems := cmp.Or(p.raft.Problems(), unsound); problems != "" {
		p.condition(v1.ConditionDegraded, true, "MembersImpaired", problems)
	} else {
		p.condition(v1.ConditionDegraded, false, "AllReady", "all members are ready")
	}
	if lost, voters, is := decide.QuorumLost(p.shard, p.raft); is && p.recovering() {
		p.condition(v1.ConditionQuorumLost, true, "Recovering", fmt.Sprintf("%d of %d members are lost; the shard goes on from member %s", lost, voters, st.Recovery.Survivor))
	} else if is && voters-lost >= resource.Quorum(voters) {
		p.condition(v1.ConditionQuorumLost, true, "LostAndInDoubt", fmt.Sprintf(
			"%d of %d members have lost their volume, and too many others are in doubt to elect a leader; nothing is done before somebody decides: see kubectl countinghouse recover", lost, voters))
	} else if is {
		p.condition(v1.ConditionQuorumLost, true, "VolumesLost", fmt.Sprintf(
			"%d of %d members have lost their volume: those that are left can elect no leader; nothing is done before somebody decides: see kubectl countinghouse recover", lost, voters))
	} else {
		p.condition(v1.ConditionQuorumLost, false, "Quorum", "enough members have their volume")
	}
	if n := len(st.RefusedInstruments); n > 0 {
		p.condition(v1.ConditionAccepted, false, "OwnedByOthers", fmt.Sprintf("%d instruments belong to other shards, such as %s to %s: remove one there to move it, or here to leave it",
			n, placement.NamesIn(p.shard.Spec.Instruments).Of(st.RefusedInstruments[0].Name), st.RefusedInstruments[0].Owner))
	} else if n := len(st.Arriving); n > 0 {
		p.condition(v1.ConditionAccepted, true, "Arriving", fmt.Sprintf("%d instruments have yet to move here", n))
	} else {
		p.condition(v1.ConditionAccepted, true, "Accepted", "the shard has every instrument that it names")
	}
}

func (p *pass) tooFewReady(kind string, ready, voters int32) {
	p.condition(kind, false, "TooFewReady", fmt.Sprintf("%d of %d members that vote are ready, a quorum is %d", ready, voters, resource.Quorum(voters))+p.unscheduled())
}

// unscheduled returns the scheduler's reason for the first pod without a node, as the end of a message, or "".
func (p *pass) unscheduled() string {
	for _, id := range slices.Sorted(maps.Keys(p.pods)) {
		if pod := p.pods[id]; podstate.Unschedulable(pod) {
			return "; " + withoutNode(pod)
		}
	}
	return ""
}

func withoutNode(pod *corev1.Pod) string {
	return fmt.Sprintf("member %s has no node: %s", pod.Name, podstate.Failure(pod))
}

// warn marks the shard unavailable as soon as its pods show it, because asking the members may
// then take askTimeout.
func (p *pass) warn(ctx context.Context) error {
	ready, voters := decide.ReadyVoters(p.shard, p.raft, p.pods)
	if ready >= resource.Quorum(voters) || !meta.IsStatusConditionTrue(p.status().Conditions, v1.ConditionAvailable) {
		return nil
	}
	p.tooFewReady(v1.ConditionAvailable, ready, voters)
	p.tooFewReady(v1.ConditionReady, ready, voters)
	err := p.remember(ctx)
	if err == nil || apierrors.IsConflict(err) || ctx.Err() != nil {
		return err
	}
	p.event(corev1.EventTypeWarning, "Blocked", "the shard is unavailable, and its status cannot say so: %v", err)
	return nil // the pods must come back all the same
}

// hibernates reports whether the shard is deliberately out of service. A shard that was paused
// first keeps running.
func (p *pass) hibernates() bool {
	return p.shard.Spec.Hibernated && (!p.isLeftAlone() || len(p.pods) == 0)
}

// summarize derives the conditions that tools wait for. Call it after the others are set.
func (p *pass) summarize() {
	message := p.obstacle()
	p.reportProgressing()
	// Each condition is set once: a change back and forth would be a new transition.
	switch {
	case message != "": // Stalled and Reconciling exclude each other; the operator tries again all the same
		p.condition(v1.ConditionStalled, true, "NeedsAttention", message)
		p.condition(v1.ConditionReconciling, false, "Stalled", cmp.Or(p.next(), message))
	case p.settled():
		p.condition(v1.ConditionStalled, false, "NoObstacle", "nobody needs to intervene")
		p.condition(v1.ConditionReconciling, false, reasonDone, "the shard is what its spec says")
	default:
		p.condition(v1.ConditionStalled, false, "NoObstacle", "waiting may still help")
		p.condition(v1.ConditionReconciling, true, "Working", p.next())
	}
	for _, of := range []struct {
		kind string
		good metav1.ConditionStatus
	}{
		{v1.ConditionAvailable, metav1.ConditionTrue}, {v1.ConditionDegraded, metav1.ConditionFalse}, {v1.ConditionStalled, metav1.ConditionFalse}, {v1.ConditionReconciling, metav1.ConditionFalse},
	} {
		if c := meta.FindStatusCondition(p.status().Conditions, of.kind); c.Status != of.good && c.Reason != v1.ReasonHibernated {
			p.condition(v1.ConditionReady, false, c.Reason, c.Message)
			return
		}
	}
	if p.hibernates() {
		p.condition(v1.ConditionReady, true, v1.ReasonHibernated, "the shard is hibernated, as its spec says")
		return
	}
	p.condition(v1.ConditionReady, true, "Ready", "the shard is available, and what its spec says")
}

func (p *pass) condition(kind string, is bool, reason, message string) {
	value := metav1.ConditionFalse
	if is {
		value = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&p.status().Conditions, metav1.Condition{
		Type: kind, Status: value, Reason: reason, Message: note.Condition(message), ObservedGeneration: p.shard.Generation,
		LastTransitionTime: metav1.NewTime(p.now().Truncate(time.Second)),
	})
}

func (p *pass) event(kind, reason, format string, args ...any) {
	about := client.Object(p.shard)
	if p.view != nil {
		about = p.view
	}
	if p.r.Events != nil {
		p.r.Events.Eventf(about, nil, kind, reason, "Reconcile", "%s", note.Event(fmt.Sprintf(format, args...)))
	}
}
