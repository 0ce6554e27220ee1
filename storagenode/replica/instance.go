package replica

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
)

// instance is one run of Raft. restartRaft replaces it.
type instance struct {
	raft   *raft.Raft
	notify chan bool
	stop   chan struct{}
}

// await returns the future's error, or raft.ErrRaftShutdown if the instance ends first,
// because an ending instance may never answer.
func (i *instance) await(f raft.Future) error { return i.awaitUntil(f, nil) }

// awaitUntil is await, but returns nil without an answer once giveUp fires.
func (i *instance) awaitUntil(f raft.Future, giveUp <-chan time.Time) error {
	answered := make(chan error, 1)
	go func() { answered <- f.Error() }()
	select {
	case err := <-answered:
		return err
	case <-giveUp:
		return nil
	case <-i.stop:
		return raft.ErrRaftShutdown
	}
}

const (
	notifyBacklog = 16
	drainGrace    = 500 * time.Millisecond
	drainPause    = time.Millisecond

	interruptPause = 20 * time.Millisecond
)

// raft returns the current instance. It is never nil after Open.
func (r *Replica) raft() *raft.Raft {
	if i := r.current.Load(); i != nil {
		return i.raft
	}
	return nil
}

func (r *Replica) startRaft() error {
	r.logs.Reset()
	r.machine.Reset()
	newest, err := r.snapshots.Newest()
	if applied, _ := r.machine.Applied(); newest != nil && applied < newest.Raft.Index {
		err = r.machine.CatchUp(newest) // the last instance ended between storing the snapshot and restoring it
	}
	if err != nil {
		return fmt.Errorf("newest snapshot: %w", err)
	}
	if err := r.trimLog(); err != nil {
		return fmt.Errorf("raft log: %w", err)
	}
	i := &instance{notify: make(chan bool, notifyBacklog), stop: make(chan struct{})}
	ra, err := raft.NewRaft(r.cfg.raftConfig(i.notify), r.machine, r.logs, r.stable, r.snapshots, r.transport)
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	i.raft = ra
	r.current.Store(i)
	if f := ra.GetConfiguration(); f.Error() == nil {
		r.setMembers(f.Configuration().Servers)
	}
	r.callElectionIfAlone(ra)
	r.background.Go(func() { r.watchLeadership(i) })
	return nil
}

// stopRaft ends the current instance and waits for its goroutines.
func (r *Replica) stopRaft() {
	r.gate.Lock()
	defer r.gate.Unlock()
	r.endInstance()
}

func (r *Replica) endInstance() {
	// An instance that shuts down never answers the proposals left in its queue, so let it drain the queue first.
	for deadline := time.Now().Add(drainGrace); r.pending.Load() > 0 && time.Now().Before(deadline); {
		time.Sleep(drainPause)
	}
	i := r.current.Load()
	select {
	case <-i.stop: // a restart has failed
		return
	default:
	}
	shutdown := i.raft.Shutdown()
	ended := make(chan error, 1)
	go func() { ended <- shutdown.Error() }()
	if err := r.interruptUntil(ended); err != nil {
		r.cfg.Logger.Warn("raft shutdown", "error", err)
	}
	close(i.stop)
}

// interruptUntil cancels outgoing calls until the instance has ended. Cancelling once is
// not enough: before a goroutine of the instance sees the end, it may send one more entry
// to a member that does not answer.
func (r *Replica) interruptUntil(ended <-chan error) error {
	ticker := time.NewTicker(interruptPause)
	defer ticker.Stop()
	for {
		r.transport.Interrupt()
		select {
		case err := <-ended:
			return err
		case <-ticker.C:
		}
	}
}

// restartRaft replaces the Raft instance by one that starts from the state on disk. The
// library cannot leave these states by itself:
//
//   - A follower has installed a snapshot although its log went beyond the snapshot or
//     disagreed with it. The instance keeps the old last index and term in memory. It
//     rejects all entries, and is sent the snapshot again and again.
//   - A follower has installed a snapshot and could not empty its log, so the next entry
//     would leave a hole.
//   - A leadership transfer is interrupted at the wrong moment. The flag "transfer in
//     progress" stays set, and when the node leads again it refuses every entry.
//   - The disk is full, and the log could not write entries that it had accepted. The
//     instance still counts on them.
//
// In each case the state on disk is right, or trimLog makes it right.
func (r *Replica) restartRaft(why string) {
	r.restarting.Lock()
	defer r.restarting.Unlock()
	if r.closed.Load() || r.broken.Load() {
		return
	}
	r.cfg.Logger.Warn("restarting raft", "reason", why)
	r.metrics.raftRestarts.Inc()
	r.gate.Lock()
	defer r.gate.Unlock()
	r.endInstance()
	if err := r.startRaft(); err != nil {
		r.fatal(fmt.Errorf("restart of raft (%s): %w", why, err))
	}
}

