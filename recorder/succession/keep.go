package succession

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	// journalIdleEvery is how often an idle exchange asks for the journal's size.
	journalIdleEvery = time.Minute
	// trimsPerKeep is how often the journal is trimmed within Retention.Keep. A trim costs its shard a snapshot, unless one is recent.
	trimsPerKeep = 10
)

// JournalUse is the journal's size when it was last asked.
type JournalUse struct {
	State *journal.State // nil before that
	Limit uint64
	at    time.Time
}

// JournalUse returns what the Keeper has last seen.
func (w *Writer) JournalUse() *JournalUse { return w.use.Load() }

// JournalStart returns the position after which the journal began when it was last asked, or 0. A new shard counts as
// complete, and can be read, only once its sender has a checkpoint from there on.
func (w *Writer) JournalStart() uint64 {
	if state := w.JournalUse().State; state.IsOpen() {
		return state.Start
	}
	return 0
}

// Keeper keeps the journal within its bound. One task may use it.
type Keeper struct {
	*Writer
	// HoldOrders refuses new orders or ends that, and returns the previous setting.
	HoldOrders func(bool) bool
	// Failures, if set, counts the trims that have failed.
	Failures *atomic.Uint64

	trimmedAt int64 // the journal's time
	waitsFor  string
}

// Turn does what is due. Call it about once a second.
func (k *Keeper) Turn(ctx context.Context) {
	ctx, cancel := k.Host.WithTimeout(ctx, callWait)
	defer cancel()
	var waits error
	if k.Permit().Incarnation > 0 && k.due() {
		if state := k.tend(ctx); state.IsOpen() {
			waits = k.noteAllNamed(ctx, state)
		}
	}
	if waits != nil && waits.Error() != k.waitsFor && k.alive.Err() == nil {
		k.waitsFor = waits.Error()
		k.Log.Warn("the journal cannot note that all shards have the history's name", "because", waits)
	}
	if k.Permit().Known.GlobalSeq < k.JournalStart() {
		_ = k.grantKnown() // the next trim reports an error
	}
}

// grantKnown tells the senders where the streams end in the newest checkpoint.
func (k *Keeper) grantKnown() error {
	return k.amend(func(p *Permit) { p.Known = *k.checkpointed.Load() })
}

func (k *Keeper) due() bool {
	use := k.JournalUse()
	return !use.State.IsOpen() || use.State.End != k.reached() || k.Retention.Tight(use.State) || k.Host.Since(use.at) >= journalIdleEvery ||
		!use.State.GetIdentity().GetAllNamed()
}

// tend returns the journal's state, or nil.
func (k *Keeper) tend(ctx context.Context) *journal.State {
	state, err := k.Shards.Journal(ctx)
	if err != nil { // the subscriber reports that
		return nil
	}
	r := k.Retention
	if state.IsOpen() && (r.Tight(state) || state.Time-k.trimmedAt >= int64(r.Keep/trimsPerKeep)) {
		if trimmed, err := k.trim(ctx, state); err == nil {
			state, k.trimmedAt = trimmed, state.Time
		} else if k.alive.Err() == nil {
			cmp.Or(k.Failures, new(atomic.Uint64)).Add(1)
			k.Log.Warn("trimming the journal failed", "error", err)
		}
	}
	k.use.Store(&JournalUse{State: state, Limit: r.Limit(state), at: k.Host.Now()})
	full := state.IsOpen() && r.Full(state)
	switch was := k.HoldOrders(full); {
	case full && !was:
		k.Log.Error("new orders are refused, because the journal is full: bring back the shard that lags, or raise --journal-bytes and the disks",
			"bytes", state.Bytes, "limit", r.Limit(state))
	case was && !full:
		k.Log.Info("the journal has room again")
	}
	return state
}

func (k *Keeper) trim(ctx context.Context, state *journal.State) (*journal.State, error) {
	if err := k.grantKnown(); err != nil {
		return nil, err
	}
	shards := k.ShardsThrough(ctx, state)
	req := k.Retention.Trim(state, journal.Holders{Shards: shards, Checkpoint: k.Saved.GlobalSeq()})
	if req.Through <= state.Start {
		return state, nil
	}
	if req.Through > shards {
		k.Log.Error("the journal is nearly full, and drops records that the lake has: a shard that lacks them must be restored", "through", req.Through)
	}
	return k.Shards.TrimJournal(ctx, req)
}

// ShardsThrough returns how far all shards have their records: 0 if one does not answer, or if neither its name nor a
// sender of this exchange vouches for it.
func (k *Keeper) ShardsThrough(ctx context.Context, state *journal.State) (through uint64) {
	name := state.GetIdentity().Name()
	if err := k.Shards.AskAll(ctx, func([]client.Shard) error {
		through = math.MaxUint64
		for _, at := range k.positions(ctx, callWait/2) {
			found := at.GetIdentity().Name()
			if found == "" && journal.IncarnationOf(at.GetDeliveryEpoch()) < k.Permit().Incarnation || found != "" && found.Root() != name.Root() {
				through = 0
			}
			through = min(through, at.GetPersistedThrough())
		}
		return nil
	}); err != nil {
		return 0
	}
	return through
}
