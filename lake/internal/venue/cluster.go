package venue

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// Cluster is one entry of the file. What cannot be opened yet is tried again at the next call.
type Cluster struct {
	clusters.Cluster
	options       warehouse.Options
	lake          atomic.Pointer[warehouse.Lake]
	confirmedLake atomic.Value // the id of a lake that was seen to have the shards' history
	opening       atomic.Pointer[opening]

	listed    context.Context // ends when the entry leaves the file
	unlist    context.CancelFunc
	following sync.WaitGroup

	mu           sync.Mutex
	certificates *identity.Source
	client       *client.Client
}

var errUnlisted = errors.New("its entry in the list of clusters has changed: try again")

func newCluster(entry clusters.Cluster, o warehouse.Options, log *slog.Logger) *Cluster {
	o.Namespace, o.OnlySource, o.Log = entry.Namespace, entry.HasEnded(), log
	c := &Cluster{Cluster: entry, options: o}
	c.listed, c.unlist = context.WithCancel(context.Background())
	return c
}

func (c *Cluster) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unlist()
	c.following.Wait()
	if c.client != nil {
		c.client.Close()
	}
}

// OpenLake returns the cluster's lake, or nil if it has none.
func (c *Cluster) OpenLake(ctx context.Context) (*warehouse.Lake, error) {
	if c.Lake != "" && c.lake.Load() == nil {
		lake, err := warehouse.Open(ctx, c.Lake, c.options)
		if err != nil {
			return nil, err
		}
		c.lake.CompareAndSwap(nil, lake)
	}
	return c.lake.Load(), nil
}

// Client returns a client that follows the cluster's shard map, or nil if the cluster has ended.
func (c *Cluster) Client() (*client.Client, error) {
	if c.HasEnded() {
		return nil, nil
	}
	certificates, err := c.openCertificates()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listed.Err() != nil {
		return nil, errUnlisted
	}
	if c.client != nil {
		return c.client, nil
	}
	file := &mapfile.File{Path: c.Shards, Log: c.options.Log}
	m, err := file.Read()
	if err != nil {
		return nil, err
	}
	opened, err := client.New(m, client.Options{TLS: certificates, LookAhead: true})
	if err != nil {
		return nil, err
	}
	c.client = opened
	c.following.Go(func() { file.Follow(c.listed, opened) })
	return opened, nil
}

// openCertificates returns nil for an entry without tlsDir.
func (c *Cluster) openCertificates() (*identity.Source, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.TLSDir == "" || c.certificates != nil {
		return c.certificates, nil
	}
	source, err := identity.Open(c.TLSDir, identity.Options{Logger: c.options.Log})
	if err != nil {
		return nil, fmt.Errorf("tlsDir: %w", err)
	}
	c.certificates = source
	c.following.Go(func() { source.Run(c.listed) })
	return source, nil
}

// certifiedName returns what certificates call the cluster. Without one, the shard map tells, or the entry's name stands in.
func (c *Cluster) certifiedName() string {
	source, _ := c.openCertificates() // Client reports the error
	if source != nil {
		return source.Self().Cluster
	}
	if m, err := client.LoadMap(c.Shards); err == nil {
		return m.Cluster
	}
	return c.Name
}

// accepts reports whether the cluster's own servers are known to accept a client's certificate.
func (c *Cluster) accepts(state tls.ConnectionState) bool {
	source, _ := c.openCertificates()
	return source != nil && source.ServerConfig().VerifyConnection(state) == nil
}
