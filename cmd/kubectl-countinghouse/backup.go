package main

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/countinghouse/countinghouse/controllers/survey"
)

// markUnconfirmed keeps status from calling a stopped cluster's backup complete before the operator has stored that.
// People end the cluster on that word.
func (s *session) markUnconfirmed(ctx context.Context, reports []report) error {
	if !slices.ContainsFunc(reports, report.seemsBackedUp) {
		return nil
	}
	seen, err := survey.Take(ctx, s.kube, s.kube, s.namespace)
	if apierrors.IsForbidden(err) {
		return nil
	}
	if err != nil {
		return apiError(err)
	}
	stopped := seen.Before.Stopped(seen.Now)
	for i, r := range reports {
		reports[i].BackupUnconfirmed = r.seemsBackedUp() && slices.Contains(stopped, r.Cluster) && seen.Before[r.Cluster].LacksProof()
	}
	return nil
}

func (r report) seemsBackedUp() bool {
	return r.Backup.GetExported() > 0 && r.Backup.GetLagRecords() == 0 && r.Backup.GetProblem() == ""
}

func (r report) backupSummary() string {
	if r.BackupUnconfirmed {
		return fmt.Sprintf("up to record %d; the operator has yet to confirm that no record follows", r.Backup.GetExported())
	}
	if r.Backup.AwaitsFirstExport() {
		return "needs attention: " + r.Backup.Fault()
	}
	return r.Backup.Summary()
}
