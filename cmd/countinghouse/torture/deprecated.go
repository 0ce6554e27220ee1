// Package torture forwards to lab/torture.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/torture].
package torture

import (
	"context"

	"github.com/countinghouse/countinghouse/lab/torture"
	"github.com/countinghouse/countinghouse/lab/workload"
)

// Config is [torture.Config].
type Config = torture.Config

// Reads is [workload.Reads].
type Reads = workload.Reads

// Report is [torture.Report].
type Report = torture.Report

// Unavailable is [torture.Unavailable].
type Unavailable = torture.Unavailable

// Run is [torture.Run].
func Run(ctx context.Context, c torture.Config) (torture.Report, error) { return torture.Run(ctx, c) }
