package storagenode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// journal serves storagepb.JournalServer.
type journal struct {
	storagepb.UnimplementedJournalServer
	server *Server
	ingest *ingest
}

// carrierBytes is about what a carrier takes in a table. It holds packed records, and does not pack again.
const carrierBytes = 88

// journalOf returns the state of a shard's journal, and its carriers.
func (s *Server) journalOf(shard *store.Shard) (*storagepb.JournalState, frame.Carriers, error) {
	if err := shard.CheckJournalHere(); err != nil {
		return nil, frame.Carriers{}, err
	}
	state, carriers, err := s.storedJournal(shard)
	return state, carriers, cmp.Or(shard.CheckJournalHere(), err) // a move may have emptied it meanwhile
}

// storedJournal is journalOf, also for a journal that a move has frozen.
func (s *Server) storedJournal(shard *store.Shard) (*storagepb.JournalState, frame.Carriers, error) {
	state := &storagepb.JournalState{Timeline: s.replica.Timeline(), IdentityBytes: shard.Identity().Bytes()}
	carriers := frame.Carriers{At: func(seq uint64) (record.Record, error) { return carrierAt(shard, seq) }}
	if !shard.HasReserved() {
		return state, carriers, nil
	}
	st, err := shard.Stats(frame.Stream)
	if state.Epoch, state.Seq, state.Chain = st.Epoch, st.LastSeq, st.Chain; err != nil || st.LastSeq == 0 {
		return state, carriers, err
	}
	last, err := carriers.At(st.LastSeq)
	if err != nil {
		return nil, carriers, err
	}
	tip, err := frame.TipOf(&last)
	if err != nil {
		return nil, carriers, err
	}
	carriers.First, carriers.Last = max(tip.Origin, st.TrimmedSeq+1), st.LastSeq
	first, err := carriers.At(carriers.First)
	if err != nil {
		return nil, carriers, err
	}
	if arrival := shard.Moves().GetJournal(); arrival.GetSeq() == tip.Seq {
		tip.Timeline, tip.Sealed = arrival.Timeline, !arrival.Open
	}
	state.Status = storagepb.JournalStatus_JOURNAL_STATUS_OPEN
	if tip.Sealed || tip.Timeline != state.Timeline {
		state.Status = storagepb.JournalStatus_JOURNAL_STATUS_SEALED
	}
	state.Start, state.End, state.Origin, state.Time = frame.EndOf(&first), tip.End, tip.Origin, tip.Time
	// Frames from before the origin go only with later ones. If they counted, a full journal would get no later ones.
	state.Bytes, state.DiskFreeBytes = (carriers.Last+1-carriers.First)*carrierBytes, s.replica.DiskFreeBytes()
	state.Exported, _ = shard.Mark(store.Exported)
	if published, epoch := shard.Mark(store.Published); epoch>>32 == state.Epoch>>32 { // the same incarnation
		state.Published = published
	}
	return state, carriers, nil
}

func carrierAt(shard *store.Shard, seq uint64) (record.Record, error) {
	it, err := shard.Scan(frame.Stream, store.ScanOptions{FromSeq: seq, ToSeq: seq})
	if err != nil {
		return record.Record{}, retryTrimmed(err)
	}
	defer it.Close()
	if !it.Next() {
		return record.Record{}, cmp.Or(retryTrimmed(it.Err()), fmt.Errorf("journal: %w: it lacks seq %d", record.ErrCorrupt, seq))
	}
	return it.Records()[0], nil
}

// retryTrimmed makes a caller that a trim has overtaken ask again. It then learns the journal's new start.
func retryTrimmed(err error) error {
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the journal was trimmed meanwhile: call again")
	}
	return err
}

// journalState returns the journal's state, with all that was acknowledged before since unless stale is set.
func (s *Server) journalState(ctx context.Context, stale bool, since time.Time) (*storagepb.JournalState, error) {
	view, err := s.replica.ReadSince(ctx, stale, since)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	state, _, err := s.journalOf(view.Shard)
	return state, asStatus(err)
}

// State serves storagepb.JournalServer.
func (j *journal) State(ctx context.Context, req *storagepb.JournalStateRequest) (*storagepb.JournalState, error) {
	began := time.Now()
	if req.WaitMillis > 0 {
		j.server.await(ctx, req.WaitMillis, false, func(uint64) bool {
			state, err := j.server.journalState(ctx, true, began)
			return err != nil || !state.IsOpen() || state.End != req.After
		})
	}
	state, err := j.server.journalState(ctx, false, began)
	if err != nil {
		return nil, err
	}
	j.server.exporters.describe(j.server.replica.LeadEnds(), state)
	return state, nil
}

// commit applies an entry, and returns the journal's state after it.
func (j *journal) commit(ctx context.Context, entry raft.Log) (*storagepb.JournalState, error) {
	if err := j.server.replica.Commit(ctx, entry, 0); err != nil {
		return nil, asStatus(err)
	}
	return j.server.journalState(ctx, true, time.Time{})
}

