package storagenode

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// transferTimeout bounds a leadership transfer, in addition to the caller's deadline.
const transferTimeout = 30 * time.Second

// admin serves storagepb.AdminServer.
type admin struct {
	storagepb.UnimplementedAdminServer
	server *Server
}

// Status serves storagepb.AdminServer.
func (a *admin) Status(ctx context.Context, req *storagepb.StatusRequest) (*storagepb.StatusResponse, error) {
	status := a.server.replica.Status
	if req.GetBrief() {
		status = a.server.replica.BriefStatus
	}
	st := status()
	st.Version = a.server.opts.Version
	if !req.GetBrief() {
		st.Backup = a.server.backup(ctx)
	}
	if tls := a.server.opts.TLS; tls != nil {
		st.TrustedAuthorities, st.CertificateIssuer = tls.Trusted(), tls.Issuer()
	}
	return st, nil
}

func membership(index uint64, err error) (*storagepb.MembershipResponse, error) {
	if err != nil {
		return nil, asStatus(err)
	}
	return &storagepb.MembershipResponse{MembershipIndex: index}, nil
}

// addressBytesMax is the length of the longest host name, and a port.
const addressBytesMax = 253 + len(":65535")

// AddLearner serves storagepb.AdminServer.
func (a *admin) AddLearner(ctx context.Context, req *storagepb.AddLearnerRequest) (*storagepb.MembershipResponse, error) {
	if len(req.Id) > replica.MaxIDBytes || len(req.Address) > addressBytesMax { // every snapshot holds them
		return nil, asStatus(rpcerr.New(storagepb.Code_CODE_INVALID, "id, address: %d and %d bytes; use at most %d and %d", len(req.Id), len(req.Address), replica.MaxIDBytes, addressBytesMax))
	}
	return membership(a.server.replica.AddLearner(ctx, req.Id, req.Address, req.PrevIndex))
}

// Promote serves storagepb.AdminServer.
func (a *admin) Promote(ctx context.Context, req *storagepb.PromoteRequest) (*storagepb.MembershipResponse, error) {
	return membership(a.server.replica.Promote(ctx, req.Id, req.PrevIndex))
}

// Remove serves storagepb.AdminServer.
func (a *admin) Remove(ctx context.Context, req *storagepb.RemoveRequest) (*storagepb.MembershipResponse, error) {
	return membership(a.server.replica.Remove(ctx, req.Id, req.PrevIndex))
}

// TransferLeadership serves storagepb.AdminServer.
func (a *admin) TransferLeadership(ctx context.Context, req *storagepb.TransferLeadershipRequest) (*storagepb.TransferLeadershipResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	id, err := a.server.replica.TransferLeadership(ctx, req.Id)
	if err != nil {
		return nil, asStatus(err)
	}
	return &storagepb.TransferLeadershipResponse{LeaderId: id}, nil
}

// Snapshot serves storagepb.AdminServer.
func (a *admin) Snapshot(ctx context.Context, _ *storagepb.SnapshotRequest) (*storagepb.SnapshotResponse, error) {
	out, err := a.server.replica.Snapshot(ctx)
	return out, asStatus(err)
}

// SafeToRestart serves storagepb.AdminServer.
func (a *admin) SafeToRestart(ctx context.Context, req *storagepb.SafeToRestartRequest) (*storagepb.SafeToRestartResponse, error) {
	safe, why := a.server.replica.SafeToRestart(ctx, req.Member)
	return &storagepb.SafeToRestartResponse{Safe: safe, Reason: why}, nil
}

// AssignInstruments serves storagepb.AdminServer.
func (a *admin) AssignInstruments(ctx context.Context, req *storagepb.AssignInstrumentsRequest) (*storagepb.AssignInstrumentsResponse, error) {
	instruments, err := assignable(req.Instruments)
	if err != nil {
		return nil, err
	}
	a.server.assigning.Lock()
	defer a.server.assigning.Unlock()
	if instruments, err = a.withoutDelisted(ctx, instruments); err != nil {
		return nil, asStatus(err)
	}
	if err := a.server.replica.SetOwned(ctx, instruments); err != nil {
		return nil, asStatus(err)
	}
	names := slices.Sorted(slices.Values(req.Instruments))
	return &storagepb.AssignInstrumentsResponse{Instruments: slices.Compact(names)}, nil
}

// withoutDelisted shortens a list by the instruments that the shard keeps by itself. The list must have them, because
// readers find records only through the shard map.
func (a *admin) withoutDelisted(ctx context.Context, instruments []record.Symbol) ([]record.Symbol, error) {
	view, err := a.server.replica.Read(ctx, false)
	if err != nil {
		return nil, err
	}
	defer view.Release()
	hasRecords := view.Shard.Delisted()
	slices.SortFunc(instruments, record.Symbol.Compare)
	for sym, has := range hasRecords {
		if _, named := slices.BinarySearchFunc(instruments, sym, record.Symbol.Compare); has && !named {
			e := rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s is delisted, but holds records: keep it on the list until an exporter with --keep-hot has trimmed them", sym)
			e.Instrument, e.LastSeq = sym.String(), 1
			return nil, e
		}
	}
	instruments = slices.DeleteFunc(instruments, func(sym record.Symbol) bool { return hasRecords[sym] })
	return instruments, checkListLength(len(instruments))
}

