package controllers

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
)

// DefaultPropagation bounds how long a changed secret takes to reach every process that mounts it:
// twice the kubelet's sync period plus the TTL of its cache.
const DefaultPropagation = 4 * time.Minute

const (
	defaultCertificateLifetime = 720 * time.Hour
	defaultAuthorityLifetime   = 8760 * time.Hour
)

// roles are the roles, besides the members', for which each cluster has a secret.
var roles = []identity.Role{identity.Exchange, identity.Reader, identity.Exporter, identity.Operator, identity.Trader}

func (p *pass) roles() []identity.Role {
	if p.view != nil {
		return viewRoles
	}
	return roles
}

// certificates maintains the secrets of the cluster's authority, of its roles, and of the
// shard's members. The operator deletes none of them: it cannot know who still trusts the authority, or whether
// the cluster's shards are about to be restored.
//
// Each change of the authority increases its generation. Every other secret records the generation it was written for
// and never goes back, even after a stale read. The next change waits until all secrets are updated, and their readers
// have loaded them or have had time to.
func (p *pass) certificates(ctx context.Context) error {
	switch p.shard.Spec.TLS.Mode {
	case v1.TLSOff:
		p.condition(v1.ConditionCertificatesReady, true, "Off", "the members have no certificates: whoever reaches them may do anything")
		return nil
	case v1.TLSProvided:
		p.condition(v1.ConditionCertificatesReady, true, "Provided", "the members' certificates are kept by somebody else")
		return nil
	}
	state, err := p.authority(ctx)
	if err != nil || state == nil {
		return err
	}
	own, err := p.follow(ctx, state)
	if err != nil || own == nil {
		return err
	}
	return p.advance(ctx, state, own)
}

func (p *pass) policy() certificates.Policy {
	tls := &p.shard.Spec.TLS
	out := certificates.Policy{Authority: tls.AuthorityLifetime.Duration, Certificate: tls.CertificateLifetime.Duration, Namespace: p.shard.Namespace}
	if out.Authority <= 0 {
		out.Authority = defaultAuthorityLifetime
	}
	if out.Certificate <= 0 {
		out.Certificate = defaultCertificateLifetime
	}
	return out
}

func (p *pass) now() time.Time { return p.r.now() }

func (p *pass) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	out := new(corev1.Secret)
	err := p.r.Get(ctx, types.NamespacedName{Namespace: p.shard.Namespace, Name: name}, out)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return out, err
}

// foreign reports whether a secret is not the operator's and must not be overwritten. It notes that in the status.
func (p *pass) foreign(s *corev1.Secret) bool {
	is := !labels.SelectorFromSet(resource.CertificateLabels()).Matches(labels.Set(s.Labels))
	if is {
		p.certificatesStall("Waiting", fmt.Sprintf("secret %s already exists and is not the operator's: delete it", s.Name))
	}
	return is
}

// authority returns the cluster's authority, which it creates if necessary, or nil if a
// later reconciliation must continue.
func (p *pass) authority(ctx context.Context) (*certificates.State, error) {
	have, err := p.secret(ctx, resource.AuthoritySecret(p.shard.Spec.Cluster))
	if err != nil {
		return nil, err
	}
	if have == nil && p.isArriving() {
		p.certificatesWait("Waiting", "the shard was restored, and the secret of its authority may follow")
		return nil, nil
	}
	if have == nil {
		return p.found(ctx)
	}
	if p.foreign(have) {
		return nil, nil
	}
	generation, _ := strconv.ParseInt(have.Annotations[resource.AnnotationGeneration], 10, 64) // ParseState rejects 0
	state, err := certificates.ParseState(have.Data, certificates.Step(have.Annotations[resource.AnnotationStep]), generation, have.Annotations[resource.AnnotationToken])
	if err != nil {
		p.certificatesStall("Unreadable", fmt.Sprintf("secret %s can not be read: %v: restore it, or delete it to have another authority introduced", have.Name, err))
		return nil, nil
	}
	p.authoritySecret = have
	return state.At(p.now()), nil
}

