package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/recovery/lakehead"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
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
	Cluster string        `json:"cluster"`
	OK      bool          `json:"ok"`
	Ended   bool          `json:"ended,omitempty"`
	Error   string        `json:"error,omitempty"`
	Report  clusterReport `json:"report,omitempty"`

	history lineage.Name
	err     error
}

// fail notes an error, unless it is nil.
func (r *clusterResult) fail(err error) {
	if err != nil {
		r.OK, r.Error, r.err = false, err.Error(), fmt.Errorf("cluster %s: %w", r.Cluster, err)
	}
}

// examiner makes the report of a running cluster.
type examiner func(*target) (clusterReport, error)

// examineClusters examines the clusters of a file at once, so that an absent one delays no other, and prints their reports.
// Its error names each cluster that is not well.
func examineClusters(ctx context.Context, p *output.Printer, file string, timeout durationFlag, examine examiner) error {
	all, err := clusters.Load(file)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	results := make([]clusterResult, len(all))
	var examining sync.WaitGroup
	for i, c := range all {
		examining.Go(func() { results[i] = examineCluster(ctx, c, timeout, examine) })
	}
	examining.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	var failed error
	seen := clusters.Histories{}
	for i := range results {
		r := &results[i]
		r.fail(seen.Add(r.Cluster, r.history))
		failed = errors.Join(failed, r.err)
	}
	if p.Format == output.JSON {
		return errors.Join(failed, p.JSON(map[string]any{"ok": failed == nil, "clusters": results}))
	}
	printClusters(p, results)
	return failed
}

func examineCluster(ctx context.Context, c clusters.Cluster, timeout durationFlag, examine examiner) clusterResult {
	r := clusterResult{Cluster: c.Name, OK: true, Ended: c.HasEnded()}
	var err error
	if c.HasEnded() {
		err = findLake(c.Lake)
	} else {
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

// historyOf fails if a cluster's lake belongs to other shards.
func historyOf(ctx context.Context, c clusters.Cluster, timeout durationFlag) (lineage.Name, error) {
	var lake lakehead.Head
	if filepath.IsAbs(c.Lake) {
		lake, _ = lakehead.Read(c.Lake) // it may be on another machine; "lake verify" judges it
	}
	if c.HasEnded() {
		return lake.History, nil
	}
	t := target{shards: c.Shards, tlsDir: c.TLSDir, timeout: timeout}
	shards, err := t.connect()
	if err != nil {
		return "", err
	}
	defer shards.Close()
	if shards.JournalShard() == nil {
		return lake.History, nil
	}
	ctx, cancel := t.bounded(ctx)
	defer cancel()
	journal, err := shards.Journal(ctx)
	history := journal.GetIdentity().Name()
	return history, cmp.Or(reached(err), c.CheckLake(lake.History, history))
}

// findLake fails if a lake's directory is missing or empty. This program cannot look into a bucket.
func findLake(lake string) error {
	if strings.Contains(lake, "://") {
		return nil
	}
	entries, err := os.ReadDir(lake)
	if err != nil {
		return fmt.Errorf("its lake: %w", err)
	}
	if len(entries) == 0 {
		return fmt.Errorf("its lake %s is empty", lake)
	}
	return nil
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
		case r.Ended:
			state = `ended: "lake verify" checks its lake`
		}
		rows = append(rows, []string{r.Cluster, state})
	}
	p.Table([]string{"cluster", "state"}, rows)
}
