package v1

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// InstrumentShardStatus is the observed state of a shard. Values that change constantly, such as log indexes, are in
// the members' metrics.
type InstrumentShardStatus struct {
	// ObservedGeneration is the generation of the spec that the status is about; -1 until an operator has seen the shard.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Conditions of the shard. Tools such as Flux and Helm wait for Ready, Reconciling and Stalled. Available,
	// Degraded, Damaged, InDoubt, Repairing, QuorumLost, Accepted and CertificatesReady give details. Recovery and Restored
	// appear if a recovery or restore was requested, VolumesGrown if a volume cannot grow. Concentrated says whether one node or
	// zone holds a quorum.
	//
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// Operator is the lease, as namespace/name, that the active operator renews every few seconds. If the lease has
	// expired, the status is stale. Empty if the operator runs without a lease.
	Operator string `json:"operator,omitempty"`

	// Checked is when the operator last checked the shard, to within five minutes. If it is older, the status is stale.
	Checked *metav1.Time `json:"checked,omitempty"`

	// Leader is the id of the member that leads, empty for none.
	Leader string `json:"leader,omitempty"`

	// Replicas is the number of members that take part in the shard.
	Replicas int32 `json:"replicas,omitempty"`

	// ReadyReplicas is the number of members that are ready.
	ReadyReplicas int32 `json:"readyReplicas,omitempty"`

	// Selector selects the members' pods, for the scale subresource.
	Selector string `json:"selector,omitempty"`

	// Members of the shard and those that are joining or leaving it.
	//
	// +listType=map
	// +listMapKey=id
	Members []MemberStatus `json:"members,omitempty"`

	// NextMember is the number of the next member. Numbers are never reused, because a member's id identifies its data.
	NextMember int32 `json:"nextMember,omitempty"`

	// Bootstrapped is set once the first members have formed the shard. From then on
	// members only ever join.
	Bootstrapped bool `json:"bootstrapped,omitempty"`

	// OwnsClaims is true while deleting the shard may delete volume claims with records. It
	// follows spec.storage.retention.whenDeleted.
	OwnsClaims bool `json:"ownsClaims,omitempty"`

	// HoldsRecords is true while the shard has records or is receiving a stream. An admission policy then refuses
	// to delete it, as long as its exchange is installed.
	HoldsRecords bool `json:"holdsRecords,omitempty"`

	// Instruments that the shard owns.
	//
	// +listType=set
	Instruments []string `json:"instruments,omitempty"`

	// Patterns that the shard owns.
	//
	// +listType=set
	Patterns []string `json:"patterns,omitempty"`

	// Arriving are instruments that belong to this shard, and have yet to move here.
	//
	// +listType=map
	// +listMapKey=name
	Arriving []ArrivingInstrument `json:"arriving,omitempty"`

	// Move of streams to another shard that is under way. A shard makes one at a time.
	Move *MoveStatus `json:"move,omitempty"`

	// RefusedInstruments are names or patterns in the spec, but another shard owns them.
	//
	// +listType=map
	// +listMapKey=name
	RefusedInstruments []RefusedInstrument `json:"refusedInstruments,omitempty"`

	// Recovery from a lost quorum that is under way, or the last one.
	Recovery *RecoveryStatus `json:"recovery,omitempty"`

	// Restore from a lake that is under way, or was done when the shard was created.
	Restore *RestoreStatus `json:"restore,omitempty"`

	// Spreading is the attempt to run a member on another node that is under way, or the last one if it has failed.
	Spreading *SpreadingStatus `json:"spreading,omitempty"`

	// InstrumentSummary abbreviates Instruments for display.
	InstrumentSummary string `json:"instrumentSummary,omitempty"`
}

// MemberRole is the role of a member in its shard.
//
// +kubebuilder:validation:Enum=Leader;Follower;Learner;Joining;Leaving;Lost
type MemberRole string

// The roles.
const (
	// RoleLeader: the member leads and takes the writes.
	RoleLeader MemberRole = "Leader"
	// RoleFollower: the member votes.
	RoleFollower MemberRole = "Follower"
	// RoleLearner: the member receives the log, but does not vote yet.
	RoleLearner MemberRole = "Learner"
	// RoleJoining: the member has a pod, but is not in the Raft group yet.
	RoleJoining MemberRole = "Joining"
	// RoleLost: the member's volume is gone or was replaced. Another member takes its
	// place.
	RoleLost MemberRole = "Lost"
	// RoleLeaving: the member has left the Raft group, but still has a pod or a volume.
	RoleLeaving MemberRole = "Leaving"
)

