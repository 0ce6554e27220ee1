package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/internal/leadrule"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// roundsApartMin is the least time between two rounds that count as evidence.
	roundsApartMin = 750 * time.Millisecond
	// roundTripsValid is how long the writer's last report counts.
	roundTripsValid = 3 * time.Second
	// A member rests after it has handed over; see leadrule.Voter. That gives whoever has asked for the transfer time to
	// stop the member. A disk that was slow may soon be slow again.
	restAfterTransfer = 30 * time.Second
	restAfterSlowDisk = 10 * time.Minute
)

// placement is what the rest of the member shares with its placer.
type placement struct {
	latest     atomic.Pointer[leadrule.Round] // nil unless the member leads
	roundTrips atomic.Pointer[roundTrips]
	restsUntil atomic.Pointer[time.Time]
}

type roundTrips struct {
	nanos map[string]int64
	at    time.Time
}

// NoteWriter takes the round trips of the cluster's current writer; see storagepb.Announcement.
func (r *Replica) NoteWriter(roundTripNanos map[string]int64) {
	r.placement.roundTrips.Store(&roundTrips{roundTripNanos, time.Now()})
}

func (p *placement) fromWriter(id string) time.Duration {
	if t := p.roundTrips.Load(); t != nil && time.Since(t.at) < roundTripsValid && t.nanos[id] > 0 {
		return min(time.Duration(t.nanos[id]), leadrule.Unknown)
	}
	return leadrule.Unknown
}

func (p *placement) rest(d time.Duration) { p.restsUntil.Store(new(time.Now().Add(d))) }

func (p *placement) resting() bool {
	until := p.restsUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// handicap is leadrule.Round.Handicap for the latest round.
func (p *placement) handicap(id raft.ServerID) int {
	return cmp.Or(p.latest.Load(), new(leadrule.Round)).Handicap(string(id))
}

// placer gathers the facts for leadrule.Decide during one term, and acts on its decision. It never waits for the member's
// disk to find them.
type placer struct {
	r      *Replica
	term   uint64
	rounds []leadrule.Round
	kept   time.Time // when the last of rounds began
	meters map[string]*leadrule.Meter
	warned bool
}

// placeLead runs a placer whenever the member leads, until the replica is closed.
func (r *Replica) placeLead() {
	var p placer
	for sleep.Together(r.ctx, r.cfg.DiskCheckInterval) {
		if !r.IsLeader() {
			r.placement.latest.Store(nil)
			continue
		}
		if term := r.raft().CurrentTerm(); p.term != term {
			p = placer{r: r, term: term, meters: make(map[string]*leadrule.Meter)}
		}
		p.step()
	}
}

func (p *placer) step() {
	r, began := p.r, time.Now()
	unsound, due := r.disk.Full() || r.health.Load().unsound, began.Sub(p.kept) >= roundsApartMin
	f := r.raft().GetConfiguration()
	if !due && !unsound || f.Error() != nil {
		return
	}
	others := slices.DeleteFunc(slices.Clone(votersOf(f.Configuration().Servers)), func(s raft.Server) bool { return string(s.ID) == r.cfg.ID })
	now := p.look(others, unsound)
	r.placement.latest.Store(&now)
	rounds := append(p.rounds[max(len(p.rounds)+1-leadrule.RoundsMax, 0):], now)
	if due {
		p.rounds, p.kept = rounds, began
	}
	to, why := leadrule.Decide(rounds)
	if successor, found := find(others, to); found {
		p.rounds = nil // after a failure, gather new evidence
		p.handOver(successor, why)
	} else if unsound && !p.warned {
		r.cfg.Logger.Warn("the disk is full or the data needs repair, and no other voter can lead")
	}
	p.warned = unsound
}

// look returns a round. It calls the other voters only if the leader may have a reason to go. Otherwise their answers
// to watchMembers serve.
func (p *placer) look(others []raft.Server, unsound bool) leadrule.Round {
	r := p.r
	now := leadrule.Round{
		Leader: leadrule.Voter{ID: r.cfg.ID, Unsound: unsound, FromWriter: r.placement.fromWriter(r.cfg.ID)},
		Others: make([]leadrule.Voter, len(others)),
	}
	now.Leader.Write, now.Wrote = p.meter(r.cfg.ID).Read(r.disk.Written())
	asks := unsound || now.Wrote && now.Leader.Write >= leadrule.SlowMargin || slices.ContainsFunc(others, func(s raft.Server) bool {
		return leadrule.Nearer(r.placement.fromWriter(string(s.ID)), now.Leader.FromWriter)
	})
	var asking sync.WaitGroup
	for i, s := range others {
		id, meter := string(s.ID), p.meter(string(s.ID))
		if !asks {
			now.Others[i] = p.voter(id, r.health.Load().answers[id], meter, leadrule.Unknown)
			continue
		}
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(r.ctx, roundsApartMin) // a silent voter must not delay the next round
			defer cancel()
			began := time.Now()
			st, _ := r.statusOf(ctx, string(s.Address)) // nil stands for any error
			now.Others[i] = p.voter(id, st, meter, time.Since(began))
		})
	}
	asking.Wait()
	return now
}

func (p *placer) meter(id string) *leadrule.Meter {
	if p.meters[id] == nil {
		p.meters[id] = new(leadrule.Meter)
	}
	return p.meters[id]
}

// voter describes another voter. st is nil if it has not answered.
func (p *placer) voter(id string, st *storagepb.StatusResponse, meter *leadrule.Meter, roundTrip time.Duration) leadrule.Voter {
	v := leadrule.Voter{ID: id, Write: leadrule.Unknown, FromWriter: p.r.placement.fromWriter(id), FromLeader: leadrule.Unknown}
	if st.GetId() == id {
		v.Able, v.Unsound, v.Resting, v.FromLeader = p.r.behind(id) == "", st.DiskFull || st.Unsound() != "", st.Resting, roundTrip
		v.Write, _ = meter.Read(st.DiskWrites, time.Duration(st.DiskWriteNanos))
	}
	return v
}

func (p *placer) handOver(to raft.Server, why leadrule.Reason) {
	r := p.r
	ctx, cancel := context.WithTimeout(r.ctx, max(2*r.cfg.ElectionTimeout, 2*time.Second))
	defer cancel()
	var err error
	if why == leadrule.Slow {
		err = r.resign(ctx, p.term, to)
	} else {
		_, err = r.TransferLeadership(ctx, string(to.ID))
	}
	if err != nil {
		r.cfg.Logger.Warn("leadership was not handed over", "to", to.ID, "reason", why, "error", err)
		return
	}
	r.metrics.handOvers.WithLabelValues(string(why)).Inc()
	r.cfg.Logger.Warn("handed leadership over", "to", to.ID, "reason", why)
}
