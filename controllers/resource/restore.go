package resource

import (
	"cmp"
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// RestorePod returns the name of the pod that restores a shard.
func RestorePod(shard string) string { return shard + "-restore" }

// Mount the lake at the exporter's path: its tables use absolute file names.
const lakeMount = "/lake"

// RestoreContainer is the name of the restore pod's container.
const RestoreContainer = "restore"

// RestoreSizes returns the resources that a restore may run with, in the order in which to try them. The first needs
// the least room. The last are the members', which the namespace's quotas and limit ranges are known to accept.
func RestoreSizes(s *v1.InstrumentShard) []corev1.ResourceRequirements {
	if own := s.Spec.Restore.Resources; own != nil {
		return []corev1.ResourceRequirements{*own}
	}
	small := corev1.ResourceRequirements{Requests: corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("256Mi"),
	}}
	limited := corev1.ResourceRequirements{Requests: small.Requests, Limits: s.Spec.Resources.Limits}
	return []corev1.ResourceRequirements{small, limited, s.Spec.Resources}
}

// Restore returns the pod that fills a shard from the lake of its spec, with the first of RestoreSizes. The kubelet
// starts its container again until it succeeds.
func Restore(s *v1.InstrumentShard) (*corev1.Pod, error) {
	r, sched, sizes := s.Spec.Restore, &s.Spec.Scheduling, RestoreSizes(s)
	pod := &corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: owned(s, meta(s, RestorePod(s.Name))),
		Spec: corev1.PodSpec{
			RestartPolicy:                corev1.RestartPolicyOnFailure,
			AutomountServiceAccountToken: ptr(false),
			EnableServiceLinks:           ptr(false),
			ImagePullSecrets:             s.Spec.ImagePullSecrets,
			PriorityClassName:            sched.PriorityClassName,
			NodeSelector:                 sched.NodeSelector,
			Tolerations:                  sched.Tolerations,
			ServiceAccountName:           s.Spec.PodTemplate.Spec.ServiceAccountName,
			SecurityContext:              securityContext(s),
			Containers: []corev1.Container{{
				Name: RestoreContainer, Image: r.Image, ImagePullPolicy: s.Spec.ImagePullPolicy,
				Command: []string{"/exporter", "restore"}, Env: environment(),
				Args: []string{
					"--from=" + below(cmp.Or(r.Lake, lakeMount), r.Directory), "--shards=/shards/" + ShardMapKey, "--shard=" + s.Name,
				},
				Resources: sizes[0],
				// Put the reason for a failure into the pod's status.
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: ptr(false), ReadOnlyRootFilesystem: ptr(true), Privileged: ptr(false),
					Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
	pod.Labels[LabelComponent], pod.Labels[LabelAccess] = restoreValue, AccessAllowed
	mount := func(name, path string, from corev1.VolumeSource) {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: from})
		c := &pod.Spec.Containers[0]
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path, ReadOnly: name != "tmp"})
	}
	c := &pod.Spec.Containers[0]
	mount("tmp", "/tmp", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	mount("shards", "/shards", corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: ShardMap(s.Spec.Cluster)}}})
	if r.ClaimName != "" {
		mount("lake", lakeMount, corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: r.ClaimName}})
		// Most volumes can be attached to one node only, and the chart's exporter may have this one.
		pod.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{
			PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 100, PodAffinityTerm: corev1.PodAffinityTerm{
				TopologyKey:   corev1.LabelHostname,
				LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelName: pod.Labels[LabelName], LabelComponent: "history"}},
			}}},
		}}
	}
	if NodeSecret(s) != "" {
		c.Args = append(c.Args, "--tls-dir=/tls")
		mount("tls", "/tls", corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
			SecretName: cmp.Or(r.TLSSecretName, RoleSecret(s.Spec.Cluster, "exchange")), DefaultMode: secretMode(s),
		}})
	}
	if len(r.At) == len("yyyymmdd") { // the command refuses a number that could be a day
		c.Args = append(c.Args, "--at=0"+r.At)
	} else if r.At != "" {
		c.Args = append(c.Args, "--at="+r.At)
	}
	if r.S3.SecretName != "" {
		c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: r.S3.SecretName}}}}
	}
	for _, e := range []corev1.EnvVar{{Name: "AWS_REGION", Value: r.S3.Region}, {Name: "AWS_ENDPOINT_URL", Value: r.S3.Endpoint}} {
		if e.Value != "" {
			c.Env = append(c.Env, e)
		}
	}
	if r.S3.AuthoritiesSecretName != "" {
		mount("authorities", "/etc/ssl/certs", corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
			SecretName: r.S3.AuthoritiesSecretName, Items: []corev1.KeyToPath{{Key: "ca.crt", Path: "ca.crt"}},
		}})
	}
	c.Args = append(c.Args, catalogArgs(r.ExternalCatalog)...)
	if name := cmp.Or(r.ExternalCatalog.TokenSecretName, r.ExternalCatalog.CredentialSecretName); name != "" {
		mount("catalog-login", catalogMount, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: secretMode(s)}})
	}
	built, err := Hash([]any{pod.Spec, sizes})
	pod.Annotations = map[string]string{AnnotationBuilt: built}
	decorate(s, pod)
	return pod, err
}

const catalogMount = "/catalog-login"

// catalogArgs returns the flags for a catalog. The restore reports those that do not fit together.
func catalogArgs(c v1.CatalogSpec) (args []string) {
	for _, flag := range []struct{ field, arg string }{
		{c.URL, "--catalog-url=" + c.URL},
		{c.TokenSecretName, "--catalog-token-file=" + catalogMount + "/token"},
		{c.CredentialSecretName, "--catalog-credential-file=" + catalogMount + "/credential"},
		{c.OAuthURL, "--catalog-oauth-url=" + c.OAuthURL},
		{c.OAuthScope, "--catalog-oauth-scope=" + c.OAuthScope},
		{c.Namespace, "--catalog-namespace=" + c.Namespace},
	} {
		if flag.field != "" {
			args = append(args, flag.arg)
		}
	}
	return args
}

// below returns a directory's place in a path or URL.
func below(root, directory string) string {
	if directory == "" {
		return root
	}
	return strings.TrimSuffix(root, "/") + path.Join("/", directory)
}
