package exchange

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// claim is what a verification needs of a saved checkpoint. The snapshot itself would be one more copy of the state.
type claim struct {
	globalSeq uint64
	time      int64
	history   string
	digest    [sha256.Size]byte
	rows      int // accounts and positions
}

func claimOf(s *core.Snapshot) claim {
	c := claim{globalSeq: s.GlobalSeq, time: s.Time, history: s.History, digest: digest(s), rows: len(s.Accounts)}
	for i := range s.Markets {
		c.rows += len(s.Markets[i].Positions)
	}
	return c
}

// collectRows is the size from which a copy of the state is worth a garbage collection: about 30 MB.
const collectRows = 1 << 18

// collect frees the previous copy of a large state. Otherwise the heap grows to twice the size of all copies together.
func (c claim) collect() {
	if c.rows >= collectRows {
		runtime.GC()
	}
}

// verify checks that replaying the stored records from one checkpoint gives a later one. By induction, each checkpoint
// equals a replay of the whole history, which a start from a checkpoint skips. It returns ErrDiverged on a mismatch,
// and other errors if the check could not be completed.
func (x *Exchange) verify(ctx context.Context, from uint64, to claim) error {
	defer to.collect()
	to.collect()
	pacer := sleep.NewPacer(ctx)
	before, err := x.checkpoints.LoadPaced(from, pacer.Pause)
	if err != nil {
		return err
	}
	b, err := rebuild.After(before)
	if err != nil {
		return err
	}
	to.collect()
	src := history.Source{Shards: x.Client(), Gentle: true}.FollowAfter(b.GlobalSeq(), b.LastSeqs()).Until(ctx, to.globalSeq)
	defer src.Close()
	err = succession.Replay(ctx, b, src, nil, func(uint64) { pacer.Pause() })
	if errors.Is(err, ordered.ErrGap) { // storage lacks records, and this checkpoint may be what shows that they were final
		return err
	}
	if err = cmp.Or(err, b.End()); err != nil {
		return succession.Diverged(err)
	}
	to.collect()
	got := b.Snapshot()
	to.collect()
	if got.Time, got.History = to.time, to.history; digest(got) == to.digest {
		return nil
	}
	var diff []string
	if saved, err := x.checkpoints.Load(to.globalSeq); err == nil { // newer checkpoints may have replaced it
		diff = got.State().Diff(saved.State())
	}
	return fmt.Errorf("%w: the records %d to %d do not lead from one checkpoint to the next: %q", recorder.ErrDiverged, from+1, to.globalSeq, diff)
}

// digest leaves out DaySeq, which is unknown after a checkpoint that a partner of release 155ac92 has sent. It also leaves
// out AnswersHash, which a replay does not set.
func digest(s *core.Snapshot) (sum [sha256.Size]byte) {
	bare := *s
	bare.Markets, bare.AnswersHash = slices.Clone(s.Markets), ""
	for i := range bare.Markets {
		bare.Markets[i].DaySeq = 0
	}
	h := sha256.New()
	_ = checkpoint.Write(h, "", &bare) // writing to a hash cannot fail
	h.Sum(sum[:0])
	return sum
}

// verifyLater checks a checkpoint in the background, unless an earlier verification is still running. A checkpoint
// that fails is removed, so that the next start finds the mismatch too.
func (x *Exchange) verifyLater(from uint64, s *core.Snapshot) {
	if from == 0 || !x.verifying.CompareAndSwap(false, true) {
		return
	}
	x.Go(func() {
		defer x.verifying.Store(false)
		s.Pause = sleep.NewPacer(x.Alive()).Pause
		to := claimOf(s)
		s = nil // this closure would keep it in memory
		err := x.verify(x.Alive(), from, to)
		switch {
		case err == nil:
			x.verified.Store(to.globalSeq)
		case errors.Is(err, recorder.ErrDiverged):
			x.mismatches.Add(1)
			x.config.Log.Error("the exchange's state differs from a replay of its records; restart it at a quiet time to find out more", "checkpoint", to.globalSeq, "error", err)
			if err := x.checkpoints.RemoveOne(to.globalSeq); err != nil {
				x.config.Log.Error("removing the wrong checkpoint failed", "error", err)
			}
		case x.Alive().Err() == nil:
			x.upkeepFailures.Add(1)
			x.config.Log.Warn("a checkpoint could not be verified", "checkpoint", to.globalSeq, "error", err)
		}
	})
}
