package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Status returns what the member knows about itself and its shard. Only a leader reports
// the progress of the others.
func (r *Replica) Status() *storagepb.StatusResponse { return r.status(false) }

// BriefStatus is Status without the instruments, except the mark of a restore.
func (r *Replica) BriefStatus() *storagepb.StatusResponse { return r.status(true) }

func (r *Replica) status(brief bool) *storagepb.StatusResponse {
	ra := r.raft()
	leaderID, leaderAddress := r.Leader()
	applied, _ := r.machine.Applied()
	first, err := r.logs.FirstIndex()
	if err != nil {
		first = 0
	}
	out := &storagepb.StatusResponse{
		Cluster: r.cfg.Cluster, Shard: r.cfg.Shard, Id: r.cfg.ID, Address: r.cfg.Address,
		State: stateName(r.state()), Term: ra.CurrentTerm(), LeaderId: leaderID, LeaderAddress: leaderAddress,
		LastIndex: ra.LastIndex(), CommitIndex: ra.CommitIndex(), AppliedIndex: applied, FirstIndex: first,
		ClockUnixNanos: r.cfg.WallClock().UnixNano(), ClockSteady: wallclock.IsSteady(),
		Receiving:     r.transport.Receiving(),
		DiskFreeBytes: r.disk.FreeBytes(), DiskFull: r.disk.Full(),
		RefusesAppends: r.refusesAppends(), KnowsJournal: true, KnowsMoves: true, KnowsLevel: uint32(feature.Known),
	}
	writes, took := r.disk.Written()
	out.DiskWrites, out.DiskWriteNanos, out.Resting = writes, int64(took), r.placement.resting()
	if leaderID == "" {
		out.LastTerm, _ = r.logs.TermAt(out.LastIndex) // 0 for an empty log
	}
	out.Timeline, out.Recovery = datadir.Timeline(out.Term), recoveryProto(r.recovered())
	if err := r.damage(); err != nil {
		out.Damage = err.Error()
	}
	if r.repairing.Load() {
		out.Repair = "damaged files are being rebuilt"
	}
	out.ScrubbedUnixNanos = r.scrubbed.Load()
	if last := r.repaired.Load(); last != nil {
		out.Repaired, out.RepairedUnixNanos = last.text, last.at.UnixNano()
	}
	if newest, err := r.snapshots.Newest(); err == nil && newest != nil {
		out.SnapshotIndex = newest.Raft.Index
		if leaderID == r.cfg.ID {
			out.SnapshotTerms = termsProto(newest.Terms)
		}
	}
	if view, err := r.Read(context.Background(), true); err == nil {
		if !brief {
			for _, sym := range view.Shard.Owned() {
				out.Instruments = append(out.Instruments, sym.String())
			}
		} else if view.Shard.Knows(record.MustSymbol(record.RestoreStream)) {
			out.Instruments = []string{record.RestoreStream}
		}
		out.HoldsStreams, out.IdentityBytes = view.Shard.HoldsAny(), view.Shard.Identity().Bytes()
		moves := view.Shard.Moves()
		out.MovesIndex, out.Moving = moves.GetIndex(), moves.GetLeaving() != nil || moves.GetArriving() != nil
		view.Release()
	}
	out.Members = r.memberStates(out)
	r.describeHealing(out)
	return out
}

// Logger returns the member's log.
func (r *Replica) Logger() *slog.Logger { return r.cfg.Logger }

// DiskFreeBytes returns the free space of the data directory, or 0 if it is unknown.
func (r *Replica) DiskFreeBytes() uint64 { return r.disk.FreeBytes() }

func stateName(s raft.RaftState) string {
	if s == raft.Shutdown {
		return "stopped"
	}
	return strings.ToLower(s.String())
}

func (r *Replica) memberStates(st *storagepb.StatusResponse) []*storagepb.Member {
	committed := r.machine.Membership()
	f := r.raft().GetConfiguration() // without its index
	if f.Error() != nil {
		return nil
	}
	st.MembershipIndex = committed.Index
	st.MembershipPending = !slices.Equal(committed.Servers, f.Configuration().Servers)
	leads := st.LeaderId == r.cfg.ID
	problems := r.health.Load().problems
	var out []*storagepb.Member
	for _, s := range f.Configuration().Servers {
		m := &storagepb.Member{
			Id: string(s.ID), Address: string(s.Address),
			Voter: s.Suffrage == raft.Voter, Leader: string(s.ID) == st.LeaderId,
		}
		if leads {
			m.Problem = problems[m.Id]
		}
		if leads && m.Id != r.cfg.ID {
			p := r.transport.Progress(s.ID, st.Term)
			m.Receiving = r.transport.Sending(s.ID)
			m.Lag, m.LastContactMs = lagOf(st.LastIndex, p.Match), -1
			if !p.Contact.IsZero() {
				m.LastContactMs = time.Since(p.Contact).Milliseconds()
			}
		}
		out = append(out, m)
	}
	return out
}