// found creates a cluster's authority. If an earlier one was lost, the new one is phased in like a rotation, so that
// clients that trust the old one keep working.
func (p *pass) found(ctx context.Context) (*certificates.State, error) {
	trusted, generation, err := p.orphans(ctx)
	if err != nil {
		return nil, err
	}
	var state *certificates.State
	if generation == 0 {
		state, err = certificates.First(p.shard.Spec.Cluster, p.now(), p.policy())
	} else {
		state, err = certificates.Resume(p.shard.Spec.Cluster, trusted, generation, p.now(), p.policy())
		p.event(corev1.EventTypeWarning, "AuthorityLost", "secret %s is gone: another authority is introduced", resource.AuthoritySecret(p.shard.Spec.Cluster))
	}
	if err != nil {
		return nil, err
	}
	secret := p.stateSecret(state)
	if p.authoritySecret, err = p.unlessOthers(ctx, secret, p.r.Create(ctx, secret)); p.authoritySecret == nil {
		return nil, err
	}
	return state, nil
}

// orphans reads the remaining secrets of a cluster that has no authority. It returns the CA certificates that they
// trust and their highest generation, which is 0 if there are no secrets.
func (p *pass) orphans(ctx context.Context) ([]*x509.Certificate, int64, error) {
	all, err := p.clusterSecrets(ctx)
	if err != nil {
		return nil, 0, err
	}
	var trusted []*x509.Certificate
	var latest int64
	for i := range all {
		latest = max(latest, generationOf(&all[i]))
		bundle, err := certificates.ParseBundle(all[i].Data[identity.TrustFile])
		if err != nil {
			continue // nobody can use it
		}
		for _, c := range bundle {
			if !slices.ContainsFunc(trusted, c.Equal) {
				trusted = append(trusted, c)
			}
		}
	}
	return trusted, latest, nil
}

func (p *pass) clusterSecrets(ctx context.Context) ([]corev1.Secret, error) {
	match := client.MatchingLabels(resource.CertificateLabels())
	match[resource.LabelCluster] = p.shard.Spec.Cluster
	var all corev1.SecretList
	err := p.r.List(ctx, &all, client.InNamespace(p.shard.Namespace), match)
	return all.Items, err
}

func generationOf(s *corev1.Secret) int64 {
	n, _ := strconv.ParseInt(s.Annotations[resource.AnnotationGeneration], 10, 64) // 0 means none
	return n
}

func (p *pass) stateSecret(state *certificates.State) *corev1.Secret {
	out := resource.AuthorityObject(p.shard)
	out.Annotations[resource.AnnotationStep] = string(state.Step)
	out.Annotations[resource.AnnotationGeneration] = strconv.FormatInt(state.Generation, 10)
	if state.Token != "" {
		out.Annotations[resource.AnnotationToken] = state.Token
	}
	out.Data = state.Data()
	return out
}

// follow updates the secrets of all roles and of the shard's members, and returns the
// members' secret. It returns nil if a later reconciliation must continue. After an error it goes on, so that the other
// certificates do not expire, and returns the first error.
func (p *pass) follow(ctx context.Context, state *certificates.State) (own *corev1.Secret, failed error) {
	cluster := p.shard.Spec.Cluster
	revoked, err := p.revoked(ctx)
	if err != nil {
		return nil, err
	}
	p.hosts, err = p.hostNames(ctx)
	if err != nil {
		return nil, err
	}
	for _, role := range p.roles() {
		own, err = p.keep(ctx, state, revoked, resource.RoleSecret(cluster, string(role)), identity.Identity{Cluster: cluster, Role: role})
		failed = cmp.Or(failed, err)
	}
	if p.view != nil {
		return own, failed // it has no members, so the last role's secret keeps the notes of a rotation
	}
	for _, participant := range p.shard.Spec.TLS.Participants {
		name := resource.ParticipantSecret(cluster, participant)
		_, err := p.keep(ctx, state, revoked, name, identity.Identity{Cluster: cluster, Role: identity.Trader, Participant: participant})
		failed = cmp.Or(failed, err)
	}
	own, err = p.keep(ctx, state, revoked, resource.NodeSecret(p.shard), identity.Identity{Cluster: cluster, Role: identity.Node, Shard: p.shard.Name})
	return own, cmp.Or(failed, err)
}

