// Package venue follows the file that lists a venue's clusters, and connects to each cluster when it is first needed.
package venue

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// Venue is the clusters of a list. It is safe for concurrent use.
type Venue struct {
	clusters.List
	follower *clusters.Follower[*Cluster]
}

// Open reads the list, and follows it until Close. All lakes have the same catalog.
func Open(list clusters.List, catalog warehouse.Options, log *slog.Logger) (*Venue, error) {
	open := func(entry clusters.Cluster) *Cluster {
		return newCluster(entry, catalog, log.With("cluster", entry.Name))
	}
	follower, err := clusters.Follow(list, clusters.Members[*Cluster]{Open: open, Close: (*Cluster).close}, log)
	if err != nil {
		return nil, err
	}
	return &Venue{list, follower}, nil
}

// Close ends the connections to all clusters.
func (v *Venue) Close() { v.follower.Close() }

// Clusters returns the clusters that are listed now, in the file's order. An entry that has changed gets a new Cluster.
func (v *Venue) Clusters() (all []*Cluster) {
	for _, l := range v.follower.Now() {
		all = append(all, l.Member)
	}
	return all
}

// Admit decides whether a client, whose certificate the server has verified, may read all clusters. A certificate that
// was made for the common view may. One that was made for a listed cluster may only if every cluster accepts it.
func (v *Venue) Admit(state tls.ConnectionState) error {
	id, err := identity.Of(state.PeerCertificates[0])
	if err != nil {
		return err
	}
	all := v.Clusters()
	if !slices.ContainsFunc(all, func(c *Cluster) bool { return c.certifiedName() == id.Cluster }) {
		return nil
	}
	for _, c := range all {
		if !c.accepts(state) {
			return fmt.Errorf("%s may not read cluster %s: log in with a password, or give this server and its clients certificates whose cluster is none of the listed ones", id, c.Name)
		}
	}
	return nil
}
