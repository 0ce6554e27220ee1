package clusters

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
)

// ForgetCommand returns the command that takes a cluster out of a directory of up.
func ForgetCommand(dir, name string) string {
	return fmt.Sprintf("countinghouse forget --dir %s %s", shell.Quote(dir), name)
}

// WayOut returns the end of an error message about an ended cluster whose lake is gone. For other clusters it returns "".
func (l List) WayOut(c Cluster) string {
	if !c.HasEnded() || c.LakeDir() == "" {
		return ""
	}
	entries, err := os.ReadDir(c.LakeDir())
	isGone := errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
	if !isGone {
		return ""
	}
	dir, _ := filepath.Abs(filepath.Dir(l.Path)) // Load has done the same
	isOfUp := filepath.Base(l.Path) == "clusters.yaml" && filepath.Dir(filepath.Dir(c.Lake)) == dir
	if isOfUp {
		return ". If its store is still there, up makes the lake from that. To give its records up for good, run: " + ForgetCommand(dir, c.Name)
	}
	return ". To give its records up for good, take it out of " + l.Path
}
