package server

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
)

// session is one Session stream. One goroutine runs its requests in the order in which
// they arrive. Another sends the answers.
type session struct {
	e       *orderEntry
	stream  grpc.BidiStreamingServer[pb.SessionRequest, pb.SessionResponse]
	who     caller
	inOrder bool // see pb.InOrderKey

	mu      sync.Mutex
	changed *sync.Cond
	answers []*pb.SessionResponse // not sent yet
	waiting int                   // requests that wait for durability
	ended   bool                  // no more requests will come, or nobody receives the answers
	stopped bool                  // the server has ended the session

	began    bool            // the first request has come
	accounts map[uint64]bool // accounts for cancel_on_disconnect, nil without it; used only by receive
}

// Session serves a stream of requests. It ends when the client has closed its side and
// received all answers.
func (e *orderEntry) Session(stream grpc.BidiStreamingServer[pb.SessionRequest, pb.SessionResponse]) error {
	s := &session{e: e, stream: stream, who: callerOf(stream.Context())}
	s.inOrder = len(metadata.ValueFromIncomingContext(stream.Context(), pb.InOrderKey)) > 0
	s.changed = sync.NewCond(&s.mu)
	ctx, cancel := e.streaming(stream.Context())
	defer cancel()
	// If the server ends the session but the stream is intact, every request that was run is still answered.
	stop := context.AfterFunc(ctx, func() {
		broken := stream.Context().Err() != nil
		s.mu.Lock()
		s.stopped = !broken
		s.mu.Unlock()
		s.end(broken)
	})
	defer stop()
	e.metrics.Sessions.Inc()
	defer e.metrics.Sessions.Dec()
	received := make(chan error, 1)
	go func() {
		err := s.receive()
		s.cancelOnDisconnect()
		received <- err
	}()
	if err := s.send(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return streamEnd(stream.Context())
	}
	return <-received
}