// MemberStatus is one member.
type MemberStatus struct {
	// ID of the member, which is the name of its pod and of its volume claim.
	ID string `json:"id"`
	// Pod is the name of the member's pod, empty while there is none.
	Pod string `json:"pod,omitempty"`
	// Node on which the pod runs.
	Node string `json:"node,omitempty"`
	// Zone of that node, if it has one and the operator may read nodes.
	Zone string `json:"zone,omitempty"`
	// Role of the member.
	Role MemberRole `json:"role,omitempty"`
	// Ready is set while the member knows a leader and has caught up.
	Ready bool `json:"ready,omitempty"`
	// WaitingSince is when the member began to wait, without a sign of progress, for its pod, a leader or its health. After five minutes at most the shard is Stalled.
	WaitingSince *metav1.Time `json:"waitingSince,omitempty"`
	// Fenced is set if the member's latest pod was taken out of service.
	Fenced bool `json:"fenced,omitempty"`
	// ClaimUID is the UID of the volume claim with the member's data. If that claim is gone, the member is replaced.
	ClaimUID types.UID `json:"claimUID,omitempty"`
	// VolumeID identifies the disk behind the claim. The member goes on with a claim that is made again on that disk.
	VolumeID string `json:"volumeID,omitempty"`
	// Volume is the member's persistent volume, if the operator has made sure that it outlives its claim, by changing
	// its reclaim policy if necessary. It does so if volumes are to be retained when the shard is deleted.
	Volume string `json:"volume,omitempty"`
	// First is set for the members that form the shard.
	First bool `json:"first,omitempty"`
	// NonVoter is set for a lost member once a leader has reported that it has no vote. Any other lost member counts
	// towards the quorum.
	NonVoter bool `json:"nonVoter,omitempty"`
	// Damage that the member has found in its files, and not yet repaired.
	Damage string `json:"damage,omitempty"`
	// Doubt says why the member may lack log entries that it has acknowledged. Its vote is restricted meanwhile.
	Doubt string `json:"doubt,omitempty"`
	// Repair that is under way.
	Repair string `json:"repair,omitempty"`
	// UnsoundSince is set while the member has damage, doubt or a repair. It then counts as missing.
	UnsoundSince *metav1.Time `json:"unsoundSince,omitempty"`
	// Repaired is the last repair that the member has finished.
	Repaired string `json:"repaired,omitempty"`
	// RepairedAt is when it finished.
	RepairedAt *metav1.Time `json:"repairedAt,omitempty"`
}

// SpreadingStatus records the restart of a member that is to leave a node or zone which holds a quorum.
type SpreadingStatus struct {
	// Member that is restarted.
	Member string `json:"member"`
	// PodUID is the pod that it had before.
	PodUID types.UID `json:"podUID"`
	// Nodes that its next pod prefers. If none of them has room, the pod may return to its node.
	//
	// +listType=set
	Nodes []string `json:"nodes"`
	// StartedAt is when the restart was decided.
	StartedAt metav1.Time `json:"startedAt"`
}

// AnnotationRecoverFrom names the member from which a shard continues after it has
// permanently lost its quorum. Setting it abandons the other members, and the records
// that they acknowledged without this one.
const AnnotationRecoverFrom = "countinghouse.io/recover-from"

// AnnotationAllowDeletion with the value "true" lets a shard be deleted although an exchange needs its records.
const AnnotationAllowDeletion = "countinghouse.io/allow-deletion"

// AnnotationInheritLabels lists labels of the shard, separated by commas, that count as labels of spec.podTemplate.
const AnnotationInheritLabels = "countinghouse.io/inherit-labels"

// AnnotationAppliedWith lists the shards that were applied together with this one, itself included, separated by commas.
// If one of those has been applied without it since, the shard was left behind, as by a rollback. It then gives up the
// names and patterns that the remaining shards ask for.
const AnnotationAppliedWith = "countinghouse.io/applied-with"

// PluginFieldManager is the field manager under which the kubectl plugin edits shards.
const PluginFieldManager = "kubectl-countinghouse"

// Annotations that request an operation.
const (
	// AnnotationRestart starts a rolling restart of the shard's pods whenever its value changes.
	AnnotationRestart = "countinghouse.io/restart"
	// AnnotationFence lists members to take out of service, separated by commas. Their pods mount their volumes, for
	// inspection, and do nothing else.
	AnnotationFence = "countinghouse.io/fence"
)

