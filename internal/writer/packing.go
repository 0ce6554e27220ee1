//go:build linux

package writer

// A release up to v0.6 stops at a record of packed texts. So the writer uses notes, which say the same, until every member and
// its partner have said that they can follow. After the first such record it stops asking, because none can go back.

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// packingReviewEvery is how often a writer asks whether it may pack.
	packingReviewEvery = 5 * time.Second
	// packingReviewWait is how long it waits for all answers.
	packingReviewWait = 2 * time.Second
)

func (e *Encoder) hasStagedPacked() bool { return e.types&(1<<record.TypePackedTexts) != 0 }

// watchPacking follows upgrades and rollbacks until the cluster has packed texts, or the writer stops.
func (w *Writer) watchPacking() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-w.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	for !w.isPackingSettled() && sleep.For(ctx, packingReviewEvery) {
		w.reviewPacking(ctx)
	}
}

func (w *Writer) isPackingSettled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hasPacked
}

func (w *Writer) reviewPacking(ctx context.Context) {
	if w.isPackingSettled() {
		return
	}
	asking, cancel := context.WithTimeout(ctx, packingReviewWait)
	defer cancel()
	obstacle := w.recorder.Succession().CheckFollowed(asking, feature.Packed)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasPacked {
		return
	}
	if obstacle == nil && !w.packs && w.hasNamedObstacle {
		w.log.Info("texts are packed from now on: after the first, no member or writer can go back to v0.6")
	}
	w.packs = obstacle == nil
	if obstacle != nil && w.hasNotedTexts && !w.hasNamedObstacle && ctx.Err() == nil {
		w.hasNamedObstacle = true
		w.log.Info("texts take a record each until all members and writers are newer than v0.6, and answer", "because", obstacle)
	}
}
