package keys

// A server that has made its own certificate appends a fingerprint to its keys: that of its public key, or in v0.8 that of the
// certificate. So a key is all that a client needs. A client also accepts a certificate that its machine trusts for the host
// that it calls, because a proxy may end TLS.

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// Variable is the environment variable from which commands take a key.
const Variable = "COUNTINGHOUSE_KEY"

// FromEnvironment returns the key in Variable, or "".
func FromEnvironment() string { return os.Getenv(Variable) }

const fingerprintBytes = 16

// Fingerprint takes a public key or a certificate, in DER.
func Fingerprint(pinned []byte) string {
	sum := sha256.Sum256(pinned)
	return hex.EncodeToString(sum[:fingerprintBytes])
}

// NewPinned returns a random key for the server with a public key or a certificate.
func NewPinned(pinned []byte) string { return New() + "-" + Fingerprint(pinned) }

// ErrOtherServer is the error of a handshake with a server that has not made the key.
var ErrOtherServer = errors.New("the server's certificate is not the one that the key was made for: check the address, and that the key is whole; " +
	"behind a proxy that ends TLS, this machine must trust the proxy's certificate, as through SSL_CERT_FILE")

// ClientTLS accepts the server that a key names, and any that a browser would accept for a host.
func ClientTLS(key, host string) *tls.Config {
	_, fingerprint, isPinned := strings.Cut(key, "-")
	if !isPinned {
		return &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			if !hasPin(state.PeerCertificates, fingerprint) && !isTrusted(state.PeerCertificates, host) {
				return ErrOtherServer
			}
			return nil
		},
	}
}

// hasPin looks only at certificates with the first one's key, which the handshake proves. Anybody could append the others.
func hasPin(chain []*x509.Certificate, fingerprint string) bool {
	isPinned := func(c *x509.Certificate) bool { return haveOneKey(c, chain[0]) && Fingerprint(c.Raw) == fingerprint }
	return Fingerprint(chain[0].RawSubjectPublicKeyInfo) == fingerprint || slices.ContainsFunc(chain, isPinned)
}

func isTrusted(chain []*x509.Certificate, host string) bool {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Intermediates: intermediates})
	return err == nil && chain[0].VerifyHostname(host) == nil
}

// DialOption encrypts a gRPC connection with ClientTLS, and sends the key with each call.
func DialOption(key string) grpc.DialOption {
	return grpc.WithCredentialsBundle(bearer(strings.TrimSpace(key))) // a key from a file ends with a newline
}

// Explain takes the error of a gRPC call. gRPC reports each failed handshake as an outage, and only in words. Explain makes those
// final that waiting cannot mend, and otherwise says what may be missing.
func Explain(err error) error {
	if status.Code(err) != codes.Unavailable {
		return err
	}
	switch said := status.Convert(err).Message(); {
	case strings.Contains(said, ErrOtherServer.Error()):
		return status.Error(codes.Unauthenticated, ErrOtherServer.Error())
	case strings.Contains(said, "first record does not look like a TLS handshake"):
		return status.Errorf(codes.Unavailable, "%s (the server does not encrypt: give it neither a certificate nor a key, as in %s)", said, Variable)
	case strings.Contains(said, "error reading server preface"):
		return status.Errorf(codes.Unavailable, "%s (if the server encrypts, give a certificate or a key; commands read it from %s)", said, Variable)
	}
	return err
}

// bearer is a key as gRPC's credentials.
type bearer string

func (b bearer) TransportCredentials() credentials.TransportCredentials {
	return handshaker{credentials.NewTLS(nil), string(b)}
}

// handshaker gives ClientTLS the host of each connection. The state of a handshake lacks it if it is an IP address.
type handshaker struct {
	credentials.TransportCredentials
	key string
}

func (h handshaker) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	host := (&url.URL{Host: authority}).Hostname()
	return credentials.NewTLS(ClientTLS(h.key, host)).ClientHandshake(ctx, authority, conn)
}

func (h handshaker) Clone() credentials.TransportCredentials { return h }

func (b bearer) PerRPCCredentials() credentials.PerRPCCredentials { return b }

func (b bearer) NewWithMode(string) (credentials.Bundle, error) { return b, nil }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }
