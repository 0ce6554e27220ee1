package countinghouse

import (
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/calls/keys"
)

// WithKey lets a gRPC client, such as sidecarpb's, call "countinghouse up" on another machine. It encrypts, accepts only the
// server that has made the key, and sends the key with each call. Give it in place of other credentials.
func WithKey(key string) grpc.DialOption { return keys.DialOption(key) }
