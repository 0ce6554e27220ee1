package controllers

import (
	"bytes"
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
)

// expiredKept is how long a list keeps an expired certificate, for servers whose clocks are behind.
const expiredKept = 24 * time.Hour

// revoked returns the certificates that any role's secret lists as revoked. Lists are only ever merged, so neither a
// stale read nor a lost secret takes a revocation back.
func (p *pass) revoked(ctx context.Context) (revocation.List, error) {
	all := revocation.List{}
	for _, role := range roles {
		s, err := p.secret(ctx, resource.RoleSecret(p.shard.Spec.Cluster, string(role)))
		if err != nil {
			return nil, err
		}
		if s != nil {
			_ = all.Read(s.Data[revocation.File]) // leaf reports a bad line
		}
	}
	return all, nil
}

// leaf returns the new content of an identity's secret. It replaces a revoked certificate.
func (p *pass) leaf(state *certificates.State, id identity.Identity, hosts []string, have *corev1.Secret, revoked revocation.List) (map[string][]byte, error) {
	revoked = maps.Clone(revoked)
	if err := revoked.Read(have.Data[revocation.File]); err != nil {
		p.event(corev1.EventTypeWarning, "RevocationUnreadable", "secret %s: %v", have.Name, err)
	}
	revoked.DropExpired(p.now().Add(-expiredKept))
	kept := have.Data
	if c, err := revocation.Leaf(kept[identity.CertFile]); err == nil && revoked.Has(revocation.KeyOf(c)) {
		kept = nil
	}
	data, err := state.LeafFor(id, hosts, kept, p.now(), p.policy())
	if err == nil && len(revoked) > 0 {
		data[revocation.File] = revoked.Text()
	}
	return data, err
}

// noteReplaced remembers the certificate that want replaces, so that it can still be revoked.
func (p *pass) noteReplaced(have, want *corev1.Secret) {
	c, err := revocation.Leaf(have.Data[identity.CertFile])
	if err != nil || bytes.Equal(have.Data[identity.CertFile], want.Data[identity.CertFile]) {
		return
	}
	earlier := revocation.List{}
	_ = earlier.Read([]byte(have.Annotations[revocation.AnnotationEarlier])) // a bad line names no certificate
	earlier.Add(c)
	earlier.DropExpired(p.now().Add(-expiredKept))
	want.Annotations[revocation.AnnotationEarlier] = string(earlier.Text())
}
