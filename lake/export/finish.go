package export

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/lake/internal/custody"
)

// finishWithin is below the 30 s that Kubernetes gives a pod to stop.
const finishWithin = 20 * time.Second

// Finish exports what Run has left, although ctx has ended. Its error names the records that the lake still lacks. If the
// shards have stopped first, it only logs how far the lake is.
func (x *Exporter) Finish(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	asking, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	state, err := x.Client.Journal(asking)
	if err != nil {
		x.Log.Warn("the shards do not answer, so the lake may lack their last records", "through", x.metrics.exported(), "error", err)
		return nil
	}
	exporting, cancel := context.WithTimeout(ctx, finishWithin)
	defer cancel()
	x.follower, x.continuous, x.pause = nil, false, func() {} // Run may have read beyond its last commit
	through, err := x.Export(exporting)
	if err == nil {
		x.Log.Info("the lake has all records", "through", through)
		if err := x.present.Finish(exporting); err != nil {
			x.Log.Warn("no last checkpoint of the present was written", "error", err)
		}
		return nil
	}
	through = x.metrics.exported()
	missing := fmt.Sprintf("any records after number %d", through)
	if state.End > through {
		missing = fmt.Sprintf("records %d to %d", through+1, state.End)
	}
	err = fmt.Errorf("the exporter has stopped, and the lake lacks %s: %w", missing, err)
	custody.ReportFailure(ctx, x.Client, err)
	return err
}