// checkListLength refuses a list before it is proposed: a larger entry might not fit into the log.
func checkListLength(n int) error {
	if n > sharddir.InstrumentsMax {
		return rpcerr.New(storagepb.Code_CODE_INVALID, "instruments: %d; a shard owns at most %d, use more shards", n, sharddir.InstrumentsMax)
	}
	return nil
}

// assignable parses names for a shard's list.
func assignable(names []string) (instruments []record.Symbol, err error) {
	if len(names) > sharddir.StreamsMax {
		return nil, checkListLength(len(names))
	}
	instruments = make([]record.Symbol, len(names))
	for i, name := range names {
		if instruments[i], err = symbol(name); err != nil {
			return nil, err
		}
		if store.IsReserved(instruments[i]) {
			return nil, errReserved(instruments[i])
		}
	}
	return instruments, nil
}

// trimStreamsMax is the maximum number of streams in a TrimRequest.
const trimStreamsMax = 1024

// Trim serves storagepb.AdminServer.
func (a *admin) Trim(ctx context.Context, req *storagepb.TrimRequest) (*storagepb.TrimResponse, error) {
	if n := len(req.Streams); n > trimStreamsMax {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "streams: %d of them; give at most %d", n, trimStreamsMax)
	}
	a.server.awaitDelivery(ctx, req.Streams)
	trims, err := a.planTrims(ctx, req.Streams)
	if err == nil && len(trims) > 0 {
		err = a.server.commitForLake(ctx, statemachine.TrimEntry(trims))
	}
	if err != nil {
		return nil, asStatus(err)
	}
	return &storagepb.TrimResponse{}, nil
}

// planTrims compares each stream's chain with the shard's. It skips streams that are already trimmed that far.
func (a *admin) planTrims(ctx context.Context, streams []*storagepb.StreamTrim) ([]store.StreamTrim, error) {
	leave, err := a.server.enter("trim")
	if err != nil {
		return nil, err
	}
	defer leave()
	view, err := a.server.replica.Read(ctx, false)
	if err != nil {
		return nil, err
	}
	defer view.Release()
	var trims []store.StreamTrim
	for i, s := range streams {
		if slices.ContainsFunc(streams[:i], func(earlier *storagepb.StreamTrim) bool { return earlier.Instrument == s.Instrument }) {
			return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "streams: instrument %.40q comes twice; name it once", s.Instrument)
		}
		sym, err := symbol(s.Instrument)
		if err != nil {
			return nil, err
		}
		if store.IsReserved(sym) {
			return nil, errReserved(sym)
		}
		plan := view.Shard.PlanTrim
		if s.Ended {
			plan = view.Shard.PlanEnd
		}
		t, err := plan(sym, s.ThroughSeq, s.Chain, s.Where)
		if err != nil {
			return nil, err
		}
		if t.Seq != 0 {
			trims = append(trims, t)
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return trims, nil
}

// Verify serves storagepb.AdminServer.
func (a *admin) Verify(_ *storagepb.VerifyRequest, stream grpc.ServerStreamingServer[storagepb.VerifyResponse]) error {
	leave, err := a.server.enter("verify")
	if err != nil {
		return err
	}
	defer leave()
	view, err := a.server.replica.Read(stream.Context(), true)
	if err != nil {
		return asStatus(err)
	}
	defer view.Release()
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	out := &verifySender{stream: stream, cancel: cancel}
	sum, err := view.Shard.Verify(ctx, out.finding, out.progress)
	if err != nil {
		return asStatus(err)
	}
	if out.err != nil {
		return out.err
	}
	return stream.Send(&storagepb.VerifyResponse{
		Files: sum.Files, Bytes: sum.Bytes, Records: sum.Records, Done: true, Ok: sum.Findings == 0,
	})
}

// verifySender sends findings and progress. If it cannot send, it cancels the check.
type verifySender struct {
	mu     sync.Mutex
	stream grpc.ServerStreamingServer[storagepb.VerifyResponse]
	cancel context.CancelFunc
	err    error
}

func (v *verifySender) send(m *storagepb.VerifyResponse) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.err != nil {
		return
	}
	if v.err = v.stream.Send(m); v.err != nil {
		v.cancel()
	}
}

func (v *verifySender) finding(f sharddir.Finding) {
	v.send(&storagepb.VerifyResponse{Finding: f.What, File: f.File, Offset: f.Offset})
}

func (v *verifySender) progress(s sharddir.Summary) {
	v.send(&storagepb.VerifyResponse{Files: s.Files, Bytes: s.Bytes, Records: s.Records})
}
