package trim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// Checkpoints checks and mends a lake's checkpoints. It needs Lake and Log. Without Client it cannot mend them, or tell that
// one is missing. It is safe for concurrent use.
type Checkpoints Config

// findings has the global sequence numbers of a lake's checkpoints, the newest first.
type findings struct {
	sound, damaged []uint64
	missing        uint64 // up to which the shards are trimmed, if no checkpoint goes that far
}

// Check returns a warehouse.Damage if a checkpoint is damaged, or if the shards are trimmed beyond the newest.
func (c Checkpoints) Check(ctx context.Context) error {
	found, err := c.find(ctx)
	switch {
	case err != nil:
		return err
	case len(found.damaged) > 0:
		return warehouse.Damage{Path: c.Lake.CheckpointPath(found.damaged[0]), Changed: true}
	case found.missing > 0:
		return warehouse.Damage{Path: c.Lake.CheckpointPath(found.missing), Missing: true}
	}
	return nil
}

func (c Checkpoints) find(ctx context.Context) (found findings, err error) {
	trimmed, trimmedErr := c.trimmedThrough(ctx) // first: a trim writes its checkpoint before it trims
	globalSeqs, err := c.Lake.Checkpoints(ctx)
	if err != nil {
		return found, err
	}
	for _, globalSeq := range globalSeqs {
		content, err := c.Lake.Get(ctx, c.Lake.CheckpointPath(globalSeq))
		if errors.Is(err, fs.ErrNotExist) { // a trim has replaced it
			continue
		}
		if err != nil {
			return found, err
		}
		if _, _, err := checkpoint.Parse(content, globalSeq); err != nil { // also for its version, which no checksum covers
			found.damaged = append(found.damaged, globalSeq)
		} else {
			found.sound = append(found.sound, globalSeq)
		}
	}
	if len(globalSeqs) == 0 || globalSeqs[0] < trimmed {
		found.missing = trimmed
	}
	if len(found.damaged) > 0 {
		return found, nil
	}
	return found, trimmedErr
}

// trimmedThrough returns the last record that the shards have trimmed, or 0 unless the lake must have a checkpoint for it.
func (c Checkpoints) trimmedThrough(ctx context.Context) (through uint64, err error) {
	if c.Client == nil {
		return 0, nil
	}
	t := New(Config(c))
	first, err := t.recordAt(ctx, accountStream, 1)
	if err != nil || first.IsSequenceMark() { // without an account nothing is trimmed, and the export reports silent shards
		return 0, nil
	}
	head, err := c.Lake.Head(ctx)
	if err != nil {
		return 0, err
	}
	asking, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	journal, err := c.Client.Journal(asking)
	if err != nil {
		return 0, err
	}
	backup := cmp.Or(journal.GetIdentity().GetLake(), head.ID)
	if head.ID == "" || backup != head.ID {
		return 0, nil
	}
	held, err := t.held(ctx)
	for _, s := range held {
		through = max(through, s.GlobalSeq)
	}
	return through, err
}

// Mend replays the lake's records to write the newest checkpoint again, if that is damaged or missing. Then it removes the
// other damaged ones.
func (c Checkpoints) Mend(ctx context.Context) error {
	if c.Client == nil {
		return errors.New("a checkpoint needs the cluster's name: give the exporter --shards or --data-dir")
	}
	found, err := c.find(ctx)
	if err != nil {
		return err
	}
	lost := found.missing
	if len(found.damaged) > 0 {
		lost = max(lost, found.damaged[0])
	}
	isNewest := lost > 0 && (len(found.sound) == 0 || lost > found.sound[0])
	var written uint64
	if isNewest {
		if written, err = New(Config(c)).rewrite(ctx, lost, found.sound); err != nil {
			return err
		}
		c.Log.Warn("wrote a checkpoint of the lake again: check its storage", "file", c.Lake.CheckpointPath(written))
	}
	for _, globalSeq := range found.damaged {
		if globalSeq != written {
			err = errors.Join(err, c.Lake.Remove(ctx, c.Lake.CheckpointPath(globalSeq)))
		}
	}
	return err
}

// rewrite writes the checkpoint of a global sequence number, or of a little later if that ends no transaction, and returns which.
func (t *Trimmer) rewrite(ctx context.Context, wanted uint64, earlier []uint64) (through uint64, err error) {
	contents, err := readback.Load(ctx, t.Lake)
	if err != nil {
		return 0, err
	}
	checked, err := history.Resume(ctx, t.Client, contents.History, contents.Through, contents.Last, nil)
	if err != nil {
		return 0, err
	}
	t.history = checked.History()
	cut, err := contents.Cut(ctx, readback.Point{GlobalSeq: wanted})
	if err == nil && cut.GlobalSeq < wanted { // a trim was interrupted
		cut, err = contents.Cut(ctx, readback.Point{GlobalSeq: min(wanted+tables.TransactionRecordsMax, contents.Through)})
	}
	if err != nil {
		return 0, err
	}
	b := rebuild.New()
	if len(earlier) > 0 {
		restored, err := t.restore(ctx, earlier[0])
		if err == nil {
			b = restored
		} else if !errors.Is(err, lineage.ErrForeign) {
			return 0, err
		}
	}
	held, err := t.held(ctx)
	if err != nil {
		return 0, err
	}
	for sym := range held { // nothing is trimmed, so nothing is compared
		held[sym] = released()
	}
	if err := t.replay(ctx, contents, b, cut.GlobalSeq, held); err != nil {
		return 0, fmt.Errorf("replay the lake's records up to %d: %w", cut.GlobalSeq, err)
	}
	state := b.Snapshot()
	state.History = string(t.history)
	if err := t.Lake.Remove(ctx, t.Lake.CheckpointPath(cut.GlobalSeq)); err != nil {
		return 0, err
	}
	_, err = t.save(ctx, state)
	return cut.GlobalSeq, err
}
