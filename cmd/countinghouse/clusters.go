package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/importer"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// bindClusters adds --clusters to a command that has a target.
func bindClusters(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "clusters", "", "`file` that lists several clusters, to cover them all instead of --shards")
	for _, ofOneCluster := range []string{"shards", "tls-dir", "replica"} {
		cmd.MarkFlagsMutuallyExclusive("clusters", ofOneCluster)
	}
}

// clusterReport is what a command has found in one cluster.
type clusterReport interface {
	print(*output.Printer)
	// check returns an error unless all is well.
	check() error
}

// clusterResult is a cluster's part of the output.
type clusterResult struct {
	Cluster   string        `json:"cluster"`
	OK        bool          `json:"ok"`
	Ended     bool          `json:"ended,omitempty"`
	Importing bool          `json:"importing,omitempty"`
	Error     string        `json:"error,omitempty"`
	Unchecked string        `json:"unchecked,omitempty"` // what this program cannot tell
	Report    clusterReport `json:"report,omitempty"`

	history *clusters.History // nil if Error or Unchecked says why
	err     error
}

// fail notes an error, unless it is nil. A running import is no fault of the cluster, nor is a comparison that needs the lake's program.
func (r *clusterResult) fail(err error) {
	switch {
	case errors.Is(err, updir.ErrImporting):
		r.Importing, r.Unchecked = true, err.Error()
	case errors.Is(err, clusters.ErrUnknown):
		r.Unchecked = err.Error()
	case err != nil:
		r.OK, r.Error, r.err = false, err.Error(), fmt.Errorf("cluster %s: %w", r.Cluster, err)
	}
}

// examiner makes the report of a running cluster.
type examiner func(*target) (clusterReport, error)

// examineDirectory is examineClusters for the directory of up or import.
func examineDirectory(ctx context.Context, p *output.Printer, dir string, timeout durationFlag, examine examiner) error {
	if !updir.HasList(dir) {
		return program.Exit(program.ExitUsage, fmt.Errorf("--dir %s: neither up nor import has worked there; for another cluster give --shards", dir))
	}
	err := examineClusters(ctx, p, filepath.Join(dir, updir.ListName), timeout, examine)
	if program.ExitCode(err) == program.ExitUnavailable && !updir.IsUp(dir) {
		return fmt.Errorf("%w; up does not run there: start it with: countinghouse up --dir %s", err, shell.Quote(dir))
	}
	return err
}

// examineClusters examines the clusters of a file at once, so that an absent one delays no other, and prints their reports.
// Its error names each cluster that is not well, also one that has records in a directory of up and no entry.
func examineClusters(ctx context.Context, p *output.Printer, file string, timeout durationFlag, examine examiner) error {
	survey, err := updir.Load(file)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	results := make([]clusterResult, len(survey.Clusters))
	var examining sync.WaitGroup
	for i, c := range survey.Clusters {
		examining.Go(func() { results[i] = examineCluster(ctx, survey, c, timeout, examine) })
	}
	examining.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, c := range survey.Unserved {
		r := clusterResult{Cluster: c.Name, OK: true}
		r.fail(c.Err)
		results = append(results, r)
	}
	var failed error
	seen := clusters.Histories{}
	for i := range results {
		r := &results[i]
		if r.history != nil {
			r.fail(seen.Add(ctx, r.Cluster, *r.history))
		}
		failed = errors.Join(failed, r.err)
	}
	if p.Format == output.JSON {
		return errors.Join(failed, p.JSON(map[string]any{"ok": failed == nil, "clusters": results}))
	}
	printClusters(p, results)
	return failed
}

func examineCluster(ctx context.Context, survey updir.Survey, c clusters.Cluster, timeout durationFlag, examine examiner) clusterResult {
	r := clusterResult{Cluster: c.Name, OK: true, Ended: c.HasEnded()}
	unfinished := survey.CheckEnded(c, func(dir string) error { return importer.CheckLedger(ctx, dir) })
	r.fail(unfinished)
	if !r.OK || r.Importing {
		return r
	}
	var err error
	if !c.HasEnded() {
		r.Report, err = examine(&target{shards: c.Shards, tlsDir: c.TLSDir, timeout: timeout})
	}
	if err != nil {
		r.Report, err = nil, program.Exit(program.ExitUnavailable, err)
	} else if r.Report != nil {
		err = r.Report.check()
	}
	if err == nil {
		r.history, err = historyOf(ctx, c, timeout)
	}
	r.fail(err)
	return r
}

// historyOf fails unless a cluster's lake is known to be its own. The history is valid until ctx ends, also beside an error.
func historyOf(ctx context.Context, c clusters.Cluster, timeout durationFlag) (*clusters.History, error) {
	if c.HasEnded() {
		return historyOfLake(c, 0)
	}
	t := target{shards: c.Shards, tlsDir: c.TLSDir, timeout: timeout}
	shards, err := t.connect()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { shards.Close() })
	ctx, cancel := t.bounded(ctx)
	defer cancel()
	ofShards, exported, err := clusters.AskShards(ctx, shards)
	if err != nil {
		return nil, reached(err)
	}
	ofLake, err := historyOfLake(c, exported)
	if ofLake != nil {
		err = c.CheckLake(ctx, *ofLake, ofShards)
	}
	return &ofShards, err
}

// historyOfLake returns nil without an error for a cluster that has exported nothing.
func historyOfLake(c clusters.Cluster, exported uint64) (*clusters.History, error) {
	if c.Lake == "" {
		return nil, nil
	}
	if c.LakeDir() == "" {
		return nil, fmt.Errorf("a lake in a bucket %w by this command", clusters.ErrUnknown)
	}
	head, err := lakehead.Read(c.LakeDir())
	switch {
	case head.End > 0:
		return &clusters.History{Name: head.History, Last: head.Last}, nil
	case lakehead.HasOtherCatalog(c.LakeDir()):
		return nil, fmt.Errorf("a lake in another catalog %w by this command", clusters.ErrUnknown)
	case err == nil, errors.Is(err, lakehead.ErrUnfinished):
		err = c.CheckEmptyLake(exported)
	}
	if err != nil {
		return nil, program.Exit(program.ExitUnavailable, err)
	}
	return nil, nil
}

func printClusters(p *output.Printer, results []clusterResult) {
	var rows [][]string
	for _, r := range results {
		if r.Report != nil {
			p.Line("cluster %s\n", r.Cluster)
			r.Report.print(p)
			p.Line("")
		}
		state := p.Good("ok")
		switch {
		case program.ExitCode(r.err) == program.ExitUnavailable:
			state = p.Bad("unavailable")
		case !r.OK:
			state = p.Bad("needs attention")
		case r.Importing:
			state = r.Unchecked
		case r.Ended:
			state = `ended: "lake verify" checks its lake`
		case r.Unchecked != "":
			state = `its shards are ok; only "lake verify" can check its lake`
		}
		rows = append(rows, []string{r.Cluster, state})
	}
	p.Table([]string{"cluster", "state"}, rows)
}
