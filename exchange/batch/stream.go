package batch

import (
	"context"
	"runtime"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// Stream is the client of a call of Batches. It sends the requests that are waiting together, and waits for
// no more. Any goroutines may call Send, and one Receive. It ends with the context of Open.
type Stream struct {
	grpc.ClientStream

	mu      sync.Mutex
	changed sync.Cond
	waiting []byte // a list
	ended   bool

	in       Carrier
	received [][]byte
	taken    int // of received
}

// Open calls Batches. The first Receive tells whether the exchange knows that method.
func Open(ctx context.Context, conn grpc.ClientConnInterface) (*Stream, error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, pb.BatchEntry_Batches_FullMethodName)
	if err != nil {
		return nil, err
	}
	s := &Stream{ClientStream: stream}
	s.changed.L = &s.mu
	context.AfterFunc(ctx, s.end)
	go s.write()
	return s, nil
}

func (s *Stream) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.changed.Broadcast()
}

// Send queues a request, which may be nil. It blocks while the exchange does not read. Receive reports the end of the
// stream.
func (s *Stream) Send(id uint64, request proto.Message) {
	s.mu.Lock()
	for len(s.waiting) >= listBytesMax && !s.ended {
		s.changed.Wait()
	}
	s.mu.Unlock()
	s.offer(id, []Call{{Request: request}})
}

// offer queues requests with consecutive ids, for a caller that bounds them itself. It never blocks.
func (s *Stream) offer(firstID uint64, calls []Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return
	}
	if len(s.waiting) == 0 {
		s.changed.Broadcast()
	}
	for i := range calls {
		s.waiting = Append(s.waiting, firstID+uint64(i), calls[i].Request)
	}
}

func (s *Stream) write() {
	defer s.end()
	var out Carrier
	for list := s.take(nil); list != nil && out.Send(s.ClientStream, list, false) == nil; {
		list = s.take(list[:0])
	}
}

// take exchanges the waiting requests for an empty buffer. It returns nil at the end.
func (s *Stream) take(empty []byte) (list []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting) == 0 && !s.ended {
		s.changed.Wait()
	}
	if s.ended {
		return nil
	}
	s.mu.Unlock()
	runtime.Gosched() // callers that are ready to run add their requests first
	s.mu.Lock()
	list, s.waiting = s.waiting, empty
	s.changed.Broadcast()
	return list
}

// Receive returns the next answer. Its Message is an OrderResponse.
func (s *Stream) Receive() (Element, error) {
	for s.taken == len(s.received) {
		message, err := s.in.Receive(s.ClientStream)
		if err != nil {
			return Element{}, err
		}
		s.taken = 0
		if s.received, err = Split(message, s.received[:0]); err != nil || len(s.received) > ElementsMax {
			return Element{}, status.Error(codes.Internal, "the exchange has sent a malformed list of answers")
		}
	}
	s.taken++
	return Parse(s.received[s.taken-1])
}
