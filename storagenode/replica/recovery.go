package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// probeTimeout is how long a member that would be abandoned has to answer.
const probeTimeout = 2 * time.Second

// ErrNoRecovery means that this member must not or cannot become its shard's only voter.
// The error says why.
var ErrNoRecovery = errors.New("recovery refused")

// recover makes this member its shard's only voter, if the configuration says so and the token is new. It is called
// while no Raft instance runs, after the store and the log were found intact.
//
// Raft's own RecoverCluster does not fit: it applies the log to the store out of turn, and drops the log in a separate
// step. Instead, recover persists its plan and then carries it out in idempotent steps:
//
//  1. The file of recoveries records token, timeline and index. From here on every
//     start carries the recovery out, whatever its configuration says.
//  2. The term is raised to the first term of the timeline.
//  3. One entry is appended to the log in that term: a membership of this member alone.
//     All earlier entries stay and are committed with it, as usual.
//  4. The file records that the recovery is done.
func (r *Replica) recover() error {
	all, err := datadir.ReadRecoveries(r.fs, r.cfg.DataDir)
	if err != nil {
		return err
	}
	if n := len(all); n > 0 {
		if all, err = r.finishRecovery(all); err != nil {
			return fmt.Errorf("recovery %s: %w", all[n-1].Token, err)
		}
	}
	if token := r.cfg.Recover; token != "" && !slices.ContainsFunc(all, func(p datadir.Recovery) bool { return p.Token == token }) {
		if all, err = r.decide(all, token); err != nil {
			return fmt.Errorf("recovery %s: %w", token, err)
		}
	}
	r.recoveries = all
	return nil
}

// decide plans a recovery, persists the plan and carries it out.
func (r *Replica) decide(all []datadir.Recovery, token string) ([]datadir.Recovery, error) {
	if err := r.trimLog(); err != nil { // as at every start, before entries are appended
		return all, err
	}
	plan, err := r.planRecovery(token)
	if err != nil {
		return all, err
	}
	all = append(all, *plan)
	if err := datadir.WriteRecoveries(r.fs, r.cfg.DataDir, all); err != nil {
		return all, err
	}
	return r.finishRecovery(all)
}

// planRecovery returns the plan, or an error if the member cannot or must not be
// recovered.
func (r *Replica) planRecovery(token string) (*datadir.Recovery, error) {
	last, servers, err := r.logState()
	if err != nil {
		return nil, err
	}
	term, err := r.stable.Uint64(currentTermKey)
	if err != nil {
		return nil, err
	}
	own, ok := find(servers, r.cfg.ID)
	switch {
	case last.Index == 0 || len(servers) == 0:
		return nil, fmt.Errorf("%w: %s holds nothing to go on from: name another survivor", ErrNoRecovery, r.cfg.DataDir)
	case !ok:
		return nil, fmt.Errorf("%w: member %s is not in the last membership that it knows: it was removed; name another survivor", ErrNoRecovery, r.cfg.ID)
	}
	plan := &datadir.Recovery{
		Token: token, Timeline: datadir.Timeline(max(term, last.Term)), Planned: r.cfg.WallClock().UTC().Truncate(time.Second), Address: string(own.Address),
	}
	if r.cfg.Address != "" {
		plan.Address = r.cfg.Address
	}
	for _, s := range servers {
		if s.ID != own.ID {
			plan.Abandoned = append(plan.Abandoned, datadir.Peer{ID: string(s.ID), Address: string(s.Address)})
		}
	}
	if voters := votersOf(servers); own.Suffrage == raft.Voter && len(voters) == 1 {
		plan.Abandoned = nil
		return plan, nil // it can elect itself
	}
	if err := r.checkQuorumLost(servers); err != nil {
		return nil, err
	}
	plan.Timeline++
	plan.Index = last.Index + 1
	return plan, nil
}

func votersOf(servers []raft.Server) (voters []raft.Server) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, s)
		}
	}
	return voters
}

// logState returns the last entry and the last membership, from the log or else from the
// newest snapshot.
func (r *Replica) logState() (last raftlog.EntryID, servers []raft.Server, err error) {
	newest, err := r.snapshots.Newest()
	if err != nil {
		return last, nil, err
	}
	if newest != nil {
		last, servers = raftlog.EntryID{Index: newest.Raft.Index, Term: newest.Raft.Term}, newest.Raft.Configuration.Servers
	}
	first, firstErr := r.logs.FirstIndex()
	end, lastErr := r.logs.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil || end == 0 {
		return last, servers, err
	}
	for i := max(first, last.Index+1); i <= end; i++ {
		var entry raft.Log
		if err := r.logs.GetLog(i, &entry); err != nil {
			return last, nil, fmt.Errorf("log entry %d: %w", i, err)
		}
		if last = (raftlog.EntryID{Index: entry.Index, Term: entry.Term}); entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data).Servers
		}
	}
	return last, servers, nil
}

// checkQuorumLost returns an error if another member leads, or if enough members answer
// to elect a leader. Then the quorum is not lost, and a recovery would stop those
// members.
func (r *Replica) checkQuorumLost(servers []raft.Server) error {
	var mu sync.Mutex
	var answer []string
	leader := ""
	var wg sync.WaitGroup
	voters := votersOf(servers)
	for _, s := range voters {
		if string(s.ID) == r.cfg.ID {
			continue
		}
		wg.Go(func() {
			st, err := r.probe(string(s.Address))
			if err != nil || st.Id != string(s.ID) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if answer = append(answer, st.Id); st.State == "leader" {
				leader = st.Id
			}
		})
	}
	wg.Wait()
	slices.Sort(answer)
	switch quorum := len(voters)/2 + 1; {
	case leader != "":
		return fmt.Errorf("%w: member %s leads the shard: it has a quorum, and nothing is to be recovered", ErrNoRecovery, leader)
	case len(answer)+1 >= quorum:
		return fmt.Errorf("%w: %s answer, and with this member they are %d of %d voters, which can elect a leader: start it without a recovery, or stop them for good first",
			ErrNoRecovery, strings.Join(answer, ", "), len(answer)+1, len(voters))
	}
	return nil
}

