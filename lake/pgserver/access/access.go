// Package access defines who may use the SQL servers, and over which connections.
//
// With TLS, a client authenticates by a certificate whose role may read records. If there
// is a password file, a name and a password suffice. Without TLS nothing is encrypted,
// and servers listen only on loopback, for some users of the machine.
package access

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
)

// Roles may read records; see docs/reference/roles.md.
var Roles = []identity.Role{identity.Exchange, identity.Reader, identity.Operator}

// Rules say who may connect. The zero value admits root and the user of this process, on loopback.
type Rules struct {
	// TLS holds the server's certificate and the authorities that it trusts.
	TLS *identity.Source
	// Host, in place of TLS, only encrypts. It needs Passwords. A connection then ends when its user's line changes.
	Host *keys.Shown
	// Passwords is a file with a line name:verifier for each user; see Verifier. It is
	// read at each login.
	Passwords string
	// Gate, if set, can refuse a certificate that TLS accepts. Its answer may change while the client is connected.
	Gate interface {
		Admit(tls.ConnectionState) error
	}
	// Unencrypted allows listeners without TLS that other machines can reach. Without Passwords it admits everybody.
	Unencrypted bool
	// Users are admitted like the user of this process, if there is no TLS. With Passwords they all need one, unless Users has
	// somebody. A connection then ends when its user's line changes.
	Users localuser.Users
}

// Check returns an error if the rules do not allow a server at an address.
func (r *Rules) Check(address net.Addr) error {
	if r.Host != nil && r.Passwords == "" {
		return errors.New("a certificate that only encrypts needs passwords")
	}
	if r.TLS != nil || r.Host != nil || r.Unencrypted {
		return nil
	}
	if tcp, ok := address.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
		return fmt.Errorf("%s can be reached from other machines and nothing would be encrypted: give certificates, or listen on 127.0.0.1", address)
	}
	return nil
}

// NeedsPassword decides on a client without a certificate. checkUser returns what Users.Check says of its connection. The error
// says why the client may not connect at all.
func (r *Rules) NeedsPassword(checkUser func() error) (bool, error) {
	isEncrypted := r.TLS != nil || r.Host != nil
	switch {
	case isEncrypted:
		return true, nil
	case r.Passwords != "":
		return len(r.Users) == 0 || checkUser() != nil, nil
	case r.Unencrypted:
		return false, nil
	}
	if err := checkUser(); err != nil {
		return false, fmt.Errorf("%w: the server's owner can let you in with --%s or --password-file", err, localuser.Flag)
	}
	return false, nil
}

// FollowsPasswords reports whether a connection ends when its user's line changes.
func (r *Rules) FollowsPasswords() bool { return r.Host != nil || len(r.Users) > 0 }

// ServerTLS returns the TLS configuration of a server, nil for none. If there is a
// password file, client certificates are optional.
func (r *Rules) ServerTLS() *tls.Config {
	if r.Host != nil {
		return &tls.Config{GetCertificate: r.Host.GetCertificate, MinVersion: tls.VersionTLS12}
	}
	if r.TLS == nil {
		return nil
	}
	c := r.TLS.ServerConfig()
	if r.Passwords == "" {
		return c
	}
	c.ClientAuth = tls.RequestClientCert
	verify := c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return nil
		}
		return verify(state)
	}
	return c
}

// ErrNoCertificate means that a client has sent no certificate and needs a password.
var ErrNoCertificate = errors.New("the client has no certificate")

// Client returns the identity in the client's certificate, or an error if it may not read
// records.
func Client(state tls.ConnectionState) (identity.Identity, error) {
	if len(state.PeerCertificates) == 0 {
		return identity.Identity{}, ErrNoCertificate
	}
	id, err := identity.Of(state.PeerCertificates[0])
	if err != nil {
		return id, err
	}
	if !slices.Contains(Roles, id.Role) {
		return id, fmt.Errorf("%s may not read records: use a certificate of the role %s", id, identity.Reader)
	}
	return id, nil
}

// Admits is Client, and asks Gate too.
func (r *Rules) Admits(state tls.ConnectionState) error {
	if _, err := Client(state); err != nil || r.Gate == nil {
		return err
	}
	return r.Gate.Admit(state)
}
