package countinghouse

import (
	"fmt"

	"github.com/countinghouse/countinghouse/identity"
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