// keep updates the secret of one identity if necessary, and returns it.
func (p *pass) keep(ctx context.Context, state *certificates.State, revoked revocation.List, name string, id identity.Identity) (*corev1.Secret, error) {
	have, err := p.secret(ctx, name)
	if err != nil {
		return nil, err
	}
	want := resource.CertificateObject(p.shard, name)
	fresh := have == nil
	if !fresh && p.foreign(have) {
		return nil, nil
	}
	if fresh {
		have = new(corev1.Secret)
		if token := p.token(); token != "" && name == resource.NodeSecret(p.shard) {
			want.Annotations[resource.AnnotationToken] = token // no certificate is older than the request
		}
	}
	if generationOf(have) > state.Generation {
		return nil, p.explainNewer(ctx, name)
	}
	if want.Data, err = p.leaf(state, id, p.hosts[name], have, revoked); err != nil {
		return nil, fmt.Errorf("certificate of %s: %w", id, err)
	}
	if !fresh && generationOf(have) == state.Generation && maps.EqualFunc(have.Data, want.Data, bytes.Equal) {
		return have, nil
	}
	maps.Copy(want.Annotations, have.Annotations)
	p.noteReplaced(have, want)
	want.Annotations[resource.AnnotationGeneration] = strconv.FormatInt(state.Generation, 10)
	want.Annotations[resource.AnnotationUpdated] = p.now().UTC().Format(time.RFC3339)
	if fresh {
		return p.unlessOthers(ctx, want, p.r.Create(ctx, want))
	}
	want.ResourceVersion = have.ResourceVersion
	return p.unlessOthers(ctx, want, p.r.Update(ctx, want))
}

// explainNewer notes why a secret is of a later generation than the authority. Either the cache lags, or the two were
// restored from different backups.
func (p *pass) explainNewer(ctx context.Context, name string) error {
	authority := new(corev1.Secret)
	if err := p.r.Uncached.Get(ctx, client.ObjectKeyFromObject(p.authoritySecret), authority); client.IgnoreNotFound(err) != nil {
		return err
	}
	if authority.ResourceVersion != p.authoritySecret.ResourceVersion {
		p.certificatesWait("Waiting", "the authority's secret will be read again")
		return nil
	}
	p.certificatesStall("Outdated", fmt.Sprintf("secret %s is older than secret %s: restore its later copy, or delete it to have another authority introduced", authority.Name, name))
	return nil
}

