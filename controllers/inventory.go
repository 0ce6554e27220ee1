package controllers

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// holder is an Admin that can say what its shard holds.
type holder interface {
	// held returns the streams that have records or stubs.
	held(ctx context.Context) ([]string, error)
	// ended returns the listed streams that could be released.
	ended(ctx context.Context) ([]string, error)
}

// endedEvery is how often a busy shard with patterns is searched for streams that have ended.
const endedEvery = time.Minute

// inventory is what a shard held when it was last asked. The operator keeps it in memory, so that an idle shard costs
// no call.
type inventory struct {
	holds        bool
	stubs, ended []string

	// The shard's state at the time.
	uid                 types.UID
	listed              []string
	applied, movesIndex uint64
	taken               time.Time
}

// takeInventory sets p.inventory and status.holdsRecords. Without an answer, a shard that had records still has them.
func (p *pass) takeInventory(ctx context.Context) {
	st := p.status()
	if h, ok := p.admin.(holder); ok && p.raft != nil {
		key := client.ObjectKeyFromObject(p.shard)
		known, _ := p.r.inventories.Load(key)
		inv, _ := known.(inventory)
		var err error
		if !p.isCurrent(inv) {
			inv, err = p.askInventory(ctx, h)
		}
		if err == nil {
			p.r.inventories.Store(key, inv)
			p.inventory, st.HoldsRecords = inv, inv.holds || p.raft.Moving
		} else {
			p.later("the shard does not say what it holds: %v", err)
		}
	}
	st.HoldsRecords = st.HoldsRecords || st.Move != nil
}

func (p *pass) isCurrent(inv inventory) bool {
	if inv.uid != p.shard.UID || inv.movesIndex != p.raft.MovesIndex || !slices.Equal(inv.listed, p.raft.Instruments) {
		return false
	}
	return inv.applied == p.raft.Applied || inv.holds && (len(p.shard.Spec.Patterns) == 0 || p.now().Sub(inv.taken) < endedEvery)
}

func (p *pass) askInventory(ctx context.Context, h holder) (inventory, error) {
	ctx, cancel := p.asking(ctx)
	defer cancel()
	held, err := h.held(ctx)
	inv := inventory{
		holds: len(held) > 0, stubs: sets.List(sets.New(held...).Delete(p.raft.Instruments...)),
		uid: p.shard.UID, listed: p.raft.Instruments, applied: p.raft.Applied, movesIndex: p.raft.MovesIndex, taken: p.now(),
	}
	if err == nil && len(p.shard.Spec.Patterns) > 0 {
		inv.ended, err = h.ended(ctx)
	}
	return inv, err
}
