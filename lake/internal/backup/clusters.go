package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// clusterResult is a cluster's part of the output in JSON.
type clusterResult struct {
	Cluster   string  `json:"cluster"`
	OK        bool    `json:"ok"`
	Ended     bool    `json:"ended,omitempty"`
	Importing bool    `json:"importing,omitempty"`
	Error     string  `json:"error,omitempty"`
	Report    *report `json:"report,omitempty"`
}

// verifyClusters verifies one lake after the other. Its error names each cluster that has failed, also one that has records
// in a directory of up and no entry.
func (f *flags) verifyClusters(ctx context.Context, p *output.Printer, log *slog.Logger) (failed error) {
	survey, err := updir.Load(f.clusters)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	var results []clusterResult
	seen := clusters.Histories{}
	add := func(result clusterResult, err error) {
		result.Importing = errors.Is(err, updir.ErrImporting)
		result.OK = err == nil || result.Importing
		if result.Importing {
			p.Note("cluster %s is not verified: %v", result.Cluster, err)
		} else if err != nil {
			result.Error = err.Error()
			failed = errors.Join(failed, fmt.Errorf("cluster %s: %w", result.Cluster, err))
		}
		results = append(results, result)
	}
	for _, c := range survey.Clusters {
		incomplete := survey.CheckEnded(c, nil)
		if errors.Is(incomplete, updir.ErrImporting) {
			add(clusterResult{Cluster: c.Name, Ended: true}, incomplete)
			continue
		}
		p.Note("verifying cluster %s", c.Name)
		r, err := f.verifyCluster(ctx, p, log, c)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r != nil {
			err = errors.Join(err, seen.Add(ctx, c.Name, r.history()), r.checkEnd(c.End))
		}
		add(clusterResult{Cluster: c.Name, Ended: c.HasEnded(), Report: r}, errors.Join(incomplete, err))
		if r != nil && p.Format == output.Human {
			p.Line("cluster %s\n", c.Name)
			failed = errors.Join(failed, f.print(p, r))
			p.Line("")
		}
	}
	for _, c := range survey.Unserved {
		add(clusterResult{Cluster: c.Name}, c.Err)
	}
	if p.Format == output.JSON {
		return errors.Join(failed, p.JSON(map[string]any{"ok": failed == nil, "clusters": results}))
	}
	return failed
}

func (r *report) history() clusters.History {
	return clusters.History{Name: r.History, Opening: func(context.Context) (*record.Record, error) { return r.opening, nil }}
}

// checkEnd fails if an entry's end would mislead the feed.
func (r *report) checkEnd(listed clusters.End) error {
	fits := listed.GlobalSeq == r.End.GlobalSeq && listed.Marks <= r.End.Marks && !listed.Time.Before(r.End.Time)
	if fits || listed.GlobalSeq == 0 {
		return nil
	}
	return fmt.Errorf("its entry has the end %s, and its lake %s: correct the entry, or complete the lake", listed, r.End)
}

func (f *flags) verifyCluster(ctx context.Context, p *output.Printer, log *slog.Logger, c clusters.Cluster) (found *report, err error) {
	if c.Lake == "" {
		return nil, errors.New("the list gives it no lake")
	}
	one := *f
	one.lake, one.catalog.Namespace = c.Lake, c.Namespace
	one.shards = reach.Shards{File: c.Shards, TLSDir: c.TLSDir}
	err = one.reach(ctx, p, log.With("cluster", c.Name), func(r *report) error {
		found = r
		return nil
	})
	if !c.HasEnded() && errors.Is(err, context.DeadlineExceeded) { // now the lake matters most
		c.Shards = ""
		alone, fault := f.verifyCluster(ctx, p, log, c)
		return alone, errors.Join(program.Exit(program.ExitUnavailable, fmt.Errorf("its lake was not compared with its shards: %w", err)), fault)
	}
	if program.ExitCode(err) == program.ExitUsage { // its lake or its shard map is missing
		err = program.Exit(program.ExitUnavailable, err)
	}
	return found, err
}
