package countinghouse

import (
	"fmt"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// certificate opens the TLSDir of a client's options: a directory with tls.crt, tls.key and ca.crt. Without a directory
// it returns nil, which stands for plaintext.
func certificate(tlsDir string) (*identity.Source, error) {
	if tlsDir == "" {
		return nil, nil
	}
	source, err := identity.Open(tlsDir, identity.Options{})
	if err != nil {
		return nil, fmt.Errorf("countinghouse: TLSDir: %w", err)
	}
	return source, nil
}

// WithKey lets a gRPC client, such as sidecarpb's, call "countinghouse up" on another machine, or as another user. It encrypts,
// and sends the key with each call. It accepts the server that has made the key, and a proxy whose certificate this machine trusts.
// Give it in place of other credentials.
func WithKey(key string) grpc.DialOption { return keys.DialOption(key) }