// unlessOthers returns the written secret, or nil if a concurrent write won.
func (p *pass) unlessOthers(ctx context.Context, s *corev1.Secret, err error) (*corev1.Secret, error) {
	if have := new(corev1.Secret); apierrors.IsAlreadyExists(err) && p.r.Uncached.Get(ctx, client.ObjectKeyFromObject(s), have) == nil && p.foreign(have) {
		return nil, nil // the cache holds only the operator's secrets
	}
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		p.certificatesWait("Waiting", "secret "+s.Name+" has just changed, and is read again")
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// token returns the shard's AnnotationRotate, prefixed with the shard's name, or "".
func (p *pass) token() string {
	if v := p.shard.Annotations[resource.AnnotationRotate]; v != "" {
		return p.shard.Name + "/" + v
	}
	return ""
}

// advance begins a CA rotation if one is due. During a rotation, it takes the next step once everybody has loaded the
// current one.
func (p *pass) advance(ctx context.Context, state *certificates.State, own *corev1.Secret) error {
	asked := p.token()
	if asked != "" && asked == state.Token && own.Annotations[resource.AnnotationToken] != asked {
		return p.annotate(ctx, own, resource.AnnotationToken, asked)
	}
	if state.Step == certificates.Steady {
		pending := asked != "" && own.Annotations[resource.AnnotationToken] != asked
		if !pending && !state.Due(p.now()) {
			p.condition(v1.ConditionCertificatesReady, true, "Issued", "the operator keeps the certificates")
			return nil
		}
		if !pending {
			asked = ""
		}
		next, err := state.Begin(p.shard.Spec.Cluster, asked, p.now(), p.policy())
		if err != nil {
			return err
		}
		return p.replace(ctx, next)
	}
	if state.Stranded(p.now()) {
		next, err := state.Begin(p.shard.Spec.Cluster, state.Token, p.now(), p.policy())
		if err != nil {
			return err
		}
		return p.replace(ctx, next)
	}
	if confirmed, err := p.confirm(ctx, state, own); !confirmed || err != nil {
		return err
	}
	why, err := p.behind(ctx, state)
	if err != nil {
		return err
	}
	if why != "" {
		p.certificatesWait(string(state.Step), why)
		return nil
	}
	return p.replace(ctx, state.Proceed())
}

func (p *pass) replace(ctx context.Context, next *certificates.State) error {
	want := p.stateSecret(next)
	want.ResourceVersion = p.authoritySecret.ResourceVersion
	if written, err := p.unlessOthers(ctx, want, p.r.Update(ctx, want)); written == nil || err != nil {
		return err
	}
	p.certificatesWait(string(next.Step), "the authority has changed: the certificates follow")
	p.event(corev1.EventTypeNormal, "Authority"+string(next.Step), "the authority of cluster %s: %s", p.shard.Spec.Cluster, next.Step)
	return nil
}

func (p *pass) annotate(ctx context.Context, s *corev1.Secret, key, value string) error {
	want := s.DeepCopy()
	want.Annotations[key] = value
	p.certificatesWait("Waiting", fmt.Sprintf("secret %s will be read again", s.Name))
	_, err := p.unlessOthers(ctx, want, p.r.Update(ctx, want))
	return err
}

// confirm records that all members of the shard use the current generation's certificates, once they report it. It
// returns true if that was already recorded.
func (p *pass) confirm(ctx context.Context, state *certificates.State, own *corev1.Secret) (bool, error) {
	generation := strconv.FormatInt(state.Generation, 10)
	if own.Annotations[resource.AnnotationConfirmed] == generation {
		return true, nil
	}
	if why := p.unconfirmed(ctx, state); why != "" {
		p.certificatesWait(string(state.Step), why)
		return false, nil
	}
	return false, p.annotate(ctx, own, resource.AnnotationConfirmed, generation)
}

// unconfirmed returns a message that names a member not yet known to use the current generation's certificates,
// or "".
func (p *pass) unconfirmed(ctx context.Context, state *certificates.State) string {
	ctx, cancel := p.asking(ctx)
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, attemptTimeout) // a dead member must not use up the time needed to replace it
	defer stop()
	want := state.Fingerprints()
	for _, m := range p.status().Members {
		pod := p.pods[m.ID]
		if m.Role == v1.RoleLost || m.Role == v1.RoleLeaving || pod == nil || !podstate.Running(pod) || pod.Annotations[resource.AnnotationFenced] != "" {
			continue // it reads the certificates when it starts
		}
		if p.admin == nil {
			return fmt.Sprintf("member %s is asked which certificates it uses", m.ID)
		}
		st, err := p.admin.Status(ctx, m.ID)
		if err != nil {
			return fmt.Sprintf("member %s does not say which certificates it uses", m.ID)
		}
		if !slices.Equal(st.TrustedAuthorities, want) || state.Signing != nil && st.CertificateIssuer != state.Signing.Fingerprint() {
			return fmt.Sprintf("member %s has not loaded the certificates of step %s yet", m.ID, state.Step)
		}
	}
	return ""
}

