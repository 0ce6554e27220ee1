// Package testcluster starts the storage nodes that a test needs, as processes of the test's own binary.
package testcluster

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/node"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const asNode = "storagenode"

// nodeVariable may name a built storagenode to start instead. make test sets it, because a binary with the lake's libraries
// computes for a quarter of a second before its main function.
const nodeVariable = "TEST_STORAGENODE"

// small are the flags of a node that elects fast and takes little disk. A later flag overrides them.
var small = []string{
	"--heartbeat-timeout=500ms", "--ballast-bytes=-1", "--disk-reserve-bytes=-1", "--segment-bytes=4194304", "--log-cache-bytes=8388608",
}

// RunIfNode runs a storage node and exits, if Start has started this process. TestMain calls it first.
func RunIfNode() {
	if len(os.Args) > 1 && os.Args[1] == asNode {
		os.Exit(node.Execute(context.Background(), os.Args[2:]))
	}
}

// Main is the TestMain of a package that needs no other.
func Main(m *testing.M) {
	RunIfNode()
	os.Exit(m.Run())
}

// Start starts shards that end with the test, and waits until they take records.
func Start(t testing.TB, shards ...localcluster.Shard) *localcluster.Venue {
	t.Helper()
	return StartWith(t, localcluster.Options{Shards: shards})
}

// StartWith is Start with options. Without Dir, the nodes are in a temporary directory.
func StartWith(t testing.TB, o localcluster.Options) *localcluster.Venue {
	t.Helper()
	if o.Dir == "" {
		o.Dir = filepath.Join(t.TempDir(), "nodes")
	}
	v, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	return v
}

// Open is StartWith for shards that outlive a test. The caller names Dir, and closes the shards.
func Open(ctx context.Context, o localcluster.Options) (*localcluster.Venue, error) {
	if built := os.Getenv(nodeVariable); o.Command == nil && built != "" {
		o.Command = []string{built}
	}
	if o.Command == nil {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		o.Command = []string{self, asNode}
	}
	o.Cluster, o.Args = cmp.Or(o.Cluster, "test"), slices.Concat(small, o.Args)
	return localcluster.StartVenue(ctx, o)
}
