package resource

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// template returns spec.podTemplate, with the labels that the shard passes on.
func template(s *v1.InstrumentShard) *v1.PodTemplate {
	t := s.Spec.PodTemplate.DeepCopy()
	for key := range strings.SplitSeq(s.Annotations[v1.AnnotationInheritLabels], ",") {
		if value, ok := s.Labels[key]; ok {
			t.Metadata.Labels = extend(t.Metadata.Labels, map[string]string{key: value})
		}
	}
	return t
}

// extend adds the user's labels or annotations to own. It overwrites none, and adds none that steers the operator.
func extend(own, users map[string]string) map[string]string {
	for key, value := range users {
		if _, taken := own[key]; taken || strings.HasPrefix(key, v1.GroupVersion.Group+"/") {
			continue
		}
		if own == nil {
			own = make(map[string]string)
		}
		own[key] = value
	}
	return own
}

// decorate gives a pod the template's labels and annotations.
func decorate(s *v1.InstrumentShard, pod *corev1.Pod) {
	m := template(s).Metadata
	pod.Labels, pod.Annotations = extend(pod.Labels, m.Labels), extend(pod.Annotations, m.Annotations)
}

// securityContext returns the template's security context, or else one with the image's ids. What is left open
// gets the value that the restricted Pod Security Standard asks for.
func securityContext(s *v1.InstrumentShard) *corev1.PodSecurityContext {
	c := s.Spec.PodTemplate.Spec.SecurityContext.DeepCopy()
	if c == nil {
		c = &corev1.PodSecurityContext{RunAsUser: ptr[int64](userID), RunAsGroup: ptr[int64](userID), FSGroup: ptr[int64](userID)}
	}
	c.RunAsNonRoot = cmp.Or(c.RunAsNonRoot, ptr(true))
	c.SeccompProfile = cmp.Or(c.SeccompProfile, &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault})
	// Do not walk through a volume with many tables at each start.
	c.FSGroupChangePolicy = cmp.Or(c.FSGroupChangePolicy, ptr(corev1.FSGroupChangeOnRootMismatch))
	return c
}

// secretMode returns the mode of mounted certificates. Without an fsGroup they belong to root and its group, so
// all users of the container must be able to read them.
func secretMode(s *v1.InstrumentShard) *int32 {
	if securityContext(s).FSGroup == nil {
		return ptr[int32](0o444)
	}
	return ptr[int32](0o440)
}
