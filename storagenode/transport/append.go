package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

type appendStream = storagepb.RaftTransport_AppendEntriesClient

// callStream is a stream for calls that wait for their answer. The first call opens it,
// and so does the first call after an error.
type callStream struct {
	mu     sync.Mutex // held during a call
	stream appendStream
	cancel context.CancelFunc
}

// call sends messages and returns one answer for all of them: the first rejection, or the last answer if all succeed.
func (c *callStream) call(ctx context.Context, client storagepb.RaftTransportClient, messages []*storagepb.AppendEntriesRequest, timeout time.Duration) (*storagepb.AppendEntriesResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.open(ctx, client); err != nil {
		return nil, err
	}
	expiry := time.AfterFunc(timeout, c.cancel)
	answer, err := c.exchange(messages)
	if err != nil || !expiry.Stop() {
		c.cancel()
		c.stream = nil
	}
	return answer, err
}

func (c *callStream) open(ctx context.Context, client storagepb.RaftTransportClient) error {
	if c.stream != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	stream, err := client.AppendEntries(ctx)
	if err != nil {
		cancel()
		return err
	}
	c.stream, c.cancel = stream, cancel
	return nil
}

func (c *callStream) exchange(messages []*storagepb.AppendEntriesRequest) (*storagepb.AppendEntriesResponse, error) {
	for _, m := range messages {
		if err := c.stream.Send(m); err != nil {
			return nil, streamError(c.stream, err)
		}
	}
	return receiveAll(c.stream, len(messages))
}

// streamError returns why a stream broke. Send's own error does not give the cause.
func streamError(stream appendStream, err error) error {
	if _, recvErr := stream.Recv(); recvErr != nil {
		return recvErr
	}
	return err
}

func receiveAll(stream appendStream, n int) (*storagepb.AppendEntriesResponse, error) {
	var answer *storagepb.AppendEntriesResponse
	for range n {
		m, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if m.Error != "" {
			return nil, fmt.Errorf("peer %s: %s", m.Header.GetAddr(), m.Error)
		}
		if answer == nil || answer.Success {
			answer = m
		}
	}
	return answer, nil
}

// messages splits a request into messages and caps their commit index at what the leader has on disk. The library
// counts the leader's own copy of an entry towards the quorum before it is synced, and followers must not learn of such
// a commit early.
func (t *Transport) messages(args *raft.AppendEntriesRequest) []*storagepb.AppendEntriesRequest {
	return splitAppend(args, min(args.LeaderCommitIndex, t.opts.Log.Durable()), t.opts.MessageBytesMax)
}

// errCompacted makes the library try again. It then finds that it has to send a snapshot.
var errCompacted = errors.New("the entries were compacted while they were read")

// checkRequest returns an error if the log may have changed while the library read the request from it.
func (t *Transport) checkRequest(args *raft.AppendEntriesRequest) error {
	if slices.ContainsFunc(args.Entries, raftlog.IsSynthetic) {
		return errCompacted
	}
	return t.checkTerm(args.Term)
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.checkRequest(args); err != nil {
		return err
	}
	calls, p, err := t.member(id, target)
	if err != nil {
		return err
	}
	stream, timeout := &p.appends, t.opts.AppendTimeout
	beats := isHeartbeat(args)
	if beats {
		stream, timeout = &p.heartbeats, t.opts.HeartbeatTimeout
		t.beats.wait(calls, time.Duration(p.beat.Load()))
	}
	sent := time.Now()
	next := sent.Sub(began) + sleep.Left(max(t.opts.HeartbeatEvery, 1))
	m, err := stream.call(calls, p.raft, t.messages(args), timeout)
	if t.noteRefused(err) != nil {
		t.forgetWrong(target, p, err)
		if beats {
			t.wakePipelines() // the follower may have restarted, and forgotten what is committed
		} else {
			t.awaitReturn(id, target, args.RPCHeader, args.Term)
		}
		return fmt.Errorf("append entries to %s at %s: %w", id, target, err)
	}
	responseFromProto(m, resp)
	t.progress.answered(id, args, resp)
	if beats {
		p.beat.Store(int64(next))
		if resp.Success && resp.Term == args.Term {
			t.progress.followed(id, args.Term, sent)
		}
	}
	return nil
}

// pipeline sends requests without waiting for earlier answers. Its first error ends it.
// The library then makes single calls until it opens another pipeline.
type pipeline struct {
	t      *Transport
	id     raft.ServerID
	stream appendStream
	ctx    context.Context
	cancel context.CancelFunc

	// informed is the index of the last entry if the follower has it and knows that it is
	// committed, else 0.
	informed atomic.Uint64
	idleAt   uint64 // the log's last index when the previous idle wait began

	unanswered chan *appendFuture // in the order sent
	answered   chan raft.AppendFuture
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	calls, p, err := t.member(id, target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(calls)
	stream, err := p.raft.AppendEntries(ctx)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("pipeline to %s at %s: %w", id, target, err)
	}
	pipe := &pipeline{
		t: t, id: id, stream: stream, ctx: ctx, cancel: cancel,
		unanswered: make(chan *appendFuture, t.opts.PipelineMax),
		answered:   make(chan raft.AppendFuture, t.opts.PipelineMax),
	}
	go pipe.receive()
	return pipe, nil
}

