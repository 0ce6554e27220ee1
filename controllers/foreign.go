package controllers

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// This file handles the claims and pods that somebody else has made for a shard, such as a backup tool. Such a tool
// keeps labels and annotations, but gives each object a new UID and drops its status. It may create them in any order.

const (
	// annotationMadeFor on a claim or pod is the UID of the shard for which the operator has created it.
	annotationMadeFor = "countinghouse.io/made-for"
	// annotationFormed on a shard is its name, once it may have records. Unlike the status, it survives a restore.
	annotationFormed = "countinghouse.io/formed"
)

const (
	// arrivesWithin is how long after a restored shard its claims and secrets may be created.
	arrivesWithin = 30 * time.Second
	// fillsWithin is how long a restore may take to fill a volume before the shard is stalled. The operator waits on.
	fillsWithin = 4 * time.Hour
)

// mark records on a new object that the operator makes it for this shard.
func (p *pass) mark(o *metav1.ObjectMeta) {
	metav1.SetMetaDataAnnotation(o, annotationMadeFor, string(p.shard.UID))
}

func (p *pass) hasMade(o client.Object) bool {
	uid, isMarked := o.GetAnnotations()[annotationMadeFor]
	return isMarked && uid == string(p.shard.UID)
}

// wasFormed reports whether the shard, or the one that it was copied from, has had members.
func (p *pass) wasFormed() bool { return p.shard.Annotations[annotationFormed] == p.shard.Name }

// isArriving reports whether the shard was restored so recently that its other objects may still follow.
func (p *pass) isArriving() bool {
	isNew := p.now().Before(p.shard.CreationTimestamp.Add(arrivesWithin))
	return isNew && p.wasFormed()
}

// isEmpty reports whether a member's claim is known to hold nothing, and to get nothing from a restore.
func (p *pass) isEmpty(m *v1.MemberStatus, claim *corev1.PersistentVolumeClaim) bool {
	return m.Role == v1.RoleJoining && p.hasMade(claim) && claim.Spec.VolumeName == "" && !hasSource(claim)
}

// hasSource reports whether a claim asks for a volume with data: from a snapshot, or one that somebody else prepares.
func hasSource(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.DataSource != nil || claim.Spec.DataSourceRef != nil || claim.Spec.Selector != nil
}

// isBeingFilled reports whether somebody else has made a pod, whose init containers may be writing to its volume.
func (p *pass) isBeingFilled(pod *corev1.Pod) bool {
	_, isMarked := pod.Annotations[annotationMadeFor] // earlier releases have marked no pod
	isOurs := p.isOwned(pod) && (!isMarked || p.hasMade(pod))
	return !isOurs && podstate.Initializing(pod) != ""
}

// awaitsData reports whether a member's volume is being restored, for all that the operator can see.
func (p *pass) awaitsData(id string) bool {
	isRecent := func(o client.Object) bool { return p.now().Before(o.GetCreationTimestamp().Add(fillsWithin)) }
	if claim := p.claims[id]; claim != nil && claim.Spec.VolumeName == "" {
		return hasSource(claim) && isRecent(claim)
	}
	pod := p.pods[id]
	return pod != nil && p.isBeingFilled(pod) && podstate.InitRuns(pod) && isRecent(pod)
}

func (p *pass) awaitPod(pod *corev1.Pod) {
	p.later("pod %s stays until its init container %s ends, which may be restoring files: if it is not, delete the pod", pod.Name, podstate.Initializing(pod))
}

// unlabelled returns the claim of a member's name that the shard does not list, or nil. It bypasses the cache, which has
// only claims with labels.
func (p *pass) unlabelled(ctx context.Context, id string) (*corev1.PersistentVolumeClaim, error) {
	claim := new(corev1.PersistentVolumeClaim)
	if err := p.r.Uncached.Get(ctx, client.ObjectKey{Namespace: p.shard.Namespace, Name: id}, claim); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	isListed := labels.SelectorFromSet(resource.ShardLabels(p.shard.Name)).Matches(labels.Set(claim.Labels))
	if isListed || !claim.DeletionTimestamp.IsZero() {
		return nil, nil
	}
	return claim, nil
}

// stallIfTaken stalls the shard if a claim without its labels has a member's name, and reports whether it does.
func (p *pass) stallIfTaken(ctx context.Context, id string) (bool, error) {
	claim, err := p.unlabelled(ctx, id)
	if claim != nil {
		p.stall("volume claim %s is not the shard's: delete it, or if it has that member's data, give it the labels %s", id, resource.Selector(p.shard.Name))
	}
	return claim != nil, err
}

