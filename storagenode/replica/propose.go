package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// transferStuckAfter is the number of election timeouts after which a leadership transfer that blocks entries counts as
// stuck. A working transfer ends within two election timeouts.
const transferStuckAfter = 6

// Proposal is an entry on its way through Raft.
type Proposal struct {
	r      *Replica
	via    *instance
	office *office
	data   []byte // the entry's data, if it is a batch
	future raft.ApplyFuture
	bytes  int64
	err    error // set if there is no future
}

// wait returns the state machine's response. Call it exactly once.
func (p *Proposal) wait() (any, error) {
	defer p.r.machine.Forget(p.data) // in case it was not applied
	if p.err != nil {
		p.r.countError(p.err)
		return nil, p.err
	}
	err := p.await()
	p.r.answered(p.bytes)
	if err != nil {
		err = p.r.rpcErrorOf(err)
		p.r.countError(err)
		return nil, err
	}
	p.r.transferStuck.Store(nil)
	response := p.future.Response()
	if err, ok := response.(error); ok {
		p.r.countError(err)
		return nil, err
	}
	return response, nil
}

// await is instance.await, but also ends if the leader resigns.
func (p *Proposal) await() error {
	answered := make(chan error, 1)
	go func() { answered <- p.future.Error() }()
	select {
	case err := <-answered:
		return err
	case <-p.office.ctx.Done():
		return raft.ErrLeadershipLost
	case <-p.via.stop:
		return raft.ErrRaftShutdown
	}
}

// Wait returns the instrument's last sequence number once a quorum has the batch on disk
// and this member has applied it. Call it exactly once.
//
// After CODE_NOT_LEADER or CODE_UNAVAILABLE the batch may still have been stored. The
// writer finds out when it opens the stream again.
func (p *Proposal) Wait() (lastSeq uint64, err error) {
	response, err := p.wait()
	if err != nil {
		return 0, err
	}
	result, ok := response.(statemachine.AppendResult)
	if !ok {
		return 0, fmt.Errorf("response of type %T to a batch", response)
	}
	return result.LastSeq, nil
}

// ProposeBatch hands a batch to Raft and returns before the batch is stored, so that many
// batches can be in flight. Batches that one goroutine proposes are applied in that
// order. batch must have passed record.ParseBatch and must never be changed. While
// InFlightBytes are in flight, ProposeBatch blocks until ctx is done.
func (r *Replica) ProposeBatch(ctx context.Context, batch []byte) *Proposal {
	b, err := record.TrustBatch(batch)
	if err != nil {
		return &Proposal{r: r, err: err}
	}
	return r.ProposeParsed(ctx, &b, nil)
}

// ProposeParsed is ProposeBatch for a result of record.ParseBatch or memtable.ParsePacked. packed is the batch's packed
// form in memory of its own, or nil.
func (r *Replica) ProposeParsed(ctx context.Context, b *record.Batch, packed []byte) *Proposal {
	entry, bytes := r.machine.BatchEntry(b, packed)
	p := r.propose(ctx, entry, int64(bytes))
	p.data = entry.Data
	return p
}

// OpenStream raises the epoch of an instrument's stream and returns its last record.
func (r *Replica) OpenStream(ctx context.Context, sym record.Symbol, epoch uint64) (store.OpenResult, error) {
	response, err := r.propose(ctx, statemachine.OpenStreamEntry(sym, epoch), 0).wait()
	if err != nil {
		return store.OpenResult{}, err
	}
	result, ok := response.(store.OpenResult)
	if !ok {
		return store.OpenResult{}, fmt.Errorf("response of type %T to an opened stream", response)
	}
	return result, nil
}

// Trim removes records from the shard; see store.Shard.Trim. It is accepted even on a full disk.
func (r *Replica) Trim(ctx context.Context, trims []store.StreamTrim) error {
	entry := statemachine.TrimEntry(trims)
	_, err := r.propose(ctx, entry, int64(len(entry.Data))).wait()
	return err
}

// SetOwned replaces the list of instruments that the shard owns.
func (r *Replica) SetOwned(ctx context.Context, instruments []record.Symbol) error {
	r.ownedMu.Lock()
	defer r.ownedMu.Unlock()
	return r.proposeOwned(ctx, instruments)
}

func (r *Replica) proposeOwned(ctx context.Context, instruments []record.Symbol) error {
	_, err := r.propose(ctx, statemachine.SetOwnedEntry(instruments), 0).wait()
	return err
}

// Commit returns once an entry from package statemachine, which holds that many records, is applied.
func (r *Replica) Commit(ctx context.Context, entry raft.Log, records int) error {
	_, err := r.propose(ctx, entry, int64(len(entry.Data)+records*record.Size)).wait()
	return err
}

// proposalBytesMin is the minimum that a proposal counts against InFlightBytes.
const proposalBytesMin = 1 << 10

