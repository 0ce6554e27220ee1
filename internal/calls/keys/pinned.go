package keys

// A server that has made its own certificate appends that certificate's fingerprint to its keys. So a key is all that a client
// needs, and it reaches no other server.

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"os"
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

// Fingerprint takes a certificate in DER.
func Fingerprint(certificate []byte) string {
	sum := sha256.Sum256(certificate)
	return hex.EncodeToString(sum[:fingerprintBytes])
}

// NewPinned returns a random key for the server with a certificate.
func NewPinned(certificate []byte) string { return New() + "-" + Fingerprint(certificate) }

// ErrOtherServer is the error of a handshake with a server that has not made the key.
var ErrOtherServer = errors.New("the server's certificate is not the one that the key was made for: check the address, and that the key is whole")

// ClientTLS accepts the certificate that a key names. For a key that names none it verifies the server as a browser does.
func ClientTLS(key string) *tls.Config {
	_, fingerprint, isPinned := strings.Cut(key, "-")
	if !isPinned {
		return &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			if Fingerprint(state.PeerCertificates[0].Raw) != fingerprint {
				return ErrOtherServer
			}
			return nil
		},
	}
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
	return credentials.NewTLS(ClientTLS(string(b)))
}

func (b bearer) PerRPCCredentials() credentials.PerRPCCredentials { return b }

func (b bearer) NewWithMode(string) (credentials.Bundle, error) { return b, nil }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }
