package fapi

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// oneInstrument is an exchange that lists IF2501.
type oneInstrument struct{ pb.MarketDataClient }

func (oneInstrument) Instruments(context.Context, *pb.InstrumentsRequest, ...grpc.CallOption) (*pb.InstrumentsResponse, error) {
	return &pb.InstrumentsResponse{Instruments: []*pb.Instrument{{Name: "IF2501", Tick: "1"}}}, nil
}

// A stream name is either refused, or resolves to a topic whose canonical name resolves to the same topic.
func FuzzStreamName(f *testing.F) {
	s := &Server{market: oneInstrument{}, listed: listed.New(oneInstrument{}, slog.New(slog.DiscardHandler), strings.ToUpper)}
	if _, _, _, err := s.source(f.Context(), "if2501@depth"); err != nil {
		f.Fatal(err)
	}
	for _, seed := range []string{"if2501@depth@100ms", "if2501@kline_1m", "if2501@trade", "!ticker@arr"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, stream string) {
		name, from, _, err := s.source(t.Context(), stream)
		if err != nil {
			return
		}
		if again, _, _, err := s.source(t.Context(), name); from == nil || again != name {
			t.Errorf("%q leads to %q, and that to %q: %v", stream, name, again, err)
		}
	})
}
