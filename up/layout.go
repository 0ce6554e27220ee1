package up

import (
	"path/filepath"

	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// rootEngineFiles are the root engine's other files, apart from nodeLock.
var rootEngineFiles = []string{"shards.yaml", statefile.Path(foreign.OutboxName)}

// nodeLock is locked while an embedded node runs.
const nodeLock = "embedded.lock"

func (u *up) list() string { return filepath.Join(u.Dir, updir.ListName) }

func (u *up) clusterList() clusters.List {
	if !u.isRootImplied {
		return clusters.List{Path: u.list()}
	}
	return clusters.List{Path: u.list(), Implied: updir.EntryIn(u.Dir, clusters.Main)}
}

// dirOf returns the directory of a listed cluster, or "" if the entry is not one that up writes. Its name may have changed since.
func (u *up) dirOf(c clusters.Cluster) string {
	if u.isRootImplied && c == u.clusterList().Implied {
		return u.Dir
	}
	dir := filepath.Dir(c.Shards)
	own := updir.EntryIn(dir, c.Name)
	isInPlace := dir == u.Dir || filepath.Dir(dir) == u.Dir
	if !isInPlace || c.Shards != own.Shards || c.Lake != own.Lake || updir.HasOtherCluster(dir) {
		return ""
	}
	return dir
}

// homeOf is dirOf that also finds the directory of an ended engine, or of imported trades.
func (u *up) homeOf(c clusters.Cluster) string {
	if c.HasEnded() {
		c.Shards = updir.EntryIn(filepath.Dir(c.Lake), c.Name).Shards
	}
	return u.dirOf(c)
}

func (u *up) commandFor(engine string) string { return updir.UpCommand(u.Dir, engine) }

func (u *up) forgetCommand(name string) string { return clusters.ForgetCommand(u.Dir, name) }
