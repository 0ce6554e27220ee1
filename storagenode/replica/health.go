package replica

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// health is the result of a leader's last check of the members.
type health struct {
	// problems describes each unhealthy member. The texts contain no changing numbers, so that
	// they can be stored.
	problems map[string]string
	// noRoom says why appends are refused although the leader's own disk has room; "" while they are accepted.
	noRoom string
	// answers has the status of each member, or nil.
	answers map[string]*storagepb.StatusResponse
	// unsound is set if the leader has damage, doubt or a repair.
	unsound bool
}

// behindFor is how long a voter must be silent or lagging before that counts as a problem. Elections and short pauses
// stay below it.
const behindFor = 10 * time.Second

// While nothing is written and all members are healthy, a leader checks them only every idleChecks intervals.
const idleChecks = 3

// watchMembers makes a leader check the members every DiskCheckInterval. It notices a voter with a full disk within two
// intervals.
func (r *Replica) watchMembers() {
	behind := make(map[string]time.Time) // since when, by member
	for n, last := 0, uint64(0); sleep.Together(r.ctx, r.cfg.DiskCheckInterval); n++ {
		index := r.raft().LastIndex()
		if index == last && len(r.health.Load().problems) == 0 && !r.health.Load().unsound && n%idleChecks != 0 {
			continue
		}
		last = index
		r.stranger.Store(r.findSelfForeign())
		now := r.examine(behind)
		was := r.health.Swap(now)
		if now.noRoom != "" && was.noRoom == "" {
			r.cfg.Logger.Error("appends are refused until a quorum has room", "reason", now.noRoom)
		} else if now.noRoom == "" && was.noRoom != "" {
			r.cfg.Logger.Info("a quorum has room again: appends are accepted")
		}
	}
}

// examine asks all members for their status. It returns an empty health unless this
// member leads.
func (r *Replica) examine(behind map[string]time.Time) *health {
	h := &health{problems: make(map[string]string)}
	if !r.IsLeader() {
		clear(behind)
		return h
	}
	f := r.raft().GetConfiguration()
	if f.Error() != nil {
		return h
	}
	servers := f.Configuration().Servers
	answers := r.askAll(r.ctx, servers)
	h.answers, h.unsound = make(map[string]*storagepb.StatusResponse), r.BriefStatus().Unsound() != ""
	var full []string
	voters, room := 0, 0
	for i, s := range servers {
		id, st := string(s.ID), answers[i]
		foreign := r.foreign(st)
		if foreign != "" {
			st = nil // it counts as a dead member
		}
		h.answers[id] = st
		isFull := st != nil && st.DiskFull
		switch {
		case foreign != "":
			h.problems[id] = foreign
		case isFull:
			h.problems[id] = "its disk is full"
		case st != nil && st.Damage != "":
			h.problems[id] = "its data is damaged"
		case s.Suffrage == raft.Voter:
			if what := r.isBehind(id, behind); what != "" {
				h.problems[id] = what
			}
		}
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if isFull && id != r.cfg.ID { // mayPropose refuses appends if this disk is full
			full = append(full, id)
		} else if !isFull && st != nil {
			room++
		}
	}
	// If fewer than a quorum of the voters have room, further entries would use up the reserves of the full ones. A
	// voter that does not answer does not count as having room, but its silence alone is no reason to refuse appends.
	if len(full) > 0 && room < voters/2+1 {
		h.noRoom = fmt.Sprintf("the disks of %s are full, and %d of %d voters have room", strings.Join(full, ", "), room, voters)
	}
	return h
}

// askAll returns the status of each server, or nil for a server that does not answer.
func (r *Replica) askAll(ctx context.Context, servers []raft.Server) []*storagepb.StatusResponse {
	out := make([]*storagepb.StatusResponse, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			if string(s.ID) == r.cfg.ID {
				out[i] = &storagepb.StatusResponse{DiskFull: r.disk.Full()}
				if err := r.damage(); err != nil {
					out[i].Damage = err.Error()
				}
				return
			}
			ctx, cancel := context.WithTimeout(ctx, r.cfg.Transport.VoteTimeout)
			defer cancel()
			if st, err := r.statusOf(ctx, string(s.Address)); err == nil {
				out[i] = st
			}
		})
	}
	wg.Wait()
	return out
}

// isBehind describes the problem of a voter that has been silent or lagging for behindFor, or returns "".
func (r *Replica) isBehind(id string, since map[string]time.Time) string {
	silent, lag := r.progress(id)
	if !silent && lag <= r.cfg.CaughtUpEntries {
		delete(since, id)
		return ""
	}
	if since[id].IsZero() {
		since[id] = time.Now()
	}
	switch {
	case time.Since(since[id]) < behindFor:
		return ""
	case silent:
		return "it does not answer the leader"
	}
	return "it lacks many entries of the log"
}

// refusesAppends returns the reason why the shard refuses appends now, or "". It is always "" on a follower.
func (r *Replica) refusesAppends() string {
	switch {
	case !r.IsLeader():
		return ""
	case r.disk.Full():
		return fmt.Sprintf("the disk of the leader, %s, is full", r.cfg.ID)
	}
	return r.health.Load().noRoom
}
