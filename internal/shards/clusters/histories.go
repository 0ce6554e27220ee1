package clusters

import (
	"fmt"

	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
)

// CheckLake fails if the cluster's lake is known to have another history than its shards.
func (c Cluster) CheckLake(ofLake, ofShards lineage.Name) error {
	if ofLake == "" || ofShards == "" || ofLake.Root() == ofShards.Root() {
		return nil
	}
	return fmt.Errorf("the lake %s has history %s, and the shards of %s have %s: list that cluster's own lake", c.Lake, ofLake.ID(), c.Name, ofShards.ID())
}

// Histories finds entries with the same records. It has the names of clusters, by the roots of their histories.
type Histories map[lineage.Name]string

// Add fails if an earlier cluster has the same history. "" is an unknown one.
func (h Histories) Add(cluster string, history lineage.Name) error {
	if earlier, has := h[history.Root()]; has && history != "" {
		return fmt.Errorf("it has the same history as cluster %s: remove one of them from the list", earlier)
	}
	h[history.Root()] = cluster
	return nil
}
