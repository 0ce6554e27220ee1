package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// otherVoters returns the voters of the latest membership, except this member.
func (r *Replica) otherVoters() []raft.Server {
	voters := votersOf(r.raft().GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(voters, func(s raft.Server) bool { return string(s.ID) == r.cfg.ID })
}

// Screen implements transport.Witness. Every leader has all committed entries, unless a voter has forgotten some, as an
// old copy of its disk does. Raft would then overwrite what may be their last copy, beneath a store that has applied them.
func (p peers) Screen(m *storagepb.AppendEntriesRequest) error {
	r := p.r
	if s := r.standIn; s != nil {
		s.leader.Store(&raft.Server{ID: raft.ServerID(m.Header.GetId()), Address: raft.ServerAddress(m.Header.GetAddr())})
	}
	if err := r.checkServes(); err != nil {
		return err
	}
	applied, _ := r.machine.Applied()
	committed := max(applied, r.wal.Recovery().Committed)
	if own := r.raft().CurrentTerm(); m.Term < own || datadir.Timeline(m.Term) != datadir.Timeline(own) || m.PrevLogEntry > committed {
		return nil
	}
	index, term := m.PrevLogEntry, m.PrevLogTerm
	if n := min(committed-index, uint64(len(m.Entries))); n > 0 {
		index, term = m.Entries[n-1].Index, m.Entries[n-1].Term
	}
	if r.contradicts(index, term) {
		r.differs(fmt.Sprintf("its committed entry %d is not the one of term %d that leader %s has", index, term, m.Header.GetId()))
	}
	return r.checkServes()
}

// contradicts reports whether the committed entry at index is known to have another term.
func (r *Replica) contradicts(index, term uint64) bool {
	if index == 0 {
		return false
	}
	if snapshot := r.logs.SnapshotEntry(); index <= snapshot.Index { // the log may still have entries that the snapshot has replaced
		return term > snapshot.Term || index == snapshot.Index && term != snapshot.Term
	}
	own, err := r.logs.TermAt(index)
	return err == nil && own != term
}

// Chains implements transport.Witness.
func (p peers) Chains() map[uint64]uint64 {
	if p.r.checkServes() != nil {
		return nil
	}
	return p.r.machine.Chains()
}

// watchChains compares the member's records with those of the other voters, whenever it has applied more.
func (r *Replica) watchChains() {
	agreed, logged := uint64(0), false
	for sleep.Together(r.ctx, 2*r.cfg.DiskCheckInterval) {
		others := r.otherVoters()
		if applied, _ := r.machine.Applied(); applied == agreed || len(others) == 0 {
			continue
		}
		same, differ := r.compareChains(others)
		switch {
		case len(differ) > (len(others)+1)/2:
			r.differs("its records are not those of " + strings.Join(differ, " and "))
		case len(differ) == 0:
			agreed, logged = max(agreed, same), false
		case !logged:
			logged = true
			r.cfg.Logger.Error("members have different records: the one that differs from most voters will set its files aside", "others", differ)
		}
	}
}

// compareChains returns the highest index at which some member agrees, and the members that differ.
func (r *Replica) compareChains(others []raft.Server) (same uint64, differ []string) {
	own, theirs := r.machine.Chains(), make([]map[uint64]uint64, len(others))
	var wg sync.WaitGroup
	for i, s := range others {
		wg.Go(func() { theirs[i], _ = r.transport.ChainsOf(s) }) // a silent member neither agrees nor differs
	}
	wg.Wait()
	for i, sums := range theirs {
		var latest uint64
		for index := range sums {
			if _, both := own[index]; both {
				latest = max(latest, index)
			}
		}
		if own[latest] == sums[latest] {
			same = max(same, latest)
		} else {
			differ = append(differ, string(others[i].ID))
		}
	}
	return same, differ
}

// differs takes the member out of its shard until it is reseeded.
func (r *Replica) differs(how string) {
	r.withdraw(datadir.Doubt{Reason: "it differs from the other members: " + how, Differs: true})
}

// cannotApply stops the node, unless most voters have applied the entry. Then the fault lies in this member's files.
func (r *Replica) cannotApply(err error) {
	if ra := r.raft(); ra != nil && errors.Is(err, record.ErrCorrupt) {
		others, commit := r.otherVoters(), ra.CommitIndex()
		ahead := slices.DeleteFunc(r.askAll(r.ctx, others), func(st *storagepb.StatusResponse) bool { return st == nil || st.AppliedIndex < commit })
		if len(ahead) > (len(others)+1)/2 {
			r.differs(withoutAdvice(err))
		}
	}
	r.fatal(err)
}
