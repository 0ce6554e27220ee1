package resource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
)

// Defaults apply where a shard's spec has no value.
type Defaults struct {
	Image string // of the storage node
}

// Formation says how a member starts for the first time.
type Formation struct {
	// Peers are the members that form a new shard; empty for a member that joins an
	// existing one.
	Peers []string
	// Recover is the token of a recovery from a lost quorum, if this member is the
	// survivor; otherwise empty.
	Recover string
	// Fenced takes the member out of service: its pod holds the volume and does nothing.
	Fenced bool
	// HasVolume says that the member's claim is bound. Its pod then only prefers an empty node, because the volume may
	// be unable to follow it there.
	HasVolume bool
}

// Claim returns a member's volume claim. It is deleted with the shard if the shard
// owns it.
func Claim(s *v1.InstrumentShard, member string, owns bool) *corev1.PersistentVolumeClaim {
	c := &corev1.PersistentVolumeClaim{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"},
		ObjectMeta: meta(s, member),
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: s.Spec.Storage.Size}},
		},
	}
	c.Labels[LabelMember] = member
	c.Labels = extend(c.Labels, template(s).Metadata.Labels)
	if owns {
		c.ObjectMeta = owned(s, c.ObjectMeta)
	}
	if s.Spec.Storage.ClassName != "" {
		c.Spec.StorageClassName = &s.Spec.Storage.ClassName
	}
	c.Annotations = map[string]string{AnnotationBuilt: storageOf(s)}
	if !s.Status.Bootstrapped && member == MemberName(s.Name, 0) {
		c.Annotations[AnnotationForming] = "true"
	}
	return c
}

// storageOf says what a claim of the shard asks for. The API server may add a class.
func storageOf(s *v1.InstrumentShard) string {
	return s.Spec.Storage.ClassName + "/" + s.Spec.Storage.Size.String()
}

// ClaimIsWrong reports whether a claim has no volume yet and was made for a storage class or size
// that differs from the current spec. It may wait forever, for example for a class that
// does not exist.
func ClaimIsWrong(s *v1.InstrumentShard, c *corev1.PersistentVolumeClaim) bool {
	return c.Spec.VolumeName == "" && c.Annotations[AnnotationBuilt] != storageOf(s)
}

// Pod returns a member's pod. AnnotationSpecHash covers only the shard's spec, so that an
// upgrade of the operator restarts no pods. AnnotationBuilt covers all but the Formation and status.spreading.
func Pod(s *v1.InstrumentShard, member string, f Formation, d Defaults) (*corev1.Pod, error) {
	hash, err := SpecHash(s)
	if err != nil {
		return nil, err
	}
	built, err := Hash(podSpec(s, member, Formation{}, d))
	if err != nil {
		return nil, fmt.Errorf("pod of member %s: %w", member, err)
	}
	p := &corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: owned(s, meta(s, member)),
		Spec:       podSpec(s, member, f, d),
	}
	p.Labels[LabelMember] = member
	p.Annotations = map[string]string{AnnotationSpecHash: hash, AnnotationBuilt: built}
	if f.Recover != "" {
		p.Annotations[AnnotationRecovery] = f.Recover
	}
	if f.Fenced {
		p.Annotations[AnnotationFenced] = "true"
		fence(&p.Spec.Containers[0])
	}
	if f.HasVolume && DemandsSpread(s, p) {
		for i := range p.Spec.TopologySpreadConstraints {
			p.Spec.TopologySpreadConstraints[i].WhenUnsatisfiable = corev1.ScheduleAnyway
		}
	}
	steer(s, p)
	decorate(s, p)
	return p, nil
}

// DemandsSpread reports whether the operator's own constraints can keep a pod from a node.
func DemandsSpread(s *v1.InstrumentShard, pod *corev1.Pod) bool {
	return len(s.Spec.Scheduling.TopologySpreadConstraints) == 0 && slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) bool {
		return c.TopologyKey == corev1.LabelHostname && c.WhenUnsatisfiable == corev1.DoNotSchedule && c.LabelSelector != nil && c.LabelSelector.MatchLabels[LabelShard] == s.Name
	})
}

