package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
)

// The directory of up may hold one engine's files itself: that is the root engine. Each other engine has a subdirectory with its
// name. The list of clusters names them all, and clusters that up does not run. A root engine alone has no list.
const (
	listName = "clusters.yaml"
	// rootCluster is the root engine's name in the list, unless the engine has one that a cluster can have.
	rootCluster = "main"
)

// rootEngineDirs cannot be names of engines.
var rootEngineDirs = []string{"lake", "other-lake", "embedded", "restoring", foreign.OutboxName, foreign.CacheName}

func (u *up) list() string { return filepath.Join(u.Dir, listName) }

func entryIn(dir, name string) clusters.Cluster {
	return clusters.Cluster{Name: name, Shards: filepath.Join(dir, "shards.yaml"), Lake: foreign.LakeIn(dir)}
}

// isSameCluster ignores the fields that concern only readers.
func isSameCluster(a, b clusters.Cluster) bool {
	return a.Name == b.Name && a.Shards == b.Shards && a.Lake == b.Lake
}

// dirOf returns the directory of a listed cluster, or "" if the entry is not one that up writes.
func (u *up) dirOf(c clusters.Cluster) string {
	for _, dir := range []string{u.Dir, filepath.Join(u.Dir, c.Name)} {
		if isSameCluster(c, entryIn(dir, c.Name)) && !hasOtherCluster(dir) {
			return dir
		}
	}
	return ""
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

// noteUnlisted names the records that no reader sees. They may be a copy, or an engine that was taken off the list.
func (u *up) noteUnlisted(p *output.Printer, listed []clusters.Cluster) {
	for _, name := range u.unlistedEngines(listed) {
		p.Note("%s has records that are not served. If they are an engine's, add it with: %s", filepath.Join(u.Dir, name), u.commandFor(name))
	}
}

func (u *up) commandFor(engine string) string {
	return fmt.Sprintf("countinghouse up --dir %s --engine %s", shell.Quote(u.Dir), engine)
}

// isAlone reports whether the root engine is all that there is to serve.
func (u *up) isAlone(ctx context.Context, p *output.Printer) (bool, error) {
	switch {
	case mayExist(u.list()), len(u.given) > 1:
		return false, nil
	case !mayHaveRecords(u.Dir):
		return len(u.given)+len(u.unlistedEngines(nil)) == 0, nil
	case len(u.given) == 0, u.FormerEngine != "":
		return true, nil
	}
	name, err := u.rootEngineName(ctx, p)
	return name == u.given[0].name, err
}
