package controllers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/internal/note"
	"github.com/countinghouse/countinghouse/controllers/reclaim"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/retry"
)

// storage creates the volume claim of each member, once, and lets claims grow. It marks
// members that have lost their claim.
func (p *pass) storage(ctx context.Context) error {
	if err := p.tolerate(ctx, "retention of volumes", p.retain(ctx)); err != nil {
		return err
	}
	changed := false
	var small []*corev1.PersistentVolumeClaim
	for i := range p.status().Members {
		m := &p.status().Members[i]
		if !keeps(p.claims[m.ID], m) {
			isBack, err := p.takeBack(ctx, m)
			if err != nil { // without an answer, the member must not count as lost
				if err := p.tolerate(ctx, "volume claim "+m.ID, err); err != nil {
					return err
				}
				continue
			}
			changed = changed || isBack
		}
		claim := p.claims[m.ID]
		switch {
		case m.Role == v1.RoleLost || m.Role == v1.RoleLeaving:
		case m.ClaimUID == "" && claim == nil:
			if err := p.tolerate(ctx, "volume claim "+m.ID, p.createClaim(ctx, m)); err != nil {
				return err
			}
			changed = changed || m.ClaimUID != ""
		case m.ClaimUID == "" && p.ends(claim):
			p.later("volume claim %s is being deleted and will be recreated", m.ID)
		case m.ClaimUID == "":
			m.ClaimUID, changed = claim.UID, true
		case !keeps(claim, m):
			if lost, err := p.lost(ctx, m); err != nil || !lost {
				p.later("volume claim %s will be read again", m.ID)
				if err != nil {
					return err
				}
				continue
			}
			if !p.status().Bootstrapped && p.raft == nil {
				// The shard never had a leader, and so no record: there is nothing to lose.
				p.later("volume claim %s is gone and will be recreated", m.ID)
				m.ClaimUID, m.VolumeID, changed = "", "", true
				if pod := p.pods[m.ID]; pod != nil && pod.DeletionTimestamp.IsZero() { // the pod blocks the claim's deletion
					if err := p.tolerate(ctx, "pod of member "+m.ID, p.delete(ctx, pod)); err != nil {
						return err
					}
				}
				continue
			}
			m.Role, changed = v1.RoleLost, true
			p.event(corev1.EventTypeWarning, "MemberLost", "the volume of member %s is gone: another member takes its place", m.ID)
		case claim.Spec.VolumeName == "" && !p.isEmpty(m, claim):
			if holdsUpPod := !p.shard.Spec.Hibernated && !hasStarted(p.pods[m.ID]); holdsUpPod {
				p.later("volume claim %s has no volume yet, and stays because it may be waiting for a restore", m.ID)
			}
		case resource.ClaimIsWrong(p.shard, claim) || p.hasOldDefault(ctx, claim):
			if err := p.tolerate(ctx, "volume claim "+m.ID, p.remake(ctx, m, claim)); err != nil {
				return err
			}
		case resource.ClaimGrows(p.shard, claim) || resource.ClaimOverreaches(p.shard, claim):
			small = append(small, claim)
		case p.before.ObservedGeneration != p.shard.Generation && claim.Spec.Resources.Requests.Storage().Cmp(p.shard.Spec.Storage.Size) > 0:
			p.event(corev1.EventTypeWarning, "VolumeLarger", "volume claim %s keeps its %s, but a new member would get %s", m.ID, claim.Spec.Resources.Requests.Storage(), &p.shard.Spec.Storage.Size)
		}
		if keeps(claim, m) {
			if err := p.tolerate(ctx, "volume of member "+m.ID, p.noteVolume(ctx, m, claim)); err != nil {
				return err
			}
		}
	}
	if err := p.tolerate(ctx, "growth of volumes", p.growAll(ctx, small)); err != nil {
		return err
	}
	if !changed {
		return nil
	}
	return p.remember(ctx)
}

// createClaim creates a member's claim, and notes it in m.
func (p *pass) createClaim(ctx context.Context, m *v1.MemberStatus) error {
	claim := resource.Claim(p.shard, m.ID, p.deletesClaims())
	p.mark(&claim.ObjectMeta)
	if err := p.create(ctx, claim); err != nil {
		return err
	}
	if claim.UID != "" {
		p.claims[m.ID], m.ClaimUID = claim, claim.UID
		return nil
	}
	isTaken, err := p.stallIfTaken(ctx, m.ID)
	if !isTaken {
		p.later("volume claim %s will be read again", m.ID)
	}
	return err
}

