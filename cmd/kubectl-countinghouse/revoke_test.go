package main

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

func TestRevoke(t *testing.T) {
	ca := identitytest.Authority(t, "cffex")
	issue := func(cluster string, role identity.Role) []byte {
		return identitytest.Pair(t, ca, identity.Identity{Cluster: cluster, Role: role}).Cert
	}
	const leaked = "cffex-reader-tls"
	for name, c := range map[string]struct {
		mode     v1.TLSMode
		operator func(data map[string][]byte)
		want     string
	}{
		"managed":     {v1.TLSManaged, func(d map[string][]byte) { d[identity.CertFile] = issue("cffex", identity.Reader) }, "has a new certificate"},
		"provided":    {v1.TLSProvided, nil, "revoked in 2 secrets"},
		"no operator": {v1.TLSManaged, nil, "error: the certificate is revoked, but"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.change(func(s *v1.InstrumentShard) { s.Spec.TLS.Mode = c.mode })
			w.kube = interceptor.NewClient(w.kube, interceptor.Funcs{Update: func(ctx context.Context, k kube.WithWatch, o kube.Object, _ ...kube.UpdateOption) error {
				if o.GetName() == leaked && c.operator != nil {
					c.operator(o.(*corev1.Secret).Data)
				}
				return k.Update(ctx, o)
			}})
			certs := map[string][]byte{leaked: issue("cffex", identity.Reader), "own": issue("cffex", identity.Exchange), "other": issue("other", identity.Exchange), "ca": ca.Pair().Cert}
			for name, cert := range certs {
				meta := metav1.ObjectMeta{Namespace: "trading", Name: name, Annotations: map[string]string{revocation.AnnotationEarlier: revocation.Key{1}.String()}}
				w.create(&corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{identity.CertFile: cert}})
				w.create(&corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name}}}}}})
			}
			if out, _ := w.execute("", "revoke", "ca"); !strings.Contains(out, "not the certificate of a role") {
				t.Error(out)
			}
			if out, _ := w.execute("", "revoke", leaked, "--wait", "0s"); !strings.Contains(out, c.want) {
				t.Errorf("%s, want %q", out, c.want)
			}
			leaf, _ := revocation.Leaf(certs[leaked])
			for name, want := range map[string]bool{"own": true, "other": false, "ca": false} {
				secret, pod, list, key := new(corev1.Secret), new(corev1.Pod), revocation.List{}, kube.ObjectKey{Namespace: "trading", Name: name}
				w.kube.Get(t.Context(), key, secret)
				w.kube.Get(t.Context(), key, pod)
				list.Read(secret.Data[revocation.File])
				if list.Has(revocation.KeyOf(leaf)) != want || list.Has(revocation.Key{1}) != want || (pod.Annotations[annotationRevoked] != "") != want {
					t.Errorf("%s lists %v, its pod has %v", name, list, pod.Annotations)
				}
			}
		})
	}
}
