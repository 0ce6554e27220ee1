package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/util/retry"

	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func newForget(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:   "forget CLUSTER",
		Short: "Accept that a cluster has left the values, or has lost its writer or exporter",
		Long: "Accept that a cluster has left the values, or has lost its writer or exporter. Status no longer names it, and within a\n" +
			"minute it leaves each view whose values lack it. Nothing is deleted: put its values back to read it again.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			sess, err := s.connect(s)
			if err != nil {
				return err
			}
			err = retry.RetryOnConflict(retry.DefaultRetry, func() error { return sess.forget(cmd.Context(), args[0]) })
			if err != nil {
				return err
			}
			p := s.printer(cmd)
			if p.Format == output.JSON {
				return p.JSON(map[string]string{"forgotten": args[0]})
			}
			p.Line("Cluster %s is forgotten. Its shards, volumes and lake stay.", args[0])
			return nil
		},
	}
}

func (s *session) forget(ctx context.Context, cluster string) error {
	seen, err := survey.Take(ctx, s.kube, s.kube, s.namespace)
	if err != nil {
		return apiError(err)
	}
	faulty := seen.Roster.Faulty()
	if !slices.Contains(faulty, cluster) {
		return program.Exit(program.ExitUsage, fmt.Errorf("status does not name a cluster %q in namespace %s: take it out of the values first. It names %s",
			cluster, s.namespace, cmp.Or(strings.Join(faulty, ", "), "none")))
	}
	seen.Before.Forget(cluster) // only the operator stores entries, because it keeps them in the view
	return apiError(seen.Store(ctx, s.kube, seen.Before))
}
