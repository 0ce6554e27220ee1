package program

import (
	"google.golang.org/grpc/experimental"

	"github.com/countinghouse/countinghouse/internal/calls/buffers"
)

// gRPC takes another pool only before it is used.
func init() { experimental.SetDefaultBufferPool(buffers.Pool) }