// Fenced reports whether a member is taken out of service.
func (s *InstrumentShard) Fenced(member string) bool {
	return slices.Contains(strings.Split(s.Annotations[AnnotationFence], ","), member)
}

// RecoveryPhase is the progress of a recovery from a lost quorum.
//
// +kubebuilder:validation:Enum=Isolating;Restarting;Refilling;Done
type RecoveryPhase string

// The phases, in order.
const (
	// RecoveryIsolating: the pods of the abandoned members are being deleted.
	RecoveryIsolating RecoveryPhase = "Isolating"
	// RecoveryRestarting: the survivor starts as the shard's only voter.
	RecoveryRestarting RecoveryPhase = "Restarting"
	// RecoveryRefilling: the survivor leads, and other members join.
	RecoveryRefilling RecoveryPhase = "Refilling"
	// RecoveryDone: the shard has all its members again.
	RecoveryDone RecoveryPhase = "Done"
)

// RecoveryStatus records a recovery from a lost quorum.
type RecoveryStatus struct {
	// Survivor is the id of the member from which the shard is recovered.
	Survivor string `json:"survivor"`
	// Token identifies the recovery, so that the survivor carries it out only once.
	Token string `json:"token"`
	// StartedAt is when the decision was recorded.
	StartedAt metav1.Time `json:"startedAt"`
	// FinishedAt is when the shard had all its members again.
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
	// Abandoned are the ids of the members that never come back. Their volume claims
	// stay until somebody deletes them.
	//
	// +listType=set
	Abandoned []string `json:"abandoned,omitempty"`
	// GivenUp is what v0.1 stored in place of abandoned.
	//
	// +listType=set
	GivenUp []string `json:"givenUp,omitempty"`
	// Phase of the recovery.
	Phase RecoveryPhase `json:"phase"`
}

// RestorePhase is the progress of a restore.
//
// +kubebuilder:validation:Enum=Restoring;Done
type RestorePhase string

// The phases, in order.
const (
	// RestoreRunning: the shard takes no records but those of the lake.
	RestoreRunning RestorePhase = "Restoring"
	// RestoreDone: the shard has all records of the lake, and an exchange may write.
	RestoreDone RestorePhase = "Done"
)

// RestoreStatus records the restore of a new shard from a lake.
type RestoreStatus struct {
	// Phase of the restore.
	Phase RestorePhase `json:"phase"`
	// Records is the number of records restored so far.
	Records int64 `json:"records,omitempty"`
	// Failure is the last cause that has held up the restore.
	Failure string `json:"failure,omitempty"`
	// StartedAt is when the shard was created.
	StartedAt metav1.Time `json:"startedAt"`
	// FinishedAt is when the shard had all records of the lake.
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
}

// RefusedInstrument is an instrument that another shard owns.
type RefusedInstrument struct {
	// Name of the instrument.
	Name string `json:"name"`
	// Owner is the shard that owns it.
	Owner string `json:"owner"`
}

// ArrivingInstrument is an instrument that will move to a shard.
type ArrivingInstrument struct {
	// Name of the instrument.
	Name string `json:"name"`
	// From is the shard that has it now. Its status shows the progress.
	From string `json:"from"`
}

// MovePhase is the progress of a move.
//
// +kubebuilder:validation:Enum=Waiting;Copying;Switching;CallingOff;Publishing
type MovePhase string

// The phases.
const (
	// MoveWaiting: the shards cannot begin or go on yet.
	MoveWaiting MovePhase = "Waiting"
	// MoveCopying: the target copies records, and the source goes on taking new ones.
	MoveCopying MovePhase = "Copying"
	// MoveSwitching: the target takes over.
	MoveSwitching MovePhase = "Switching"
	// MoveCallingOff: the specs have changed, and the target drops what it has not taken over.
	MoveCallingOff MovePhase = "CallingOff"
	// MovePublishing: the shards are done, and the target's status and the shard map have yet to show it.
	MovePublishing MovePhase = "Publishing"
)