// finishRecovery completes the last recovery if it is unfinished. Every step may be repeated.
func (r *Replica) finishRecovery(all []datadir.Recovery) ([]datadir.Recovery, error) {
	p := &all[len(all)-1]
	if p.Done {
		return all, nil
	}
	if p.Index > 0 {
		if err := r.becomeOnlyVoter(p); err != nil {
			return all, err
		}
	}
	if err := datadir.EndAbstention(r.fs, r.cfg.DataDir); err != nil { // a person has chosen these files
		return all, err
	}
	p.Done = true
	if err := datadir.WriteRecoveries(r.fs, r.cfg.DataDir, all); err != nil {
		return all, err
	}
	r.cfg.Logger.Warn("recovered from a lost quorum: this member is its shard's only voter; what the others acknowledged without it is lost",
		"token", p.Token, "timeline", p.Timeline, "index", p.Index, "abandoned", p.Abandoned)
	return all, nil
}

func (r *Replica) becomeOnlyVoter(p *datadir.Recovery) error {
	last, _, err := r.logState()
	if err != nil {
		return err
	}
	term := datadir.FirstTerm(p.Timeline)
	switch {
	case last == raftlog.EntryID{Index: p.Index, Term: term}:
		return nil // only the last step is missing
	case last.Index+1 != p.Index || last.Term >= term:
		return fmt.Errorf("%w: the log ends with entry %d of term %d, and entry %d of term %d was to follow: replace the member", record.ErrCorrupt, last.Index, last.Term, p.Index, term)
	}
	if err := r.stable.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(r.cfg.ID), Address: raft.ServerAddress(p.Address)}}}
	return r.logs.StoreLog(&raft.Log{
		Index: p.Index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone), AppendedAt: time.Now(),
	})
}

// recovered returns the last recovery that was carried out, nil for none.
func (r *Replica) recovered() *datadir.Recovery {
	if n := len(r.recoveries); n > 0 {
		return &r.recoveries[n-1]
	}
	return nil
}

// recoveryProto returns nil for nil.
func recoveryProto(p *datadir.Recovery) *storagepb.Recovery {
	if p == nil {
		return nil
	}
	out := &storagepb.Recovery{Token: p.Token, Timeline: p.Timeline, AtUnixNanos: p.Planned.UnixNano(), Index: p.Index}
	for _, m := range p.Abandoned {
		out.Abandoned = append(out.Abandoned, &storagepb.Member{Id: m.ID, Address: m.Address})
	}
	return out
}

// RecoverOffline makes a stopped member its shard's only voter, as a start with
// cfg.Recover does, and returns what it did. It uses only DataDir, Recover, FS,
// OpenStable, Logger and Transport of cfg, and Address if the member moves. Errors match
// those of Open, and ErrNoRecovery.
func RecoverOffline(cfg Config) (datadir.Recovery, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	id, err := datadir.ReadIdentity(cfg.FS, cfg.DataDir)
	if err != nil {
		return datadir.Recovery{}, err
	}
	if err := datadir.CheckToken(cfg.Recover); err != nil {
		return datadir.Recovery{}, err
	}
	cfg.Cluster, cfg.Shard, cfg.ID = id.Cluster, id.Shard, id.ID
	r := newReplica(cfg.withDefaults())
	err = r.openFiles()
	if err == nil {
		err = r.recover()
	}
	if err = errors.Join(err, r.closeFiles()); err != nil {
		return datadir.Recovery{}, err
	}
	return *r.recovered(), nil
}

// Survey is what a stopped member knows about its shard.
type Survey struct {
	Identity   datadir.Identity
	Members    []datadir.Peer
	LastIndex  uint64 // in the log or else in the newest snapshot
	LastTerm   uint64
	Recoveries []datadir.Recovery
	History    lineage.Name
	Doubt      string // why the member may lack entries that it has acknowledged
}

// SurveyDataDir reads the data directory of a stopped member. It changes nothing except
// what every start cleans up.
func SurveyDataDir(cfg Config) (Survey, error) {
	var out Survey
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	id, err := datadir.ReadIdentity(cfg.FS, cfg.DataDir)
	if err != nil {
		return out, err
	}
	out.Identity = id
	cfg.Cluster, cfg.Shard, cfg.ID = id.Cluster, id.Shard, id.ID
	r := newReplica(cfg.withDefaults())
	defer func() { _ = r.closeFiles() }()
	if err := r.openFiles(); err != nil {
		return out, err
	}
	last, servers, err := r.logState()
	if err != nil {
		return out, err
	}
	out.LastIndex, out.LastTerm, out.History = last.Index, last.Term, r.History()
	for _, s := range servers {
		out.Members = append(out.Members, datadir.Peer{ID: string(s.ID), Address: string(s.Address)})
	}
	doubt, _ := datadir.ReadDoubt(cfg.FS, cfg.DataDir) // openFiles has read it
	out.Doubt = doubt.Reason
	out.Recoveries, err = datadir.ReadRecoveries(cfg.FS, cfg.DataDir)
	return out, err
}

func (r *Replica) probe(address string) (*storagepb.StatusResponse, error) {
	conn, err := r.transport.Conn(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.ctx, probeTimeout)
	defer cancel()
	return storagepb.NewAdminClient(conn).Status(ctx, &storagepb.StatusRequest{Brief: true})
}