// receive runs requests until the client closes its side, which is no error, or until
// the stream fails or a request is invalid.
func (s *session) receive() error {
	for {
		in, err := s.stream.Recv()
		if err == nil {
			err = s.take(in)
		}
		if err != nil {
			s.end(false)
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
}

// cancelOnDisconnect implements cancel_on_disconnect: it cancels all orders of the session's accounts, unless the server has ended
// the session.
func (s *session) cancelOnDisconnect() {
	s.mu.Lock()
	stopped := s.stopped
	s.mu.Unlock()
	if stopped {
		return
	}
	for account := range s.accounts {
		for !s.cancelAll(account) {
			select {
			case <-s.e.stopping:
				return
			case <-time.After(cancelRetryPause): // for example, until the outbox has room
			}
		}
	}
}

// cancelRetryPause is how long a session waits before it tries again to cancel orders.
const cancelRetryPause = 50 * time.Millisecond

// cancelAll cancels an account's orders, here or at the other exchange. It returns false if that must be
// tried again.
func (s *session) cancelAll(account uint64) bool {
	r := &pb.CancelAllRequest{Account: account}
	// Act as the client: an account that was not open when the order came may belong to someone else now.
	ctx := context.WithoutCancel(s.stream.Context())
	var err error
	here := func() bool {
		_, err = s.e.cancelAll(ctx, r)
		return !isUnavailable(err)
	}
	if !here() && s.e.options.Partner != nil {
		there := s.e.forward(ctx, pb.OrderEntry_CancelAll_FullMethodName, r, new(pb.CancelAllResponse), here)
		if isUnavailable(err) {
			err = there
		}
	}
	return err == nil || status.Code(err) == codes.NotFound || status.Code(err) == codes.PermissionDenied
}

// unknownAccountsMax bounds the unopened accounts that a session remembers for cancel_on_disconnect.
const unknownAccountsMax = 1024

func (s *session) take(in *pb.SessionRequest) error {
	if !s.began && in.CancelOnDisconnect {
		s.accounts = make(map[uint64]bool)
	}
	s.began = true
	var r request
	switch k := in.Request.(type) {
	case *pb.SessionRequest_Submit:
		r = s.e.submit(k.Submit)
	case *pb.SessionRequest_Cancel:
		r = s.e.cancel(k.Cancel)
	case *pb.SessionRequest_Amend:
		r = s.e.amend(k.Amend)
	default:
		return invalid("request", "missing in request_id %d; set submit, cancel or amend", in.RequestId)
	}
	added := s.accounts != nil && !s.accounts[r.account] && s.e.mayUse(s.who, r.account) != risk.NotYourAccount
	if added {
		s.accounts[r.account] = true
	}
	if !s.room() {
		return nil // nobody will receive the answer; the request was not run
	}
	answer := &pb.SessionResponse{RequestId: in.RequestId}
	switch {
	case !r.durable:
		answer.Response = s.e.run(s.stream.Context(), s.who, &r)
		s.put(answer)
	case !s.reserveWait():
		answer.Response = s.e.overloaded(s.who, &r)
		s.put(answer)
	default:
		s.takeDurable(&r, answer)
	}
	// Only a rejection shows that the request left no order: a standby may not know the account yet.
	if why := answer.Response.RejectReason; added && len(s.accounts) > unknownAccountsMax && why != "" && why != risk.Uncertain.String() {
		if _, open := s.e.x.Load().participantOf(r.account); !open {
			delete(s.accounts, r.account)
		}
	}
	if s.inOrder && answer.Response.Inconclusive(false) {
		return statusOf(risk.Unavailable, "a request must be sent again, so the later ones were not executed")
	}
	return nil
}

// takeDurable runs a request for which reserveWait has reserved a slot.
func (s *session) takeDurable(r *request, answer *pb.SessionResponse) {
	answer.Response = s.e.run(s.stream.Context(), s.who, r)
	if !waits(r, answer.Response) {
		s.e.durableWaits.Add(-1)
		s.settle(answer)
		return
	}
	s.e.whenDurable(answer.Response, func() { s.settle(answer) })
}

// reserveWait takes a slot for a request that waits for durability: one of the session's
// and one of the server's.
func (s *session) reserveWait() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting >= s.e.options.SessionDurableWaitsMax || !s.e.reserveWait() {
		return false
	}
	s.waiting++
	return true
}

// settle releases a request's slot and queues its answer.
func (s *session) settle(answer *pb.SessionResponse) {
	s.mu.Lock()
	s.waiting--
	s.answers = append(s.answers, answer)
	s.mu.Unlock()
	s.changed.Broadcast()
}

func (s *session) put(answer *pb.SessionResponse) {
	s.mu.Lock()
	s.answers = append(s.answers, answer)
	s.mu.Unlock()
	s.changed.Broadcast()
}

// room waits until the client has received enough answers for another request. It
// returns false if the session has ended.
func (s *session) room() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.ended && len(s.answers) >= s.e.options.SessionAnswersMax {
		s.changed.Wait()
	}
	return !s.ended
}

// end makes send return: at once if now is true, otherwise after all answers.
func (s *session) end(now bool) {
	s.mu.Lock()
	s.ended = true
	if now {
		s.waiting, s.answers = 0, nil
	}
	s.mu.Unlock()
	s.changed.Broadcast()
}

// send sends answers until the session has ended and all are sent.
func (s *session) send() error {
	for {
		batch := s.next()
		if batch == nil {
			return nil
		}
		for _, answer := range batch {
			if err := s.stream.Send(answer); err != nil {
				s.end(true)
				return err
			}
		}
	}
}

func (s *session) next() []*pb.SessionResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.answers) == 0 && (!s.ended || s.waiting > 0) {
		s.changed.Wait()
	}
	batch := s.answers
	s.answers = nil
	s.changed.Broadcast()
	return batch
}
