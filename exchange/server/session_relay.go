package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
)

const (
	// relayedBytesMax bounds a session's forwarded requests that have no answer yet.
	relayedBytesMax = 16 << 20
	// jobBytes is about the memory that such a request needs besides its message.
	jobBytes = 512
)

// pass sends a request on the session's relay. If that has halted, pass runs the returned requests and reports false.
// The caller holds turn.
func (s *session) pass(j *job) bool {
	l, bytes := s.relay, jobBytes+proto.Size(j.in)
	j.bytes = bytes
	j.startWaiting()
	s.addRelayed(bytes)
	sent := l.send(context.Background(), &parcel{in: j.in, settle: func(out *pb.OrderResponse, err error) {
		switch {
		case out != nil:
			s.finish(j, out)
		case err != nil:
			s.lose(j, err)
		default:
			s.takeBack(l, j)
			return
		}
		s.addRelayed(-bytes)
	}})
	if !sent {
		s.addRelayed(-bytes)
		s.rerun(l)
	}
	return sent
}

func (s *session) addRelayed(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	full := s.relayedBytes >= relayedBytesMax
	if s.relayedBytes += bytes; full || s.ended {
		s.changed.Broadcast()
	}
}

// lose reports a request whose outcome is unknown. In a session with pb.InOrderKey, that answer would promise that no
// later request was executed. So such a session ends without it, as if the client's own connection had broken.
func (s *session) lose(j *job, why error) {
	if !s.inOrder {
		s.finish(j, failedAnswer(&j.request, why))
		return
	}
	s.fail(newStatus(codes.Unavailable, risk.Uncertain.String(), "unanswered requests may have been executed: "+status.Convert(why).Message()))
	s.finish(j, nil)
}

// takeBack keeps a request that a relay returns. It must run even if the client sends nothing more.
func (s *session) takeBack(l *relay, j *job) {
	if s.returned = append(s.returned, j); len(s.returned) == 1 {
		go func() {
			s.turn.Lock()
			defer s.turn.Unlock()
			s.rerun(l)
		}()
	}
}

// rerun runs the requests that a relay returns, unless that has been done. The first goes alone, and waits until either
// exchange accepts it. The caller holds turn.
func (s *session) rerun(l *relay) {
	if s.relay != l {
		return
	}
	<-l.halted
	returned := s.returned
	s.relay, s.returned = nil, nil
	for i, j := range returned {
		bytes := j.bytes
		s.execute(j, i > 0)
		s.flush()
		s.addRelayed(-bytes)
	}
}

// closeRelay waits for the outcome of all forwarded requests. The session must have ended.
func (s *session) closeRelay() {
	s.mu.Lock()
	for s.relayedBytes > 0 {
		s.changed.Wait()
	}
	s.mu.Unlock()
	s.turn.Lock()
	defer s.turn.Unlock()
	if s.relay != nil {
		s.relay.close()
	}
}