// tolerate records an error that concerns one member only, and returns nil: the others must
// not lose their pods because of it. It returns the errors that end a reconciliation.
func (p *pass) tolerate(ctx context.Context, what string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil || apierrors.IsConflict(err):
		return err
	case retry.Refused(err):
		p.stall("%s: %v", what, err)
	default:
		p.later("%s: %v", what, err)
	}
	return nil
}

// remake deletes a claim for which isEmpty holds. The status forgets the claim first: the member
// would count as lost otherwise.
func (p *pass) remake(ctx context.Context, m *v1.MemberStatus, claim *corev1.PersistentVolumeClaim) error {
	p.later("volume claim %s will be recreated: the storage class or size has changed, and it has no volume yet", claim.Name)
	m.ClaimUID = ""
	if err := p.remember(ctx); err != nil {
		return err
	}
	// The precondition keeps the claim if it has just been bound.
	return client.IgnoreNotFound(p.r.Delete(ctx, claim, client.Preconditions{UID: &claim.UID, ResourceVersion: &claim.ResourceVersion}))
}

// hasOldDefault reports whether a claim waits for a volume of a storage class that was the
// default when the claim was made, and is not any more.
func (p *pass) hasOldDefault(ctx context.Context, claim *corev1.PersistentVolumeClaim) bool {
	if claim.Spec.VolumeName != "" || p.shard.Spec.Storage.ClassName != "" || p.now().Before(claim.CreationTimestamp.Add(time.Minute)) {
		return false
	}
	now := resource.Claim(p.shard, claim.Name, false)
	now.Name += "-dry-run" // the claim itself exists
	return p.r.Create(ctx, now, client.DryRunAll) == nil && !equality.Semantic.DeepEqual(now.Spec.StorageClassName, claim.Spec.StorageClassName)
}

// keeps reports whether a claim holds the member's data and is not being deleted. The
// claim may be nil.
func keeps(claim *corev1.PersistentVolumeClaim, m *v1.MemberStatus) bool {
	return claim != nil && claim.UID == m.ClaimUID && claim.DeletionTimestamp.IsZero()
}

// lost reports whether a member's volume claim is gone. It reads past the cache, which
// may not have a new claim yet.
func (p *pass) lost(ctx context.Context, m *v1.MemberStatus) (bool, error) {
	claim := new(corev1.PersistentVolumeClaim)
	err := p.r.Uncached.Get(ctx, client.ObjectKey{Namespace: p.shard.Namespace, Name: m.ID}, claim)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return err == nil && !keeps(claim, m), err
}

// growAll enlarges the claims that are smaller than the spec demands. After a refusal it makes only dry runs, until a
// quota or the storage class allows more, or the spec changes.
func (p *pass) growAll(ctx context.Context, small []*corev1.PersistentVolumeClaim) error {
	was := meta.FindStatusCondition(p.status().Conditions, v1.ConditionVolumesGrown)
	allowed := func(claim *corev1.PersistentVolumeClaim) bool {
		return !retry.Refused(p.resize(ctx, claim.DeepCopy(), client.DryRunAll))
	}
	if len(small) > 0 && was != nil && was.ObservedGeneration == p.shard.Generation && !slices.ContainsFunc(small, allowed) {
		return nil
	}
	why := ""
	for _, claim := range small {
		refusal, err := p.grow(ctx, claim)
		if err != nil {
			return err
		}
		if why == "" {
			why = refusal
		}
	}
	meta.RemoveStatusCondition(&p.status().Conditions, v1.ConditionVolumesGrown)
	if why == "" {
		return nil
	}
	meta.SetStatusCondition(&p.status().Conditions, metav1.Condition{
		Type: v1.ConditionVolumesGrown, Status: metav1.ConditionFalse, Reason: "Refused", Message: note.Condition(why),
		ObservedGeneration: p.shard.Generation, LastTransitionTime: metav1.NewTime(p.now().Truncate(time.Second)),
	})
	return nil
}

