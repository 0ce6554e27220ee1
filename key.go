package countinghouse

import (
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/calls/keys"
)

// WithKey lets a gRPC client, such as sidecarpb's, call "countinghouse up" on another machine, or as another user. It encrypts,
// and sends the key with each call. It accepts the server that has made the key, and a proxy whose certificate this machine trusts.
// Give it in place of other credentials.
func WithKey(key string) grpc.DialOption { return keys.DialOption(key) }
