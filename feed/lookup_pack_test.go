package feed

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
)

// packLink takes a client's packs to a server, in a millisecond.
type packLink struct {
	grpc.ClientConnInterface
	server *Server // nil for one of v0.8
	packs  atomic.Int64
}

func (l *packLink) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	l.packs.Add(1)
	time.Sleep(time.Millisecond)
	if l.server == nil {
		return status.Error(codes.Unimplemented, "unknown method")
	}
	return l.server.invoke(ctx, method, request.(proto.Message), response.(proto.Message))
}

// echoServer answers with the account as the page's next. The account 1 needs the lake, and 2 is refused.
func echoServer() *Server {
	s := NewServer(Source{}, seesAll)
	s.lookUp = func(ctx context.Context, _ Viewer, q *Question) (*feedpb.Page, error) {
		switch page := (&feedpb.Page{Next: q.spelled()}); q.ID {
		case 1:
			return page, aside(ctx, func() error { return nil })
		case 2:
			return nil, status.Error(codes.PermissionDenied, "no")
		default:
			return page, nil
		}
	}
	return s
}

// crowd calls with the accounts from 1 to n while slow calls hold all lanes. It returns those who have to ask alone.
func crowd(t *testing.T, p *packer, n uint64) (alone map[uint64]bool) {
	for range packLanes {
		_, leave := p.join(t.Context(), feedpb.Lookups_Fills_FullMethodName, new(feedpb.FillsRequest), new(feedpb.Page))
		defer leave()
	}
	alone = map[uint64]bool{}
	var mu sync.Mutex
	var callers sync.WaitGroup
	began := time.Now()
	for account := uint64(1); account <= n; account++ {
		callers.Go(func() {
			page := new(feedpb.Page)
			isAnswered, leave := p.join(t.Context(), feedpb.Lookups_Fills_FullMethodName, &feedpb.FillsRequest{Account: account}, page)
			defer leave()
			mu.Lock()
			defer mu.Unlock()
			if !isAnswered {
				alone[account] = true
			} else if page.Next != strconv.FormatUint(account, 10) {
				t.Errorf("account %d has the answer of %s", account, page.Next)
			}
		})
	}
	callers.Wait()
	if waited := time.Since(began); waited > laneWait+time.Millisecond {
		t.Errorf("slow calls have held up others for %v", waited)
	}
	return alone
}

func TestWaitingCallersSharePacks(t *testing.T) {
	for _, sharesProcess := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			link := &packLink{server: echoServer()}
			link.server.sharesProcess = sharesProcess
			p := &packer{conn: link}
			alone := crowd(t, p, packQuestionsMax+10)
			synctest.Wait()
			if len(alone) != 2 || !alone[1] || !alone[2] || link.packs.Load() != 2 || p.lanes != 0 {
				t.Errorf("%v ask alone after %d packs, and %d lanes stay in use", alone, link.packs.Load(), p.lanes)
			}
		})
	}
}

func TestAServerWithoutPacksGetsOnlyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := new(packLink)
		p := &packer{conn: link}
		for range 2 {
			if alone := crowd(t, p, 5); len(alone) != 5 || link.packs.Load() != 1 {
				t.Errorf("%v ask alone after %d packs", alone, link.packs.Load())
			}
		}
	})
}

func TestPacksAreBounded(t *testing.T) {
	s := lookupService{server: echoServer()}
	if _, err := s.Ask(t.Context(), &feedpb.Questions{Questions: make([]*feedpb.Question, packQuestionsMax+1)}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("too many questions: %v", err)
	}
	answers, err := s.Ask(t.Context(), &feedpb.Questions{Questions: []*feedpb.Question{{Method: "Ask"}, {Method: "Nothing"}, {Method: "Fills", Request: []byte{0xff}}}})
	for i, a := range answers.GetAnswers() {
		if a.IsGiven {
			t.Errorf("question %d has the answer %v", i, a)
		}
	}
	if err != nil || len(answers.Answers) != 3 {
		t.Errorf("%v, %v", answers, err)
	}
}
