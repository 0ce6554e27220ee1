// Package trial forwards to lab/trial.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/trial].
package trial

import (
	"context"

	"github.com/countinghouse/countinghouse/lab/trial"
)

// Config is [trial.Config].
type Config = trial.Config

// Entry is [trial.Entry].
type Entry = trial.Entry

// Flow is [trial.Flow].
type Flow = trial.Flow

// Latency is [trial.Latency].
type Latency = trial.Latency

// Notifications is [trial.Notifications].
type Notifications = trial.Notifications

// Report is [trial.Report].
type Report = trial.Report

// Run is [trial.Run].
func Run(ctx context.Context, c trial.Config) (trial.Report, error) { return trial.Run(ctx, c) }
