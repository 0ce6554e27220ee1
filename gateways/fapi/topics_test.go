package fapi

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// failingOver is an exchange that is unavailable for the first call.
type failingOver struct {
	oneInstrument
	calls int
}

func (x *failingOver) Instruments(ctx context.Context, r *pb.InstrumentsRequest, _ ...grpc.CallOption) (*pb.InstrumentsResponse, error) {
	if x.calls++; x.calls == 1 {
		return nil, status.Error(codes.Unavailable, "the standby takes over")
	}
	return x.oneInstrument.Instruments(ctx, r)
}

func TestStreamOfAllTickersSurvivesAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{listed: listed.New(&failingOver{}, slog.New(slog.DiscardHandler), strings.ToLower)}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []object
		err := s.tickers(ctx, "24hrTicker", func(message any) {
			got = message.([]object)
			cancel()
		})
		if !errors.Is(err, context.Canceled) || len(got) != 1 || got[0]["s"] != "IF2501" {
			t.Errorf("the stream sent %v and ended with %v, want the ticker of IF2501", got, err)
		}
	})
}
