package feed

// A gRPC call costs more than most lookups do. So a client keeps few calls under way, and the callers who wait meanwhile share
// the next one. A question that is slow or fails gets no answer in its pack, and its caller asks it alone.

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	// packQuestionsMax bounds the questions of a pack.
	packQuestionsMax = 64
	// packWait is how long a server works on a pack.
	packWait = 500 * time.Millisecond
	// packLanes is how many calls a client keeps under way. One that takes longer than laneWait no longer counts.
	packLanes = 2
	laneWait  = 10 * time.Millisecond
)

var errAskAlone = errors.New("the question must be asked alone")

type packKey struct{}

// sharedWork is what the questions of a pack do only once.
type sharedWork struct{ lookAtClusters sync.Once }

func isPacked(ctx context.Context) bool { return ctx.Value(packKey{}) != nil }

// listedFor returns the clusters that were listed when a question arrived, or later.
func (c *Common) listedFor(ctx context.Context) []clusters.Listed[*cluster] {
	pack, isInPack := ctx.Value(packKey{}).(*sharedWork)
	if !isInPack {
		return c.list.Now()
	}
	pack.lookAtClusters.Do(func() { c.list.Now() })
	return c.list.Last()
}

// Ask answers in turn if the storage is in this process, and otherwise waits for all answers at once.
func (s lookupService) Ask(ctx context.Context, pack *feedpb.Questions) (*feedpb.Answers, error) {
	if len(pack.Questions) > packQuestionsMax {
		return nil, status.Errorf(codes.InvalidArgument, "questions: %d are too many: give at most %d", len(pack.Questions), packQuestionsMax)
	}
	if isPacked(ctx) {
		return nil, errAskAlone
	}
	if _, err := s.server.viewer(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithValue(withArrival(ctx), packKey{}, new(sharedWork)), packWait)
	defer cancel()
	answers := make([]*feedpb.Answer, len(pack.Questions))
	var bytes atomic.Int64
	var running sync.WaitGroup
	for i, q := range pack.Questions {
		answers[i] = new(feedpb.Answer)
		answer := func() {
			if bytes.Load() > messageBytesMax || ctx.Err() != nil {
				return
			}
			response, err := s.call(ctx, q.Method, q.Request)
			if err == nil && bytes.Add(int64(len(response))) <= messageBytesMax {
				answers[i].IsGiven, answers[i].Response = true, response
			}
		}
		if s.server.sharesProcess {
			answer()
		} else {
			running.Go(answer)
		}
	}
	running.Wait()
	return &feedpb.Answers{Answers: answers}, nil
}

// call runs a unary method of the service, and returns its encoded response.
func (s lookupService) call(ctx context.Context, method string, request []byte) ([]byte, error) {
	for _, m := range feedpb.Lookups_ServiceDesc.Methods {
		if m.MethodName != method {
			continue
		}
		response, err := m.Handler(s, ctx, func(to any) error { return proto.Unmarshal(request, to.(proto.Message)) }, nil)
		if err != nil {
			return nil, err
		}
		if encoded := response.(proto.Message).ProtoReflect().GetUnknown(); len(encoded) > 0 { // see lookupService
			return encoded, nil
		}
		return proto.Marshal(response.(proto.Message))
	}
	return nil, status.Errorf(codes.Unimplemented, "%.40q is no method", method)
}

func packed(method string, request proto.Message) (*feedpb.Question, error) {
	encoded, err := proto.Marshal(request)
	return &feedpb.Question{Method: method[strings.LastIndexByte(method, '/')+1:], Request: encoded}, err
}

// invoke is the invoker of a client in the server's own process.
func (s *Server) invoke(ctx context.Context, method string, request, response proto.Message) error {
	q, err := packed(method, request)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	encoded, err := lookupService{server: s}.call(ctx, q.Method, q.Request)
	if err != nil {
		return err
	}
	return decode(encoded, response)
}

// packer packs a client's calls to one server.
type packer struct {
	conn      grpc.ClientConnInterface
	isRefused atomic.Bool // the server is of a release without packs

	mu      sync.Mutex
	lanes   int // in use
	waiting []*passenger
}

// passenger is a call that waits for a pack.
type passenger struct {
	question *feedpb.Question
	answer   chan *feedpb.Answer // it gets nil if the pack has failed
}

// join returns at once if a lane is free, and otherwise sends the call with the next pack. Unless it is answered, the caller
// makes the call itself. In either case it then calls leave.
func (p *packer) join(ctx context.Context, method string, request, response proto.Message) (isAnswered bool, leave func()) {
	stay := func() {}
	question, err := packed(method, request)
	if err != nil || p.isRefused.Load() {
		return false, stay
	}
	call := &passenger{question, make(chan *feedpb.Answer, 1)}
	if p.takeLaneOrWait(call) {
		return false, p.holdLane()
	}
	select {
	case answer := <-call.answer:
		return answer.GetIsGiven() && decode(answer.Response, response) == nil, stay
	case <-ctx.Done():
		return false, stay
	}
}

func (p *packer) takeLaneOrWait(call *passenger) (hasLane bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lanes < packLanes {
		p.lanes++
		return true
	}
	p.waiting = append(p.waiting, call)
	return false
}

// holdLane passes the caller's lane on when that calls leave, or after laneWait.
func (p *packer) holdLane() (leave func()) {
	timer := time.AfterFunc(laneWait, p.passLane)
	return func() {
		if timer.Stop() {
			p.passLane()
		}
	}
}

// passLane sends all waiting calls, or frees the lane.
func (p *packer) passLane() {
	p.mu.Lock()
	defer p.mu.Unlock()
	calls := p.waiting
	p.waiting = nil
	if len(calls) == 0 {
		p.lanes--
		return
	}
	for ; len(calls) > packQuestionsMax; calls = calls[packQuestionsMax:] {
		go p.send(calls[:packQuestionsMax], func() {})
	}
	go p.send(calls, p.holdLane())
}

func (p *packer) send(calls []*passenger, leave func()) {
	defer leave() // after the answers: their callers may be in time for the next pack
	pack, answers := &feedpb.Questions{Questions: make([]*feedpb.Question, len(calls))}, new(feedpb.Answers)
	for i, call := range calls {
		pack.Questions[i] = call.question
	}
	ctx, cancel := context.WithTimeout(context.Background(), shardsWait)
	defer cancel()
	err := p.conn.Invoke(ctx, feedpb.Lookups_Ask_FullMethodName, pack, answers)
	if status.Code(err) == codes.Unimplemented {
		p.isRefused.Store(true)
	}
	for i, call := range calls {
		if err == nil && i < len(answers.Answers) {
			call.answer <- answers.Answers[i]
		} else {
			call.answer <- nil
		}
	}
}