// trimLog drops the log's entries if the log does not fit the newest snapshot. Either the
// log ends before the snapshot's index, which would leave a hole. Or its entry at that
// index has another term, so that entry and all after it were never committed. Call
// trimLog only while no Raft instance runs.
func (r *Replica) trimLog() error {
	newest, err := r.snapshots.Newest()
	if err != nil || newest == nil {
		return err
	}
	first, err := r.logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	index, term := newest.Raft.Index, newest.Raft.Term
	if first > index+1 {
		return fmt.Errorf("entries %d to %d are missing between the newest snapshot and the log", index+1, first-1)
	}
	drop := last
	if last >= index && first <= index {
		switch held, err := r.logs.StoredTerm(index); {
		case errors.Is(err, raft.ErrLogNotFound):
			drop = index // a hole before the snapshot's index, in a log store that allows holes
		case err != nil:
			return err
		case held == term:
			return nil
		}
	} else if first == index+1 {
		return nil
	}
	r.cfg.Logger.Warn("dropping log entries that disagree with the newest snapshot", "first", first, "last", drop, "snapshot", index)
	return r.logs.DeleteRange(first, drop)
}

// awaitLive returns nil once the live store holds the snapshot at index. If that takes longer than HungDiskTimeout,
// Raft has failed to read the snapshot and kept the old store. Then the node stops, and the next start restores it.
func (r *Replica) awaitLive(index uint64) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.HungDiskTimeout)
	defer cancel()
	if err := r.awaitApplied(ctx, index); err == nil || r.ctx.Err() != nil {
		return err
	}
	applied, _ := r.machine.Applied()
	err := fmt.Errorf("snapshot %d was received, but the store has applied only up to entry %d: restart to load it", index, applied)
	r.fatal(err)
	return err
}

// entriesLost is called when the log could not write entries that it had accepted. On a full disk it restarts Raft,
// which is wrong about the end of the log. Any other error stops the node anyway.
func (r *Replica) entriesLost(err error) {
	if r.current.Load() == nil || !raftlog.IsFull(err) {
		return
	}
	r.background.Go(func() { r.restartRaft(err.Error()) })
}

// believedLast returns the index of the last log entry according to the Raft instance.
func (r *Replica) believedLast() uint64 {
	n, err := strconv.ParseUint(r.raft().Stats()["last_log_index"], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// watchLeadership handles each change of leadership until the instance ends.
func (r *Replica) watchLeadership(i *instance) {
	for {
		select {
		case leads := <-i.notify:
			if leads {
				ends := r.LeadEnds()
				r.background.Go(r.beginToLead)
				r.background.Go(func() { r.promptHeartbeats(i, ends) })
			} else {
				r.leadEnded()
			}
		case <-i.stop:
			r.leadEnded()
			return
		}
	}
}

// promptHeartbeats saves an idle leader a third of its wake-ups. After each heartbeat the library sleeps for a random
// time per follower, unless a leadership check is pending. Starting a check on every beat makes the library skip that
// sleep and call the transport at once. The transport still holds the heartbeat until the next beat.
func (r *Replica) promptHeartbeats(i *instance, ends <-chan struct{}) {
	for every := r.cfg.Transport.HeartbeatEvery; every > 0; {
		select {
		case <-time.After(sleep.Left(every)):
			_ = i.awaitUntil(i.raft.VerifyLeader(), time.After(r.cfg.HeartbeatTimeout)) // fails only if leadership ends
		case <-ends:
			return
		}
	}
}

// LeadEnds returns a channel that is closed when the node stops leading. To rely on
// leadership, first take the channel, then ask IsLeader.
func (r *Replica) LeadEnds() <-chan struct{} {
	r.leadMu.Lock()
	defer r.leadMu.Unlock()
	return r.leadEnds
}

func (r *Replica) leadEnded() {
	r.transport.EndIdleWaits()
	r.leadMu.Lock()
	defer r.leadMu.Unlock()
	close(r.leadEnds)
	r.leadEnds = make(chan struct{})
}

func (r *Replica) beginToLead() {
	if err := r.endAbstention(); err != nil { // a shard's only voter is elected without asking
		r.fatal(err)
		return
	}
	if err := r.confirmLead(r.ctx); err != nil {
		return // leadership was lost again
	}
	r.cfg.Logger.Info("leading the shard", "term", r.raft().CurrentTerm())
	if len(r.cfg.Instruments) == 0 {
		return
	}
	for ends := r.LeadEnds(); r.IsLeader(); {
		err := r.setFirstInstruments()
		if err == nil {
			return
		}
		r.cfg.Logger.Warn("the shard's first instruments are not set yet", "error", err)
		select {
		case <-time.After(r.cfg.DiskCheckInterval):
		case <-ends:
		case <-r.ctx.Done():
			return
		}
	}
}

// setFirstInstruments proposes the configured instruments if the shard owns none. It can fail temporarily, for example
// on a full disk, so the caller retries.
func (r *Replica) setFirstInstruments() error {
	r.ownedMu.Lock()
	defer r.ownedMu.Unlock()
	view, err := r.Read(r.ctx, true)
	if err != nil {
		return err
	}
	assigned := view.Shard.Assigned()
	view.Release()
	if assigned {
		return nil
	}
	return r.proposeOwned(r.ctx, r.cfg.Instruments)
}

// HasFirstInstruments reports whether this member assigns instruments to a new shard that it leads.
func (r *Replica) HasFirstInstruments() bool { return len(r.cfg.Instruments) > 0 }
