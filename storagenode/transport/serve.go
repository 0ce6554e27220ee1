package transport

import (
	"context"
	"errors"
	"io"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Register adds the transport's service to a server.
func (t *Transport) Register(s grpc.ServiceRegistrar) {
	storagepb.RegisterRaftTransportServer(s, &transportService{t: t})
	if t.opts.Witness != nil {
		storagepb.RegisterWitnessServer(s, witnessService{w: t.opts.Witness})
	}
}

// transportService hands the messages of peers to the Raft instance.
type transportService struct {
	storagepb.UnimplementedRaftTransportServer
	t *Transport
}

// errNotServing answers peers after StopServing.
var errNotServing = status.Error(codes.Unavailable, errTransportClosedMessage)

// deliver hands a command to the current Raft instance and waits for the answer. Once the instance has the command,
// the end of ctx does not end the wait: the command takes effect anyway.
func (t *Transport) deliver(ctx context.Context, command any, reader io.Reader) (any, error) {
	if t.serving.Err() != nil { // select would pick at random
		return nil, errNotServing
	}
	answers := make(chan raft.RPCResponse, 1) // buffered: the instance must never wait for us
	select {
	case t.consumer <- raft.RPC{Command: command, Reader: reader, RespChan: answers}:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	case <-t.serving.Done():
		return nil, errNotServing
	}
	select {
	case a := <-answers:
		return a.Response, a.Error
	case <-t.serving.Done():
		return nil, errNotServing
	}
}

// CallElection makes the current Raft instance call an election at once, as a leader does
// when it hands over leadership.
func (t *Transport) CallElection(ctx context.Context, id raft.ServerID) {
	_, _ = t.deliver(ctx, &raft.TimeoutNowRequest{RPCHeader: t.header(id)}, nil) // if it fails, the heartbeat timeout calls the election
}

type appendServer = grpc.BidiStreamingServer[storagepb.AppendEntriesRequest, storagepb.AppendEntriesResponse]

// appendAnswersMax bounds the answers of one stream that wait for the disk.
const appendAnswersMax = 64

// appendAnswer is an answer that waits until the log is on disk up to index.
type appendAnswer struct {
	message  *storagepb.AppendEntriesResponse
	index    uint64 // 0 if there is nothing to wait for
	losses   uint64 // the log's Losses before Raft got the request
	caughtUp bool   // see catchesUp
}

// await returns an error if the entries were dropped before they were on disk, even if
// the log has been reset since. Such entries are never acknowledged.
func (a *appendAnswer) await(ctx context.Context, log DurableLog) error {
	if a.index == 0 {
		return nil
	}
	if err := log.AwaitSince(ctx, a.losses, a.index); err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// AppendEntries serves one stream of a leader. Raft gets the requests in order, and the
// answers go out in order. The stages overlap: one request is decoded while Raft handles
// the one before, and answers to earlier ones wait for the disk.
func (s *transportService) AppendEntries(stream appendServer) error {
	requests := make(chan *storagepb.AppendEntriesRequest)
	answers := make(chan appendAnswer, appendAnswersMax)
	ended := make(chan error, 2)
	go func() { ended <- receiveRequests(stream, requests) }()
	go func() { ended <- s.handOver(stream.Context(), requests, answers) }()
	for {
		select {
		case a := <-answers:
			if err := a.await(stream.Context(), s.t.opts.Log); err != nil {
				return err
			}
			if a.caughtUp {
				if err := s.t.opts.OnCaughtUp(); err != nil {
					return status.Error(codes.Unavailable, err.Error())
				}
			}
			if err := stream.Send(a.message); err != nil {
				return err
			}
		case err := <-ended:
			return err
		case <-s.t.serving.Done():
			return errNotServing
		}
	}
}

// handOver hands requests to Raft, one after another. It returns at the first error or at
// the end of the stream.
func (s *transportService) handOver(ctx context.Context, requests <-chan *storagepb.AppendEntriesRequest, answers chan<- appendAnswer) error {
	leave := func() {}
	defer func() { leave() }()
	for first := true; ; first = false {
		select {
		case m := <-requests:
			if first {
				leave = s.t.senders.enter(m.Header)
			}
			a := appendAnswer{losses: s.t.opts.Log.Losses()}
			answer, err := s.appendEntries(ctx, m)
			if err != nil {
				return err
			}
			a.message = answer
			if answer.Success {
				last := raftlog.EntryID{Index: m.PrevLogEntry + uint64(len(m.Entries)), Term: m.PrevLogTerm}
				if n := len(m.Entries); n > 0 {
					last.Term = m.Entries[n-1].Term
				}
				a.index, a.caughtUp = last.Index, catchesUp(last, m.Term, m.LeaderCommitIndex)
			}
			select {
			case answers <- a:
			case <-ctx.Done():
				return ctx.Err()
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// receiveRequests forwards the stream's requests to the channel until the stream ends or its gRPC handler returns.
func receiveRequests(stream appendServer, requests chan<- *storagepb.AppendEntriesRequest) error {
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case requests <- m:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

func (s *transportService) appendEntries(ctx context.Context, m *storagepb.AppendEntriesRequest) (*storagepb.AppendEntriesResponse, error) {
	if err := s.t.logLock.Acquire(ctx, 1); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	defer s.t.logLock.Release(1)
	if w := s.t.opts.Witness; w != nil {
		if err := w.Screen(m); err != nil {
			return nil, err
		}
	}
	if err := s.t.admit(m.Term, m.Header); err != nil {
		return nil, err
	}
	answer, err := s.t.deliver(ctx, s.t.skipCompacted(appendFromProto(m)), nil)
	if _, isStatus := status.FromError(err); err != nil && isStatus {
		return nil, err
	}
	out := &storagepb.AppendEntriesResponse{}
	if err != nil {
		out.Error = err.Error()
	}
	if r, ok := answer.(*raft.AppendEntriesResponse); ok && r != nil {
		out.Header, out.Term, out.LastLog = headerToProto(r.RPCHeader), r.Term, r.LastLog
		out.Success, out.NoRetryBackoff = r.Success, r.NoRetryBackoff
	}
	return out, nil
}

// RequestVote serves storagepb.RaftTransportServer.
func (s *transportService) RequestVote(ctx context.Context, m *storagepb.RequestVoteRequest) (*storagepb.RequestVoteResponse, error) {
	if err := s.t.admit(m.Term, m.Header); err != nil {
		return nil, err
	}
	if err := s.t.mayVote(m.LastLogIndex, m.LastLogTerm, false); err != nil {
		return nil, err
	}
	header := headerFromProto(m.Header)
	answer, err := s.t.deliver(ctx, &raft.RequestVoteRequest{
		RPCHeader: header, Term: m.Term, Candidate: header.Addr,
		LastLogIndex: m.LastLogIndex, LastLogTerm: m.LastLogTerm, LeadershipTransfer: m.LeadershipTransfer,
	}, nil)
	if err != nil {
		return nil, err
	}
	r := answer.(*raft.RequestVoteResponse)
	return &storagepb.RequestVoteResponse{Header: headerToProto(r.RPCHeader), Term: r.Term, Granted: r.Granted}, nil
}

// RequestPreVote serves storagepb.RaftTransportServer.
func (s *transportService) RequestPreVote(ctx context.Context, m *storagepb.RequestPreVoteRequest) (*storagepb.RequestPreVoteResponse, error) {
	if err := s.t.admit(m.Term, m.Header); err != nil {
		return nil, err
	}
	if err := s.t.mayVote(m.LastLogIndex, m.LastLogTerm, true); err != nil {
		return nil, err
	}
	answer, err := s.t.deliver(ctx, &raft.RequestPreVoteRequest{
		RPCHeader: headerFromProto(m.Header), Term: m.Term,
		LastLogIndex: m.LastLogIndex, LastLogTerm: m.LastLogTerm,
	}, nil)
	if err != nil {
		return nil, err
	}
	r := answer.(*raft.RequestPreVoteResponse)
	return &storagepb.RequestPreVoteResponse{Header: headerToProto(r.RPCHeader), Term: r.Term, Granted: r.Granted}, nil
}

// TimeoutNow serves storagepb.RaftTransportServer.
func (s *transportService) TimeoutNow(ctx context.Context, m *storagepb.TimeoutNowRequest) (*storagepb.TimeoutNowResponse, error) {
	answer, err := s.t.deliver(ctx, &raft.TimeoutNowRequest{RPCHeader: headerFromProto(m.Header)}, nil)
	if err != nil {
		return nil, err
	}
	r := answer.(*raft.TimeoutNowResponse)
	return &storagepb.TimeoutNowResponse{Header: headerToProto(r.RPCHeader)}, nil
}
