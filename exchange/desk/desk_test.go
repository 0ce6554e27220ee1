package desk

import (
	"context"
	"io"
	"path"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// script answers calls by their method's name, in order, and keeps the requests. Without an answer, a call is unavailable.
type script struct {
	answers map[string][]proto.Message
	asked   []proto.Message
}

func (s *script) call(_ context.Context, method string, in, out any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	name := path.Base(method)
	if s.asked = append(s.asked, proto.Clone(in.(proto.Message))); len(s.answers[name]) == 0 {
		return status.Error(codes.Unavailable, "no answer")
	}
	proto.Merge(out.(proto.Message), s.answers[name][0])
	s.answers[name] = s.answers[name][1:]
	return nil
}

func (s *script) run(ctx context.Context, line string, input io.Reader) (printed string, code int) {
	d := &Desk{Format: new(output.Human), Timeout: new(time.Minute), Dial: func(context.Context, identity.Role) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:unused", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(s.call))
	}}
	root, out := group("desk", "", append(d.Control(), d.Account(), d.Order())...), new(strings.Builder)
	root.PersistentFlags().VarP(d.Format, "output", "o", "")
	root.SetIn(input)
	code = program.Run(ctx, root, strings.Fields(line), out, out)
	return out.String(), code
}

// slowStorage is an exchange whose records do not become durable.
func slowStorage() *script {
	return &script{answers: map[string][]proto.Message{
		"PreviewSettlement": {&pb.SettlementPreview{Day: 20250102, Prices: []*pb.ProposedPrice{{Instrument: "A", Price: "2"}, {Instrument: "B", Price: "3", Final: true}}}},
		"Settle":            {&pb.SettleResponse{NotDurable: true}},
		"Halt":              {&pb.HaltResponse{NotDurable: true}},
		"Bust":              {&pb.BustResponse{}, &pb.BustResponse{NotDurable: true}},
		"AdjustCash":        {&pb.AdjustCashResponse{Account: &pb.AccountResponse{}, NotDurable: true}},
		"OpenAccount":       {&pb.AccountResponse{NotDurable: true}},
	}}
}

func TestActsGiveTheirReasonAndSayIfTheyMayBeLost(t *testing.T) {
	const lost, unsure = "not durable yet", "may have been made"
	for line, want := range map[string]string{
		"settle --yes": lost, "halt A": lost, "bust 1 A --yes": lost, "account adjust 1 --amount -1": lost, "account open 1": lost,
		"account open 1 --deposit 1": unsure, "account deposit 1 1": unsure, "account withdraw 1 1": unsure,
		"order sell 1 A --price 1 --account 1 --forced": unsure, "order cancel 1 A --account 1 --forced": unsure,
	} {
		wantCode := program.ExitUnavailable
		if line == "account open 1" { // as released
			wantCode = program.ExitOK
		}
		for _, format := range []string{"table", "json"} {
			s := slowStorage()
			if out, code := s.run(t.Context(), line+" --reason why -o "+format, nil); code != wantCode || !strings.Contains(out, want) {
				t.Errorf("%s: exit code %d: %s", line, code, out)
			}
			for _, r := range s.asked {
				if r.(interface{ GetReason() string }).GetReason() != "why" {
					t.Errorf("%s sent %v", line, r)
				}
			}
		}
	}
}

func TestSettleSendsWhatItHasShown(t *testing.T) {
	s := slowStorage()
	out, _ := s.run(t.Context(), "settle --prices - --price A=2 --unusual --yes", strings.NewReader("A,1"))
	if len(s.asked) != 2 || !strings.Contains(out, "FINAL") ||
		!proto.Equal(s.asked[0], &pb.SettleRequest{Prices: map[string]string{"A": "2"}, Unusual: true}) ||
		!proto.Equal(s.asked[1], &pb.SettleRequest{Day: 20250102, Prices: map[string]string{"A": "2", "B": "3"}, Unusual: true}) {
		t.Errorf("%v\n%s", s.asked, out)
	}
}

