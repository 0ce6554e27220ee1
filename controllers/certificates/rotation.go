package certificates

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/identity"
)

// Policy says how long certificates are valid, and for which host names.
type Policy struct {
	Authority   time.Duration // lifetime of an authority
	Certificate time.Duration // lifetime of the certificates that it issues
	Namespace   string        // whose Services the role exchange may answer for; none when empty
}

// Step is the progress of a CA rotation.
type Step string

// The steps. Each begins when everybody has received the changes of the one before.
const (
	// Steady: one authority issues certificates, and only this one is trusted.
	Steady Step = "Steady"
	// Introducing: the next authority is trusted too, but issues nothing yet.
	Introducing Step = "Introducing"
	// Retiring: the next authority issues certificates, and the old one is still trusted.
	Retiring Step = "Retiring"
)

// State is the state of a cluster's authorities. It is immutable: each change returns a
// new State with the next generation.
type State struct {
	Step       Step
	Generation int64
	// Token identifies the request that caused the last rotation. It is empty if the authority's age caused it.
	Token string
	// Signing issues certificates; nil while Introducing if its key was lost, or it has expired.
	Signing *Authority
	// Next is the authority that is being introduced.
	Next *Authority
	// Trusted are all authorities in the bundle, including Signing and Next.
	Trusted []*x509.Certificate
}

// First returns the state of a cluster that has never had an authority.
func First(cluster string, now time.Time, p Policy) (*State, error) {
	a, err := NewAuthority(cluster, now, p.Authority)
	if err != nil {
		return nil, err
	}
	return &State{Step: Steady, Generation: 1, Signing: a, Trusted: []*x509.Certificate{a.cert}}, nil
}

// Resume returns the state of a cluster that has lost its authority's key. trusted and generation come from the
// remaining secrets. A new authority is introduced as in a rotation.
func Resume(cluster string, trusted []*x509.Certificate, generation int64, now time.Time, p Policy) (*State, error) {
	next, err := NewAuthority(cluster, now, p.Authority)
	if err != nil {
		return nil, err
	}
	return &State{
		Step: Introducing, Generation: generation + 1, Next: next,
		Trusted: append(slices.Clone(trusted), next.cert),
	}, nil
}

// At returns the state as of now: while Introducing, it drops the signing authority if that has expired. Nobody accepts
// an expired authority's certificates, so the rotation would never finish.
func (s *State) At(now time.Time) *State {
	if s.Step != Introducing || s.Signing == nil || now.Before(s.Signing.cert.NotAfter) {
		return s
	}
	out := *s
	out.Signing = nil
	return &out
}

// Due reports whether the next authority must be introduced because of the current one's
// age.
func (s *State) Due(now time.Time) bool {
	return s.Step == Steady && due(s.Signing.cert, now)
}

// Stranded reports whether a rotation cannot finish, because its new authority is not valid now: it has expired, or it
// was made while the clock was ahead. Begin must replace it.
func (s *State) Stranded(now time.Time) bool {
	switch s.Step {
	case Introducing:
		return now.Before(s.Next.cert.NotBefore) || !now.Before(s.Next.cert.NotAfter)
	case Retiring:
		return !now.Before(s.Signing.cert.NotAfter)
	}
	return false
}

// due reports whether two thirds of a certificate's lifetime have passed.
func due(c *x509.Certificate, now time.Time) bool {
	life := c.NotAfter.Sub(c.NotBefore)
	return !now.Before(c.NotBefore.Add(life / 3 * 2))
}

// Begin introduces the next authority, because its time has come or a token requests it.
// REQUIRES: the state is Steady or Stranded.
func (s *State) Begin(cluster, token string, now time.Time, p Policy) (*State, error) {
	next, err := NewAuthority(cluster, now, p.Authority)
	if err != nil {
		return nil, err
	}
	return &State{
		Step: Introducing, Generation: s.Generation + 1, Token: token, Signing: s.Signing, Next: next,
		Trusted: append(slices.Clone(s.Trusted), next.cert),
	}, nil
}

// Proceed takes the next step. REQUIRES: the state is not Steady, and everybody has
// received the changes of this step.
func (s *State) Proceed() *State {
	out := &State{Generation: s.Generation + 1, Token: s.Token}
	if s.Step == Introducing {
		out.Step, out.Signing, out.Trusted = Retiring, s.Next, s.Trusted
		return out
	}
	out.Step, out.Signing, out.Trusted = Steady, s.Signing, []*x509.Certificate{s.Signing.cert}
	return out
}

// Bundle returns the certificates of all trusted authorities, in PEM.
func (s *State) Bundle() []byte {
	var b bytes.Buffer
	for _, c := range s.Trusted {
		b.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
	}
	return b.Bytes()
}

// Fingerprints returns the fingerprints of all trusted authorities, sorted.
func (s *State) Fingerprints() []string {
	out := make([]string, len(s.Trusted))
	for i, c := range s.Trusted {
		out[i] = identity.Fingerprint(c)
	}
	slices.Sort(out)
	return out
}

