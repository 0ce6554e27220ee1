package access

// One private key serves for the life of the directory, so keys and curl's pin stay valid. tls.crt has an authority with that
// key, which clients copy. The certificate that the servers show has the same key, and is renewed freely.
//
// In a directory of v0.8, tls.crt begins with a self-signed certificate, the original. Keys and copies name that one and no other,
// so it is still shown: see keys.RenewedFile.

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

const (
	authorityName  = "countinghouse authority "
	authorityYears = 100

	day = 24 * time.Hour
	// shownFor is below the 398 days that browsers accept.
	shownFor    = 365 * day
	renewBefore = 120 * day
	// clockSlack is how far a client's clock may be behind.
	clockSlack = day
	// hostsMax bounds the hosts up to which a renewal keeps those of earlier starts.
	hostsMax = 64
)

// Hosts are the names and IP addresses by which clients may call.
type Hosts struct {
	Given []string // by the owner
	Found []string // on the machine
}

// newAuthority returns an authority and its private key, both in PEM.
func newAuthority() (certificate, private []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	authority, err := authorityOf(key)
	if err != nil {
		return nil, nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	return inPEM(authority), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), err
}

func authorityOf(key crypto.Signer) ([]byte, error) {
	template := issuerTemplate()
	template.Subject = pkix.Name{CommonName: authorityName + rand.Text()[:8]} // a client may trust several
	return x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
}

func issuerTemplate() *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		NotBefore: time.Unix(0, 0), NotAfter: now.AddDate(authorityYears, 0, 0), // it outlasts a clock that was wrong
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature, IsCA: true, BasicConstraintsValid: true,
	}
}

func isAuthority(c *x509.Certificate) bool {
	return strings.HasPrefix(c.Subject.CommonName, authorityName)
}

func inPEM(certificates ...[]byte) (text []byte) {
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
	}
	return text
}

// original returns the certificate of v0.8, or nil.
func (d *Dir) original() *x509.Certificate {
	if isAuthority(d.trusted.Leaf) {
		return nil
	}
	return d.trusted.Leaf
}

// pinned returns what the keys name.
func (d *Dir) pinned() []byte {
	if original := d.original(); original != nil { // clients of v0.8 know no other pin
		return original.Raw
	}
	return d.trusted.Leaf.RawSubjectPublicKeyInfo
}

// CurlPin returns the value of curl's --pinnedpubkey.
func (d *Dir) CurlPin() string {
	sum := sha256.Sum256(d.trusted.Leaf.RawSubjectPublicKeyInfo)
	return "sha256//" + base64.StdEncoding.EncodeToString(sum[:])
}

// authority reads the last certificate of tls.crt. If that is no authority, it first adds one.
func (d *Dir) authority() (*x509.Certificate, error) {
	all := d.trusted.Certificate
	last, err := x509.ParseCertificate(all[len(all)-1])
	if err != nil || isAuthority(last) {
		return last, err
	}
	added, err := authorityOf(d.signer())
	if err != nil {
		return nil, err
	}
	all = append(slices.Clone(all), added)
	if err := atomicfile.Write(d.CertificateFile(), inPEM(all...)); err != nil {
		return nil, err
	}
	d.trusted.Certificate = all
	return x509.ParseCertificate(added)
}

// signer cannot fail: all keys that package tls reads can sign.
func (d *Dir) signer() crypto.Signer { return d.trusted.PrivateKey.(crypto.Signer) }

// Renew replaces the certificate that the servers show, if that lacks a host or ends soon. The caller must have up's lock, and
// make one call at a time.
func (d *Dir) Renew(hosts Hosts) error {
	authority, err := d.authority()
	if err != nil {
		return err
	}
	wanted := hosts.Given
	if d.original() == nil { // otherwise a container's new address would take the original from the clients that need it
		wanted = slices.Concat(hosts.Given, hosts.Found)
	}
	file := filepath.Join(d.Path, keys.RenewedFile)
	var earlier []string
	if shown, err := tls.LoadX509KeyPair(file, d.privateFile()); err == nil {
		if serves(shown.Leaf, authority, wanted) {
			return nil
		}
		earlier = hostsOf(shown.Leaf)
	}
	chain, err := d.issue(authority, withEarlier(wanted, earlier))
	if err != nil {
		return err
	}
	return atomicfile.Write(file, inPEM(chain...))
}

func serves(shown, authority *x509.Certificate, hosts []string) bool {
	now, has := time.Now(), hostsOf(shown)
	lasts := now.After(shown.NotBefore) && now.Add(renewBefore).Before(shown.NotAfter)
	lacksHost := slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(has, plainHost(host)) })
	return lasts && !lacksHost && bytes.Equal(shown.RawIssuer, authority.RawSubject)
}

func hostsOf(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// plainHost gives a host the spelling that hostsOf has.
func plainHost(host string) string {
	if ip := net.ParseIP(host); ip != nil {
		return ip.String()
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

func withEarlier(wanted, earlier []string) (hosts []string) {
	for i, host := range slices.Concat(wanted, earlier) {
		hasRoom := i < len(wanted) || len(hosts) < hostsMax
		if hasRoom && !slices.Contains(hosts, plainHost(host)) {
			hosts = append(hosts, plainHost(host))
		}
	}
	return hosts
}

// issue returns the certificates of keys.RenewedFile.
func (d *Dir) issue(authority *x509.Certificate, hosts []string) ([][]byte, error) {
	now, key := time.Now(), d.signer()
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "countinghouse up"},
		NotBefore: now.Add(-clockSlack), NotAfter: now.Add(shownFor),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	shown, err := x509.CreateCertificate(rand.Reader, template, authority, key.Public(), key)
	original := d.original()
	if err != nil || original == nil {
		return [][]byte{shown}, err
	}
	// BoringSSL does not take the original for its own issuer, because it may not sign certificates. So the authority vouches for one
	// that has its name and key, and may.
	issuer := issuerTemplate()
	issuer.RawSubject = original.RawIssuer
	vouched, err := x509.CreateCertificate(rand.Reader, issuer, authority, key.Public(), key)
	return [][]byte{shown, original.Raw, vouched}, err
}
