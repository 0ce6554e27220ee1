package up

import (
	"fmt"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/writer"
)

// Unserved is a cluster that has records in a directory of up, and that no reader sees.
type Unserved struct {
	Name string
	Err  error // has the remedies
}

// Unlisted returns what a list lacks of the clusters in its directory, if up has run there. The root engine needs no entry
// to be served, so it is returned as an entry for the caller to examine.
func Unlisted(list string) (implied []clusters.Cluster, unserved []Unserved, err error) {
	var u up
	u.Dir = realPath(filepath.Dir(list))
	isOfUp := filepath.Base(list) == listName && mayExist(filepath.Join(u.Dir, "up.lock"))
	if !isOfUp {
		return nil, nil, nil
	}
	listed, err := u.loadFile()
	if err != nil {
		return nil, nil, err
	}
	if isUnlisted(u.Dir, listed) {
		implied = append(implied, entryIn(u.Dir, clusters.Main))
	}
	return implied, u.unserved(listed), nil
}

// unserved returns the subdirectories whose records the list lacks. They may be a copy, or a cluster that has lost its entry.
func (u *up) unserved(listed []clusters.Cluster) (all []Unserved) {
	for _, name := range u.unlistedEngines(listed) {
		first, serve := "", u.commandFor(name)
		if indexOfCluster(listed, name) >= 0 { // both commands would mean that cluster
			first = fmt.Sprintf(" First rename the other cluster %s there.", name)
		}
		if writer.IsForImports(name) {
			serve = fmt.Sprintf("countinghouse import --dir %s --engine %s --list", shell.Quote(u.Dir), name)
		}
		all = append(all, Unserved{name, fmt.Errorf("%s has records that are not served, because %s lacks its entry.%s Add it with: %s; or give its records up with: %s",
			filepath.Join(u.Dir, name), listName, first, serve, u.forgetCommand(name))})
	}
	return all
}
