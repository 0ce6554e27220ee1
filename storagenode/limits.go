package storagenode

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// undrainedMax is how many streams of one connection may time out because their client stopped reading. The server then
// closes the connection, which still buffers everything that was sent on those streams.
const undrainedMax = 4

// undrained records that a stream of the call's connection was ended because its client
// read nothing.
func undrained(ctx context.Context) {
	if c := connlimit.Of(ctx); c != nil && c.Faults.Add(1) >= undrainedMax {
		_ = c.Close() // gRPC notices it and frees all memory
	}
}

// slowReaders ends a stream if its client reads nothing for too long. Such a stream holds a query slot, memory and a
// pinned store. Raft's streams have their own timeouts.
type slowReaders struct {
	timeout time.Duration
	metrics *metrics
}

func (i slowReaders) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if info.FullMethod == storagepb.RaftTransport_AppendEntries_FullMethodName ||
		info.FullMethod == storagepb.RaftTransport_InstallSnapshot_FullMethodName {
		return handler(srv, ss)
	}
	overdue := make(chan struct{})
	s := &sendTimeoutStream{ServerStream: ss, timeout: i.timeout, overdue: sync.OnceFunc(func() { close(overdue) })}
	done := make(chan error, 1)
	go func() { done <- handler(srv, s) }()
	select {
	case err := <-done:
		return err
	case <-overdue:
		// Returning ends the stream, and then the handler's Send fails.
		i.metrics.readersEnded.Inc()
		undrained(ss.Context())
		return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "the client has read nothing from the stream for %s", i.timeout)
	}
}

// sendTimeoutStream calls overdue if sending a message takes too long.
type sendTimeoutStream struct {
	grpc.ServerStream
	timeout time.Duration
	overdue func()
	timer   *time.Timer // used only by the goroutine that sends
}

// SendMsg implements grpc.ServerStream.
func (s *sendTimeoutStream) SendMsg(m any) error {
	if s.timer == nil {
		s.timer = time.AfterFunc(s.timeout, s.overdue)
	} else {
		s.timer.Reset(s.timeout)
	}
	defer s.timer.Stop()
	return s.ServerStream.SendMsg(m)
}

// appendStream is an open append stream.
type appendStream struct {
	used    atomic.Int64  // time of the last batch, in ns since appendStreams.began
	pending atomic.Int64  // unanswered batches
	evicted chan struct{} // closed when another stream takes this one's place
}

// appendStreams limits the number of append streams. At the limit, a new stream evicts one that has been idle for at
// least idle.
type appendStreams struct {
	began time.Time
	max   int
	idle  time.Duration
	mu    sync.Mutex
	open  map[*appendStream]bool
}

func (a *appendStreams) now() int64 { return int64(time.Since(a.began)) }

// enter registers a new stream. It returns nil if the limit is reached and no stream can be evicted.
func (a *appendStreams) enter() *appendStream {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.open) >= a.max && !a.evict() {
		return nil
	}
	s := &appendStream{evicted: make(chan struct{})}
	s.used.Store(a.now())
	a.open[s] = true
	return s
}

// evict ends the stream that has been idle longest, if that is at least a.idle.
//
// REQUIRES: mu held.
func (a *appendStreams) evict() bool {
	var oldest *appendStream
	for s := range a.open {
		if s.pending.Load() == 0 && (oldest == nil || s.used.Load() < oldest.used.Load()) {
			oldest = s
		}
	}
	if oldest == nil || a.now()-oldest.used.Load() < int64(a.idle) {
		return false
	}
	delete(a.open, oldest)
	close(oldest.evicted)
	return true
}

func (a *appendStreams) leave(s *appendStream) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, s)
}

// enterAppend admits an append stream, or fails with CODE_OVERLOADED. Call leave when the stream ends.
func (s *Server) enterAppend() (place *appendStream, leave func(), err error) {
	if place = s.appends.enter(); place == nil {
		s.metrics.appendsRefused.Inc()
		return nil, nil, rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s serves %d append streams already, which is its limit", s.replica.ID(), s.appends.max)
	}
	s.metrics.appendStreams.Inc()
	return place, func() {
		s.appends.leave(place)
		s.metrics.appendStreams.Dec()
	}, nil
}
