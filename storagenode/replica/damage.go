package replica

import (
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

const (
	// damageCheckInterval is how often a node checks whether damage was found.
	damageCheckInterval = time.Second
	// After each failed repair the pause doubles, up to repairRestMax.
	repairRestMax = 16 * time.Second
)

// damage returns the damage that was found in the live store or in a snapshot, or nil. An
// intact snapshot from a leader replaces both.
func (r *Replica) damage() error {
	if err := r.logDamage(); err != nil {
		return err
	}
	if r.machine != nil {
		if err := r.machine.Shard().Damage(); err != nil {
			return err
		}
	}
	return r.snapshots.Damage()
}

// watchDamage repairs what reads, compactions and scrubs have found. The node stays a voter meanwhile.
func (r *Replica) watchDamage() {
	failures := 0
	for rest := damageCheckInterval; r.standIn == nil && sleep.Together(r.ctx, rest); {
		r.dropOnceCopied()
		err := r.damage()
		if err != nil {
			if failures == 0 {
				r.cfg.Logger.Warn("data is damaged: repairing it", "error", err)
			}
			r.repairing.Store(failures == 0)
			err = errors.Join(r.repairFiles(), r.repairLog())
			r.repairing.Store(false)
		}
		if err == nil || r.closed.Load() {
			failures, rest = 0, damageCheckInterval
			continue
		}
		// At the first attempt, the only member that has answered may have been the one that differs.
		if failures > 0 && errors.Is(err, store.ErrBeyondRepair) && r.reseed(err) {
			return
		}
		if failures++; rest < repairRestMax {
			rest *= 2
			r.cfg.Logger.Error("data is damaged, and cannot be repaired yet: bring the other members up, or restore the shard from the lake if none has a good copy", "error", err)
		}
	}
}