// steer makes the pod of the member in status.spreading prefer the nodes that are listed there. If they have no room, it
// returns to its old one.
func steer(s *v1.InstrumentShard, pod *corev1.Pod) {
	move := s.Status.Spreading
	if move == nil || move.Member != pod.Name {
		return
	}
	affinity := cmp.Or(pod.Spec.Affinity.DeepCopy(), new(corev1.Affinity))
	affinity.NodeAffinity = cmp.Or(affinity.NodeAffinity, new(corev1.NodeAffinity))
	terms := &affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	for _, node := range move.Nodes { // a requirement on a field takes one value
		*terms = append(*terms, corev1.PreferredSchedulingTerm{Weight: 100, Preference: corev1.NodeSelectorTerm{
			MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}},
		}})
	}
	pod.Spec.Affinity = affinity
}

// fence makes a container do nothing. It never gets ready, since nobody answers the
// readiness probe.
func fence(c *corev1.Container) {
	c.Command, c.Args = []string{"/countinghouse", "idle"}, nil
	c.StartupProbe, c.LivenessProbe = nil, nil
}

// SpecHash returns the hash of the part of a shard's spec from which its pods are built.
func SpecHash(s *v1.InstrumentShard) (string, error) {
	spec := &s.Spec
	values := []any{
		spec.Image, spec.ImagePullPolicy, spec.ImagePullSecrets, spec.Limits, spec.Timing, spec.Resources, spec.Scheduling,
		NodeSecret(s),
	}
	if asked := s.Annotations[v1.AnnotationRestart]; asked != "" {
		values = append(values, asked)
	}
	if t := template(s); !equality.Semantic.DeepEqual(t, new(v1.PodTemplate)) { // pods from before this field keep their hash
		values = append(values, t)
	}
	if spec.LogLevel != "" || len(spec.Env) > 0 {
		values = append(values, spec.LogLevel, spec.Env)
	}
	hash, err := Hash(values)
	if err != nil {
		return "", fmt.Errorf("spec of shard %s: %w", s.Name, err)
	}
	return hash, nil
}

func podSpec(s *v1.InstrumentShard, member string, f Formation, d Defaults) corev1.PodSpec {
	sched := &s.Spec.Scheduling
	return corev1.PodSpec{
		Hostname:                      member,
		Subdomain:                     PeersService(s.Name),
		RestartPolicy:                 corev1.RestartPolicyAlways,
		TerminationGracePeriodSeconds: ptr[int64](stopGrace + 10),
		AutomountServiceAccountToken:  ptr(false),
		EnableServiceLinks:            ptr(false),
		ImagePullSecrets:              s.Spec.ImagePullSecrets,
		PriorityClassName:             sched.PriorityClassName,
		NodeSelector:                  sched.NodeSelector,
		Affinity:                      sched.Affinity,
		Tolerations:                   sched.Tolerations,
		TopologySpreadConstraints:     spread(s),
		ServiceAccountName:            s.Spec.PodTemplate.Spec.ServiceAccountName,
		SecurityContext:               securityContext(s),
		Containers:                    []corev1.Container{container(s, member, f, d)},
		Volumes:                       volumes(s, member),
	}
}

func volumes(s *v1.InstrumentShard, member string) []corev1.Volume {
	out := []corev1.Volume{{
		Name:         "data",
		VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: member}},
	}}
	if name := NodeSecret(s); name != "" {
		out = append(out, corev1.Volume{
			Name: "tls",
			VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
				// The pod starts only when the secret exists.
				SecretName: name, DefaultMode: secretMode(s), Optional: ptr(false),
			}},
		})
	}
	return out
}

