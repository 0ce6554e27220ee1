package listed

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// oneByOne asks for pages of one instrument, and counts what arrives.
type oneByOne struct {
	pb.MarketDataClient
	received  int
	afterPage func() // called once
	old       bool   // it answers like an exchange without pages and versions
}

func (m *oneByOne) Instruments(ctx context.Context, r *pb.InstrumentsRequest, _ ...grpc.CallOption) (*pb.InstrumentsResponse, error) {
	if r.Limit = 1; m.old {
		out, err := m.MarketDataClient.Instruments(ctx, &pb.InstrumentsRequest{})
		return &pb.InstrumentsResponse{Instruments: out.GetInstruments()}, err
	}
	out, err := m.MarketDataClient.Instruments(ctx, r)
	if m.received += len(out.GetInstruments()); m.afterPage != nil {
		m.afterPage()
		m.afterPage = nil
	}
	return out, err
}

func TestTheListFetchesOnlyChanges(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	market := &oneByOne{MarketDataClient: pb.NewMarketDataClient(w.Exchange)}
	l := New(market, slog.New(slog.DiscardHandler), strings.ToLower)
	has := func(want string, received int) *Known {
		t.Helper()
		market.received = 0
		k, err := l.Current(t.Context())
		must(err)
		var names []string
		for _, in := range k.All {
			names = append(names, k.Find(in.Name).Name)
		}
		if fmt.Sprint(names) != want || market.received != received {
			t.Fatalf("%s from %d received, want %s from %d", names, market.received, want, received)
		}
		return k
	}
	first, last := record.MustSymbol("IF2501"), record.MustSymbol("IH2501")
	market.afterPage = func() { must(w.Delist(first)) }
	has("[IC2501 IH2501]", 3)
	before := has("[IC2501 IH2501]", 0)

	_, err := pb.NewControlClient(w.Exchange).Halt(t.Context(), &pb.HaltRequest{Instrument: "IC2501", Halt: true})
	must(err)
	if !has("[IC2501 IH2501]", 1).Find("ic2501").Halted || before.Find("ic2501").Halted {
		t.Error("the halt must show in the new snapshot only")
	}
	must(w.Delist(last))
	must(w.List(first, 0))
	has("[IC2501 IF2501]", 3)
	must(w.List(last, 0))
	has("[IC2501 IF2501 IH2501]", 1)

	market.old = true
	must(w.Delist(first))
	has("[IC2501 IH2501]", 0)
}
