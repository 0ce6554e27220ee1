// Package controllers reconciles InstrumentShards.
//
// A reconciliation observes the whole state anew, runs the phases of pass.run in order,
// and makes at most one membership change. It may be interrupted after any write. Each
// phase decides by what it observes. Whatever it must remember is stored in the shard's
// status before it acts.
//
//   - The status records a member, with a number that was never used, before its volume
//     claim is created, and the claim's UID before its pod is created. A member whose
//     claim is gone has lost its data, unless the claim is made again on the same disk. It
//     leaves, and a member with a new number takes its place.
//   - A claim or pod that the operator has not made for this shard may hold data; see foreign.go.
//   - The first members form the shard. The status records all of them before any is
//     created, so that all get the same list of peers, even if the spec changes.
//   - Each change of the certificate authority has a generation. The next change waits
//     until all certificates have followed; see certificates.
//   - The operator removes, restarts or promotes a member only if a leader says that this
//     is safe.
//   - The status of its source records a move before the shards begin it; see relocate.
//   - A deletion needs no operator: the garbage collector deletes what a shard owns.
//
// +kubebuilder:rbac:groups=countinghouse.io,resources=instrumentshards,verbs=get;list;watch;update;patch
// +kubebuilder:rbac:groups=countinghouse.io,resources=instrumentshards/status,verbs=get;update;patch
// +kubebuilder:rbac:groups=countinghouse.io,resources=instrumentshards/finalizers,verbs=update
// +kubebuilder:rbac:groups="",resources=pods;persistentvolumeclaims;services,verbs=get;list;watch;create;update;patch;delete
// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;patch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get
// +kubebuilder:rbac:groups="",resources=nodes,verbs=list
// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;update;delete
// +kubebuilder:rbac:groups=apiextensions.k8s.io,resources=customresourcedefinitions,resourceNames=instrumentshards.countinghouse.io,verbs=get;update
// +kubebuilder:rbac:groups="";events.k8s.io,resources=events,verbs=create;patch
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get;list;watch;create;update;delete
// +kubebuilder:rbac:groups=policy,resources=poddisruptionbudgets,verbs=get;list;watch;create;update;patch;delete
// +kubebuilder:rbac:groups=networking.k8s.io,resources=networkpolicies,verbs=get;list;watch;create;update;patch;delete
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,verbs=get;create;update;patch
package controllers