// mayForm reports whether a shard without claims may begin empty, and notes the reason if not.
func (p *pass) mayForm(ctx context.Context) (bool, error) {
	for n := range p.shard.Spec.Replicas {
		isTaken, err := p.stallIfTaken(ctx, resource.MemberName(p.shard.Name, n))
		if isTaken || err != nil {
			return false, err
		}
	}
	switch {
	case p.isArriving():
		p.later("the shard was restored, and its volume claims may follow")
	case p.wasFormed() && p.shard.Spec.Restore == nil:
		p.stall("the shard has had volumes, and waits for their claims: restore them, or set spec.restore; to begin empty, remove the annotation %s", annotationFormed)
	default:
		return true, nil
	}
	return false, nil
}

// noteVolume records which disk a member's claim is bound to.
func (p *pass) noteVolume(ctx context.Context, m *v1.MemberStatus, claim *corev1.PersistentVolumeClaim) (err error) {
	if m.VolumeID == "" && claim.Spec.VolumeName != "" {
		m.VolumeID, err = p.r.volumes.ID(ctx, p.r.Uncached, claim.Spec.VolumeName)
	}
	return err
}

// takeBack gives a member its claim, if that was made again on the member's own disk, and reports whether it did.
// The storage node then checks whose files the disk has. Any other disk may be an old copy, which no node can recognize.
func (p *pass) takeBack(ctx context.Context, m *v1.MemberStatus) (bool, error) {
	hasLeft := p.raft != nil && p.raft.Members[m.ID] == nil && m.Role == v1.RoleLost
	if m.VolumeID == "" || hasLeft || m.Role == v1.RoleLeaving || p.isAbandoned(m.ID) {
		return false, nil
	}
	claim := new(corev1.PersistentVolumeClaim) // the cache lacks one without labels
	if err := p.r.Uncached.Get(ctx, client.ObjectKey{Namespace: p.shard.Namespace, Name: m.ID}, claim); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	if claim.UID == m.ClaimUID || claim.Spec.VolumeName == "" || p.ends(claim) {
		return false, nil
	}
	id, err := p.r.volumes.ID(ctx, p.r.Uncached, claim.Spec.VolumeName)
	isSame := id == m.VolumeID || claim.Spec.VolumeName == m.VolumeID // the volume could not be read at first
	if err != nil || !isSame {
		return false, err
	}
	want := claim.DeepCopy()
	want.Labels = labels.Merge(want.Labels, resource.ShardLabels(p.shard.Name))
	if !labels.Equals(want.Labels, claim.Labels) {
		if err := p.patchClaim(ctx, claim, want); err != nil {
			return false, fmt.Errorf("labels: %w", err)
		}
	}
	p.claims[m.ID], m.ClaimUID = claim, claim.UID
	if m.Role == v1.RoleLost && m.NonVoter {
		m.Role, m.NonVoter = v1.RoleJoining, false
	} else if m.Role == v1.RoleLost {
		m.Role = v1.RoleFollower
	}
	p.event(corev1.EventTypeNormal, "MemberFound", "volume claim %s was made again on the same volume: the member goes on", m.ID)
	return true, nil
}

// isReplaced reports whether a claim has the name of a member, but is not the one that the member has run on.
func (p *pass) isReplaced(claim *corev1.PersistentVolumeClaim) bool {
	for _, m := range p.status().Members {
		if m.ID == claim.Name {
			isNew := m.ClaimUID == "" && decide.Stays(&m)
			return !isNew && m.ClaimUID != claim.UID
		}
	}
	return false
}

// explainReplaced says what to do about a shard that has lost its quorum, although the lost members have claims again.
func (p *pass) explainReplaced(context.Context) error {
	if _, _, isLost := decide.QuorumLost(p.shard, p.raft); !isLost || p.recovering() {
		return nil
	}
	for _, m := range p.status().Members {
		if claim := p.claims[m.ID]; claim != nil && p.isReplaced(claim) && !p.isAbandoned(m.ID) {
			p.stall("the quorum is lost, and the new volume claim %s is not on the member's volume, so it may be an old copy: claim that volume again, "+
				"or see kubectl countinghouse recover; to go on from copies of all members, delete the shard and create it again", m.ID)
			break
		}
	}
	return nil
}
