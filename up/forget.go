package up

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// forgotten is the result of forget.
type forgotten struct {
	Cluster string `json:"cluster"`
	Files   string `json:"files,omitempty"` // where they were set aside

	wasInFeed bool
}

// Forget returns the command "forget".
func Forget(format *output.Format) *cobra.Command {
	var u up
	cmd := &cobra.Command{
		Use:   "forget --dir DIR CLUSTER",
		Short: "Take a cluster out of a directory of up for good, such as imported history",
		Long: "Take a cluster out of a directory of up for good, such as imported history. Its name is then free again.\n\n" +
			"A running up stops serving it at once. An engine that still runs is refused. No record is deleted: the cluster's files\n" +
			"move to DIR/CLUSTER.forgotten-*, or stay where they are if up has only read them.",
		Example: "  countinghouse forget --dir data history",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			if u.Dir == "" {
				return usage(errors.New("--dir: name the directory of up"))
			}
			u.Dir = realPath(u.Dir)
			result, err := u.forget(cmd.Context(), names[0])
			if err != nil {
				return err
			}
			return result.print(output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr()))
		},
	}
	cmd.Flags().StringVar(&u.Dir, "dir", "", "`directory` of up, which may be running")
	return cmd
}

// forget removes the entry before it moves the files, so that no reader looks for them. After an interruption it finds them unlisted.
func (u *up) forget(ctx context.Context, name string) (result forgotten, err error) {
	if err := foreign.CheckNotRetired(u.Dir); err != nil {
		return result, err
	}
	all, err := u.loadFile()
	if err != nil {
		return result, usage(err)
	}
	i, dir := indexOfCluster(all, name), filepath.Join(u.Dir, name)
	switch {
	case i >= 0:
		dir = u.homeOf(all[i])
	case !slices.Contains(updir.UnlistedEngines(u.Dir, all), name):
		return result, usage(fmt.Errorf("%s lists no cluster %.70q", u.list(), name))
	}
	result = forgotten{Cluster: name, wasInFeed: i >= 0 && !all[i].SQLOnly}
	hasFiles := dir != "" && updir.MayExist(dir)
	if hasFiles {
		unlock, err := u.lockCluster(ctx, dir)
		if err != nil {
			return result, err
		}
		defer unlock()
	}
	if i >= 0 {
		err = clusters.Remove(u.list(), name)
	}
	if err != nil || !hasFiles {
		return result, err
	}
	result.Files, err = u.setAside(dir, name)
	return result, err
}

// lockCluster keeps writers, exporters and imports out of a cluster's directory.
func (u *up) lockCluster(ctx context.Context, dir string) (unlock func(), err error) {
	var outer *os.File
	if dir == u.Dir { // a running up may take the root engine's files for an implied cluster
		outer, err = files.LockSigned(filepath.Join(dir, "up.lock"), fmt.Errorf("%s is in use: stop up first", dir))
	} else {
		outer, err = lockImports(ctx, dir, fmt.Errorf("%s is in use: wait until its import is over", dir))
	}
	if err != nil {
		return nil, err
	}
	node, err := files.LockSigned(filepath.Join(dir, nodeLock), fmt.Errorf("the engine in %s runs: stop up, or end the engine by deleting \"shards\" from its entry in %s", dir, u.list()))
	if err != nil {
		return nil, errors.Join(err, outer.Close())
	}
	return func() { _, _ = node.Close(), outer.Close() }, nil // they hold nothing but a process id
}

// setAside gives a cluster's files a name that no engine can have.
func (u *up) setAside(dir, name string) (string, error) {
	aside, err := os.MkdirTemp(u.Dir, name+".forgotten-")
	if err != nil {
		return "", err
	}
	if dir != u.Dir {
		err = unix.Rename(dir, aside) // unlike os.Rename, it replaces an empty directory
	} else {
		err = moveRootEngine(dir, aside)
	}
	if err != nil {
		return "", fmt.Errorf("%s is no longer listed, but its files cannot be moved to %s: %w", name, aside, err)
	}
	return aside, errors.Join(atomicfile.SyncDir(aside), atomicfile.SyncDir(u.Dir))
}

// moveRootEngine moves the lake last. So after an interruption up finds a whole engine, or one that it can restore or refuses.
func moveRootEngine(from, to string) error {
	for _, name := range slices.Backward(slices.Concat(updir.RootEngineDirs, rootEngineFiles)) {
		err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (f forgotten) print(p *output.Printer) error {
	if p.Format == output.JSON {
		return p.JSON(f)
	}
	p.Line("The cluster %s is forgotten.", f.Cluster)
	if f.Files != "" {
		p.Line("Its files are in %s, which you may delete.", f.Files)
	}
	if f.wasInFeed {
		p.Line("The feed tells each consumer that has taken records of it from which position to go on.")
	}
	return nil
}
