package up

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
)

// The directory of up may hold one engine's files itself: that is the root engine. Each other engine has a subdirectory with its
// name. The list of clusters names them all, and clusters that up does not run. A root engine alone needs no file: it is implied.
const listName = "clusters.yaml"

// rootEngineDirs cannot be names of engines.
var rootEngineDirs = []string{"lake", "other-lake", "embedded", "restoring", foreign.OutboxName, foreign.CacheName}

// rootEngineFiles are the root engine's other files, apart from nodeLock.
var rootEngineFiles = []string{"shards.yaml", statefile.Path(foreign.OutboxName)}

// nodeLock is locked while an embedded node runs.
const nodeLock = "embedded.lock"

func (u *up) list() string { return filepath.Join(u.Dir, listName) }

func entryIn(dir, name string) clusters.Cluster {
	return clusters.Cluster{Name: name, Shards: filepath.Join(dir, "shards.yaml"), Lake: foreign.LakeIn(dir)}
}

func (u *up) clusterList() clusters.List {
	if !u.isRootImplied {
		return clusters.List{Path: u.list()}
	}
	return clusters.List{Path: u.list(), Implied: entryIn(u.Dir, clusters.Main)}
}

// dirOf returns the directory of a listed cluster, or "" if the entry is not one that up writes. Its name may have changed since.
func (u *up) dirOf(c clusters.Cluster) string {
	if u.isRootImplied && c == u.clusterList().Implied {
		return u.Dir
	}
	dir := filepath.Dir(c.Shards)
	own := entryIn(dir, c.Name)
	isInPlace := dir == u.Dir || filepath.Dir(dir) == u.Dir
	if !isInPlace || c.Shards != own.Shards || c.Lake != own.Lake || hasOtherCluster(dir) {
		return ""
	}
	return dir
}

// homeOf is dirOf that also finds the directory of an ended engine, or of imported trades.
func (u *up) homeOf(c clusters.Cluster) string {
	if c.HasEnded() {
		c.Shards = entryIn(filepath.Dir(c.Lake), c.Name).Shards
	}
	return u.dirOf(c)
}

// hasOtherCluster reports whether dir has the shard map of anything but an embedded node.
func hasOtherCluster(dir string) bool {
	isEmbedded, err := foreign.HasEmbedded(dir)
	return err == nil && !isEmbedded
}

func mayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// mayHaveRecords reports whether a writer in dir would find anything to continue, or to refuse.
func mayHaveRecords(dir string) bool {
	if !foreign.LacksStore(dir) || mayExist(filepath.Join(dir, foreign.OutboxName)) {
		return true
	}
	head, err := lakehead.Read(foreign.LakeIn(dir))
	return err != nil || head.End > 0 || lakehead.CheckMisplaced(foreign.LakeIn(dir)) != nil
}

func checkEngineDir(name string) error {
	if slices.Contains(rootEngineDirs, name) {
		return fmt.Errorf("%q: up keeps other files under that name: choose another", name)
	}
	return clusters.CheckName(name)
}

// isUnlisted reports whether dir may have the records of an engine that the list lacks.
func isUnlisted(dir string, listed []clusters.Cluster) bool {
	return isUnclaimed(dir, listed) && mayHaveRecords(dir)
}

// isUnclaimed reports whether neither an entry nor another program's cluster uses dir.
func isUnclaimed(dir string, listed []clusters.Cluster) bool {
	own := entryIn(dir, "")
	pointsThere := func(c clusters.Cluster) bool { return c.Shards == own.Shards || c.Lake == own.Lake || c.Lake == dir }
	return !slices.ContainsFunc(listed, pointsThere) && !hasOtherCluster(dir)
}

// unlistedEngines returns the names of the subdirectories whose records the list lacks.
func (u *up) unlistedEngines(listed []clusters.Cluster) (names []string) {
	entries, _ := os.ReadDir(u.Dir) // it may be missing, and the writer reports other errors
	for _, entry := range entries {
		dir := filepath.Join(u.Dir, entry.Name())
		_, unreadable := os.ReadDir(dir)
		if unreadable == nil && checkEngineDir(entry.Name()) == nil && isUnlisted(dir, listed) {
			names = append(names, entry.Name())
		}
	}
	return names
}

func (u *up) commandFor(engine string) string {
	return fmt.Sprintf("countinghouse up --dir %s --engine %s", shell.Quote(u.Dir), engine)
}

func (u *up) forgetCommand(name string) string { return clusters.ForgetCommand(u.Dir, name) }