// propose hands an entry to Raft. bytes is charged against InFlightBytes until the entry is applied.
func (r *Replica) propose(ctx context.Context, entry raft.Log, bytes int64) *Proposal {
	office := r.resignation.office.Load()
	if err := r.mayPropose(&entry); err != nil {
		return &Proposal{r: r, err: err}
	}
	if onlyFollows(ctx) {
		return &Proposal{r: r, err: r.notLeader()}
	}
	// A batch larger than the whole budget may pass, but alone. A small entry costs Raft
	// more memory than its data.
	bytes = min(max(bytes, proposalBytesMin), r.budget)
	if err := r.inFlight.Acquire(ctx, bytes); err != nil {
		return &Proposal{r: r, err: err}
	}
	r.gate.RLock()
	defer r.gate.RUnlock()
	if r.closed.Load() {
		r.inFlight.Release(bytes)
		return &Proposal{r: r, err: unavailable("the node is stopping")}
	}
	r.pending.Add(1)
	r.metrics.proposals.Inc()
	r.metrics.inFlightBytes.Add(float64(bytes))
	i := r.current.Load()
	return &Proposal{r: r, via: i, office: office, bytes: bytes, future: i.raft.ApplyLog(entry, r.cfg.ApplyTimeout)}
}

func (r *Replica) answered(bytes int64) {
	r.inFlight.Release(bytes)
	r.pending.Add(-1)
	r.metrics.proposals.Dec()
	r.metrics.inFlightBytes.Sub(float64(bytes))
}

// CheckWritable returns the error that an append would get now, or nil.
func (r *Replica) CheckWritable() error { return r.mayPropose(new(raft.Log)) }

// mayPropose refuses a proposal that cannot succeed, before it costs anything.
func (r *Replica) mayPropose(entry *raft.Log) error {
	switch {
	case r.closed.Load() || r.broken.Load():
		return unavailable("the node is stopping")
	case !r.IsLeader():
		return r.notLeader()
	case r.resignation.underWay.Load():
		return unavailable("member %s is handing leadership over", r.cfg.ID)
	case statemachine.MakesRoom(entry), statemachine.GuardsJournal(entry), statemachine.StepsMove(entry), statemachine.UsesIdentity(entry):
		return nil
	case r.disk.Full():
		return rpcerr.New(storagepb.Code_CODE_DISK_FULL,
			"member %s: %d bytes of disk space are left, below the reserve: free space or add a larger disk", r.cfg.ID, r.disk.FreeBytes())
	}
	if why := r.health.Load().noRoom; why != "" {
		return rpcerr.New(storagepb.Code_CODE_DISK_FULL, "shard %s: %s: free space there or add larger disks", r.cfg.Shard, why)
	}
	return nil
}

func unavailable(format string, args ...any) *rpcerr.Error {
	return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, format, args...)
}

// notLeader names the leader, if one is known.
func (r *Replica) notLeader() *rpcerr.Error {
	address, id := r.raft().LeaderWithID()
	e := rpcerr.New(storagepb.Code_CODE_NOT_LEADER, "member %s does not lead shard %s; no leader is known", r.cfg.ID, r.cfg.Shard)
	e.Term = r.raft().CurrentTerm()
	if id != "" && string(id) != r.cfg.ID {
		e.LeaderID, e.LeaderAddress = string(id), string(address)
		e.Message = fmt.Sprintf("member %s does not lead shard %s; %s at %s does", r.cfg.ID, r.cfg.Shard, id, address)
	}
	return e
}

// rpcErrorOf turns an error of the Raft library into an *rpcerr.Error that tells the caller what
// to do.
func (r *Replica) rpcErrorOf(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost):
		return r.notLeader()
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		r.noteTransferStuck()
		return unavailable("member %s is handing leadership over", r.cfg.ID)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s could not queue the entry within %s", r.cfg.ID, r.cfg.ApplyTimeout)
	}
	return unavailable("member %s: %v", r.cfg.ID, err)
}

// noteTransferStuck restarts Raft if a leadership transfer does not seem to end; see
// restartRaft.
func (r *Replica) noteTransferStuck() {
	since := r.transferStuck.Load()
	if since == nil {
		now := time.Now()
		r.transferStuck.CompareAndSwap(nil, &now)
		return
	}
	if time.Since(*since) < transferStuckAfter*r.cfg.ElectionTimeout {
		return
	}
	if r.transferStuck.CompareAndSwap(since, nil) {
		r.background.Go(func() { r.restartRaft("a transfer of leadership does not end") })
	}
}

func (r *Replica) countError(err error) {
	code := storagepb.Code_CODE_UNSPECIFIED
	if e := rpcerr.FromError(err); e != nil {
		code = e.Code
	}
	r.metrics.errorsByCode.WithLabelValues(code.String()).Inc()
}
