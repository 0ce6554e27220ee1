package history

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

const (
	// budgetRecords is how many records the Readers of a process hold together: 256 MiB.
	budgetRecords = 2 << 20
	// grantRecordsMin is what a Reader gets although the budget is used up, so that stalled readers stop no other.
	grantRecordsMin = 6 << 10
	// gapRecordsMin is how far any number of followers may read past a missing record.
	gapRecordsMin = 8 << 10
)

// budget bounds the memory of the readers of the merged shards.
type budget struct {
	mu      sync.Mutex
	granted int // records

	gap *semaphore.Weighted // held by the one follower that is more than gapRecordsMin past a missing record
}

func newBudget() *budget { return &budget{gap: semaphore.NewWeighted(1)} }

var processBudget = newBudget()

func (s Source) budget() *budget {
	if s.Host.Simulated != nil { // simulations share a process, and must not affect each other
		return newBudget()
	}
	return processBudget
}

// grant returns how many records a Reader may hold until it calls release. It never waits, and leaves a quarter of what
// is free to later readers.
func (b *budget) grant(wanted int) (records int, release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	records = max(grantRecordsMin, min(wanted, (budgetRecords-b.granted)*3/4))
	b.granted += records
	return records, sync.OnceFunc(func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.granted -= records
	})
}

// gapTurn is one follower's turn to read far past a missing record.
type gapTurn struct {
	*budget
	isHeld bool
}

func (t *gapTurn) await(ctx context.Context) error {
	if t.isHeld {
		return nil
	}
	err := t.gap.Acquire(ctx, 1)
	t.isHeld = err == nil
	return err
}

func (t *gapTurn) end() {
	if t.isHeld {
		t.gap.Release(1)
		t.isHeld = false
	}
}
