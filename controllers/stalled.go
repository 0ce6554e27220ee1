package controllers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
)

const (
	// electsWithin is how long members that all run may take to elect a leader, beside electionRounds heartbeat timeouts.
	electsWithin   = time.Minute
	electionRounds = 4
	// outageMax is how long a shard may take no records while pods are missing or disks are full.
	outageMax = 2 * time.Minute
)

// obstacle returns why waiting will not help the shard, or "". The most exact cause comes first.
func (p *pass) obstacle() string {
	return cmp.Or(p.stalled, p.wrongCondition(), p.failingPod(), p.lateMember(), p.outage())
}

// stallIfLasting records something that may pass by itself. It needs intervention if the shard has been waiting for long.
func (p *pass) stallIfLasting(format string, args ...any) {
	c := meta.FindStatusCondition(p.before.Conditions, v1.ConditionProgressing)
	if c != nil && c.Status == metav1.ConditionTrue && p.since(c.LastTransitionTime) >= podstate.StalledAfter {
		p.stall("%s", p.steady(v1.ConditionStalled, fmt.Sprintf(format, args...)))
		return
	}
	p.later(format, args...)
}

func (p *pass) since(then metav1.Time) time.Duration { return p.now().Sub(then.Time) }

func (p *pass) wrongCondition() string {
	for _, of := range []struct {
		kind  string
		wrong metav1.ConditionStatus
	}{
		{v1.ConditionQuorumLost, metav1.ConditionTrue}, {v1.ConditionAccepted, metav1.ConditionFalse}, {v1.ConditionVolumesGrown, metav1.ConditionFalse},
	} {
		if c := meta.FindStatusCondition(p.status().Conditions, of.kind); c != nil && c.Status == of.wrong && !p.recovering() {
			return c.Message
		}
	}
	return ""
}

func (p *pass) failingPod() string {
	for _, id := range slices.Sorted(maps.Keys(p.pods)) {
		pod := p.pods[id]
		if graceEnds := pod.DeletionTimestamp; graceEnds != nil && p.since(*graceEnds) >= endsWithin {
			return fmt.Sprintf("the pod of member %s does not end: bring its node back, or delete the node if it is gone for good", id)
		}
		if why := podstate.LastingFailure(pod, p.now()); why != "" && !p.awaitsData(id) {
			return p.doesNotStart(id, why)
		}
	}
	return ""
}

func (p *pass) doesNotStart(id, why string) string {
	if pod := p.pods[id]; pod != nil && p.isBeingFilled(pod) {
		why += fmt.Sprintf("; its init container %s may be restoring files, so only you can delete the pod", podstate.Initializing(pod))
	}
	if claim := p.claims[id]; claim != nil && claim.Spec.VolumeName == "" && !p.hasMade(claim) {
		why += "; its volume claim may be waiting for a restore, so only you can replace that"
	}
	return fmt.Sprintf("the pod of member %s does not start: %s", id, why)
}

func (p *pass) lateMember() string {
	for _, m := range p.status().Members {
		pod := p.pods[m.ID]
		switch {
		case m.WaitingSince == nil || p.since(*m.WaitingSince) < podstate.StalledAfter:
		case !hasStarted(pod):
			return p.doesNotStart(m.ID, cmp.Or(podstate.Failure(pod), p.next()))
		case p.raft != nil:
			why := cmp.Or(m.Damage, p.raft.Members[m.ID].GetProblem(), m.Doubt, "look at its log and its node")
			return fmt.Sprintf("member %s does not get well: %s", m.ID, why)
		}
	}
	return ""
}

func hasStarted(pod *corev1.Pod) bool { return pod != nil && pod.Status.Phase == corev1.PodRunning }

// outage describes a shard that has taken no records for too long, or returns "".
func (p *pass) outage() string {
	available := meta.FindStatusCondition(p.status().Conditions, v1.ConditionAvailable)
	if p.raft == nil {
		return p.leaderless()
	}
	if available.Reason == reasonRecordsRefused && p.since(available.LastTransitionTime) >= outageMax {
		return available.Message
	}
	return ""
}

// leaderless describes a shard whose members have all had their time to elect a leader, or returns "".
func (p *pass) leaderless() string {
	var latest time.Time
	allRun := true
	for _, m := range p.status().Members {
		if !decide.Stays(&m) || m.Fenced {
			continue
		}
		if m.WaitingSince == nil {
			return "" // the election may need this member, which is on its way
		}
		if m.WaitingSince.After(latest) {
			latest = m.WaitingSince.Time
		}
		allRun = allRun && hasStarted(p.pods[m.ID])
	}
	waited, elections := p.now().Sub(latest), electionRounds*p.shard.Spec.Timing.HeartbeatTimeout.Duration
	switch {
	case latest.IsZero():
	case allRun && waited >= electsWithin+elections:
		return "the members run, but none answers as the leader: read their logs, and check their network and certificates; " + p.next()
	case p.status().Bootstrapped && waited >= outageMax+elections:
		return "the shard has no leader, and pods of its members do not start: " + p.next()
	}
	return ""
}

// timeWait keeps m.WaitingSince. The age of the pod would not do: there may be none, or a new one every few seconds
// because the kubelet rejects each. A changed spec gets the full time again.
func (p *pass) timeWait(m *v1.MemberStatus, pod *corev1.Pod) {
	switch {
	case !p.isHeldUp(m, pod):
		m.WaitingSince = nil
	case m.WaitingSince == nil || p.before.ObservedGeneration != p.shard.Generation || hasJustStarted(pod, m.WaitingSince.Time):
		m.WaitingSince = new(metav1.NewTime(p.now().Truncate(time.Second)))
	}
}

// hasJustStarted reports whether the first start of a pod's storage node came after a moment.
func hasJustStarted(pod *corev1.Pod, then time.Time) bool {
	return pod != nil && slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.RestartCount == 0 && c.State.Running != nil && c.State.Running.StartedAt.After(then)
	})
}

// isHeldUp reports whether a member should be serving and is not, without any sign of progress.
func (p *pass) isHeldUp(m *v1.MemberStatus, pod *corev1.Pod) bool {
	switch {
	case p.hibernates() || !decide.Stays(m) || p.awaitsData(m.ID):
		return false
	case !hasStarted(pod):
		return true
	case m.Fenced || podstate.Starting(pod):
		return false
	case p.raft == nil:
		return true
	}
	seen, answer := p.raft.Members[m.ID], p.answers[m.ID]
	catchesUp := answer.GetLeaderId() != "" && seen.GetLag() > 0 && m.Damage == "" && !answer.GetDiskFull()
	isMending := answer.GetRepair() != "" || answer.GetReceiving() != nil || seen.GetReceiving() != nil
	isWell := m.Ready && m.UnsoundSince == nil && seen.GetProblem() == ""
	return !isWell && !isMending && !catchesUp
}