// SafeToRestart reports whether the shard keeps its quorum while a member is down. It does if enough other voters are
// in contact with the leader, have caught up, and have no damage, doubt or repair. The member itself may be in any state;
// "" means this one. If a restart is not safe, why gives the reason.
func (r *Replica) SafeToRestart(ctx context.Context, member string) (safe bool, why string) {
	member = cmp.Or(member, r.cfg.ID)
	st := r.BriefStatus()
	if st.LeaderId == "" {
		return false, "the shard has no leader"
	}
	if st.LeaderId != r.cfg.ID {
		leader, err := r.statusOf(ctx, st.LeaderAddress)
		if err != nil {
			return false, fmt.Sprintf("the leader, %s, does not answer: %v", st.LeaderId, err)
		}
		if st = leader; st.State != "leader" {
			return false, "leadership is changing"
		}
	}
	return r.safeByStatus(ctx, st, member)
}

// safeByStatus asks all members, and decides.
func (r *Replica) safeByStatus(ctx context.Context, leader *storagepb.StatusResponse, member string) (bool, string) {
	own, servers := map[string]*storagepb.StatusResponse{}, r.machine.Membership().Servers
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for i, st := range r.askAll(ctx, servers) { // the leader may not know yet that a new pod's disk is full
		own[string(servers[i].ID)] = st
	}
	own[leader.Id], own[r.cfg.ID] = leader, r.BriefStatus()
	return r.cfg.canSpare(member, leader, own)
}

// canSpare decides from the leader's status and from the members' own, by id.
func (c *Config) canSpare(member string, leader *storagepb.StatusResponse, own map[string]*storagepb.StatusResponse) (bool, string) {
	voters, fit, votes, missing := 0, 0, false, ""
	for _, m := range leader.Members {
		if !m.Voter {
			continue
		}
		voters++
		switch {
		case m.Id == member:
			votes = true
		case own[m.Id].Unsound() != "":
			missing = fmt.Sprintf(": voter %s %s", m.Id, own[m.Id].Unsound())
		case own[m.Id] == nil && m.Problem != "":
			missing = fmt.Sprintf(": voter %s: %s", m.Id, m.Problem)
		case !m.Leader && (m.LastContactMs < 0 || m.LastContactMs > 2*c.HeartbeatTimeout.Milliseconds()):
			missing = fmt.Sprintf(": voter %s does not answer the leader", m.Id)
		case !m.Leader && m.Lag > c.CaughtUpEntries:
			missing = fmt.Sprintf(": voter %s lacks %d entries of the log", m.Id, m.Lag)
		case own[m.Id].GetDiskFull() && own[member] != nil && !own[member].DiskFull:
			missing = fmt.Sprintf(": the disk of voter %s is full", m.Id)
		default:
			fit++
		}
	}
	if quorum := voters/2 + 1; votes && fit < quorum {
		return false, fmt.Sprintf("without it %d of %d voters would be left, a quorum is %d%s", fit, voters, quorum, missing)
	}
	return true, ""
}

// Ready reports whether the member knows a leader, has applied nearly everything that it
// knows to be committed, does not abstain from elections, has built its index, and has found no damage in its data.
func (r *Replica) Ready() bool {
	if r.broken.Load() || r.closed.Load() || r.abstention.doubt.Load() != nil || r.damage() != nil {
		return false
	}
	if id, _ := r.Leader(); id == "" {
		return false
	}
	if r.machine.Shard().BuildsIndex() && !r.isOnlyVoter() { // a rolling restart must leave a member that answers lookups
		return false
	}
	commit := r.raft().CommitIndex()
	index, err := r.lastShown(commit)
	applied, _ := r.machine.Applied()
	return err == nil && commit > 0 && lagOf(index, applied) <= r.cfg.CaughtUpEntries
}

// Snapshot takes a snapshot, truncates the log, and returns the snapshot's index and size
// in bytes. Without new entries it returns the last snapshot's.
func (r *Replica) Snapshot(ctx context.Context) (*storagepb.SnapshotResponse, error) {
	defer r.machine.Shard().Hurry()()
	return r.takeSnapshot()
}

// takeSnapshot is Snapshot at the pace of background work.
func (r *Replica) takeSnapshot() (*storagepb.SnapshotResponse, error) {
	if r.closed.Load() {
		return nil, unavailable("the node is stopping")
	}
	i := r.current.Load()
	if err := i.await(i.raft.Snapshot()); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil, unavailable("snapshot: %v", err)
	}
	newest, err := r.snapshots.Newest()
	if err != nil {
		return nil, err
	}
	if newest == nil {
		return nil, unavailable("there is nothing to take a snapshot of yet")
	}
	return &storagepb.SnapshotResponse{Index: newest.Raft.Index, Bytes: uint64(newest.Raft.Size)}, nil
}