func mounts(s *v1.InstrumentShard) []corev1.VolumeMount {
	out := []corev1.VolumeMount{{Name: "data", MountPath: dataMount}}
	if NodeSecret(s) != "" {
		out = append(out, corev1.VolumeMount{Name: "tls", MountPath: tlsMount, ReadOnly: true})
	}
	return out
}

// spread places members on different nodes while there are enough, and evenly over zones.
func spread(s *v1.InstrumentShard) []corev1.TopologySpreadConstraint {
	if own := s.Spec.Scheduling.TopologySpreadConstraints; len(own) > 0 {
		return own
	}
	rule := func(key string, when corev1.UnsatisfiableConstraintAction) corev1.TopologySpreadConstraint {
		return corev1.TopologySpreadConstraint{
			MaxSkew: 1, TopologyKey: key, WhenUnsatisfiable: when,
			NodeTaintsPolicy: ptr(corev1.NodeInclusionPolicyHonor),
			LabelSelector: &metav1.LabelSelector{
				MatchLabels:      ShardLabels(s.Name),
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: LabelLeaving, Operator: metav1.LabelSelectorOpDoesNotExist}},
			},
		}
	}
	return []corev1.TopologySpreadConstraint{
		rule(corev1.LabelHostname, corev1.DoNotSchedule), rule(corev1.LabelTopologyZone, corev1.ScheduleAnyway),
	}
}

func container(s *v1.InstrumentShard, member string, f Formation, d Defaults) corev1.Container {
	image := s.Spec.Image
	if image == "" {
		image = d.Image
	}
	return corev1.Container{
		Name: Container, Image: image, ImagePullPolicy: s.Spec.ImagePullPolicy,
		Command: []string{"/storagenode"}, Args: args(s, member, f), Env: overridden(memberEnvironment(s), s.Spec.Env), Resources: s.Spec.Resources,
		Ports: []corev1.ContainerPort{
			{Name: "grpc", ContainerPort: PortGRPC, Protocol: corev1.ProtocolTCP},
			{Name: "metrics", ContainerPort: PortMetrics, Protocol: corev1.ProtocolTCP},
		},
		VolumeMounts: mounts(s),
		// A member reads its log when it starts. This may take minutes and must not be
		// interrupted.
		StartupProbe: probe("/healthz", 5, 360),
		// A restart can help only if the process does not respond. A member without a
		// leader is not ready, but must not be restarted.
		LivenessProbe:  probe("/healthz", 10, 6),
		ReadinessProbe: probe("/readyz", 5, 2),
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: ptr(false), ReadOnlyRootFilesystem: ptr(true), Privileged: ptr(false),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

// probe uses HTTP on the metrics port, because the kubelet has no certificate for the
// gRPC port.
func probe(path string, period, failures int32) *corev1.Probe {
	return &corev1.Probe{
		ProbeHandler:  corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(PortMetrics), Scheme: corev1.URISchemeHTTP}},
		PeriodSeconds: period, TimeoutSeconds: 5, FailureThreshold: failures, SuccessThreshold: 1,
	}
}

