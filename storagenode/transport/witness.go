package transport

import (
	"context"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Witness is a member that checks its log against those of the others.
type Witness interface {
	// Supports returns an error if the member must not support a candidate whose log ends with this entry. The candidate
	// may be the member itself.
	Supports(last raftlog.EntryID) error
	// Screen returns an error if Raft must not see a leader's request.
	Screen(m *storagepb.AppendEntriesRequest) error
	// Chains and Entries serve storagepb.WitnessServer.
	Chains() map[uint64]uint64
	Entries(first, last uint64) []*raft.Log
}

// mayVote asks Options.MayVote and Options.Witness.
func (t *Transport) mayVote(lastIndex, lastTerm uint64, preVote bool) error {
	if err := t.opts.MayVote(lastIndex, preVote); err != nil || t.opts.Witness == nil {
		return err
	}
	return t.opts.Witness.Supports(raftlog.EntryID{Index: lastIndex, Term: lastTerm})
}

type witnessService struct {
	storagepb.UnimplementedWitnessServer
	w Witness
}

// Chains serves storagepb.WitnessServer.
func (s witnessService) Chains(context.Context, *storagepb.ChainsRequest) (*storagepb.ChainsResponse, error) {
	return &storagepb.ChainsResponse{Sums: s.w.Chains()}, nil
}

// Entries serves storagepb.WitnessServer.
func (s witnessService) Entries(_ context.Context, req *storagepb.EntriesRequest) (*storagepb.EntriesResponse, error) {
	b, err := proto.Marshal(&storagepb.AppendEntriesRequest{Entries: entriesToProto(s.w.Entries(req.First, req.Last))})
	return &storagepb.EntriesResponse{Entries: b}, err
}

// ChainsOf asks a member for Witness.Chains.
func (t *Transport) ChainsOf(s raft.Server) (map[uint64]uint64, error) {
	calls, p, err := t.peer(s.Address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.inGroup(calls), t.opts.VoteTimeout)
	defer cancel()
	answer, err := storagepb.NewWitnessClient(p.conn).Chains(ctx, &storagepb.ChainsRequest{})
	return answer.GetSums(), err
}

// EntriesOf asks a member for Witness.Entries.
func (t *Transport) EntriesOf(s raft.Server, first, last uint64) ([]*raft.Log, error) {
	calls, p, err := t.peer(s.Address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.inGroup(calls), t.opts.AppendTimeout)
	defer cancel()
	answer, err := storagepb.NewWitnessClient(p.conn).Entries(ctx, &storagepb.EntriesRequest{First: first, Last: last})
	if err != nil {
		return nil, err
	}
	var m storagepb.AppendEntriesRequest
	if err := proto.Unmarshal(answer.Entries, &m); err != nil {
		return nil, err
	}
	return entriesFromProto(m.Entries), nil
}
