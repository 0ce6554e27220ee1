package resource

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// Annotations of certificate secrets and of shards.
const (
	// AnnotationRotate on a shard requests a new authority for its cluster whenever the
	// value changes.
	AnnotationRotate = "countinghouse.io/rotate-certificates"
	// AnnotationStep on the authority's secret is the current step of the CA rotation.
	AnnotationStep = "countinghouse.io/rotation-step"
	// AnnotationToken on the authority's secret is the request that caused its last
	// change: shard and value of AnnotationRotate. On the secret of a shard's members it
	// is the last request that was handled.
	AnnotationToken = "countinghouse.io/rotation-token"
	// AnnotationGeneration counts the changes of the authority. On other secrets it is
	// the authority's generation when they were written.
	AnnotationGeneration = "countinghouse.io/authority-generation"
	// AnnotationUpdated is the time when a certificate's secret was written, in RFC 3339.
	AnnotationUpdated = "countinghouse.io/updated"
	// AnnotationConfirmed on the secret of a shard's members is the last generation that
	// all members have reported using.
	AnnotationConfirmed = "countinghouse.io/confirmed-generation"
)

// ComponentCertificates is the value of LabelComponent on certificate secrets.
const ComponentCertificates = "certificates"

// AuthoritySecret returns the name of the secret of a cluster's authority.
func AuthoritySecret(cluster string) string { return cluster + "-ca" }

// RoleSecret returns the name of the secret with the certificate for a role of the
// cluster: exchange, reader, exporter, operator or trader.
func RoleSecret(cluster, role string) string { return cluster + "-" + role + "-tls" }

// ParticipantSecret returns the name of the secret with the certificate for a participant's traders.
func ParticipantSecret(cluster, participant string) string {
	return RoleSecret(cluster, "trader-"+participant)
}

// NodeSecret returns the name of the secret with the certificate of a shard's members, or
// "" if they have none.
func NodeSecret(s *v1.InstrumentShard) string {
	switch s.Spec.TLS.Mode {
	case v1.TLSOff:
		return ""
	case v1.TLSProvided:
		return s.Spec.TLS.SecretName
	}
	return s.Name + "-node-tls"
}

// OperatorSecret returns the name of the secret with the certificate that the operator
// presents to a shard's members, or "" if they require none.
func OperatorSecret(s *v1.InstrumentShard) string {
	switch s.Spec.TLS.Mode {
	case v1.TLSOff:
		return ""
	case v1.TLSProvided:
		return s.Spec.TLS.OperatorSecretName
	}
	return RoleSecret(s.Spec.Cluster, "operator")
}

// CertificateLabels select the certificate secrets that the operator maintains.
func CertificateLabels() map[string]string {
	return map[string]string{LabelName: nameValue, LabelComponent: ComponentCertificates, LabelManagedBy: managedByValue}
}

// AuthorityObject returns the secret of a cluster's authority, without data.
func AuthorityObject(s *v1.InstrumentShard) *corev1.Secret {
	return secret(s, AuthoritySecret(s.Spec.Cluster), corev1.SecretTypeOpaque)
}

// CertificateObject returns the secret of a certificate, without data.
func CertificateObject(s *v1.InstrumentShard, name string) *corev1.Secret {
	out := secret(s, name, corev1.SecretTypeTLS)
	if name == NodeSecret(s) {
		out.Labels[LabelShard] = s.Name
		out.ObjectMeta = owned(s, out.ObjectMeta)
	}
	return out
}

func secret(s *v1.InstrumentShard, name string, kind corev1.SecretType) *corev1.Secret {
	out := &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: s.Namespace, Labels: CertificateLabels(), Annotations: map[string]string{}},
		Type:       kind,
	}
	out.Labels[LabelCluster] = s.Spec.Cluster
	return out
}
