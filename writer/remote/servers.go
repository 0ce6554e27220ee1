package remote

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

const (
	// The pause after a failure doubles from pauseMin to pauseMax.
	pauseMin, pauseMax = 10 * time.Millisecond, 500 * time.Millisecond
	// A silent server is left after answerWaitMin. That time doubles with each silence, in case the work is only slow.
	answerWaitMin, answerWaitMax = 3 * time.Second, 48 * time.Second
	// warnEvery is how often an outage is logged.
	warnEvery = 10 * time.Second
	// With a fixed window of flow control, gRPC sends no ping after each answer.
	windowBytes = 1 << 20
)

// servers are the sidecars of one engine. All calls go to one of them, and after a failure to the next. That takes a new connection,
// because a firewall may have forgotten the old one.
type servers struct {
	addresses []string
	dial      []grpc.DialOption
	log       *slog.Logger

	mu       sync.Mutex
	conn     *grpc.ClientConn // nil until the next call
	failures int
	isClosed bool
	trouble  error // of the last attempt
	warned   time.Time
	last     *pb.Status // the last answer
}

// pace spaces the attempts of one goroutine. The zero value is for the first.
type pace struct{ pause, answerWait time.Duration }

// rest returns false if ctx has ended.
func (p *pace) rest(ctx context.Context) bool {
	if p.pause == 0 {
		return ctx.Err() == nil
	}
	return sleep.For(ctx, p.pause)
}

// try makes one attempt with an encoded request.
func (s *servers) try(ctx context.Context, p *pace, method string, request []byte) (*pb.Status, *status.Status) {
	conn, err := s.connect()
	if err != nil {
		return nil, status.New(codes.Unavailable, err.Error())
	}
	answerWait := max(p.answerWait, answerWaitMin)
	attempt, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	answer := new(pb.Status)
	verdict := status.Convert(keys.Explain(conn.Invoke(attempt, method, request, answer)))
	isUnanswered := outcomeOf(verdict) == unanswered
	switch {
	case isUnanswered && isOver(ctx): // that is no fault of the server
	case isUnanswered, verdict.Code() == codes.ResourceExhausted:
		s.noteTrouble(conn, verdict)
		p.pause = min(max(2*p.pause, pauseMin), pauseMax)
		if isOver(attempt) {
			p.answerWait = min(2*answerWait, answerWaitMax)
		}
	default:
		s.noteAnswer(answer)
		*p = pace{}
	}
	return answer, verdict
}

// isOver also sees a deadline that the server has noticed before ctx has.
func isOver(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	isLate := has && time.Until(deadline) <= 0
	return isLate || ctx.Err() != nil
}

// ask repeats an idempotent call until it has a verdict.
func (s *servers) ask(ctx context.Context, method string, request proto.Message) (*pb.Status, error) {
	encoded, err := proto.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("countinghouse: %w: %w", writer.ErrInvalid, err)
	}
	for p := new(pace); p.rest(ctx); {
		answer, verdict := s.try(ctx, p, method, encoded)
		switch outcomeOf(verdict) {
		case accepted:
			return answer, nil
		case refused, final:
			return nil, errorOf(verdict)
		}
	}
	return nil, fmt.Errorf("countinghouse: %w: %s", context.Cause(ctx), s.explain())
}

func (s *servers) connect() (_ *grpc.ClientConn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil, writer.ErrClosed
	}
	if s.conn == nil {
		s.conn, err = grpc.NewClient("passthrough:///"+s.address(), append(s.dial,
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(preEncoded{encoding.GetCodecV2("proto")})),
			grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes))...)
	}
	return s.conn, err
}

func (s *servers) address() string { return s.addresses[s.failures%len(s.addresses)] }

func (s *servers) noteTrouble(conn *grpc.ClientConn, verdict *status.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn != s.conn { // another goroutine has left it already
		return
	}
	s.trouble = fmt.Errorf("%s: %s", s.address(), verdict.Message())
	if verdict.Code() == codes.ResourceExhausted {
		s.trouble = fmt.Errorf("%s: %w", s.address(), writer.ErrFull)
	} else {
		s.hangUp()
		s.failures++
	}
	if time.Since(s.warned) >= warnEvery {
		s.log.Warn("publishing is interrupted, and will resume", "error", s.trouble)
		s.warned = time.Now()
	}
}

// noteAnswer takes an empty answer for a refusal.
func (s *servers) noteAnswer(answer *pb.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trouble = nil
	if answer.Run != 0 {
		s.last = answer
	}
}

// state returns the last answer, and why the last attempt has failed.
func (s *servers) state() (last *pb.Status, trouble error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, s.trouble
}

// explain says why a caller has waited in vain.
func (s *servers) explain() string {
	switch last, trouble := s.state(); {
	case trouble != nil:
		return trouble.Error()
	case last.GetDelay() != "":
		return last.Delay
	}
	return "the sidecar has not answered yet"
}

func (s *servers) hangUp() {
	if s.conn != nil {
		_ = s.conn.Close() // its calls fail, and are made again
		s.conn = nil
	}
}

func (s *servers) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	s.hangUp()
}

// preEncoded is gRPC's codec for requests that are encoded already.
type preEncoded struct{ encoding.CodecV2 }

func (preEncoded) Marshal(request any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(request.([]byte))}, nil
}