// Open serves storagepb.JournalServer.
func (j *journal) Open(ctx context.Context, req *storagepb.JournalOpenRequest) (*storagepb.JournalState, error) {
	state, err := j.server.journalState(ctx, false, time.Now())
	if err == nil {
		err = admitWriter(state, req)
	}
	if err != nil || state.Epoch == 0 && !req.Create {
		return state, err
	}
	if state.Epoch == 0 {
		owned, err := j.ingest.admit(ctx, []record.Symbol{accountStream})
		if err == nil && owned == 0 {
			err = rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "the journal belongs in the shard of %s; look it up in the shard map", accountStream)
		}
		if err == nil {
			err = j.server.replica.Commit(ctx, statemachine.ReserveEntry(), 0)
		}
		if err != nil {
			return nil, asStatus(err)
		}
	}
	entry := statemachine.OpenJournalEntry(req.Epoch)
	if req.Conditional {
		entry = statemachine.OpenJournalAtEntry(req.Epoch, req.Seq, req.Chain)
	}
	if state, err = j.commit(ctx, entry); err != nil {
		return nil, err
	}
	return state, admitWriter(state, req) // the role may have changed before the entry, and then nobody may learn of this epoch
}

// admitWriter lets only a follower write to a replica, and no follower to a site that trades.
func admitWriter(state *storagepb.JournalState, req *storagepb.JournalOpenRequest) error {
	switch replica := state.Site().GetReplica(); {
	case replica && !req.Follower:
		return rpcerr.New(storagepb.Code_CODE_FENCED, "this site is a replica, and takes records only from the other site")
	case !replica && req.Follower:
		return rpcerr.New(storagepb.Code_CODE_FENCED, "this site is no replica, and takes no records from another site")
	}
	return nil
}

var accountStream = record.MustSymbol(record.AccountStream)

// refuseBypass refuses a writer that would pass the journal by. Every exchange opens the accounts' stream before it writes.
func (s *Server) refuseBypass(ctx context.Context, syms []record.Symbol) error {
	if i := slices.IndexFunc(syms, store.IsReserved); i >= 0 {
		return errReserved(syms[i])
	}
	if !slices.Contains(syms, accountStream) {
		return nil
	}
	state, err := s.journalState(ctx, false, time.Now())
	if err != nil || !state.IsOpen() {
		return err
	}
	e := rpcerr.New(storagepb.Code_CODE_FENCED, "this cluster takes records only through its journal: upgrade the exchange and its subscriber")
	e.Instrument, e.Epoch = record.AccountStream, state.Epoch
	return e
}

func errReserved(sym record.Symbol) error {
	return rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s: the name is reserved for the journal", sym)
}

// NoteExported serves storagepb.JournalServer.
func (j *journal) NoteExported(ctx context.Context, req *storagepb.JournalNote) (*storagepb.JournalState, error) {
	state, err := j.server.journalState(ctx, false, time.Now())
	if err != nil {
		return nil, err
	}
	isBackup := state.GetIdentity() == nil || state.GetIdentity().Lake == incoming(ctx, client.LakeKey)
	if isBackup || req.Failed {
		j.server.exporters.add(j.server.replica.LeadEnds(), req)
	}
	if req.Failed || !state.IsOpen() || state.Exported == req.Position {
		return state, nil
	}
	if err := j.server.commitForLake(ctx, statemachine.MarkEntry(store.Exported, 0, req.Position)); err != nil {
		return nil, asStatus(err)
	}
	return j.server.journalState(ctx, true, time.Time{})
}

// NotePublished serves storagepb.JournalServer.
func (j *journal) NotePublished(ctx context.Context, req *storagepb.JournalNote) (*storagepb.JournalState, error) {
	state, err := j.server.journalState(ctx, false, time.Now())
	if err != nil || !state.IsOpen() || state.Published == req.Position {
		return state, err
	}
	return j.commit(ctx, statemachine.MarkEntry(store.Published, req.Epoch, req.Position))
}

// Trim serves storagepb.JournalServer.
func (j *journal) Trim(ctx context.Context, req *storagepb.JournalTrimRequest) (*storagepb.JournalState, error) {
	view, err := j.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	state, carriers, err := j.server.journalOf(view.Shard)
	if err != nil || !state.IsOpen() {
		return state, asStatus(err)
	}
	kept, err := carriers.SeekBefore(func(c *record.Record) bool {
		return frame.EndOf(c) > req.Through || req.KeepFromTime != 0 && c.Time >= req.KeepFromTime
	})
	if err != nil || kept == carriers.First {
		return state, asStatus(err)
	}
	trim, err := view.Shard.PlanJournalTrim(kept - 1)
	if err != nil {
		return nil, asStatus(err)
	}
	return j.commit(ctx, statemachine.TrimEntry([]store.StreamTrim{trim}))
}