// MoveStatus records a move, in the status of its source.
type MoveStatus struct {
	// To is the target.
	To string `json:"to"`
	// Phase of the move.
	Phase MovePhase `json:"phase"`
	// Instruments that move.
	//
	// +listType=set
	Instruments []string `json:"instruments,omitempty"`
	// Moved are the instruments that the target has taken over.
	//
	// +listType=set
	Moved []string `json:"moved,omitempty"`
	// Stubs is set if the instruments are released ones, which are in no shard map.
	Stubs bool `json:"stubs,omitempty"`
	// Records is the number of records to copy.
	Records int64 `json:"records,omitempty"`
	// Copied is how many of them the target has.
	Copied int64 `json:"copied,omitempty"`
	// StartedAt is when the move was recorded.
	StartedAt metav1.Time `json:"startedAt"`
}

// The condition types.
const (
	// ConditionAvailable: a leader is known, and a quorum of members is ready.
	ConditionAvailable = "Available"
	// ConditionReady: the shard is available, is not degraded, and matches its spec. Ready, Reconciling and Stalled
	// follow the conventions of kstatus, https://github.com/kubernetes-sigs/cli-utils/tree/master/pkg/kstatus.
	ConditionReady = "Ready"
	// ConditionReconciling: the operator is changing the shard to match its spec.
	ConditionReconciling = "Reconciling"
	// ConditionProgressing is true while the shard waits for anything. Unlike ConditionReconciling, it stays true
	// while the shard is stalled.
	ConditionProgressing = "Progressing"
	// ConditionStalled: the shard will not match its spec before somebody intervenes.
	ConditionStalled = "Stalled"
	// ConditionDegraded: a member is missing, not ready or damaged.
	ConditionDegraded = "Degraded"
	// ConditionDamaged: a member has found damage in its files, and not yet repaired it.
	ConditionDamaged = "Damaged"
	// ConditionInDoubt: a member may lack log entries that it has acknowledged.
	ConditionInDoubt = "InDoubt"
	// ConditionRepairing: a member repairs its files from the others.
	ConditionRepairing = "Repairing"
	// ConditionQuorumLost: the remaining members can not elect a leader.
	ConditionQuorumLost = "QuorumLost"
	// ConditionRecovery: a recovery from a lost quorum is in progress. If false, the
	// reason says whether it was rejected or is done.
	ConditionRecovery = "Recovery"
	// ConditionRestored: the shard was restored from a lake. If false, the message gives the progress, or the reason
	// why the restore does not run.
	ConditionRestored = "Restored"
	// ConditionAccepted: the shard owns every instrument that the spec names.
	ConditionAccepted = "Accepted"
	// ConditionVolumesGrown is false while a volume is smaller than the spec demands and
	// can not grow, and otherwise absent.
	ConditionVolumesGrown = "VolumesGrown"
	// ConditionCertificatesReady: the members have certificates, and no change of the
	// authority is stuck.
	ConditionCertificatesReady = "CertificatesReady"
	// ConditionConcentrated: one node or zone holds a quorum of a shard with several members, so the shard would stop
	// with it. Ready does not depend on it.
	ConditionConcentrated = "Concentrated"
)

// The reasons of ConditionConcentrated while it is true.
const (
	// ReasonOneNode: a node holds a quorum.
	ReasonOneNode = "OneNode"
	// ReasonOneZone: a zone holds a quorum.
	ReasonOneZone = "OneZone"
	// ReasonTooFewNodes: a node holds a quorum, and the cluster's nodes allow nothing better.
	ReasonTooFewNodes = "TooFewNodes"
	// ReasonTooFewZones: a zone holds a quorum, and the cluster's zones allow nothing better.
	ReasonTooFewZones = "TooFewZones"
)

// ReasonHibernated is the reason of ConditionAvailable while the shard is out of service
// because its spec says so.
const ReasonHibernated = "Hibernated"

// ReasonOperatorStopped is the reason of the conditions that are Unknown because the operator
// has stopped and none has taken over.
const ReasonOperatorStopped = "OperatorStopped"

// StatusLifetime is how long a status counts. The operator renews it before then.
const StatusLifetime = 5 * time.Minute

// LastChecked returns when the operator last stored the status, or else when the shard was created.
func (s *InstrumentShard) LastChecked() time.Time {
	if s.Status.Checked == nil {
		return s.CreationTimestamp.Time
	}
	return s.Status.Checked.Time
}

// Outdated reports whether no operator keeps the status up to date.
func (s *InstrumentShard) Outdated(now time.Time) bool {
	c := meta.FindStatusCondition(s.Status.Conditions, ConditionAvailable)
	return c != nil && c.Reason == ReasonOperatorStopped || now.Sub(s.LastChecked()) > StatusLifetime
}