// The additional keys in an authority's secret.
const (
	nextCertKey = "next.crt"
	nextKeyKey  = "next.key"
)

// Data returns the content of the authority's secret. Step, generation and token are
// stored elsewhere.
func (s *State) Data() map[string][]byte {
	out := map[string][]byte{identity.TrustFile: s.Bundle()}
	if s.Signing != nil {
		out[identity.CertFile], out[identity.KeyFile] = s.Signing.pair.Cert, s.Signing.pair.Key
	}
	if s.Next != nil {
		out[nextCertKey], out[nextKeyKey] = s.Next.pair.Cert, s.Next.pair.Key
	}
	return out
}

// ParseState is the inverse of Data.
func ParseState(data map[string][]byte, step Step, generation int64, token string) (*State, error) {
	s := &State{Step: step, Generation: generation, Token: token}
	var err error
	if s.Trusted, err = ParseBundle(data[identity.TrustFile]); err != nil {
		return nil, err
	}
	if s.Signing, err = optional(data, identity.CertFile, identity.KeyFile); err != nil {
		return nil, err
	}
	if s.Next, err = optional(data, nextCertKey, nextKeyKey); err != nil {
		return nil, err
	}
	switch {
	case generation < 1:
		return nil, fmt.Errorf("generation %d", generation)
	case step != Steady && step != Introducing && step != Retiring:
		return nil, fmt.Errorf("step %q is unknown", step)
	case (step == Introducing) != (s.Next != nil), step != Introducing && s.Signing == nil:
		return nil, fmt.Errorf("step %s does not match the existing authorities", step)
	}
	for _, a := range []*Authority{s.Signing, s.Next} {
		if a != nil && !slices.ContainsFunc(s.Trusted, a.cert.Equal) {
			return nil, errors.New("an authority is not in its own bundle")
		}
	}
	return s, nil
}

func optional(data map[string][]byte, cert, key string) (*Authority, error) {
	if len(data[cert]) == 0 && len(data[key]) == 0 {
		return nil, nil
	}
	return ParseAuthority(Pair{data[cert], data[key]})
}

// ParseBundle returns the certificates of a bundle. It fails if there are none.
func ParseBundle(b []byte) (out []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			break
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, errors.New("there is no certificate in the bundle")
	}
	return out, nil
}

// Leaf returns the new content of an identity's secret, given the current one. It keeps
// the certificate while it is good, and updates the bundle.
func (s *State) Leaf(id identity.Identity, have map[string][]byte, now time.Time, p Policy) (map[string][]byte, error) {
	return s.LeafFor(id, nil, have, now, p)
}

// LeafFor is Leaf for a certificate with further host names or IP addresses. The addresses must be in canonical form.
func (s *State) LeafFor(id identity.Identity, hosts []string, have map[string][]byte, now time.Time, p Policy) (map[string][]byte, error) {
	hosts = slices.Concat(p.hosts(id), hosts)
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	pair := Pair{have[identity.CertFile], have[identity.KeyFile]}
	renames := s.Signing != nil && !hasHosts(pair, hosts) // new names wait for an authority that everybody trusts
	if renames || !s.good(pair, id, now) {
		by := s.Signing
		if by == nil {
			by = s.Next // a certificate that is not trusted everywhere is better than none
		}
		var err error
		if pair, err = by.Issue(id, hosts, now, p.Certificate); err != nil {
			return nil, err
		}
	}
	return map[string][]byte{identity.CertFile: pair.Cert, identity.KeyFile: pair.Key, identity.TrustFile: s.Bundle()}, nil
}

// hosts returns the host names that an identity's certificate has whatever Services exist. localhost is for a forwarded port.
func (p Policy) hosts(id identity.Identity) []string {
	switch {
	case p.Namespace == "":
		return nil
	case id.Role == identity.Exchange:
		return []string{"*." + p.Namespace + ".svc", "localhost"}
	case id.Role == identity.Exporter:
		return []string{"localhost"}
	}
	return nil
}

// hasHosts reports whether a certificate is for exactly these hosts, which are sorted.
func hasHosts(p Pair, hosts []string) bool {
	c, err := parsePair(p)
	if err != nil {
		return false
	}
	has := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		has = append(has, ip.String())
	}
	slices.Sort(has)
	return slices.Equal(has, hosts)
}

// good reports whether a certificate belongs to id, was issued by the current authority, and is not due for renewal.
func (s *State) good(p Pair, id identity.Identity, now time.Time) bool {
	c, err := parsePair(p)
	if err != nil || due(c, now) || now.Before(c.NotBefore) {
		return false
	}
	if got, err := identity.Of(c); err != nil || got != id {
		return false
	}
	if s.Signing != nil {
		return c.CheckSignatureFrom(s.Signing.cert) == nil
	}
	return slices.ContainsFunc(s.Trusted, func(ca *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
}