func TestPricesOfAnotherDayAreNoticed(t *testing.T) {
	settle := func(flags, heading, date string) (printed string, isSettled bool) {
		s := slowStorage()
		out, _ := s.run(t.Context(), "settle --prices - "+flags, strings.NewReader(heading+",Symbol,Settle\n"+date+",A,2\n"))
		return out, len(s.answers["Settle"]) == 0
	}
	for _, c := range []struct{ heading, right, wrong string }{
		{"TradDt", "2025-01-02", "2024-12-31"}, {"交易日", "20250102", "20250103"}, {"TIMESTAMP", "02-JAN-2025", "01-JAN-2025"},
		{"Trade Date", "1/2/2025", "1/3/2025"}, {"Date", "02/01/25", "31/12/24"}, {"Business day", "02.01.2025 00:00:00", "01.02.2025 00:00:00"},
		{"date", "n/a", "2025-01-01T15:00:00Z"},
	} {
		if out, isSettled := settle("--yes", c.heading, c.right); !isSettled || strings.Contains(out, "dated") {
			t.Errorf("%s: %s", c.right, out)
		}
		for flags, want := range map[string]bool{"--yes": false, "--yes -o json": false, "--dry-run": false, "--yes --unusual": true} {
			if out, isSettled := settle(flags, c.heading, c.wrong); isSettled != want || !strings.Contains(out, "the file is dated "+c.wrong[:8]) {
				t.Errorf("%s with %s: %s", c.wrong, flags, out)
			}
		}
	}
	if out, isSettled := settle("--yes", "Expiry date", "2025-01-17"); !isSettled {
		t.Error(out)
	}
}

func TestAnOldAnswerOfTheReplicaIsShownAsOld(t *testing.T) {
	at := &recorderpb.SiteStatus{Trades: true, End: 105, OtherAddress: "b", SilenceSeconds: 0.7, Other: &recorderpb.SiteStatus{Replica: true, End: 100}}
	if got := describeSites(at); !strings.Contains(got, "when it last answered 0.7 s ago: replica, 0 records") {
		t.Error(got)
	}
	at.Other.LagRecords = 5
	if got := describeSites(at); !strings.Contains(got, "b: replica, 5 records") {
		t.Error(got)
	}
}

func TestWrongWordsReachNoExchange(t *testing.T) {
	for _, line := range []string{
		"settle 01/02/2025 --yes", "settle 20250230 --yes", "settle --prices= --yes", "settle --prices -", "settle -o json",
		"settle --price A", "settle --price A=1 --price A=2", "halt A --all", "bust A 1", "account adjust 1",
		"order buy 1 A --price 1 --account 0x40", "order buy 1 A --price 1 --account 1 --reason why",
	} {
		s := slowStorage()
		if out, code := s.run(t.Context(), line, strings.NewReader("A,1")); code != program.ExitUsage || len(s.asked) > 0 {
			t.Errorf("%s: exit code %d after %v: %s", line, code, s.asked, out)
		}
	}
}

func TestAFailedQueryHasChangedNothing(t *testing.T) {
	for _, line := range []string{"settle --yes", "bust 1 A --yes", "close-outs", "account show 1"} {
		if out, code := new(script).run(t.Context(), line, nil); code != program.ExitUnavailable || strings.Contains(out, "change") {
			t.Errorf("%s: exit code %d: %s", line, code, out)
		}
	}
}

func TestTheQuestionCanBeInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	input, keys := io.Pipe()
	defer keys.Close()
	go func() {
		io.WriteString(keys, "yes")
		cancel()
	}()
	s := slowStorage()
	if out, code := s.run(ctx, "settle", input); code != program.ExitInterrupted || len(s.asked) != 1 {
		t.Errorf("exit code %d after %v: %s", code, s.asked, out)
	}
}

func TestCloseOutsReadsAllPages(t *testing.T) {
	s := &script{answers: map[string][]proto.Message{"CloseOuts": {
		&pb.CloseOutsResponse{Accounts: []*pb.CloseOut{{Account: 9}}, More: true}, &pb.CloseOutsResponse{Accounts: []*pb.CloseOut{{Account: 4}}},
	}}}
	if out, _ := s.run(t.Context(), "close-outs", nil); !strings.Contains(out, "close out: 2") || !proto.Equal(s.asked[1], &pb.CloseOutsRequest{AfterAccount: 9}) {
		t.Errorf("%v\n%s", s.asked, out)
	}
}
