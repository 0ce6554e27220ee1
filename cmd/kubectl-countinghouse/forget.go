package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/shards/roster"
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
	stored, r, err := s.roster(ctx)
	if err != nil {
		return err
	}
	faulty := r.Faulty()
	if !slices.Contains(faulty, cluster) {
		return program.Exit(program.ExitUsage, fmt.Errorf("status does not name a cluster %q in namespace %s: take it out of the values first. It names %s",
			cluster, s.namespace, cmp.Or(strings.Join(faulty, ", "), "none")))
	}
	r.Forget(cluster)
	stored.Data[roster.Key] = r.String()
	return apiError(s.kube.Update(ctx, stored))
}

// roster returns what the operator remembers of the namespace's clusters, which may be nothing.
func (s *session) roster(ctx context.Context) (*corev1.ConfigMap, roster.Roster, error) {
	stored := new(corev1.ConfigMap)
	err := s.kube.Get(ctx, kube.ObjectKey{Namespace: s.namespace, Name: roster.ConfigMap}, stored)
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, nil, apiError(err)
	}
	r, err := roster.Parse(stored.Data[roster.Key])
	return stored, r, err
}
