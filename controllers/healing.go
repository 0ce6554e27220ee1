package controllers

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// surveyor is an Admin that can ask all members at once.
type surveyor interface {
	// survey returns the status of each member that answers, by id.
	survey(ctx context.Context) map[string]*storagepb.StatusResponse
}

const (
	// surveyTimeout is short, because a frozen member uses it up in every reconciliation.
	surveyTimeout = time.Second
	// healsWithin is how long a rollout waits for an unsound member, unless that receives a snapshot. After that, the
	// new pod may be what the member needs: more memory, or another release.
	healsWithin = 30 * time.Minute
)

// ailments lists what a member can report about its data.
var ailments = []struct {
	condition, event, eventType, none string
	of                                func(*v1.MemberStatus) string
}{
	{v1.ConditionDamaged, "MemberDamaged", corev1.EventTypeWarning, "no member reports damage", func(m *v1.MemberStatus) string { return m.Damage }},
	{v1.ConditionInDoubt, "MemberInDoubt", corev1.EventTypeWarning, "no member doubts its log", func(m *v1.MemberStatus) string { return m.Doubt }},
	{v1.ConditionRepairing, "MemberRepairing", corev1.EventTypeNormal, "no member is being repaired", func(m *v1.MemberStatus) string { return m.Repair }},
}

// cannotOpen reports whether a member runs without its files, because they are too damaged.
func cannotOpen(st *storagepb.StatusResponse) bool {
	return st.GetState() == "stopped" && st.GetDamage() != ""
}

// noteHealing stores what the members say about their data, and then emits an event for each change. A member that does
// not answer keeps its last report, because a restart mends nothing.
func (p *pass) noteHealing(ctx context.Context) error {
	before := p.before.Members
	for i := range p.status().Members {
		if m := &p.status().Members[i]; p.answers[m.ID] != nil {
			p.takeAnswer(m, p.answers[m.ID])
		}
	}
	if equality.Semantic.DeepEqual(before, p.status().Members) {
		return nil
	}
	if err := p.remember(ctx); apierrors.IsConflict(err) || ctx.Err() != nil {
		return err
	} else if err != nil {
		return nil // the pods must run all the same, and report returns the error
	}
	for i := range before {
		p.announce(&before[i], &p.status().Members[i])
	}
	return nil
}

func (p *pass) takeAnswer(m *v1.MemberStatus, st *storagepb.StatusResponse) {
	m.Damage, m.Doubt, m.Repair = note.Event(st.Damage), note.Event(st.Doubt), note.Event(st.Repair)
	if cannotOpen(st) {
		m.Doubt = cmp.Or(m.Doubt, "it cannot open its files")
	} else if !p.status().Bootstrapped || m.Role == v1.RoleLearner || m.Role == v1.RoleJoining && p.raft != nil {
		m.Doubt = "" // every new member starts empty
	}
	if st.RepairedUnixNanos != 0 {
		m.Repaired, m.RepairedAt = note.Event(st.Repaired), new(metav1.NewTime(time.Unix(0, st.RepairedUnixNanos).Truncate(time.Second)))
	}
	if m.Damage == "" && m.Doubt == "" && m.Repair == "" {
		m.UnsoundSince = nil
	} else if m.UnsoundSince == nil {
		m.UnsoundSince = new(metav1.NewTime(p.now().Truncate(time.Second)))
	}
}

func (p *pass) announce(was, is *v1.MemberStatus) {
	if is.Repaired != was.Repaired || !is.RepairedAt.Equal(was.RepairedAt) {
		p.event(corev1.EventTypeNormal, "MemberRepaired", "member %s: %s", is.ID, is.Repaired)
	}
	for _, a := range ailments {
		if a.of(was) == "" && a.of(is) != "" {
			p.event(a.eventType, a.event, "member %s: %s", is.ID, a.of(is))
		}
	}
	if was.UnsoundSince != nil && is.UnsoundSince == nil {
		p.event(corev1.EventTypeNormal, "MemberSound", "member %s has no damage or doubt any more", is.ID)
	}
}

// healingConditions sets a condition for each ailment. It returns the message of the first one that is true, or "".
func (p *pass) healingConditions() (first string) {
	for _, a := range ailments {
		var reports []string
		for _, m := range p.status().Members {
			if what := a.of(&m); what != "" && decide.Stays(&m) {
				reports = append(reports, fmt.Sprintf("member %s: %s", m.ID, what))
			}
		}
		if message := strings.Join(reports, "; "); message != "" {
			p.condition(a.condition, true, a.event, message)
			first = cmp.Or(first, message)
		} else {
			p.condition(a.condition, false, "NoneReported", a.none)
		}
	}
	return first
}

// explainDoubt says what to do about a shard that has no leader while a member is in doubt.
func (p *pass) explainDoubt(context.Context) error {
	if _, _, lost := decide.QuorumLost(p.shard, p.raft); p.raft != nil || lost || p.recovering() {
		return nil
	}
	for _, m := range p.status().Members {
		if m.Doubt == "" || m.UnsoundSince == nil || !decide.Stays(&m) {
			continue
		}
		say := p.later
		if p.now().Sub(m.UnsoundSince.Time) >= podstate.StalledAfter {
			say = p.stall
		}
		say("member %s is in doubt, so an election needs the other voters: bring them back; if one is gone for good, "+
			"delete its volume claim and run kubectl countinghouse recover %s", m.ID, p.shard.Name)
		break
	}
	return nil
}

// unsoundSince returns since when a member has had damage, doubt or a repair, or nil.
func (p *pass) unsoundSince(id string) *metav1.Time {
	for _, m := range p.status().Members {
		if m.ID == id {
			return m.UnsoundSince
		}
	}
	return nil
}

// heals reports whether a member is healing itself, which a restart would interrupt. A fence does not wait for that.
func (p *pass) heals(id string) bool {
	since, st := p.unsoundSince(id), p.answers[id]
	return since != nil && !p.shard.Fenced(id) && (st.GetReceiving() != nil || p.now().Sub(since.Time) < healsWithin)
}

// unsoundButReady counts the unsound voters that Kubernetes takes for healthy. Probes notice late.
func (p *pass) unsoundButReady() (n int32) {
	for _, m := range p.status().Members {
		votes := m.Role != v1.RoleLearner && m.Role != v1.RoleLeaving && !m.NonVoter
		if pod := p.pods[m.ID]; votes && m.UnsoundSince != nil && pod != nil && pod.DeletionTimestamp.IsZero() && podstate.Ready(pod) {
			n++
		}
	}
	return n
}

// neededBy returns the unsound voters, if removing the named member would leave no quorum of sound ones. They may need
// its copy for their repair.
func (p *pass) neededBy(id string) string {
	if !p.stays(id) || !p.raft.Members[id].GetVoter() {
		return ""
	}
	var unsound []string
	sound := int32(0)
	for _, m := range p.status().Members {
		switch pod := p.pods[m.ID]; {
		case m.ID == id || !p.raft.Members[m.ID].GetVoter():
		case m.UnsoundSince != nil:
			unsound = append(unsound, m.ID)
		case pod != nil && podstate.Ready(pod):
			sound++
		}
	}
	if sound >= resource.Quorum(p.raft.Voters()-1) {
		return ""
	}
	return strings.Join(unsound, ", ")
}
