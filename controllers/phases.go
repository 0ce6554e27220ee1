package controllers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/reclaim"
	"github.com/countinghouse/countinghouse/controllers/resource"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// accept determines which instruments the shard owns. If two shards of a cluster name the
// same instrument, its current owner keeps it, with the records. If none or both own it, a shard that was
// refused it before loses; otherwise the older shard gets it. Instruments that are still being removed stay in the status.
func (p *pass) accept(ctx context.Context) error {
	var all v1.InstrumentShardList
	// Every reconciliation reads all shards: do not copy or modify them.
	if err := p.r.List(ctx, &all, client.InNamespace(p.shard.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	st := p.status()
	p.layout = decide.NewLayout(p.shard, all.Items)
	share := p.layout.Share(p.raft)
	st.Instruments, st.Patterns, st.RefusedInstruments, st.Arriving = share.Instruments, share.Patterns, share.Refused, share.Arriving
	if len(p.layout.Incoming()) > 0 && (p.before.HoldsRecords || p.isPrepared()) {
		st.HoldsRecords = true // the source of the move waits for this
	}
	if len(st.Patterns) > 0 && len(p.before.Patterns) == 0 && !p.isPrepared() {
		st.Patterns = nil // with a pattern in the shard map, the exchange assigns instruments by itself
		p.later("the shard gets its patterns once it is formed, and its volume claims are kept")
	}
	return nil
}

// isPrepared reports whether others may offer the shard records: its claims follow the retention policy, and if it is
// to be restored, its leader knows that.
func (p *pass) isPrepared() bool {
	return p.status().Bootstrapped && p.claimsAreKept() && !p.isForming() && (!decide.Restoring(p.shard) || decide.Waits(p.raft))
}

// bootstrap records the first members, once. An empty status with existing volumes means that the status was lost, and
// the members must not form a new shard over their data. bootstrap bypasses the cache, because this decision is final.
func (p *pass) bootstrap(ctx context.Context) error {
	st := p.status()
	if st.NextMember > 0 {
		if !st.Bootstrapped && p.raft != nil {
			st.Bootstrapped = true
			return p.remember(ctx) // before the shard gets an instrument, and with it records
		}
		if p.raft == nil && decide.AwaitsClaims(st) {
			return p.adopt(ctx)
		}
		return nil
	}
	if err := p.observeClaims(ctx, p.r.Uncached, p.own()...); err != nil {
		return err
	}
	empty := reclaim.NeverUsed(slices.Collect(maps.Values(p.claims)))
	switch {
	case len(p.claims) > 0 && p.claimsEnd():
		p.stallIfLasting("the volume claims of an earlier shard of this name are being deleted")
		return nil
	case len(empty) > 0 && p.podsEnd():
		p.later("the volume claims of an earlier shard of this name, which never had records, are deleted")
		return reclaim.DeleteClaims(ctx, p.r, empty)
	case len(p.claims) > 0 && len(p.adoptable()) == 0:
		p.stall("the existing volume claims belong to abandoned members, or not to the shard: nothing of an earlier shard is left to go on from; delete them to have another one formed: %s",
			strings.Join(slices.Sorted(maps.Keys(p.claims)), ", "))
		return nil
	case len(p.claims) > 0:
		return p.adopt(ctx)
	}
	if may, err := p.mayForm(ctx); !may {
		return err
	}
	for n := range p.shard.Spec.Replicas {
		st.Members = append(st.Members, v1.MemberStatus{ID: resource.MemberName(p.shard.Name, n), Role: v1.RoleJoining, First: true})
	}
	st.NextMember = p.shard.Spec.Replicas
	st.Restore = decide.FirstRestore(p.shard, p.now())
	return p.remember(ctx)
}

// podsEnd reports whether all pods are going away; see ends.
func (p *pass) podsEnd() bool {
	for _, pod := range p.pods {
		if !p.ends(pod) {
			return false
		}
	}
	return true
}

// claimsEnd reports whether all volume claims are going away; see ends.
func (p *pass) claimsEnd() bool {
	for _, claim := range p.claims {
		if !p.ends(claim) {
			return false
		}
	}
	return true
}

// ends reports whether an object is being deleted, or will be because it belongs to an
// earlier shard of the same name.
func (p *pass) ends(o client.Object) bool {
	owners := o.GetOwnerReferences()
	return !o.GetDeletionTimestamp().IsZero() || len(owners) > 0 && !slices.ContainsFunc(owners, func(ref metav1.OwnerReference) bool {
		return ref.UID == p.shard.UID || ref.Kind != resource.Kind
	})
}

// adoptable returns the members that have a volume and are not in the status, except abandoned ones.
func (p *pass) adoptable() (ids []string) {
	for id, claim := range p.claims {
		_, isMember := resource.MemberNumber(p.shard.Name, id)
		isRecorded := slices.ContainsFunc(p.status().Members, func(m v1.MemberStatus) bool { return m.ID == id })
		if isMember && !isRecorded && claim.Annotations[resource.AnnotationRecovery] == "" && !p.ends(claim) {
			ids = append(ids, id)
		}
	}
	return ids
}

// adopt records the existing volumes as the shard's members. A restore may bring them one by one.
func (p *pass) adopt(ctx context.Context) error {
	st, found := p.status(), p.adoptable()
	if len(found) == 0 {
		return nil
	}
	for id := range p.claims { // do not reuse the numbers of abandoned members either
		if n, ok := resource.MemberNumber(p.shard.Name, id); ok {
			st.NextMember = max(st.NextMember, n+1)
		}
	}
	for _, id := range found {
		st.Members = append(st.Members, v1.MemberStatus{ID: id, Role: v1.RoleJoining, ClaimUID: p.claims[id].UID})
	}
	p.sortMembers()
	st.Bootstrapped, st.HoldsRecords = true, true // until a leader says that the volumes are empty
	if err := p.remember(ctx); err != nil {
		return err
	}
	p.event(corev1.EventTypeWarning, "Adopted", "the status was empty: %d volumes are taken for the shard's members", len(st.Members))
	return nil
}

func (p *pass) sortMembers() {
	slices.SortFunc(p.status().Members, func(a, b v1.MemberStatus) int {
		x, _ := resource.MemberNumber(p.shard.Name, a.ID)
		y, _ := resource.MemberNumber(p.shard.Name, b.ID)
		return int(x - y)
	})
}

// runPods creates a pod for each member that has its volume and belongs to the shard.
func (p *pass) runPods(ctx context.Context) error {
	for _, m := range p.status().Members { // before any pod is created
		if decide.Stays(&m) {
			continue
		}
		if err := p.tolerate(ctx, "label of member "+m.ID, p.markLeaving(ctx, p.pods[m.ID])); err != nil {
			return err
		}
	}
	for i := range p.status().Members {
		m := &p.status().Members[i]
		if err := p.tolerate(ctx, "pod of member "+m.ID, p.runPod(ctx, m)); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) runPod(ctx context.Context, m *v1.MemberStatus) error {
	pod := p.pods[m.ID]
	switch {
	case !decide.Stays(m) || m.ClaimUID == "":
	case pod == nil:
		p.later("member %s starts", m.ID)
		built, err := p.buildPod(m.ID, p.formation(m))
		if err != nil {
			return err
		}
		if err := p.create(ctx, built); err != nil {
			return err
		}
		if built.UID != "" { // otherwise it already existed
			p.pods[m.ID] = built
		}
	case p.ends(pod):
		// A terminating pod still runs and counts towards the quorum.
		p.later("the pod of member %s ends", m.ID)
	case p.isBeingFilled(pod):
		p.awaitPod(pod)
	case pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded:
		p.later("the pod of member %s has ended", m.ID)
		return p.delete(ctx, pod) // for example after an eviction
	case pod.Annotations[resource.AnnotationFenced] != "":
		if p.isFenced(m.ID) {
			return nil
		}
		p.later("member %s gets back into service", m.ID)
		return p.delete(ctx, pod) // a fenced pod is idle, so it is safe to delete
	case podstate.Unschedulable(pod):
		p.later("%s", withoutNode(pod))
		return p.correct(ctx, pod)
	case !podstate.Ready(pod):
		p.later("member %s is not ready", m.ID)
		return p.correct(ctx, pod)
	}
	return nil
}

// hibernate deletes all pods and keeps their volumes.
func (p *pass) hibernate(ctx context.Context) error {
	p.raft = nil // any leader is about to stop
	for _, id := range slices.Sorted(maps.Keys(p.pods)) {
		p.later("the pod of member %s ends", id)
		if pod := p.pods[id]; pod.DeletionTimestamp.IsZero() {
			if err := p.tolerate(ctx, "pod of member "+id, p.delete(ctx, pod)); err != nil {
				return err
			}
		}
	}
	return nil
}

// markLeaving labels the pod of a member that leaves. The scheduler then ignores this pod
// when it places the replacement, which could otherwise land on the node of another
// member. The pod may be nil.
func (p *pass) markLeaving(ctx context.Context, pod *corev1.Pod) error {
	if pod == nil || pod.Labels[resource.LabelLeaving] != "" {
		return nil
	}
	before := pod.DeepCopy()
	pod.Labels[resource.LabelLeaving] = "true"
	return client.IgnoreNotFound(p.r.Patch(ctx, pod, client.MergeFrom(before)))
}

// formation says how a member starts. It has no effect on a member that has already
// started once.
func (p *pass) formation(m *v1.MemberStatus) resource.Formation {
	f := resource.Formation{Recover: p.recoveryToken(m.ID), Fenced: p.getsFenced(m.ID), HasVolume: p.hasVolume(m.ID)}
	if !m.First || p.status().Bootstrapped { // by now the other first members may be gone, and it would form a shard of its own
		return f
	}
	for _, other := range p.status().Members {
		if other.First {
			f.Peers = append(f.Peers, other.ID)
		}
	}
	return f
}

func (p *pass) hasVolume(id string) bool {
	return p.claims[id] != nil && p.claims[id].Spec.VolumeName != ""
}

// assign sends the shard the list of instruments that it owns.
func (p *pass) assign(ctx context.Context) error {
	decide.RecallRestore(p.shard, p.raft, p.now())
	list := p.layout.List(p.raft, p.inventory.ended)
	if p.raft == nil || slices.Equal(p.raft.Instruments, list) {
		return nil
	}
	if !p.claimsAreKept() || p.isForming() {
		p.later("the shard gets no instruments before its volume claims are kept")
		return nil
	}
	return p.step(ctx, "instruments are assigned", func(ctx context.Context) error {
		if _, ok := p.admin.(holder); ok && !sets.New(list...).Insert(storage.RestoreStream).HasAll(p.raft.Instruments...) {
			// So far, the records of an instrument may be only in the journal.
			return p.withNeighbours(ctx, nil, func(c *storage.Client) error { return c.Reassign(ctx, p.shard.Name, list) })
		}
		return p.admin.AssignInstruments(ctx, list) // a shard never gives up an instrument with records
	})
}

// step makes a change to the shard. If the shard rejects it, a later reconciliation
// decides again.
func (p *pass) step(ctx context.Context, what string, do func(context.Context) error) error {
	asking, cancel := p.asking(ctx)
	err := do(asking)
	late := asking.Err() != nil
	if cancel(); err != nil {
		if late { // it may have lost its quorum meanwhile, which the status must say
			again, cancel := context.WithTimeout(ctx, attemptTimeout)
			defer cancel()
			p.raft = nil
			if st, err := p.admin.Leader(again); err == nil {
				// The view is fresh again. The later phases get time, or a learner that lags would block them for ever.
				p.raft, p.asked = decide.ViewOf(st), askTimeout-attemptTimeout
			}
		}
		say := p.later
		if refusal := rpcerr.FromError(err); refusal != nil && refusal.Code == storagepb.Code_CODE_INVALID && refusal.LastSeq > 0 {
			say = p.stallIfLasting // an instrument has records, and no other shard has asked for it yet
		}
		say("%s: %v", what, err)
		return nil
	}
	p.reformed = true
	p.later("%s", what)
	return nil
}

// regroup is step for a change of the members. The next change follows at once, so that an even number of voters does
// not last.
func (p *pass) regroup(ctx context.Context, what string, do func(context.Context) error) error {
	return p.step(ctx, what, func(ctx context.Context) error {
		err := do(ctx)
		p.regrouped = err == nil
		return err
	})
}

// membership makes one membership change, if one is due.
func (p *pass) membership(ctx context.Context) error {
	if p.raft == nil {
		p.later("the shard has no leader")
		return nil
	}
	if p.raft.Pending { // if the change fails, a removed member is back and needs its volume
		p.later("waiting for a membership change to commit")
		return nil
	}
	if id := p.unknownToLeader(); id != "" {
		p.stall("leader %s has never known member %s, so it may have begun anew on an emptied volume: nothing is changed; "+
			"if its data is gone, stop it and replace it", p.raft.Leader, id)
		return nil
	}
	if err := p.recognise(ctx); err != nil {
		return err
	}
	if err := p.forget(ctx); err != nil {
		return err
	}
	return p.move(ctx, decide.NextMove(p.status().Members, p.raft, p.shard.Spec.Replicas))
}

// recognise records members that the shard has but the status does not, as after the
// status was lost. They have no volume but count towards the quorum, and must be
// replaced. Their numbers are never reused, nor are the numbers of abandoned members.
func (p *pass) recognise(ctx context.Context) error {
	st := p.status()
	before, next := len(st.Members), st.NextMember
	for _, id := range append(slices.Sorted(maps.Keys(p.raft.Members)), p.raft.Abandoned...) {
		n, ok := resource.MemberNumber(p.shard.Name, id)
		if !ok {
			continue
		}
		st.NextMember = max(st.NextMember, n+1)
		if p.raft.Members[id] != nil && !slices.ContainsFunc(st.Members, func(m v1.MemberStatus) bool { return m.ID == id }) {
			st.Members = append(st.Members, v1.MemberStatus{ID: id, Role: v1.RoleLost})
			p.event(corev1.EventTypeWarning, "MemberLost", "the shard has a member %s that has no volume: another member takes its place", id)
		}
	}
	if len(st.Members) == before && st.NextMember == next {
		return nil
	}
	p.sortMembers()
	return p.remember(ctx)
}

func (p *pass) move(ctx context.Context, m decide.Move) error {
	switch m.Kind {
	case decide.MovePromote:
		return p.regroup(ctx, fmt.Sprintf("learner %s catches up", m.ID), func(ctx context.Context) error {
			return p.admin.Promote(ctx, m.ID, p.raft.Index)
		})
	case decide.MoveAwait:
		p.later("learner %s catches up: two new members get their votes together", m.ID)
	case decide.MoveLearn:
		return p.learn(ctx, m.ID)
	case decide.MoveRemove:
		return p.leave(ctx, m.ID)
	case decide.MoveEnlist:
		return p.enlist(ctx)
	}
	return nil
}

// learn adds a member as a learner once its pod runs.
func (p *pass) learn(ctx context.Context, id string) error {
	if pod := p.pods[id]; pod == nil || pod.Status.Phase != corev1.PodRunning {
		p.later("member %s starts", id)
		return nil
	}
	return p.regroup(ctx, fmt.Sprintf("member %s joins", id), func(ctx context.Context) error {
		return p.admin.AddLearner(ctx, id, resource.Address(p.shard, id), p.raft.Index)
	})
}

// leave removes a member from the shard. If it is the leader, leave transfers the
// leadership first.
func (p *pass) leave(ctx context.Context, id string) error {
	if p.raft.Members[id] == nil { // it has not joined yet
		i := slices.IndexFunc(p.status().Members, func(m v1.MemberStatus) bool { return m.ID == id })
		m := &p.status().Members[i]
		m.Role = v1.RoleLeaving
		if claim := p.claims[id]; claim != nil && !p.hasMade(claim) {
			// The group has never had what this claim holds: it may be from a later backup than the others.
			m.ClaimUID, m.Volume = "", ""
			p.event(corev1.EventTypeWarning, "VolumeKept", "volume claim %s belongs to no member, and may hold data: delete it once nobody needs it", id)
		}
		p.later("member %s is not wanted any more", id)
		return p.remember(ctx)
	}
	if unsound := p.neededBy(id); unsound != "" {
		p.later("member %s stays until others have healed: %s", id, unsound)
		return nil
	}
	if id == p.raft.Leader {
		return p.regroup(ctx, fmt.Sprintf("leadership moves off member %s", id), func(ctx context.Context) error {
			return p.admin.TransferLeadership(ctx, "")
		})
	}
	return p.regroup(ctx, fmt.Sprintf("member %s leaves", id), func(ctx context.Context) error {
		return p.admin.Remove(ctx, id, p.raft.Index)
	})
}

// enlist records a new member. Later phases create its volume and its pod.
func (p *pass) enlist(ctx context.Context) error {
	st := p.status()
	st.Members, st.NextMember = decide.Enlisted(p.shard.Name, st.Members, st.NextMember)
	p.later("member %s gets a volume", st.Members[len(st.Members)-1].ID)
	return p.remember(ctx)
}

// firstMembership is the Raft index of the membership with which a group forms.
const firstMembership = 1

// unknownToLeader returns a voter that the leader's group lacks although it has never removed anybody, or "".
func (p *pass) unknownToLeader() string {
	for _, m := range p.status().Members {
		if hasVoted := m.Role == v1.RoleLeader || m.Role == v1.RoleFollower; hasVoted && p.raft.Members[m.ID] == nil && p.raft.Index <= firstMembership {
			return m.ID
		}
	}
	return ""
}

// forget deletes the pods and volumes of members that are no longer in the Raft group. It
// skips members that have not joined yet, unless they are lost.
func (p *pass) forget(ctx context.Context) error {
	for i := 0; i < len(p.status().Members); i++ {
		m := &p.status().Members[i]
		if p.raft.Members[m.ID] != nil || m.Role == v1.RoleJoining {
			continue
		}
		gone, failed := p.clear(ctx, m)
		if err := p.tolerate(ctx, "former member "+m.ID, failed); err != nil {
			return err
		}
		if gone && failed == nil {
			p.status().Members = slices.Delete(p.status().Members, i, i+1)
			i--
			if err := p.remember(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// clear deletes a former member's pod, then its volume, and reports whether both are
// done.
func (p *pass) clear(ctx context.Context, m *v1.MemberStatus) (bool, error) {
	if m.Role != v1.RoleLeaving && m.Role != v1.RoleLost {
		m.Role = v1.RoleLeaving
		if err := p.remember(ctx); err != nil {
			return false, err
		}
	}
	if pod := p.pods[m.ID]; pod != nil {
		p.later("the pod of member %s ends", m.ID)
		if !pod.DeletionTimestamp.IsZero() {
			return false, nil // this may take long, for example on a node that does not answer
		}
		return false, p.delete(ctx, pod)
	}
	if p.isAbandoned(m.ID) || p.shard.Spec.Storage.Retention.WhenScaled == v1.RetentionRetain {
		return true, nil
	}
	claim := p.claims[m.ID]
	if claim != nil && claim.UID != m.ClaimUID {
		return true, nil // somebody else has made it, maybe on the same volume
	}
	if err := p.dropVolume(ctx, m); err != nil || claim == nil {
		return true, err
	}
	delete(p.claims, m.ID)
	return true, p.delete(ctx, claim)
}
