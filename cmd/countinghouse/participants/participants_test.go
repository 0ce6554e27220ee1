package participants

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// exchange records its requests, and refuses the participant "nobody".
type exchange struct {
	pb.UnimplementedParticipantsServer
	asked *pb.SetTradingRequest
}

func (x *exchange) SetTrading(_ context.Context, r *pb.SetTradingRequest) (*pb.SetTradingResponse, error) {
	x.asked = r
	if r.Participant == "nobody" {
		return nil, status.Error(codes.NotFound, "unknown-participant")
	}
	return &pb.SetTradingResponse{Restriction: &pb.Restriction{Participant: r.Participant, Account: r.Account, Own: 1, Operator: r.Trading}, Canceled: 12, Durable: r.Account == 0}, nil
}

func (x *exchange) Restrictions(_ context.Context, r *pb.RestrictionsRequest) (*pb.RestrictionsResponse, error) {
	if r.All {
		return &pb.RestrictionsResponse{Restrictions: []*pb.Restriction{{Participant: "acme", Own: 1, Operator: 1, Accounts: 1200}}}, nil
	}
	if r.Participant != "" {
		return &pb.RestrictionsResponse{Restrictions: []*pb.Restriction{{Participant: r.Participant, Own: 3, Operator: 1}}}, nil
	}
	return &pb.RestrictionsResponse{More: true, Restrictions: []*pb.Restriction{{Participant: "acme", Own: 1, Operator: 3}, {Account: 7, Own: 2, Operator: 1}}}, nil
}

func TestCommands(t *testing.T) {
	x, s := &exchange{}, grpc.NewServer()
	pb.RegisterParticipantsServer(s, x)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	t.Cleanup(s.Stop)
	const stopped, closing, allowed = pb.Trading_TRADING_STOPPED, pb.Trading_TRADING_CLOSING_ONLY, pb.Trading_TRADING_ALLOWED
	for _, c := range []struct {
		args    string
		want    *pb.SetTradingRequest
		printed []string
		code    int
	}{
		{"stop AT acme", &pb.SetTradingRequest{Participant: "acme", Trading: stopped}, []string{"acme: stopped by the operator; orders cancelled: 12\n"}, program.ExitOK},
		{"stop AT 7 --allow-closing", &pb.SetTradingRequest{Account: 7, Trading: closing}, []string{"account 7: closing orders only, by the operator", "not durable yet"}, program.ExitOK},
		{"resume AT participant:7", &pb.SetTradingRequest{Participant: "7", Trading: allowed}, []string{"7: all orders"}, program.ExitOK},
		{"stop AT nobody", &pb.SetTradingRequest{Participant: "nobody", Trading: stopped}, nil, program.ExitFailed},
		{"list AT", nil, []string{"acme       stopped by the operator", "account 7  closing orders only, by the participant", "there are more: name a participant"}, program.ExitOK},
		{"list AT beta", nil, []string{"beta  stopped by the participant"}, program.ExitOK},
		{"list AT --all", nil, []string{"acme (accounts: 1,200)  all orders"}, program.ExitOK},
		{"stop 127.0.0.1:1 acme", nil, nil, program.ExitUnavailable},
		{"stop AT", nil, nil, program.ExitUsage},
		{"stop AT acme --tls-dir /nonexistent", nil, nil, program.ExitUsage},
	} {
		x.asked = nil
		format, out := output.Human, bytes.Buffer{}
		cmd := Command(&format)
		cmd.SetOut(&out)
		cmd.SetErr(&bytes.Buffer{})
		cmd.SetArgs(strings.Fields(strings.ReplaceAll(c.args, "AT", l.Addr().String())))
		err := program.Execute(t.Context(), cmd)
		if program.ExitCode(err) != c.code {
			t.Errorf("%s: %v", c.args, err)
		}
		if x.asked.GetParticipant() != c.want.GetParticipant() || x.asked.GetAccount() != c.want.GetAccount() || x.asked.GetTrading() != c.want.GetTrading() {
			t.Errorf("%s: asked %v", c.args, x.asked)
		}
		for _, text := range c.printed {
			if !strings.Contains(out.String(), text) {
				t.Errorf("%s prints %q, without %q", c.args, out.String(), text)
			}
		}
	}
}