// grow requests a larger volume. If the API server rejects this, grow returns the reason.
func (p *pass) grow(ctx context.Context, claim *corev1.PersistentVolumeClaim) (refusal string, err error) {
	if err = p.resize(ctx, claim); retry.Refused(err) {
		refusal = fmt.Sprintf("volume claim %s can not grow to %s, so set spec.storage.size back, or remove the obstacle: %v", claim.Name, &p.shard.Spec.Storage.Size, err)
		p.event(corev1.EventTypeWarning, "VolumeStays", "%s", refusal)
		return refusal, nil
	}
	return "", err
}

func (p *pass) resize(ctx context.Context, claim *corev1.PersistentVolumeClaim, opts ...client.PatchOption) error {
	before := claim.DeepCopy()
	claim.Spec.Resources.Requests[corev1.ResourceStorage] = p.shard.Spec.Storage.Size
	return p.r.Patch(ctx, claim, client.MergeFrom(before), opts...)
}

// retain detaches the objects that must outlive the shard, so that deletion needs no running
// operator. Until the shard is formed its claims are empty, and it owns them. After that the
// retention policy decides.
func (p *pass) retain(ctx context.Context) error {
	if err := p.retainClaims(ctx); err != nil {
		return err
	}
	return p.dropFinalizer(ctx)
}

func (p *pass) retainClaims(ctx context.Context) error {
	if !p.status().Bootstrapped {
		return nil // a claim without an owner may have the records of an earlier shard
	}
	if !p.shard.DeletionTimestamp.IsZero() && p.isForming() {
		return nil // no claim has records: reclaim.DropForming deletes the rest once the shard is gone
	}
	if err := p.prepareOwners(ctx); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(p.claims)) { // the one with AnnotationForming first
		claim := p.claims[id]
		alwaysStays := claim.Annotations[resource.AnnotationRecovery] != "" || p.isReplaced(claim)
		owns := p.deletesClaims() && !alwaysStays
		if p.ends(claim) || p.isOwned(claim) == owns {
			continue
		}
		if err := p.setOwned(ctx, claim, owns); err != nil {
			if !p.isForming() && !apierrors.IsConflict(err) {
				p.status().OwnsClaims = true // an older operator may have added the owner
			}
			return err
		}
	}
	p.status().OwnsClaims = p.deletesClaims()
	if err := p.formed(ctx); err != nil {
		return err
	}
	for i := range p.status().Members {
		m := &p.status().Members[i]
		if claim := p.claims[m.ID]; decide.Stays(m) && keeps(claim, m) {
			if err := p.tolerate(ctx, "volume of member "+m.ID, p.keepVolume(ctx, m, claim)); err != nil {
				return err
			}
		}
	}
	return nil
}

// prepareOwners stores status.ownsClaims before claims get an owner, and reads the claims again before they lose it.
// The admission policy relies on that field being true for as long as any claim with records has an owner.
func (p *pass) prepareOwners(ctx context.Context) error {
	switch deletes := p.shard.Spec.Storage.Retention.WhenDeleted == v1.RetentionDelete; {
	case deletes && !p.status().OwnsClaims:
		p.status().OwnsClaims = true
		if err := p.remember(ctx); err != nil {
			p.status().OwnsClaims = false
			return err
		}
		if !p.status().OwnsClaims {
			p.stall("whenDeleted: Delete has no effect, because the API server drops status.ownsClaims: upgrade the CRD")
		}
	case !deletes && p.status().OwnsClaims: // the cache may lack an owner that was just added
		return p.observeClaims(ctx, p.r.Uncached, p.own()...)
	}
	return nil
}

// setOwned decides whether a claim is deleted with the shard.
func (p *pass) setOwned(ctx context.Context, claim *corev1.PersistentVolumeClaim, owned bool) error {
	want := claim.DeepCopy()
	want.OwnerReferences = slices.DeleteFunc(want.OwnerReferences, func(ref metav1.OwnerReference) bool { return ref.UID == p.shard.UID })
	if owned {
		// The cache may lack a change back to Retain, or a deletion with --cascade=orphan, which has just taken the owner off.
		now := new(v1.InstrumentShard)
		err := p.r.Uncached.Get(ctx, client.ObjectKeyFromObject(p.shard), now)
		if err != nil || now.UID != p.shard.UID || now.Generation != p.shard.Generation || !now.DeletionTimestamp.IsZero() {
			return client.IgnoreNotFound(err)
		}
		want.OwnerReferences = append(want.OwnerReferences, resource.Owner(p.shard))
	} else if claim.Annotations[resource.AnnotationForming] != "" {
		reclaim.MarkNeverUsed(want, p.firstClaims())
	}
	return client.IgnoreNotFound(p.patchClaim(ctx, claim, want))
}