// behind describes who may not have loaded the current generation yet, or returns "".
func (p *pass) behind(ctx context.Context, state *certificates.State) (string, error) {
	all, err := p.clusterSecrets(ctx)
	if err != nil {
		return "", err
	}
	byName := make(map[string]*corev1.Secret, len(all))
	for i := range all {
		byName[all[i].Name] = &all[i]
	}
	names := make([]string, 0, len(roles))
	for _, role := range p.roles() {
		names = append(names, resource.RoleSecret(p.shard.Spec.Cluster, string(role)))
	}
	var shards v1.InstrumentShardList
	if err := p.r.List(ctx, &shards, client.InNamespace(p.shard.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return "", err
	}
	for i := range shards.Items {
		s := &shards.Items[i]
		if !inManaged(s, p.shard.Spec.Cluster) {
			continue
		}
		for _, participant := range s.Spec.TLS.Participants {
			names = append(names, resource.ParticipantSecret(s.Spec.Cluster, participant))
		}
		name := resource.NodeSecret(s)
		if names = append(names, name); byName[name] == nil || byName[name].Annotations[resource.AnnotationConfirmed] != strconv.FormatInt(state.Generation, 10) {
			return fmt.Sprintf("the members of shard %s have not loaded the certificates of step %s yet", s.Name, state.Step), nil
		}
	}
	for _, name := range names {
		if why := p.tooFresh(byName[name], name, state); why != "" {
			return why, nil
		}
	}
	return "", nil
}

// inManaged reports whether a shard gets its certificates from the cluster's authority and is not being deleted.
func inManaged(s *v1.InstrumentShard, cluster string) bool {
	return s.Spec.Cluster == cluster && s.DeletionTimestamp.IsZero() && managed(s)
}

func managed(s *v1.InstrumentShard) bool {
	return s.Spec.TLS.Mode != v1.TLSOff && s.Spec.TLS.Mode != v1.TLSProvided
}

// tooFresh returns why processes with a mounted secret may not use its current version
// yet, or "".
func (p *pass) tooFresh(s *corev1.Secret, name string, state *certificates.State) string {
	if s == nil || generationOf(s) != state.Generation {
		return fmt.Sprintf("secret %s is not written for step %s yet", name, state.Step)
	}
	wait := p.r.Propagation
	if wait <= 0 {
		wait = DefaultPropagation
	}
	updated, err := time.Parse(time.RFC3339, s.Annotations[resource.AnnotationUpdated])
	if err != nil || p.now().Before(updated.Add(wait)) {
		return fmt.Sprintf("waiting for the certificates of step %s to reach all pods", state.Step)
	}
	return ""
}

// certificatesWait records what a certificate change is waiting for. If that is only the next reconciliation, a
// CertificatesReady condition that is true stays true.
func (p *pass) certificatesWait(reason, message string) {
	changing := reason == string(certificates.Introducing) || reason == string(certificates.Retiring)
	if p.upkeep = p.upkeep || changing; !changing {
		p.later("certificates: %s", message)
	}
	if reason != "Waiting" || !meta.IsStatusConditionTrue(p.status().Conditions, v1.ConditionCertificatesReady) {
		p.condition(v1.ConditionCertificatesReady, changing, reason, message)
	}
}

// credentials returns the certificate that the operator presents to the members, nil if
// they require none, and false if it is missing or invalid.
func (p *pass) credentials(ctx context.Context) (*identity.Source, bool) {
	name := resource.OperatorSecret(p.shard)
	if name == "" {
		return nil, true
	}
	reader := client.Reader(p.r.Client)
	if p.shard.Spec.TLS.Mode == v1.TLSProvided && p.r.Uncached != nil {
		reader = p.r.Uncached // the cache has only secrets that the operator maintains
	}
	s := new(corev1.Secret)
	if err := reader.Get(ctx, types.NamespacedName{Namespace: p.shard.Namespace, Name: name}, s); err != nil {
		p.later("the operator has no certificate: secret %s: %v", name, err)
		return nil, false
	}
	want := identity.Identity{Cluster: p.shard.Spec.Cluster, Role: identity.Operator}
	source, err := identity.FromPEM(s.Data[identity.CertFile], s.Data[identity.KeyFile], s.Data[identity.TrustFile],
		identity.Options{Accept: identity.Expect(want), Now: p.r.Now, Revoked: s.Data[revocation.File]})
	if err != nil {
		p.later("the operator's certificate in secret %s can not be used: %v", name, err)
		return nil, false
	}
	return source, true
}

// certificatesStall is certificatesWait for a problem that needs intervention.
func (p *pass) certificatesStall(reason, message string) {
	p.certificatesWait(reason, message)
	p.stall("certificates: %s", message)
}
