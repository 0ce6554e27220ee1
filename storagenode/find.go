package storagenode

import (
	"context"
	"runtime"
	"sync/atomic"
	"weak"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// finder serves storagepb.FinderServer.
type finder struct {
	storagepb.UnimplementedFinderServer
	server    *Server
	searching chan struct{} // one element for each search that runs; the others wait, and leave processors to the writer
	recent    recentRecords
	journal   atomic.Pointer[knownJournal]
}

func newFinder(s *Server) *finder {
	return &finder{server: s, searching: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// Find serves storagepb.FinderServer.
func (f *finder) Find(ctx context.Context, req *storagepb.FindRequest) (*storagepb.FindResponse, error) {
	q, err := finding.QueryOf(req.Query)
	if err != nil {
		return nil, asStatus(err)
	}
	leave, err := f.server.enter("find")
	if err != nil {
		return nil, err
	}
	defer leave()
	view, err := f.server.replica.Read(ctx, req.Stale && !req.Journal)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	select {
	case f.searching <- struct{}{}:
		defer func() { <-f.searching }()
	case <-ctx.Done():
		return nil, asStatus(ctx.Err())
	}
	for {
		moves := view.Shard.Moves()
		out, err := f.answer(ctx, view.Shard, moves, req, q)
		if view.Shard.Moves() == moves {
			return out, asStatus(err)
		}
	}
}

// guarded returns Find with the checks that a call over a connection passes.
func (f *finder) guarded() func(context.Context, *storagepb.FindRequest) (*storagepb.FindResponse, error) {
	guard, info := f.server.guard(), &grpc.UnaryServerInfo{FullMethod: storagepb.Finder_Find_FullMethodName}
	return func(ctx context.Context, req *storagepb.FindRequest) (out *storagepb.FindResponse, err error) {
		sent, _ := metadata.FromOutgoingContext(ctx)
		_, err = guard.unary(metadata.NewIncomingContext(ctx, sent), req, info, func(ctx context.Context, _ any) (_ any, err error) {
			out, err = f.Find(ctx, req)
			return nil, err
		})
		return out, err
	}
}

// answer returns an answer that holds unless moves has changed meanwhile.
func (f *finder) answer(ctx context.Context, shard *store.Shard, moves *storagepb.MoveState, req *storagepb.FindRequest, q *finding.Query) (out *storagepb.FindResponse, err error) {
	if shard.Knows(restoreStream) {
		return nil, rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the shard is being restored, and lacks records until that has ended")
	}
	out = &storagepb.FindResponse{CompleteThrough: f.server.completeThrough(shard), MovesIndex: moves.GetIndex(), HasInstrument: shard.Serves(q.Instrument), KnowsRanges: true}
	if leaving := moves.GetLeaving(); leaving.Switched() { // the frozen streams end there
		out.CompleteThrough = min(out.CompleteThrough, leaving.Through)
	}
	if req.Streams {
		if out.Streams, err = shard.Find(ctx, q); err != nil {
			return nil, err
		}
	}
	if req.Journal {
		err = f.addJournal(out, shard, req, q)
	}
	return out, err
}

// addJournal adds what the shards may still lack.
func (f *finder) addJournal(out *storagepb.FindResponse, shard *store.Shard, req *storagepb.FindRequest, q *finding.Query) error {
	state, carriers, err := f.journalOf(shard)
	if err != nil {
		return err
	}
	out.IsOpen, out.End, out.Origin, out.IdentityBytes = state.IsOpen(), state.End, state.Origin, state.IdentityBytes
	after := min(req.JournalAfter, out.CompleteThrough)
	if !state.IsOpen() || !state.Covers(after) || state.End-after > recentRecordsMax {
		return nil
	}
	terms, openings, err := shard.CatalogThrough()
	if err != nil {
		return err
	}
	transactions, err := f.recent.after(shard, state, carriers, after)
	if err != nil {
		return err
	}
	trades := req.Trades
	if len(transactions) > 0 {
		trades = out.Streams.AppendTradeKeys(trades)
	}
	found, marks := finding.InJournal(q, transactions, trades)
	out.Journal, out.TermsThrough, out.OpeningsThrough = found, max(terms, marks.Terms), max(openings, marks.Opening)
	return nil
}

// knownJournal is the journal's state after a log entry.
type knownJournal struct {
	shard       weak.Pointer[store.Shard] // a snapshot replaces it, and then its memtables must be freed
	applied     uint64
	state       *storagepb.JournalState
	first, last uint64 // see frame.Carriers
}

// journalOf is that of the server, but reads the journal only once for each applied entry.
func (f *finder) journalOf(shard *store.Shard) (*storagepb.JournalState, frame.Carriers, error) {
	applied, known := shard.AppliedIndex(), f.journal.Load()
	isCurrent := known != nil && known.applied == applied && known.shard.Value() == shard && known.state.Timeline == f.server.replica.Timeline()
	if isCurrent {
		at := func(seq uint64) (record.Record, error) { return carrierAt(shard, seq) }
		return known.state, frame.Carriers{First: known.first, Last: known.last, At: at}, shard.CheckJournalHere()
	}
	state, carriers, err := f.server.journalOf(shard)
	if err == nil {
		f.journal.Store(&knownJournal{weak.Make(shard), applied, state, carriers.First, carriers.Last})
	}
	return state, carriers, err
}
