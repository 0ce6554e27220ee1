// Package updir knows the layout of a directory of up, and tells what readers lack of it. It changes nothing.
//
// The directory may hold one engine's files itself: that is the root engine. Each other engine, and each cluster of imported
// trades, has a subdirectory with its name. The list of clusters names them all, and clusters that up does not run. A root
// engine alone needs no file: it is implied.
package updir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// ListName is the file that lists the clusters.
const ListName = "clusters.yaml"

// RootEngineDirs cannot be names of engines.
var RootEngineDirs = []string{"lake", "other-lake", "embedded", "restoring", engine.OutboxName, engine.CacheName}

// EntryIn returns the entry of an engine whose files are in dir.
func EntryIn(dir, name string) clusters.Cluster {
	return clusters.Cluster{Name: name, Shards: filepath.Join(dir, "shards.yaml"), Lake: engine.LakeIn(dir)}
}

// HasOtherCluster reports whether dir has the shard map of anything but an embedded node.
func HasOtherCluster(dir string) bool {
	isEmbedded, err := engine.HasEmbedded(dir)
	return err == nil && !isEmbedded
}

// MayExist is false only if path is known to be missing.
func MayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// MayHaveRecords reports whether a writer in dir would find anything to continue, or to refuse.
func MayHaveRecords(dir string) bool {
	if !engine.LacksStore(dir) || MayExist(filepath.Join(dir, engine.OutboxName)) {
		return true
	}
	head, err := lakehead.Read(engine.LakeIn(dir))
	return err != nil || head.End > 0 || lakehead.CheckMisplaced(engine.LakeIn(dir)) != nil
}

// CheckEngineDir fails unless a cluster's subdirectory can have this name.
func CheckEngineDir(name string) error {
	if slices.Contains(RootEngineDirs, name) {
		return fmt.Errorf("%q: up keeps other files under that name: choose another", name)
	}
	return clusters.CheckName(name)
}

// IsUnlisted reports whether dir may have the records of an engine that the list lacks.
func IsUnlisted(dir string, listed []clusters.Cluster) bool {
	return IsUnclaimed(dir, listed) && MayHaveRecords(dir)
}

// IsUnclaimed reports whether neither an entry nor another program's cluster uses dir.
func IsUnclaimed(dir string, listed []clusters.Cluster) bool {
	own := EntryIn(dir, "")
	pointsThere := func(c clusters.Cluster) bool { return c.Shards == own.Shards || c.Lake == own.Lake || c.Lake == dir }
	return !slices.ContainsFunc(listed, pointsThere) && !HasOtherCluster(dir)
}

// UnlistedEngines returns the names of the subdirectories of root whose records the list lacks.
func UnlistedEngines(root string, listed []clusters.Cluster) (names []string) {
	entries, _ := os.ReadDir(root) // it may be missing, and the writer reports other errors
	for _, entry := range entries {
		dir := filepath.Join(root, entry.Name())
		_, unreadable := os.ReadDir(dir)
		if unreadable == nil && CheckEngineDir(entry.Name()) == nil && IsUnlisted(dir, listed) {
			names = append(names, entry.Name())
		}
	}
	return names
}

// UpCommand returns the command that runs an engine in root.
func UpCommand(root, name string) string {
	return fmt.Sprintf("countinghouse up --dir %s --engine %s", shell.Quote(root), name)
}

// ImportLock returns the file that an import locks while it fills the cluster in a subdirectory of up.
func ImportLock(dir string) string {
	return filepath.Join(filepath.Dir(dir), "."+filepath.Base(dir)+".lock")
}
