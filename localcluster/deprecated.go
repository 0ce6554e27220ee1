// Package localcluster forwards to lab/localcluster.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/localcluster].
package localcluster

import (
	"context"

	"github.com/countinghouse/countinghouse/lab/localcluster"
)

// MapFile is [localcluster.MapFile].
const MapFile = localcluster.MapFile

// ErrInUse is [localcluster.ErrInUse].
var ErrInUse = localcluster.ErrInUse

// ErrLayout is [localcluster.ErrLayout].
var ErrLayout = localcluster.ErrLayout

// Cluster is [localcluster.Cluster].
type Cluster = localcluster.Cluster

// Member is [localcluster.Member].
type Member = localcluster.Member

// Options is [localcluster.Options].
type Options = localcluster.Options

// Shard is [localcluster.Shard].
type Shard = localcluster.Shard

// Start is [localcluster.Start].
func Start(ctx context.Context, o localcluster.Options) (*localcluster.Cluster, error) {
	return localcluster.Start(ctx, o)
}
