package testcluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Cuttable returns the file of a shard map that leads to a cluster over links of its own. After cut, they are silent.
func Cuttable(t testing.TB, c *localcluster.Cluster) (shardMap string, cut func()) {
	t.Helper()
	const anybody = ""
	var links []netfault.Link
	network := netfault.New(1)
	t.Cleanup(network.Close)
	m := c.Map()
	for _, shard := range m.Shards {
		for i, member := range shard.Members {
			address, err := network.Serve(member.ID, member.Address)
			if err != nil {
				t.Fatal(err)
			}
			shard.Members[i].Address = address
			links = append(links, netfault.Both(anybody, member.ID)...)
		}
	}
	text, err := m.YAML()
	if err != nil {
		t.Fatal(err)
	}
	shardMap = filepath.Join(t.TempDir(), "shards.yaml")
	if err := os.WriteFile(shardMap, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return shardMap, func() { network.Impose(netfault.Fault{Blackhole: true}, links...) }
}
