package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/countinghouse/countinghouse/identity/revocation"
)

// ServerConfig returns the TLS configuration of a server. Every client must show a
// certificate of the cluster.
func (s *Source) ServerConfig() *tls.Config {
	c := s.config()
	c.ClientAuth = tls.RequireAnyClientCert // verifyPeer verifies it
	c.VerifyConnection = func(st tls.ConnectionState) error {
		_, err := s.verifyPeer(st.PeerCertificates, x509.ExtKeyUsageClientAuth)
		return err
	}
	return c
}

// ClientConfig returns the TLS configuration for connections to servers with the
// identity want. Any other server is rejected.
func (s *Source) ClientConfig(want Identity) *tls.Config {
	c := s.config()
	// The library would check the host name. VerifyConnection checks the identity
	// instead.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(st tls.ConnectionState) error {
		got, err := s.verifyPeer(st.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err == nil && got != want {
			err = fmt.Errorf("%s answers where %s was expected: correct the address", got, want)
		}
		return err
	}
	return c
}

// config returns the configuration that both sides share. It does not depend on the
// current content of the files. Sessions are never resumed, because a resumed session
// skips the check of certificates.
func (s *Source) config() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			s.glance()
			return &s.current.Load().cert, nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			s.glance()
			return &s.current.Load().cert, nil
		},
	}
}

func (s *Source) verifyPeer(chain []*x509.Certificate, usage x509.ExtKeyUsage) (Identity, error) {
	s.glance()
	id, _, err := s.current.Load().verify(chain, usage, s.options.Now())
	if err == nil {
		err = s.revoked.Load().check(id, revocation.KeyOf(chain[0]))
	}
	if err != nil {
		s.metrics.refused.Inc()
	}
	return id, err
}

// Server returns credentials for a gRPC server.
func (s *Source) Server() credentials.TransportCredentials {
	return s.Credentials(s.ServerConfig())
}

// Client returns credentials for a gRPC client of servers with the identity want.
func (s *Source) Client(want Identity) credentials.TransportCredentials {
	return s.Credentials(s.ClientConfig(want))
}

// Credentials returns gRPC credentials for a changed ServerConfig or ClientConfig. Sweep
// checks their connections too, if the peer has shown a certificate.
func (s *Source) Credentials(config *tls.Config) credentials.TransportCredentials {
	return &tracked{TransportCredentials: credentials.NewTLS(config), source: s}
}

// tracked are credentials that register each connection, so that Sweep can end it when
// its peer is not trusted any more.
type tracked struct {
	credentials.TransportCredentials
	source *Source
}

func (t *tracked) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := t.TransportCredentials.ClientHandshake(ctx, authority, raw)
	return t.follow(&clientEnd{Conn: conn}, info, x509.ExtKeyUsageServerAuth, err)
}

func (t *tracked) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := t.TransportCredentials.ServerHandshake(raw)
	return t.follow(&serverEnd{Conn: conn}, info, x509.ExtKeyUsageClientAuth, err)
}

func (t *tracked) Clone() credentials.TransportCredentials {
	return &tracked{TransportCredentials: t.TransportCredentials.Clone(), source: t.source}
}

func (t *tracked) follow(conn drainable, info credentials.AuthInfo, usage x509.ExtKeyUsage, err error) (net.Conn, credentials.AuthInfo, error) {
	if err != nil {
		return nil, nil, err
	}
	of, ok := info.(credentials.TLSInfo)
	if !ok {
		conn.Close()
		return nil, nil, fmt.Errorf("the handshake returned %T instead of TLS information", info)
	}
	if len(of.State.PeerCertificates) == 0 {
		return conn, info, nil
	}
	return t.source.conns.add(conn, of.State.PeerCertificates, usage), info, nil
}

// FromContext returns the identity of the caller, or false if the connection has none.
func FromContext(ctx context.Context) (Identity, bool) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return Identity{}, false
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return Identity{}, false
	}
	id, err := Of(info.State.PeerCertificates[0])
	return id, err == nil
}
