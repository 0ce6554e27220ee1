package presents

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

const (
	// retryAfter is the pause after a failure.
	retryAfter = 30 * time.Second
	// stallMax ends a write or a listing during which the storage has moved no byte for that long.
	stallMax = 30 * time.Second
	// catchUpRecords is the fewest records between two checkpoints while the keeper reads the lake.
	catchUpRecords = 1 << 22
	// pauseEvery is the number of transactions between two looks at the pacer, which reads the clock.
	pauseEvery = 64
)

// Batch is what a commit has added to a lake.
type Batch struct {
	History        lineage.Name
	After, Through uint64
	Records        []*record.Record // without void ones
}

// Keeper writes a lake's checkpoints, beside the export. It folds the batches that the exporter offers, and reads from the lake
// what it has missed. So it never holds up the export.
type Keeper struct {
	lake       *warehouse.Lake
	past       present.Past
	recordsMin uint64
	log        *slog.Logger
	offered    chan Batch

	state  *present.State // nil until a checkpoint may be due
	stored uint64         // where the newest checkpoint ends
	loader readback.Loader
}

// NewKeeper returns a keeper that leaves at least recordsMin between two checkpoints; 0 for present.CheckpointRecordsMin.
func NewKeeper(l *warehouse.Lake, past present.Past, recordsMin uint64, log *slog.Logger) *Keeper {
	return &Keeper{lake: l, past: past, recordsMin: cmp.Or(recordsMin, present.CheckpointRecordsMin), log: log, offered: make(chan Batch, 1)}
}

// Offer returns at once. The caller gives up the records. It also offers empty batches, which make up for those that were dropped.
func (k *Keeper) Offer(b Batch) {
	select {
	case k.offered <- b:
	default:
	}
}

// Run takes the batches until ctx ends, and reports how each has ended.
func (k *Keeper) Run(ctx context.Context, report func(error)) {
	for {
		select {
		case <-ctx.Done():
			return
		case b := <-k.offered:
			err := k.Take(ctx, b)
			if isPassing := ctx.Err() != nil || errors.Is(err, errOtherHistory); !isPassing {
				report(err)
			}
			if err != nil && ctx.Err() == nil {
				k.log.Warn("no checkpoint of the present was written; this is tried again", "error", err, "after", retryAfter)
				sleep.For(ctx, retryAfter)
			}
		}
	}
}

// Finish takes the batch that Run has left, unless the keeper would have to read the lake for it.
func (k *Keeper) Finish(ctx context.Context) error {
	select {
	case b := <-k.offered:
		if k.state != nil && k.state.Through() == b.After {
			return k.Take(ctx, b)
		}
	default:
	}
	return nil
}

// Take brings the keeper to the end of a batch, and writes a checkpoint if one is due. It must not run beside Run.
func (k *Keeper) Take(ctx context.Context, b Batch) error {
	if b.History == "" { // no checkpoint could say which records it has
		return nil
	}
	if k.state != nil && b.History.Check("", k.state.History, k.state.Through()) != nil {
		k.state, k.stored = nil, 0
	}
	if k.state == nil && b.After == 0 {
		k.state, k.stored = present.New(), 0
	}
	if k.state == nil {
		if b.Through < k.stored+k.recordsMin {
			return nil
		}
		if err := k.load(ctx, b); err != nil {
			return err
		}
	}
	err := k.fold(ctx, b)
	if errors.Is(err, errOtherHistory) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrVersion) {
		k.state, k.stored = nil, 0
	}
	if err != nil {
		return err
	}
	return k.storeAfter(ctx, k.recordsMin)
}

func (k *Keeper) load(ctx context.Context, b Batch) error {
	ctx, cancel := warehouse.WithStallTimeout(ctx, stallMax)
	defer cancel()
	state, _, err := newest(ctx, k.lake, b.History, b.Through, func(s Stored, damage error) {
		k.log.Warn("a checkpoint of the present is damaged, and is replaced: check the lake's storage", "error", errors.Join(damage, k.remove(ctx, s)))
	})
	if err == nil {
		k.state, k.stored = state, state.Through()
	}
	return err
}

func (k *Keeper) fold(ctx context.Context, b Batch) error {
	if k.state.Through() < b.After {
		return k.catchUp(ctx)
	}
	k.state.History = b.History
	first, _ := slices.BinarySearchFunc(b.Records, k.state.Through()+1, func(r *record.Record, globalSeq uint64) int { return cmp.Compare(r.GlobalSeq, globalSeq) })
	for last := first; last < len(b.Records); last++ {
		if b.Records[last].Flags&record.FlagLast == 0 {
			continue
		}
		if err := k.state.Apply(b.Records[first : last+1]); err != nil {
			return err
		}
		first = last + 1
	}
	return nil
}

// catchUp is paced, unless the keeper is so far behind that it would never arrive.
func (k *Keeper) catchUp(ctx context.Context) error {
	contents, err := k.loader.Load(ctx, k.lake)
	if err != nil {
		return err
	}
	pacer, transactions := sleep.NewPacer(ctx), 0
	pacer.Urgency = func() float64 { return float64(contents.Through-k.state.Through()) / catchUpRecords }
	return catchUp(ctx, k.state, contents, func() error {
		transactions++
		if transactions%pauseEvery != 0 {
			return nil
		}
		pacer.Pause()
		return k.storeAfter(ctx, catchUpRecords)
	})
}

// storeAfter writes a checkpoint if so many records have come since the last one, and at least as many as the state has entries.
// So a record pays for one entry at most.
func (k *Keeper) storeAfter(ctx context.Context, records uint64) error {
	if k.state.Through()-k.stored < max(records, uint64(k.state.Size())) {
		return nil
	}
	content, err := checkpointOf(ctx, k.state, k.past)
	if err != nil {
		return err
	}
	ctx, cancel := warehouse.WithStallTimeout(ctx, stallMax)
	defer cancel()
	if err := k.lake.PutPresent(ctx, storedOf(k.state).name(), content); err != nil {
		return err
	}
	k.stored = k.state.Through()
	all, err := List(ctx, k.lake)
	for _, s := range spare(all, k.state.History) {
		err = errors.Join(err, k.remove(ctx, s))
	}
	return err
}

func (k *Keeper) remove(ctx context.Context, s Stored) error {
	return k.lake.Remove(ctx, k.lake.PresentPath(s.name()))
}

// spare returns the checkpoints of a list that can go: those of other histories, and those without which the gap is at most as
// long as what follows it. So their number grows with the logarithm of the records.
func spare(all []Stored, history lineage.Name) (gone []Stored) {
	var own []Stored
	for _, s := range all {
		if s.IsOf(history) {
			own = append(own, s)
		} else {
			gone = append(gone, s)
		}
	}
	for newer, i := 0, 1; i < len(own); i++ {
		older := uint64(0)
		if i+1 < len(own) {
			older = own[i+1].Through
		}
		if gap, age := own[newer].Through-older, own[0].Through-own[newer].Through; gap <= age {
			gone = append(gone, own[i])
		} else {
			newer = i
		}
	}
	return gone
}
