package storagenode

import (
	"context"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// Read serves storagepb.JournalServer. Like Tail, it reads in steps.
func (j *journal) Read(req *storagepb.JournalReadRequest, stream grpc.ServerStreamingServer[storagepb.JournalFrames]) error {
	leave, err := j.server.enter("tail")
	if err != nil {
		return err
	}
	defer leave()
	r := &journalRead{server: j.server, req: req, stream: stream}
	return j.server.follow(stream.Context(), r.step, func() error { return stream.Send(new(storagepb.JournalFrames)) })
}

// journalRead is a call of Read.
type journalRead struct {
	server *Server
	req    *storagepb.JournalReadRequest
	stream grpc.ServerStreamingServer[storagepb.JournalFrames]
	next   uint64 // seq of the next carrier; 0 before the first step
}

// step sends all new frames. It returns a channel that announces more, or nil at the end of the call.
func (r *journalRead) step(ctx context.Context) (more <-chan struct{}, err error) {
	first := r.next == 0
	view, err := r.server.replica.Read(ctx, !first && r.server.replica.IsLeader())
	if err != nil {
		return nil, err
	}
	defer view.Release()
	if r.req.Follow && view.Shard.HasReserved() {
		if more, err = view.Shard.Watch(frame.Stream); err != nil {
			return nil, err
		}
	}
	state, carriers, err := r.server.journalOf(view.Shard)
	if err != nil {
		return nil, err
	}
	readable := (state.IsOpen() || r.req.Sealed && state.IsSealed()) && (first && state.Covers(r.req.After) || r.next > carriers.First)
	if first || !readable {
		if err := r.stream.Send(&storagepb.JournalFrames{State: state}); err != nil || !readable {
			return nil, err
		}
		if r.req.After == state.End && !r.req.Follow && !r.req.Overlap {
			return nil, nil
		}
		if r.next, err = carriers.Seek(r.req.After); err != nil {
			return nil, err
		}
	}
	if r.req.Enough != 0 && !r.req.Follow {
		if carriers.Last, err = carriers.Reaching(r.req.Enough); err != nil {
			return nil, err
		}
	}
	if r.next > carriers.Last {
		return more, nil
	}
	c := &chunker{server: r.server, stream: r, packed: true, isJournal: true}
	if _, err := scanInto(c, view, frame.Stream, store.ScanOptions{FromSeq: r.next, ToSeq: carriers.Last}); err != nil {
		return nil, retryTrimmed(err)
	}
	r.next = carriers.Last + 1
	return more, c.flush()
}

// Send sends a chunker's message.
func (r *journalRead) Send(m *storagepb.Records) error {
	return r.stream.Send(&storagepb.JournalFrames{Pages: m.Data})
}
