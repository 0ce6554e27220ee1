package journal

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	// blockRecords is how many records a Sender that lags reads from the journal at once: 4 MiB.
	blockRecords = 1 << 15
	// blocksKept is how many blocks stay in memory for the other Senders.
	blocksKept = 8
)

// older shares what Senders read from the journal once the Feed has dropped it. The first that needs a block reads it.
// No Sender waits for another's shard, so one that is over blocksKept behind the others reads for itself. The zero value
// is ready, and safe for concurrent use.
type older struct {
	mu        sync.Mutex
	blocks    []*block          // the one that was read first comes first; they do not overlap
	positions map[string]uint64 // how far each shard's Sender has read
}

// block holds the records after one position, at least up to another.
type block struct {
	after, through uint64
	done           chan struct{} // closed once runs and err are set
	runs           [][]record.Record
	err            error
}

// read yields some of the journal's records after a position, which is before end.
func (o *older) read(ctx context.Context, c *Config, after, end uint64, yield client.Yield) error {
	b, isNew := o.find(after, end)
	if isNew {
		b.err = b.fetch(ctx, c.Storage)
		close(b.done)
	} else if !c.Host.Wait(ctx, task.Forever, b.done) {
		return ctx.Err()
	}
	if b.err != nil && after != b.after { // the journal may have been trimmed up to a position in between
		o.drop(b)
		return nil
	}
	err := b.each(after, yield)
	if err != nil { // the retry asks the journal again
		o.drop(b)
	}
	return err
}

// find returns the block with the record after a position. The caller must fetch a new one.
func (o *older) find(after, end uint64) (b *block, isNew bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	through := min(end, after+blockRecords)
	for _, b := range o.blocks {
		switch {
		case after < b.after:
			through = min(through, b.after)
		case after < b.through:
			return b, false
		}
	}
	if len(o.blocks) == blocksKept {
		o.blocks = slices.Delete(o.blocks, 0, 1)
	}
	b = &block{after: after, through: through, done: make(chan struct{})}
	o.blocks = append(o.blocks, b)
	return b, true
}

func (o *older) drop(b *block) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.blocks = slices.DeleteFunc(o.blocks, func(other *block) bool { return other == b })
}

// move notes how far a shard's Sender has read, and frees the blocks that all have passed.
func (o *older) move(shard string, position uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.positions == nil {
		o.positions = make(map[string]uint64)
	}
	o.positions[shard] = position
	if len(o.blocks) == 0 {
		return
	}
	readByAll := o.slowestLocked()
	o.blocks = slices.DeleteFunc(o.blocks, func(b *block) bool { return b.through <= readByAll })
}

// slowest returns the position up to which all Senders have read.
func (o *older) slowest() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.slowestLocked()
}

func (o *older) slowestLocked() uint64 {
	slowest := uint64(math.MaxUint64)
	for _, position := range o.positions {
		slowest = min(slowest, position)
	}
	return slowest
}

func (b *block) fetch(ctx context.Context, from Storage) error {
	_, err := from.Read(ctx, client.JournalRange{After: b.after, Enough: b.through}, func(rs []record.Record) error {
		b.runs = append(b.runs, rs)
		if rs[len(rs)-1].GlobalSeq >= b.through {
			return errEnough
		}
		return nil
	})
	switch {
	case errors.Is(err, errEnough):
		return nil
	case err == nil:
		return errMoved
	}
	return err
}

// each yields the records after a position, and then returns the error that has cut the block short, if any.
func (b *block) each(after uint64, yield client.Yield) error {
	for _, rs := range b.runs {
		if rs[len(rs)-1].GlobalSeq <= after {
			continue
		}
		first := rs[0].GlobalSeq
		if err := yield(rs[max(first, after+1)-first:]); err != nil {
			return err
		}
	}
	return b.err
}