func args(s *v1.InstrumentShard, member string, f Formation) []string {
	l, timing := &s.Spec.Limits, &s.Spec.Timing
	out := []string{
		"--cluster=" + s.Spec.Cluster,
		"--shard=" + s.Name,
		"--id=" + member,
		fmt.Sprintf("--listen=:%d", PortGRPC),
		"--advertise=" + Address(s, member),
		fmt.Sprintf("--metrics-listen=:%d", PortMetrics),
		"--data-dir=" + dataDir,
		"--log-format=json",
		fmt.Sprintf("--stop-grace=%ds", stopGrace),
		"--heartbeat-timeout=" + timing.HeartbeatTimeout.Duration.String(),
		fmt.Sprintf("--memtable-bytes=%d", l.MemtableBytes),
		fmt.Sprintf("--segment-bytes=%d", l.SegmentBytes),
		fmt.Sprintf("--log-cache-bytes=%d", l.LogCacheBytes),
		fmt.Sprintf("--in-flight-bytes=%d", l.InFlightBytes),
		fmt.Sprintf("--append-window=%d", l.AppendWindow),
		fmt.Sprintf("--queries-max=%d", l.Queries),
		fmt.Sprintf("--disk-reserve-bytes=%d", l.DiskReserveBytes),
		fmt.Sprintf("--snapshot-send-bytes-per-second=%d", l.SnapshotSendBytesPerSecond),
	}
	if s.Spec.LogLevel != "" {
		out = append(out, "--log-level="+s.Spec.LogLevel)
	}
	if f.Recover != "" {
		out = append(out, "--recover="+f.Recover)
	}
	if NodeSecret(s) != "" {
		out = append(out, "--tls-dir="+tlsMount)
	}
	if len(f.Peers) == 0 {
		return append(out, "--join")
	}
	// An exchange may claim instruments as soon as the shard has a leader, so the mark cannot wait for the operator.
	if len(s.Spec.Patterns) > 0 && s.Spec.Restore != nil {
		out = append(out, "--instruments="+record.RestoreStream)
	}
	var peers []string
	for _, p := range f.Peers {
		peers = append(peers, p+"="+Address(s, p))
	}
	return append(out, "--peers="+strings.Join(peers, ","))
}

// memoryPercent is the percentage of the memory limit that the Go runtime tries to stay
// within. Mapped tables and gRPC's buffers need the rest.
const memoryPercent = "85"

// environment passes the memory limit to the Go runtime. The kubelet fills it in, because admission may set or change
// it. The runtime derives GOMAXPROCS from the CPU limit, and the storage node raises it.
func environment() []corev1.EnvVar {
	return []corev1.EnvVar{
		{Name: "GOMEMLIMIT", ValueFrom: &corev1.EnvVarSource{ResourceFieldRef: &corev1.ResourceFieldSelector{Resource: "limits.memory"}}},
		{Name: "GOMEMLIMIT_PERCENT", Value: memoryPercent},
	}
}

// memberEnvironment lets a member without certificates listen on its pod's address. That takes a variable, because the
// member's image may be too old for --insecure.
func memberEnvironment(s *v1.InstrumentShard) []corev1.EnvVar {
	if s.Spec.TLS.Mode != v1.TLSOff {
		return environment()
	}
	return append(environment(), corev1.EnvVar{Name: program.InsecureVariable, Value: "true"})
}

// overridden returns both lists as one, in which the user's variables win.
func overridden(own, users []corev1.EnvVar) []corev1.EnvVar {
	return append(slices.DeleteFunc(own, func(o corev1.EnvVar) bool {
		return slices.ContainsFunc(users, func(u corev1.EnvVar) bool { return u.Name == o.Name })
	}), users...)
}

// ClaimOverreaches reports whether a claim requests more than the spec, and its volume still has less than that.
func ClaimOverreaches(s *v1.InstrumentShard, c *corev1.PersistentVolumeClaim) bool {
	has, isKnown := c.Status.Capacity[corev1.ResourceStorage]
	return isKnown && has.Cmp(s.Spec.Storage.Size) < 0 && c.Spec.Resources.Requests.Storage().Cmp(s.Spec.Storage.Size) > 0
}

// ClaimGrows reports whether a claim requests less storage than the shard's spec.
func ClaimGrows(s *v1.InstrumentShard, c *corev1.PersistentVolumeClaim) bool {
	asks := c.Spec.Resources.Requests[corev1.ResourceStorage]
	return asks.Cmp(s.Spec.Storage.Size) < 0
}

// Quorum returns the majority of a number of voters.
func Quorum(voters int32) int32 { return voters/2 + 1 }

func ptr[T any](v T) *T { return &v }

func port(n int32) *intstr.IntOrString { return ptr(intstr.FromInt32(n)) }
