package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/held"
	"github.com/countinghouse/countinghouse/exchange/loss"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// LastIncarnation returns the incarnation of the exchange that last used Config.OutboxDir, 0 if
// there is no outbox.
func LastIncarnation(config Config) (uint64, error) {
	if !outbox.Is(config.OutboxDir) {
		return 0, nil
	}
	known, err := statefile.Load(config.OutboxDir, config.Shards.Cluster)
	if err != nil {
		return 0, err
	}
	last := max(known.Incarnation, 1)
	if grant, err := subscriber.ReadGrant(config.OutboxDir); err == nil { // after a start without the shards, only this has it
		last = max(last, grant.Incarnation)
	}
	return last, nil
}

// Succeeded reports whether another exchange has taken over since the last use of Config.OutboxDir. It also returns
// true if there is no outbox.
func Succeeded(ctx context.Context, config Config) (yes bool, err error) {
	if err := config.complete(); err != nil {
		return false, err
	}
	own, err := LastIncarnation(config)
	if err != nil || own == 0 {
		return own == 0, err
	}
	c, disconnect, err := config.connect(ctx)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	stored, err := takeSurvey(ctx, c, config.StorageWait)
	return err == nil && stored.incarnation(subscriber.IncarnationOf) > own, err // the incarnations that a restore skips prove no successor
}

// Retire removes the outbox and the state file of a stopped exchange after another has taken over. It keeps the
// checkpoints. An outbox with records that the shards lack is renamed instead.
func Retire(ctx context.Context, config Config) (lost loss.Loss, err error) {
	if err := config.complete(); err != nil {
		return lost, err
	}
	dir := config.OutboxDir
	if outbox.Is(dir) {
		if lost, err = orphans(ctx, &config); err != nil {
			return lost, fmt.Errorf("retire outbox %s: %w", dir, err)
		}
		if lost.Records > 0 {
			lost.Kept = fmt.Sprintf("%s.lost-%s", dir, time.Now().UTC().Format("20060102T150405.000000000"))
			err = errors.Join(os.Rename(dir, lost.Kept), loss.Prune(dir))
		} else {
			err = outbox.Remove(dir)
		}
		if outbox.Is(dir) { // it must not stay without its state file
			return lost, err
		}
	}
	if removeErr := os.Remove(statefile.Path(dir)); !errors.Is(removeErr, os.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return lost, err
}

// connect returns a client that follows changes of the shard map until disconnect is called.
func (c *Config) connect(ctx context.Context) (storage *client.Client, disconnect func() error, err error) {
	if storage, err = client.New(c.Shards, c.Client); err != nil {
		return nil, nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	if c.Follow != nil {
		following.Go(func() { c.Follow(ctx, storage) })
	}
	return storage, func() error {
		stop()
		following.Wait()
		return storage.Close()
	}, nil
}

// orphans looks for records of the outbox that no shard has.
func orphans(ctx context.Context, config *Config) (lost loss.Loss, err error) {
	w, err := outbox.Open(config.OutboxDir, outbox.Options{
		// No SegmentRecords: the outbox is only read, and the setting may have changed.
		Cluster: config.Shards.Cluster, QuotaBytes: config.QuotaBytes, Cursors: subscriber.CursorNames(config.Shards),
		TemporaryCursors: []string{recoveryCursor, fenceCursor},
		BootChanged: func() error { // the exchange may yet start from this outbox
			known, err := statefile.Load(config.OutboxDir, config.Shards.Cluster)
			if err != nil {
				return err
			}
			return noteBoot(known)
		},
	})
	if err != nil {
		return lost, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	h, err := held.Open(config.OutboxDir, recoveryCursor, config.Shards)
	if err != nil {
		return lost, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	c, disconnect, err := config.connect(ctx)
	if err != nil {
		return lost, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	missing, err := firstLost(ctx, c, h, config.StorageWait)
	if err != nil || missing == 0 {
		return lost, err
	}
	return lost, count(&lost, h, missing)
}

// firstLost returns the global sequence number of the outbox's first record that is stored nowhere, or 0.
func firstLost(ctx context.Context, c *client.Client, h *held.History, wait time.Duration) (uint64, error) {
	delivered := slices.Min(slices.Collect(maps.Values(h.CursorsAtOpen)))
	if delivered == h.Reader.Published() {
		return 0, nil
	}
	state, err := c.Journal(ctx)
	if err != nil {
		return 0, err
	}
	if !state.IsOpen() || !state.Covers(delivered) {
		return firstMissing(ctx, c, h)
	}
	agreed, err := compareJournal(ctx, c, h, state, wait)
	if err != nil && !errors.Is(err, ErrDiverged) || agreed == h.Reader.Published() {
		return 0, err
	}
	return agreed + 1, nil
}

// firstMissing returns the global sequence number of the first record that its shard lacks, or 0.
func firstMissing(ctx context.Context, c *client.Client, h *held.History) (first uint64, err error) {
	src, err := h.Undelivered(0, h.CursorsAtOpen)
	if err != nil {
		return 0, err
	}
	runs := make(map[record.Symbol][]record.Record)
	look := func(sym record.Symbol) error {
		missing, err := loss.FirstMissing(ctx, c, runs[sym])
		if missing > 0 && (first == 0 || missing < first) {
			first = missing
		}
		runs[sym] = runs[sym][:0]
		return err
	}
	for {
		r, err := src.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, err
		}
		if runs[r.Instrument] = append(runs[r.Instrument], *r); len(runs[r.Instrument]) == record.MaxBatchRecords {
			if err := look(r.Instrument); err != nil {
				return 0, err
			}
		}
	}
	for sym := range runs {
		if err := look(sym); err != nil {
			return 0, err
		}
	}
	return first, nil
}

// count adds to l all records from the start of the transaction that contains missing. The exchange that took over
// continued after the previous transaction.
func count(l *loss.Loss, h *held.History, missing uint64) error {
	src, err := h.Kept()
	if err != nil {
		return err
	}
	var transaction []record.Record // the current transaction's records before missing
	for {
		r, err := src.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if r.GlobalSeq < missing {
			if transaction = append(transaction, *r); r.Flags&record.FlagLast != 0 {
				transaction = transaction[:0]
			}
			continue
		}
		for i := range transaction {
			l.Add(&transaction[i])
		}
		transaction = nil
		l.Add(r)
	}
}

// Unused reports whether there is neither an outbox nor a state file.
func Unused(config Config) bool {
	_, err := os.Stat(statefile.Path(config.OutboxDir))
	return errors.Is(err, os.ErrNotExist) && !outbox.Is(config.OutboxDir)
}

// ReachShards returns nil once the shards that a start needs answer. After Config.StorageWait the error wraps ErrShards.
func ReachShards(ctx context.Context, config Config) (err error) {
	if err := config.complete(); err != nil {
		return err
	}
	c, disconnect, err := config.connect(ctx)
	if err != nil {
		return err
	}
	defer (&Exchange{config: config}).report(ctx, func() Progress { return Progress{Phase: PhaseShards} })()
	if _, err = takeSurvey(ctx, c, config.StorageWait); err != nil {
		err = fmt.Errorf("%w, and this start needs them: %s; waited %v: %w", ErrShards, emptyOutbox, config.StorageWait, err)
	}
	return errors.Join(err, disconnect())
}
