// Package audit forwards to lab/audit.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/audit].
package audit

import (
	"context"

	"github.com/countinghouse/countinghouse/lab/audit"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Cluster is [audit.Cluster].
type Cluster = audit.Cluster

// Result is [audit.Result].
type Result = audit.Result

// Source is [audit.Source].
type Source = audit.Source

// Stream is [audit.Stream].
type Stream = audit.Stream

// Run is [audit.Run].
func Run(ctx context.Context, source audit.Source, streams []audit.Stream, published uint64, progress func(records uint64)) (audit.Result, error) {
	return audit.Run(ctx, source, streams, published, progress)
}

// Streams is [audit.Streams].
func Streams(m *client.Map) ([]audit.Stream, error) { return audit.Streams(m) }
