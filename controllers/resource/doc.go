// Package resource builds the Kubernetes objects of an InstrumentShard. Every builder is
// a pure function: the same shard gives the same object, byte for byte. So the operator
// can detect changes without comparing the defaults that the API server adds.
//
// A member is one pod and one volume claim with the same name, "<shard>-<n>". Its number
// is never reused, so its Raft ID always identifies the same data directory.
package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// Labels of all objects of a shard.
const (
	LabelName      = "app.kubernetes.io/name"
	LabelComponent = "app.kubernetes.io/component"
	LabelManagedBy = "app.kubernetes.io/managed-by"
	LabelShard     = "countinghouse.io/shard"
	LabelMember    = "countinghouse.io/member"
	// LabelLeaving marks the pod of a member that has lost its volume or leaves.
	LabelLeaving = "countinghouse.io/leaving"
	// LabelCluster is on the secrets with a cluster's certificates.
	LabelCluster = "countinghouse.io/cluster"
	// LabelAccess with the value AccessAllowed permits pods, such as the exchange's, to
	// connect to storage nodes.
	LabelAccess   = "countinghouse.io/storage-access"
	AccessAllowed = "true"
	// LabelReads is on the pods of exchanges: "true" if read-only clients are routed to the pod.
	LabelReads = "countinghouse.io/reads"
)

// AnnotationSpecHash holds the hash of the part of the spec from which a pod was built.
// If it differs from the current one, a rollout replaces the pod.
const AnnotationSpecHash = "countinghouse.io/spec-hash"

// AnnotationBuilt holds the hash of an object as the operator built it, before the API server added defaults.
const AnnotationBuilt = "countinghouse.io/built"

// Container is the name of the storage node's container.
const Container = "storagenode"

// AnnotationFenced is on the pods of members that are taken out of service.
const AnnotationFenced = "countinghouse.io/fenced"

// AnnotationRecovery holds the token of a recovery from a lost quorum. On a pod it is the
// recovery that the pod carries out. On a volume claim it is the recovery that abandoned
// the member: the claim is never used again.
const AnnotationRecovery = "countinghouse.io/recovery"

// AnnotationForming marks the volume claim of a shard's first member until the retention policy has been applied to all
// claims. Until then the shard gets no instruments, and so no records.
const AnnotationForming = "countinghouse.io/forming"

// UnsafeToStop names the label of an exchange's pod that must not stop, and the annotation with the reason.
const UnsafeToStop = "countinghouse.io/unsafe-to-stop"

// CannotAsk is that reason while the exchange runs and the operator gets no answer from it.
const CannotAsk = "the operator cannot ask it whether it may stop: let the operator's pod reach its port 7071"

// Ports of a storage node.
const (
	PortGRPC    = 7100
	PortMetrics = 7101
)

const (
	nameValue      = "countinghouse"
	componentValue = "storage-node"
	restoreValue   = "restore"
	managedByValue = "countinghouse-operator"
	userID         = 65532
	dataMount      = "/data"
	dataDir        = dataMount + "/member"
	tlsMount       = "/etc/countinghouse/tls"
	stopGrace      = 20 // seconds to hand over the leadership
)

// MemberName returns the name of a shard's n-th member, which is its Raft ID.
func MemberName(shard string, n int32) string { return fmt.Sprintf("%s-%d", shard, n) }

// MemberNumber returns the n in a member's name. It returns false for other names.
func MemberNumber(shard, name string) (int32, bool) {
	digits, ok := strings.CutPrefix(name, shard+"-")
	n, err := strconv.ParseInt(digits, 10, 32)
	if !ok || err != nil || n < 0 || MemberName(shard, int32(n)) != name {
		return 0, false
	}
	return int32(n), true
}

// PeersService returns the name of the headless service for the members' addresses.
func PeersService(shard string) string { return shard + "-peers" }

// Address returns the host:port of a member. It does not depend on where the pod runs.
func Address(s *v1.InstrumentShard, member string) string {
	return fmt.Sprintf("%s.%s.%s.svc:%d", member, PeersService(s.Name), s.Namespace, PortGRPC)
}

// ShardLabels select all objects of a shard.
func ShardLabels(shard string) map[string]string {
	return map[string]string{LabelName: nameValue, LabelComponent: componentValue, LabelShard: shard}
}

// AllLabels select all objects of all shards.
func AllLabels() map[string]string {
	return map[string]string{LabelName: nameValue, LabelComponent: componentValue}
}

// ExchangeLabels select the pods of all exchanges.
func ExchangeLabels() map[string]string {
	return map[string]string{LabelName: nameValue, LabelComponent: "exchange"}
}

// ComponentWriter is the LabelComponent of the writer for a user's engine, and the name of its container.
const ComponentWriter = "writer"

// Publishers selects the pods that have an outbox: exchanges and writers.
func Publishers() labels.Selector { return components("exchange", ComponentWriter) }

// Pods selects the pods of all shards, restores, exchanges, writers and lakes.
func Pods() labels.Selector {
	return components(componentValue, restoreValue, "exchange", ComponentWriter, "history")
}

// Claims selects the volume claims and Services of all shards, exchanges, writers, lakes, gateways and feeds.
func Claims() labels.Selector {
	return components(componentValue, "exchange", ComponentWriter, "history", "gateway", "feed")
}

func components(values ...string) labels.Selector {
	name, _ := labels.NewRequirement(LabelName, selection.Equals, []string{nameValue})
	component, _ := labels.NewRequirement(LabelComponent, selection.In, values)
	return labels.NewSelector().Add(*name, *component) // the requirements are constant and valid
}

// Selector returns ShardLabels in the form for the scale subresource.
func Selector(shard string) string {
	return metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: ShardLabels(shard)})
}

// Hash returns a short hash of a value's JSON.
func Hash(v any) (string, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:8]), nil
}

func meta(s *v1.InstrumentShard, name string) metav1.ObjectMeta {
	labels := ShardLabels(s.Name)
	labels[LabelManagedBy] = managedByValue
	return metav1.ObjectMeta{Name: name, Namespace: s.Namespace, Labels: labels}
}

// Kind is the kind of a shard in owner references.
const Kind = "InstrumentShard"

// Owner returns the owner reference that makes Kubernetes delete an object along with the shard.
func Owner(s *v1.InstrumentShard) metav1.OwnerReference {
	return *metav1.NewControllerRef(s, v1.GroupVersion.WithKind(Kind))
}

func owned(s *v1.InstrumentShard, m metav1.ObjectMeta) metav1.ObjectMeta {
	m.OwnerReferences = []metav1.OwnerReference{Owner(s)}
	return m
}