// firstClaims returns the claims that the operator has made to form the shard.
func (p *pass) firstClaims() (uids []types.UID) {
	for _, m := range p.status().Members {
		if claim := p.claims[m.ID]; m.First && keeps(claim, &m) && p.hasMade(claim) {
			uids = append(uids, claim.UID)
		}
	}
	return uids
}

// patchClaim patches claim to match want. It updates *claim only if the patch succeeds, because later phases rely on it.
func (p *pass) patchClaim(ctx context.Context, claim, want *corev1.PersistentVolumeClaim) error {
	err := p.r.Patch(ctx, want, client.MergeFromWithOptions(claim, client.MergeFromWithOptimisticLock{}))
	if err == nil {
		*claim = *want
	}
	return err
}

func (p *pass) isForming() bool { return reclaim.Forming(slices.Collect(maps.Values(p.claims))) }

// formed removes AnnotationForming once all claims follow the retention policy.
func (p *pass) formed(ctx context.Context) error {
	if !p.claimsAreKept() {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(p.claims)) {
		claim := p.claims[id]
		if claim.Annotations[resource.AnnotationForming] == "" || p.ends(claim) {
			continue
		}
		want := claim.DeepCopy()
		delete(want.Annotations, resource.AnnotationForming)
		if err := p.patchClaim(ctx, claim, want); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func (p *pass) deletesClaims() bool {
	return !p.status().Bootstrapped || p.status().OwnsClaims && p.shard.Spec.Storage.Retention.WhenDeleted == v1.RetentionDelete
}

func (p *pass) isOwned(o client.Object) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == p.shard.UID })
}

// claimsAreKept reports whether all members' claims follow the retention policy. A claim that is not in the cache yet
// may still be owned by the shard.
func (p *pass) claimsAreKept() bool {
	for i := range p.status().Members {
		m := &p.status().Members[i]
		if claim := p.claims[m.ID]; decide.Stays(m) && (claim == nil || p.isOwned(claim) && !p.deletesClaims()) {
			return false
		}
	}
	return true
}

// keepVolume makes a member's volume outlive its claim, if it must outlive the shard. Deleting the namespace would
// delete the claim.
func (p *pass) keepVolume(ctx context.Context, m *v1.MemberStatus, claim *corev1.PersistentVolumeClaim) error {
	if p.deletesClaims() {
		return p.releaseVolume(ctx, m)
	}
	name := claim.Spec.VolumeName
	if name == "" {
		return nil
	}
	// m.Volume proves nothing: the operator may have stopped between releasing the volume and storing the status.
	kept, err := p.r.volumes.Keep(ctx, p.r.Client, p.r.Uncached, name)
	if kept {
		m.Volume = name
	}
	return err
}

// releaseVolume undoes keepVolume: the volume is deleted with its claim again.
func (p *pass) releaseVolume(ctx context.Context, m *v1.MemberStatus) error {
	if m.Volume == "" {
		return nil
	}
	err := p.r.volumes.Release(ctx, p.r.Client, p.r.Uncached, m.Volume)
	if err == nil {
		m.Volume = ""
	}
	return err
}

// dropVolume lets Kubernetes delete a former member's volume along with its claim, which may be gone
// already. The volume stays if the whole namespace is being deleted.
func (p *pass) dropVolume(ctx context.Context, m *v1.MemberStatus) error {
	if m.Volume == "" {
		return nil
	}
	namespace := new(corev1.Namespace)
	if err := p.r.Uncached.Get(ctx, client.ObjectKey{Name: p.shard.Namespace}, namespace); err != nil || !namespace.DeletionTimestamp.IsZero() {
		return client.IgnoreNotFound(err)
	}
	return p.releaseVolume(ctx, m)
}
