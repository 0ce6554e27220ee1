package v1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// InstrumentShard is a Raft group of storage nodes that keeps the records of the
// instruments it owns.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=ishard,categories=all
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:printcolumn:name="Healthy",type=string,JSONPath=`.status.conditions[?(@.type=="Available")].status`
// +kubebuilder:printcolumn:name="Leader",type=string,JSONPath=`.status.leader`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyReplicas`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name="Instruments",type=string,JSONPath=`.status.instrumentSummary`
// +kubebuilder:printcolumn:name="Checked",type=date,JSONPath=`.status.checked`
// +kubebuilder:printcolumn:name="Reason",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Available")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",message="metadata.name: use up to 40 lower-case letters, digits and '-', beginning with a letter: members are named after it"
// +kubebuilder:validation:XValidation:rule="!has(self.status) || !has(self.status.bootstrapped) || !self.status.bootstrapped || self.spec.storage.className == oldSelf.spec.storage.className",fieldPath=".spec.storage.className",message="the storage class can not be changed: volumes stay where they are; create another shard"
type InstrumentShard struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:validation:Required
	Spec InstrumentShardSpec `json:"spec"`
	// Status has a default, because kstatus takes an object without a status for ready.
	//
	// +kubebuilder:default={observedGeneration:-1}
	Status InstrumentShardStatus `json:"status,omitempty"`
}

// InstrumentShardList is a list of InstrumentShards.
//
// +kubebuilder:object:root=true
type InstrumentShardList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []InstrumentShard `json:"items"`
}

// InstrumentShardSpec is the desired state of a shard.
type InstrumentShardSpec struct {
	// Cluster names the exchange whose records the shard keeps. Shards, exchanges and readers reject peers of another
	// cluster. It is immutable.
	//
	// +kubebuilder:default=countinghouse
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="the cluster can not be changed: the data belongs to it; create another shard"
	Cluster string `json:"cluster,omitempty"`

	// Instruments that the shard owns, such as IF2501; "__ACCOUNT__" is the stream of the accounts. If two shards of a
	// cluster name the same instrument, its current owner keeps it. If it has no owner, the older shard gets it.
	// A name that leaves one shard and enters another moves there with its records.
	// The lists in the status show a name of more than 16 characters as its symbol, such as BTC-27DE~q7gdZPK.
	//
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=10000
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:Pattern=`^[!-~]+$`
	// +kubebuilder:validation:XValidation:rule="!('__RESTORE__' in self)",message="__RESTORE__ is the name of a stream that shards have while they are restored: use another one"
	Instruments []string `json:"instruments"`

	// Patterns give the shard every instrument whose name starts in a certain way, such as IO26*. A name in any shard's
	// instruments wins over a pattern, and a longer pattern over a shorter one. No pattern matches the accounts.
	// Patterns see only the first 8 characters of a name of more than 16.
	//
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=17
	// +kubebuilder:validation:XValidation:rule="self.all(p, p.matches('^[!-)+-~]*[*]$') && !p.startsWith('__'))",message="give the start of an instrument's name, followed by one *, such as IO26*"
	Patterns []string `json:"patterns,omitempty"`

	// MoveBytesPerSecond limits the rate at which streams are copied from or to this shard. If both shards of a move
	// set it, the lower rate applies; if neither does, the storage node's default. A change restarts nothing.
	//
	// +kubebuilder:validation:Minimum=1024
	MoveBytesPerSecond int64 `json:"moveBytesPerSecond,omitempty"`

	// Replicas is the number of members: 1, 3, 5 or 7. New members get their votes in
	// pairs, once both have caught up.
	//
	// +kubebuilder:default=3
	// +kubebuilder:validation:Enum=1;3;5;7
	Replicas int32 `json:"replicas,omitempty"`

	// Image of the storage node; when empty, the one that ran last, or at first the operator's default.
	//
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image,omitempty"`

	// ImagePullPolicy of the storage node.
	//
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	// +kubebuilder:default=IfNotPresent
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`

	// ImagePullSecrets are given to the members' pods.
	//
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`

	// Storage configures the members' volumes and their retention.
	//
	// +kubebuilder:default={}
	Storage StorageSpec `json:"storage,omitzero"`

	// Limits bound a member's log, memory and calls.
	//
	// +kubebuilder:default={}
	Limits LimitsSpec `json:"limits,omitzero"`

	// Timing of elections.
	//
	// +kubebuilder:default={}
	Timing TimingSpec `json:"timing,omitzero"`

	// Resources of a member's container. With the default limits, a node needs about 512 MiB for caches and memtables.
	//
	// +kubebuilder:default={requests: {cpu: "100m", memory: "512Mi"}}
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// LogLevel of the members; info when empty.
	//
	// +kubebuilder:validation:Enum=debug;info;warn;error
	LogLevel string `json:"logLevel,omitempty"`

	// Env is added to the members' environment. It replaces variables of the same name, such as GOMEMLIMIT.
	//
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Env []corev1.EnvVar `json:"env,omitempty"`

	// DisruptionBudget keeps drains from evicting a quorum. The operator undoes edits to it.
	//
	// +optional
	DisruptionBudget Switch `json:"disruptionBudget,omitzero"`

	// NetworkPolicy lets only the cluster's own programs connect to the members. The operator undoes edits to it.
	//
	// +optional
	NetworkPolicy Switch `json:"networkPolicy,omitzero"`

	// Scheduling says where members may run.
	//
	// +kubebuilder:default={}
	Scheduling SchedulingSpec `json:"scheduling,omitzero"`

	// PodTemplate adds to the pods of members and restores. A change replaces the members' pods, one at a time.
	//
	// +optional
	PodTemplate PodTemplate `json:"podTemplate,omitzero"`

	// TLS says where the members' certificates come from.
	//
	// +kubebuilder:default={mode: "Managed", certificateLifetime: "720h", authorityLifetime: "8760h"}
	TLS TLSSpec `json:"tls,omitzero"`

	// Restore fills a new shard from a lake before an exchange may write to it. It applies once, to a shard that has no
	// volumes yet, and has no effect afterwards.
	Restore *RestoreSpec `json:"restore,omitempty"`

	// Paused stops the operator from changing the shard. The members keep running. Certificates are still renewed,
	// because the members would otherwise soon reject each other.
	Paused bool `json:"paused,omitempty"`

	// Hibernated deletes the members' pods and keeps their volumes. The shard accepts no records until this is unset.
	Hibernated bool `json:"hibernated,omitempty"`

	// Unreadable has the JSON of each field whose value passes the schema and cannot be decoded, by the field's name.
	// Such a field is zero here, and is encoded as it was.
	Unreadable map[string]string `json:"-"`
}

