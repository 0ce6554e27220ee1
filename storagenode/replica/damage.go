package replica

import (
	"time"

	"github.com/countinghouse/countinghouse/internal/sleep"
)

// damageCheckInterval is how often a node checks for damaged data, and whether it must hand over leadership because of
// it.
const damageCheckInterval = time.Second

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

// watchDamage makes a leader with damaged data hand leadership over. Its readers would
// get errors for the lost records, and it could not send a snapshot to followers that
// lag. The node stays a voter, because its log may be intact.
func (r *Replica) watchDamage() {
	logged, stuck := false, false
	for sleep.Together(r.ctx, damageCheckInterval) {
		err := r.damage()
		if err == nil {
			logged, stuck = false, false
			continue
		}
		if !logged {
			logged = true
			r.cfg.Logger.Error("data is damaged: replace the member", "error", err)
		}
		if err := r.repairLog(); err != nil {
			r.cfg.Logger.Debug("the log is not repaired yet", "error", err)
		}
		if !r.IsLeader() {
			stuck = false
		} else if !r.handOver() && !stuck && r.IsLeader() {
			stuck = true
			r.cfg.Logger.Warn("data is damaged, and no other voter can lead")
		}
	}
}