// AppendEntries implements raft.AppendPipeline. It blocks while PipelineMax
// requests are unanswered.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.t.checkRequest(args); err != nil {
		return nil, err
	}
	if len(args.Entries) == 0 && args.PrevLogEntry > 0 && args.PrevLogEntry == p.informed.Load() && p.waitIdle(args.PrevLogEntry) {
		f := &appendFuture{start: time.Now(), args: args, resp: resp, done: make(chan struct{})}
		f.finish(errOvertaken) // the library reads only the futures that Consumer yields
		return f, nil
	}
	messages := p.t.messages(args)
	f := &appendFuture{start: time.Now(), args: args, resp: resp, parts: len(messages), done: make(chan struct{})}
	f.committed = messages[len(messages)-1].LeaderCommitIndex
	select {
	case p.unanswered <- f:
	case <-p.ctx.Done():
		return nil, raft.ErrPipelineShutdown
	}
	for _, m := range messages {
		if err := p.stream.Send(m); err != nil {
			p.cancel()
			return nil, fmt.Errorf("pipeline to %s: %w", p.id, err)
		}
	}
	return f, nil
}

var errOvertaken = errors.New("an empty request was not sent, because one with entries follows")

// waitIdle delays an empty request until the log grows, for a limited time. The library keeps sending empty requests to
// announce the commit index, even to a follower that knows it. They would be most of an idle shard's work. Heartbeats
// continue meanwhile.
func (p *pipeline) waitIdle(last uint64) (grown bool) {
	wait := p.t.opts.HeartbeatTimeout / idleWaitDivisor
	if last == p.idleAt {
		wait *= idleWaitFactor
	}
	p.idleAt = last
	timer := time.NewTimer(sleep.Left(wait))
	defer timer.Stop()
	select {
	case <-p.t.opts.Log.Grown(last):
		return true
	case <-p.t.idleEnded():
	case <-timer.C:
	case <-p.ctx.Done():
	}
	return false
}

// EndIdleWaits wakes idle pipelines and delayed heartbeats. A member calls it when it stops leading. The library sends
// heartbeats to a follower until its pipeline has ended, and they would keep the others from electing a leader.
func (t *Transport) EndIdleWaits() {
	t.Hurry()()
	t.wakePipelines()
}

func (t *Transport) wakePipelines() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idleEnd != nil {
		close(t.idleEnd)
		t.idleEnd = nil
	}
}

func (t *Transport) idleEnded() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idleEnd == nil {
		t.idleEnd = make(chan struct{})
	}
	return t.idleEnd
}

// idleWaitDivisor limits the first idle wait to HeartbeatTimeout/idleWaitDivisor. Stepping down and shutting Raft down
// both block until an idle wait ends.
const idleWaitDivisor = 2

// While the log does not grow, each idle wait after the first lasts idleWaitFactor times as long as the first.
const idleWaitFactor = 6

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answered }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.cancel()
	return nil
}

// receive passes answers to Consumer in order. It drops a request that failed, because
// the library would take it for a sign of life. The library notices the end of the
// pipeline at its next AppendEntries.
func (p *pipeline) receive() {
	defer p.cancel()
	for {
		select {
		case f := <-p.unanswered:
			if !p.await(f) {
				return
			}
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *pipeline) await(f *appendFuture) bool {
	// The timeout also covers passing the answer on: after a rejection, the library reads no more answers.
	defer time.AfterFunc(p.t.opts.AppendTimeout, p.cancel).Stop()
	m, err := receiveAll(p.stream, f.parts)
	if p.t.noteRefused(err) != nil {
		p.t.opts.Logger.Debug("pipeline ended", "peer", p.id, "error", err)
		f.finish(err)
		return false
	}
	responseFromProto(m, f.resp)
	p.t.progress.answered(p.id, f.args, f.resp)
	last := f.args.PrevLogEntry
	if n := len(f.args.Entries); n > 0 {
		last = f.args.Entries[n-1].Index
	}
	if f.resp.Success && f.committed >= last {
		p.informed.Store(last)
	}
	f.finish(nil)
	select {
	case p.answered <- f:
		return true
	case <-p.ctx.Done():
		return false
	}
}

// appendFuture is one request of a pipeline.
type appendFuture struct {
	start time.Time
	args  *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	parts int // number of messages
	// committed is the commit index that the follower is told.
	committed uint64
	done      chan struct{}
	err       error // valid once done is closed
}

func (f *appendFuture) finish(err error) {
	f.err = err
	close(f.done)
}

// Error implements raft.Future.
func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}

// Start implements raft.AppendFuture.
func (f *appendFuture) Start() time.Time { return f.start }

// Request implements raft.AppendFuture.
func (f *appendFuture) Request() *raft.AppendEntriesRequest { return f.args }

// Response implements raft.AppendFuture.
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.resp }