// Switch says whether the operator maintains an object.
type Switch struct {
	// Enabled is true unless it is set. With false, the operator deletes the object.
	Enabled *bool `json:"enabled,omitempty"`
}

// IsOn reports whether the object is wanted.
func (s Switch) IsOn() bool { return s.Enabled == nil || *s.Enabled }

// RestoreSpec says which records a new shard gets from a lake.
//
// +kubebuilder:validation:XValidation:rule="(has(self.lake) && self.lake.size() > 0) != (has(self.claimName) && self.claimName.size() > 0)",message="say where the lake is: lake: s3://BUCKET/PREFIX, or claimName for a volume claim, and not both"
type RestoreSpec struct {
	// Lake is the lake in a bucket, as s3://BUCKET/PREFIX.
	//
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self == '' || self.matches('^s3://[^/]+(/.*)?$')",message="use s3://BUCKET/PREFIX; for a lake on a volume, set claimName instead"
	Lake string `json:"lake,omitempty"`

	// ClaimName is the volume claim with the lake, such as records-history-lake.
	//
	// +kubebuilder:validation:MaxLength=253
	ClaimName string `json:"claimName,omitempty"`

	// Directory is the lake's place in that claim or below that prefix, such as clusters/spot; its root when empty.
	//
	// +kubebuilder:validation:MaxLength=253
	Directory string `json:"directory,omitempty"`

	// At is the time or the global sequence number up to which records are restored; all when empty. Set it on all
	// shards of a cluster, and give the exchanges new volumes: an exchange cannot continue from its earlier state.
	//
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^([1-9][0-9]*|[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?(Z|[+-][0-9]{2}:[0-9]{2}))?$')",message="use a time such as 2026-12-14T10:30:00Z, or the number of a record"
	At string `json:"at,omitempty"`

	// Image with the lake's programs, the same as the exporter's.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image"`

	// S3 says how to reach the bucket.
	S3 RestoreS3Spec `json:"s3,omitzero"`

	// ExternalCatalog is the Iceberg REST catalog that manages the lake. Leave it out for a copy.
	ExternalCatalog CatalogSpec `json:"externalCatalog,omitzero"`

	// TLSSecretName is the secret with a certificate of the role exchange;
	// <cluster>-exchange-tls when empty.
	//
	// +kubebuilder:validation:MaxLength=253
	TLSSecretName string `json:"tlsSecretName,omitempty"`

	// Resources of the restore's container. When unset, it requests 100m of CPU and 256Mi of memory. If the namespace
	// refuses that, it takes the members' limits, and then their requests too.
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
}

// CatalogSpec says how to reach an Iceberg REST catalog, as the chart's history.externalCatalog does.
type CatalogSpec struct {
	// URL of the catalog, with ?warehouse=NAME if it needs one.
	//
	// +kubebuilder:validation:MaxLength=512
	URL string `json:"url,omitempty"`
	// TokenSecretName is the secret with a bearer token under the key "token".
	//
	// +kubebuilder:validation:MaxLength=253
	TokenSecretName string `json:"tokenSecretName,omitempty"`
	// CredentialSecretName is the secret with CLIENT_ID:SECRET under the key "credential", for OAuth instead of a token.
	//
	// +kubebuilder:validation:MaxLength=253
	CredentialSecretName string `json:"credentialSecretName,omitempty"`
	// OAuthURL is the token endpoint; the catalog's own when empty.
	//
	// +kubebuilder:validation:MaxLength=512
	OAuthURL string `json:"oauthURL,omitempty"`
	// OAuthScope is "catalog" when empty.
	//
	// +kubebuilder:validation:MaxLength=512
	OAuthScope string `json:"oauthScope,omitempty"`
	// Namespace has the lake's tables; "exchange" when empty.
	//
	// +kubebuilder:validation:MaxLength=253
	Namespace string `json:"namespace,omitempty"`
}

// RestoreS3Spec says how to reach a bucket.
type RestoreS3Spec struct {
	// SecretName is the secret whose keys become environment variables: AWS_ACCESS_KEY_ID and
	// AWS_SECRET_ACCESS_KEY.
	//
	// +kubebuilder:validation:MaxLength=253
	SecretName string `json:"secretName,omitempty"`
	// Region of the bucket.
	//
	// +kubebuilder:validation:MaxLength=63
	Region string `json:"region,omitempty"`
	// Endpoint is the URL of an S3-compatible service other than Amazon's.
	//
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self == '' || self.matches('^https?://')",message="use a URL such as https://storage.example.com"
	Endpoint string `json:"endpoint,omitempty"`
	// AuthoritiesSecretName is the secret whose ca.crt holds the CAs that verify the endpoint; the public CAs when
	// empty.
	//
	// +kubebuilder:validation:MaxLength=253
	AuthoritiesSecretName string `json:"authoritiesSecretName,omitempty"`
}

// TLSMode says who maintains the certificates.
//
// +kubebuilder:validation:Enum=Managed;Provided;Off
type TLSMode string

// The TLS modes.
const (
	// TLSManaged: the operator issues and renews certificates.
	TLSManaged TLSMode = "Managed"
	// TLSProvided: the user provides them, for example with cert-manager.
	TLSProvided TLSMode = "Provided"
	// TLSOff: there are none. Everybody who can reach a member may do anything. In YAML
	// the value needs quotes.
	TLSOff TLSMode = "Off"
)

// TLSSpec says where the members' certificates come from.
//
// +kubebuilder:validation:XValidation:rule="(self.mode == 'Provided') == (has(self.secretName) && self.secretName.size() > 0)",message="secretName is for mode Provided, and required there"
// +kubebuilder:validation:XValidation:rule="(self.mode == 'Provided') == (has(self.operatorSecretName) && self.operatorSecretName.size() > 0)",message="operatorSecretName is for mode Provided, and required there"
// +kubebuilder:validation:XValidation:rule="duration(self.authorityLifetime) >= duration(self.certificateLifetime) + duration(self.certificateLifetime) + duration(self.certificateLifetime) + duration(self.certificateLifetime)",message="authorityLifetime: use at least four times certificateLifetime"
type TLSSpec struct {
	// Mode is immutable: members with certificates cannot talk to members without, or to members of another CA.
	//
	// +kubebuilder:default=Managed
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="the mode can not be changed: members with certificates do not talk to those without; create another shard"
	Mode TLSMode `json:"mode,omitempty"`

	// SecretName, with mode Provided, names the secret with tls.crt, tls.key and ca.crt
	// of the members. The certificate's only URI is spiffe://<cluster>/node/<shard>. Its
	// contents may change at any time; a change of the name restarts the members.
	//
	// +kubebuilder:validation:MaxLength=253
	SecretName string `json:"secretName,omitempty"`

	// OperatorSecretName, with mode Provided, names the secret with the certificate that the operator presents to the
	// members. Its only URI is spiffe://<cluster>/operator.
	//
	// +kubebuilder:validation:MaxLength=253
	OperatorSecretName string `json:"operatorSecretName,omitempty"`

	// Participants, with mode Managed, lists the participants for which the operator issues a trader certificate, in
	// the secret <cluster>-trader-<participant>-tls. If a name is removed, its secret stays but is no longer renewed.
	//
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=16
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +listType=set
	Participants []string `json:"participants,omitempty"`

	// CertificateLifetime, with mode Managed, is how long a certificate is valid, 1h to
	// 8760h; it is renewed after two thirds of it. It applies to certificates issued
	// from then on.
	//
	// +kubebuilder:default="720h"
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1h') && duration(self) <= duration('8760h')",message="use 1h to 8760h"
	CertificateLifetime metav1.Duration `json:"certificateLifetime,omitzero"`

	// AuthorityLifetime, with mode Managed, is how long a CA is valid, up to 87600h; it is replaced after two thirds of
	// that time. A change applies from the next CA on.
	//
	// +kubebuilder:default="8760h"
	// +kubebuilder:validation:XValidation:rule="duration(self) <= duration('87600h')",message="use up to 87600h"
	AuthorityLifetime metav1.Duration `json:"authorityLifetime,omitzero"`
}

// StorageSpec describes the members' volumes.
type StorageSpec struct {
	// Size of a member's volume, at least 1Gi. Smaller volumes grow, if the storage class allows it. Larger ones stay as
	// they are until their member is replaced.
	//
	// +kubebuilder:default="10Gi"
	// +kubebuilder:validation:XValidation:rule="quantity(string(self)).compareTo(quantity('1Gi')) >= 0",message="use 1Gi or more: log and ballast take some hundred MiB"
	Size resource.Quantity `json:"size,omitzero"`

	// ClassName is the storage class; the cluster's default when empty. It can not be
	// changed once the shard has run.
	//
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default=""
	ClassName string `json:"className,omitempty"`

	// Retention says whether volumes are deleted or kept.
	//
	// +kubebuilder:default={}
	Retention RetentionSpec `json:"retention,omitzero"`
}

// RetentionPolicy says whether a volume claim is deleted or kept.
//
// +kubebuilder:validation:Enum=Delete;Retain
type RetentionPolicy string

// The retention policies.
const (
	RetentionDelete RetentionPolicy = "Delete"
	RetentionRetain RetentionPolicy = "Retain"
)

// RetentionSpec says what happens to a member's volume claim when the member is no longer
// needed.
type RetentionSpec struct {
	// WhenScaled: the shard has fewer replicas, or the member was replaced.
	//
	// +kubebuilder:default=Delete
	WhenScaled RetentionPolicy `json:"whenScaled,omitempty"`
	// WhenDeleted: the shard is deleted. After a change to Retain, the claims outlast the
	// shard once status.ownsClaims is no longer true.
	//
	// +kubebuilder:default=Retain
	WhenDeleted RetentionPolicy `json:"whenDeleted,omitempty"`
}

// LimitsSpec bounds the resources of a member. Each field is a flag of the storage node.
type LimitsSpec struct {
	// MemtableBytes is the size of an instrument's memtable at which it is flushed.
	//
	// +kubebuilder:default=67108864
	// +kubebuilder:validation:Minimum=65536
	// +kubebuilder:validation:Maximum=1073741824
	MemtableBytes int64 `json:"memtableBytes,omitempty"`
	// SegmentBytes is the size of a log segment, a multiple of 4096.
	//
	// +kubebuilder:default=67108864
	// +kubebuilder:validation:Minimum=2097152
	// +kubebuilder:validation:Maximum=1073741824
	// +kubebuilder:validation:MultipleOf=4096
	SegmentBytes int64 `json:"segmentBytes,omitempty"`
	// LogCacheBytes is the memory for recent log entries.
	//
	// +kubebuilder:default=67108864
	// +kubebuilder:validation:Minimum=1048576
	// +kubebuilder:validation:Maximum=17179869184
	LogCacheBytes int64 `json:"logCacheBytes,omitempty"`
	// InFlightBytes bounds batches that are proposed and not yet applied.
	//
	// +kubebuilder:default=67108864
	// +kubebuilder:validation:Minimum=1048576
	// +kubebuilder:validation:Maximum=4294967296
	InFlightBytes int64 `json:"inFlightBytes,omitempty"`
	// AppendWindow bounds the unacknowledged batches of one append stream.
	//
	// +kubebuilder:default=64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1024
	AppendWindow int32 `json:"appendWindow,omitempty"`
	// Queries bounds concurrent queries.
	//
	// +kubebuilder:default=256
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65536
	Queries int32 `json:"queries,omitempty"`
	// DiskReserveBytes is the free space below which appends are refused.
	//
	// +kubebuilder:default=268435456
	// +kubebuilder:validation:Minimum=16777216
	// +kubebuilder:validation:Maximum=1099511627776
	DiskReserveBytes int64 `json:"diskReserveBytes,omitempty"`
	// SnapshotSendBytesPerSecond limits the rate at which a member sends snapshots.
	//
	// +kubebuilder:default=104857600
	// +kubebuilder:validation:Minimum=1048576
	SnapshotSendBytesPerSecond int64 `json:"snapshotSendBytesPerSecond,omitempty"`
}

// TimingSpec tunes elections.
type TimingSpec struct {
	// HeartbeatTimeout is how long a member waits for its leader before it starts an
	// election. It must be well above the slowest fsync of the volumes.
	//
	// +kubebuilder:default="1s"
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('50ms') && duration(self) <= duration('1m')",message="use 50ms to 1m"
	HeartbeatTimeout metav1.Duration `json:"heartbeatTimeout,omitzero"`
}

// SchedulingSpec says where members may run.
type SchedulingSpec struct {
	// NodeSelector restricts members to nodes with these labels.
	//
	// +kubebuilder:validation:MaxProperties=64
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// Affinity of the members' pods.
	Affinity *corev1.Affinity `json:"affinity,omitempty"`
	// Tolerations of the members' pods.
	//
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// TopologySpreadConstraints of the members' pods. When empty, no two new members share
	// a node, as far as there are nodes, and zones are filled evenly. A constraint of your own that says
	// DoNotSchedule can keep a member from its volume, and the operator then restarts no member to spread the shard.
	//
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	// PriorityClassName of the members' pods.
	//
	// +kubebuilder:validation:MaxLength=253
	PriorityClassName string `json:"priorityClassName,omitempty"`
}

// PodTemplate holds the parts of a pod that a cluster's policies may prescribe.
type PodTemplate struct {
	// Metadata of the pods. The operator's own keys, and all that start with countinghouse.io/, are ignored.
	//
	// +optional
	Metadata PodMetadata `json:"metadata,omitzero"`
	// Spec of the pods.
	//
	// +optional
	Spec PodSettings `json:"spec,omitzero"`
}

// PodMetadata holds labels and annotations.
type PodMetadata struct {
	// Labels of the pods, and of volume claims that are created from now on.
	//
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations of the pods.
	//
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}

// PodSettings says as whom a pod runs.
type PodSettings struct {
	// ServiceAccountName of the pods. Its token is not mounted.
	//
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
	// SecurityContext replaces the default, which has 65532 as user, group and fsGroup. With {} the pods name no ids, as
	// OpenShift requires. Unless they are set, runAsNonRoot is true and seccompProfile is RuntimeDefault.
	SecurityContext *corev1.PodSecurityContext `json:"securityContext,omitempty"`
}
