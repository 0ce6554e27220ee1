package identity

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The files of a certificate directory, named as in a Kubernetes secret of type TLS.
const (
	CertFile  = "tls.crt" // the certificate, followed by intermediate ones
	KeyFile   = "tls.key"
	TrustFile = "ca.crt" // all trusted authorities
)

// set is the immutable content of the files at one time.
type set struct {
	cert         tls.Certificate
	self         Identity
	authorities  []*x509.Certificate
	roots        *x509.CertPool
	fingerprints []string // of the authorities, sorted
}

// parse returns the set with the given file contents. Certificate and key must match.
func parse(certPEM, keyPEM, trustPEM []byte) (*set, error) {
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", CertFile, KeyFile, err)
	}
	self, err := Of(cert.Leaf)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", CertFile, err)
	}
	s := &set{cert: cert, self: self, roots: x509.NewCertPool()}
	if s.authorities, err = parseBundle(trustPEM); err != nil {
		return nil, fmt.Errorf("%s: %w", TrustFile, err)
	}
	for _, ca := range s.authorities {
		s.roots.AddCert(ca)
		s.fingerprints = append(s.fingerprints, Fingerprint(ca))
	}
	slices.Sort(s.fingerprints)
	s.fingerprints = slices.Compact(s.fingerprints)
	return s, nil
}

// parseBundle returns the authorities in a bundle, at least one. Anything else in it is
// an error: it may be part of a certificate.
func parseBundle(b []byte) ([]*x509.Certificate, error) {
	var out []*x509.Certificate
	for rest := bytes.TrimSpace(b); len(rest) > 0; rest = bytes.TrimSpace(rest) {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil || block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("after %d certificates there is something else", len(out))
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		if !c.IsCA {
			return nil, fmt.Errorf("%q is not an authority's certificate", c.Subject)
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, errors.New("there is no certificate")
	}
	return out, nil
}

// Fingerprint returns the SHA-256 of a certificate, in hexadecimal digits.
func Fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}

// usable reports why this process's certificate is not valid at the given time.
func (s *set) usable(now time.Time) error {
	leaf := s.cert.Leaf
	if now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("%s: the certificate is valid from %s to %s, and it is %s", CertFile,
			leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}

// verify checks a peer's certificate, the first of chain. It returns the peer's
// identity and the time at which the chain expires.
func (s *set) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) (Identity, time.Time, error) {
	if len(chain) == 0 {
		return Identity{}, time.Time{}, errors.New("the peer has shown no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	chains, err := chain[0].Verify(x509.VerifyOptions{
		Roots: s.roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if err != nil {
		return Identity{}, time.Time{}, err
	}
	id, err := Of(chain[0])
	if err != nil {
		return Identity{}, time.Time{}, err
	}
	if id.Cluster != s.self.Cluster {
		return Identity{}, time.Time{}, fmt.Errorf("the peer is %s, of another cluster than %s", id, s.self)
	}
	return id, validUntil(chains), nil
}

// validUntil returns when the last of the chains expires. A chain expires as soon as
// any of its certificates does.
func validUntil(chains [][]*x509.Certificate) (until time.Time) {
	for _, chain := range chains {
		first := chain[0].NotAfter
		for _, c := range chain {
			if c.NotAfter.Before(first) {
				first = c.NotAfter
			}
		}
		if first.After(until) {
			until = first
		}
	}
	return until
}
