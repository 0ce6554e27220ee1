// Package venue follows the file that lists a venue's clusters, and connects to each cluster when it is first needed.
package venue

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// Venue is the clusters of a file. It is safe for concurrent use.
type Venue struct {
	catalog  warehouse.Options
	log      *slog.Logger
	listed   atomic.Pointer[[]*Cluster]
	stop     context.CancelFunc
	watching sync.WaitGroup
}

// Open reads the file, and follows it until Close. All lakes have the same catalog.
func Open(path string, catalog warehouse.Options, log *slog.Logger) (*Venue, error) {
	entries, err := clusters.Load(path)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	v := &Venue{catalog: catalog, log: log, stop: stop}
	v.listed.Store(new([]*Cluster))
	v.list(entries)
	v.watching.Go(func() {
		clusters.Watch(ctx, path, entries, log, func(entries []clusters.Cluster) {
			v.list(entries)
			log.Info("the list of clusters has changed", "clusters", len(entries))
		})
	})
	return v, nil
}

// Close ends the connections to all clusters.
func (v *Venue) Close() {
	v.stop()
	v.watching.Wait()
	v.list(nil)
}

// Clusters returns the clusters in the file's order. An entry that has changed gets a new Cluster.
func (v *Venue) Clusters() []*Cluster { return *v.listed.Load() }

func (v *Venue) list(entries []clusters.Cluster) {
	old := make(map[clusters.Cluster]*Cluster)
	for _, c := range v.Clusters() {
		old[c.Cluster] = c
	}
	next := make([]*Cluster, len(entries))
	for i, entry := range entries {
		next[i] = old[entry]
		delete(old, entry)
		if next[i] == nil {
			next[i] = newCluster(entry, v.catalog, v.log.With("cluster", entry.Name))
		}
	}
	v.listed.Store(&next)
	for _, c := range old {
		c.close()
	}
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
