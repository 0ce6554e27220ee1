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

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// retirement ends a directory of up. For each cluster it locks writers out, then completes the lake, and only then copies it.
// So a lake in the new directory has every record, wherever the command was interrupted.
type retirement struct {
	up
	to      string
	printer *output.Printer
}

// retiredLake is the result for one cluster.
type retiredLake struct {
	Cluster  string `json:"cluster"`
	Lake     string `json:"lake"`
	Records  uint64 `json:"records"`
	Sequence uint64 `json:"sequence"`
}

// Retire returns the command "retire".
func Retire(format *output.Format) *cobra.Command {
	var r retirement
	cmd := &cobra.Command{
		Use:   "retire --dir DIR --to NEW",
		Short: "End a directory of up, and pass all its records on to replicated clusters",
		Long: "End a directory of up, and pass all its records on to replicated clusters.\n\n" +
			"It completes and verifies each lake, also after a crash, and copies it to NEW/clusters/NAME. Restore the new shards from\n" +
			"there. DIR keeps its records, but takes no more. After an interruption, run it again. See docs/operating/grow.md.",
		Example: "  countinghouse retire --dir data --to venue",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			r.stderr, r.log = cmd.ErrOrStderr(), program.Log{Level: "warn", Format: "text"}
			if r.Log, err = r.log.Logger(r.stderr); err != nil {
				return err
			}
			r.printer = output.New(*format, cmd.OutOrStdout(), r.stderr)
			err = r.retireAll(cmd.Context())
			if errors.Is(err, errRunning) || errors.Is(err, outbox.ErrLocked) {
				return fmt.Errorf("%w: stop it first", err)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&r.Dir, "dir", "", "`directory` of a stopped countinghouse up")
	cmd.Flags().StringVar(&r.to, "to", "", "`directory` for the lakes and their list; it is created if it is missing")
	return cmd
}

func (r *retirement) retireAll(ctx context.Context) error {
	if err := r.findPlaces(); err != nil {
		return usage(err)
	}
	lock, err := r.lock()
	if err != nil {
		return fmt.Errorf("%s: %w", r.Dir, err)
	}
	defer lock.Close()
	own, others, err := r.survey()
	if err != nil {
		return err
	}
	for _, c := range others {
		r.printer.Note("Cluster %s is not one of up, and stays where it is.", c.Name)
	}
	var lakes []retiredLake
	var entries []clusters.Cluster
	for _, c := range own {
		lake, err := r.retire(ctx, c)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		lakes, entries = append(lakes, lake), append(entries, successorOf(c))
	}
	if err := r.close(len(own)); err != nil {
		return err
	}
	if err := r.listSuccessors(slices.Concat(entries, others)); err != nil {
		return err
	}
	if r.printer.Format == output.JSON {
		return r.printer.JSON(map[string][]retiredLake{"clusters": lakes})
	}
	for _, l := range lakes {
		r.printer.Line("%s: all %s records, up to transaction %d, are in %s", l.Cluster, output.Count(l.Records), l.Sequence, l.Lake)
	}
	return nil
}

func (r *retirement) findPlaces() error {
	if r.Dir == "" || r.to == "" {
		return errors.New("give the directory of up in --dir, and a new one in --to")
	}
	if _, err := os.ReadDir(r.Dir); err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	if _, err := program.Beside("exporter"); err != nil {
		return err
	}
	if err := os.MkdirAll(r.to, 0o750); err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	r.Dir, r.to = realPath(r.Dir), realPath(r.to)
	if way, err := filepath.Rel(r.Dir, r.to); err == nil && filepath.IsLocal(way) {
		return fmt.Errorf("--to %s: choose a place outside %s, which you may delete one day", r.to, r.Dir)
	}
	return os.MkdirAll(filepath.Join(r.to, lakesDir), 0o750)
}

// lakesDir has a lake for each cluster, as in the chart.
const lakesDir = "clusters"

// successorOf returns a cluster's entry in the new list.
func successorOf(c clusters.Cluster) clusters.Cluster {
	c.Lake = filepath.Join(lakesDir, c.Name)
	if !c.HasEnded() {
		c.Shards = c.Name + ".shards.yaml"
	}
	return c
}

func (r *retirement) targetOf(c clusters.Cluster) string {
	return filepath.Join(r.to, successorOf(c).Lake)
}

// survey returns the clusters that up and import have made, and those that up only reads.
func (r *retirement) survey() (own, others []clusters.Cluster, err error) {
	listed, err := r.allClusters()
	if err != nil {
		return nil, nil, err
	}
	if left := updir.UnlistedEngines(r.Dir, listed); len(left) > 0 {
		return nil, nil, usage(fmt.Errorf("%s has records that are not listed, and would be left behind: move it out of %s, or add it with: %s",
			filepath.Join(r.Dir, left[0]), r.Dir, updir.ServeCommand(r.Dir, left[0])))
	}
	for _, c := range listed {
		if r.homeOf(c) == "" {
			others = append(others, c)
			continue
		}
		if err := r.checkTarget(c); err != nil {
			return nil, nil, usage(err)
		}
		own = append(own, c)
	}
	if len(own) == 0 {
		return nil, nil, usage(fmt.Errorf("--dir %s: it has no cluster of countinghouse up", r.Dir))
	}
	return own, others, nil
}

// allClusters returns the listed clusters, and that of an unlisted root engine.
func (r *retirement) allClusters() (listed []clusters.Cluster, err error) {
	if updir.MayExist(r.list()) {
		if listed, err = clusters.Load(r.list()); err != nil {
			return nil, usage(err)
		}
	}
	if !updir.IsUnlisted(r.Dir, listed) {
		return listed, nil
	}
	successor, err := foreign.Successor(r.Dir)
	if err != nil {
		return nil, err
	}
	if successor != "" {
		return append(listed, updir.EntryIn(r.Dir, filepath.Base(successor))), nil
	}
	return append(listed, updir.EntryIn(r.Dir, clusters.Main)), r.checkMainIsFree(listed)
}

// checkTarget refuses a second successor, and a place that this command has not filled. Either lake could lack records.
func (r *retirement) checkTarget(c clusters.Cluster) error {
	dir, target := filepath.Dir(c.Lake), r.targetOf(c)
	switch successor, err := foreign.Successor(dir); {
	case err != nil, successor == target:
		return err
	case successor != "":
		return foreign.CheckNotRetired(dir)
	case updir.MayExist(target):
		return fmt.Errorf("--to: %s exists: choose a new directory", target)
	case r.isInNewList(c):
		return fmt.Errorf("--to: %s lists another cluster %s, so readers would not find these records: choose a new directory", r.newList(), c.Name)
	case !updir.MayHaveRecords(dir):
		return fmt.Errorf("%s has neither its store nor its lake: put a copy of the lake at %s, or remove it from %s", dir, c.Lake, r.list())
	}
	return nil
}

func (r *retirement) retire(ctx context.Context, c clusters.Cluster) (retiredLake, error) {
	e, target := r.engineIn(filepath.Dir(c.Lake), ""), r.targetOf(c)
	if !updir.MayExist(target) {
		r.printer.Note("%s: completing the lake.", c.Name)
		if err := r.seal(ctx, e, target); err != nil {
			return retiredLake{}, err
		}
		r.printer.Note("%s: copying the lake.", c.Name)
		if err := copyWhole(c.Lake, target); err != nil {
			return retiredLake{}, err
		}
	}
	var lake retiredLake
	err := e.runExporter(ctx, &lake, "lake", "adopt", "--lake", target)
	lake.Cluster, lake.Lake = c.Name, target
	return lake, err
}

// seal retires an engine's directory, and proves that its lake has all records.
func (r *retirement) seal(ctx context.Context, e *localEngine, target string) error {
	hasOnlyLake := foreign.LacksStore(e.Dir) && !updir.MayExist(filepath.Join(e.Dir, foreign.OutboxName))
	if hasOnlyLake {
		return foreign.Retire(e.Dir, target)
	}
	if err := r.drain(ctx, e, target); err != nil {
		return err
	}
	if err := e.runExporter(ctx, new(struct{}), "--once", "--data-dir", e.Dir, "--lake", e.lake()); err != nil {
		return fmt.Errorf("complete the lake: %w", err)
	}
	if err := e.runExporter(ctx, new(struct{}), "lake", "verify", "--data-dir", e.Dir, "--lake", e.lake()); err != nil {
		return fmt.Errorf("compare the lake with the store: %w", err)
	}
	return nil
}

// drain opens the directory's last writer, which stores what a crash has left in the outbox.
func (r *retirement) drain(ctx context.Context, e *localEngine, target string) (err error) {
	if successor, err := foreign.Successor(e.Dir); err != nil || successor != "" {
		return err
	}
	w, err := e.open(ctx, r.printer)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := w.WaitDurable(ctx); err != nil {
		return err
	}
	return foreign.Retire(e.Dir, target)
}

// close keeps new engines and imports out of the old directory. It fails if one has added a cluster since the survey.
func (r *retirement) close(retired int) error {
	successor, err := foreign.Successor(r.Dir)
	if err == nil && successor == "" {
		err = foreign.Retire(r.Dir, r.to)
	}
	if err != nil {
		return err
	}
	own, _, err := r.survey()
	if err == nil && len(own) != retired {
		return fmt.Errorf("the clusters in %s have changed meanwhile: run this command again", r.Dir)
	}
	return err
}

func (r *retirement) newList() string { return filepath.Join(r.to, updir.ListName) }

func (r *retirement) isInNewList(c clusters.Cluster) bool {
	listed, _ := clusters.Load(r.newList()) // it may be missing, and Put reports other errors
	return indexOfCluster(listed, c.Name) >= 0
}

func (r *retirement) listSuccessors(entries []clusters.Cluster) error {
	for _, c := range entries {
		if r.isInNewList(c) { // somebody may have edited it since an earlier run
			continue
		}
		if err := clusters.Put(r.newList(), c); err != nil {
			return err
		}
	}
	return nil
}

// copyWhole copies a directory. The copy gets its name once all of it is on disk.
func copyWhole(from, to string) error {
	partial := to + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if err := os.CopyFS(partial, os.DirFS(from)); err != nil {
		return err
	}
	if err := filepath.WalkDir(partial, syncEntry); err != nil {
		return err
	}
	if err := os.Rename(partial, to); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(to))
}

func syncEntry(path string, _ fs.DirEntry, err error) error {
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
