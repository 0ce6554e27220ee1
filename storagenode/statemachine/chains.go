package statemachine

import "sync"

// Busy members are seldom at the same index when they compare their chains. So each notes its sum at every chainEvery-th
// index, and keeps the last chainsKept.
const (
	chainEvery = 256
	chainsKept = 16
)

type chainSum struct{ index, sum uint64 }

type chains struct {
	// applying is held while the store changes.
	applying sync.Mutex
	// whole is the index from which on no stream is ahead of the applied entries, as some are in a replay.
	whole uint64 // guarded by applying

	mu    sync.Mutex
	noted [chainsKept]chainSum // guarded by mu
}

// noteChains is called after each entry, with applying held.
func (m *Machine) noteChains(index uint64) {
	c := &m.chains
	if index < c.whole {
		return
	}
	c.whole = index // a restarted Raft instance hands over earlier entries again
	if index%chainEvery == 0 && !m.failed.Load() {
		sum := m.Shard().ChainSum()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.noted[index/chainEvery%chainsKept] = chainSum{index, sum}
	}
}

// Chains returns store.Shard.ChainSum at some recent indexes, and at the applied one unless an entry is being applied.
func (m *Machine) Chains() map[uint64]uint64 {
	c, sums := &m.chains, map[uint64]uint64{}
	if c.applying.TryLock() {
		if applied, _ := m.Applied(); applied >= c.whole && !m.failed.Load() {
			sums[applied] = m.Shard().ChainSum()
		}
		c.applying.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.noted {
		sums[n.index] = n.sum
	}
	delete(sums, 0)
	return sums
}
