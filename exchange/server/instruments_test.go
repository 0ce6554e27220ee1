package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

func (f *fixture) instruments(t *testing.T, r *pb.InstrumentsRequest) (*pb.InstrumentsResponse, string) {
	t.Helper()
	out, err := f.data.Instruments(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, in := range out.Instruments {
		names = append(names, in.Name)
	}
	return out, strings.Join(names, " ")
}

func TestInstrumentsAreSelected(t *testing.T) {
	f := start(t, Options{})
	before, all := f.instruments(t, &pb.InstrumentsRequest{})
	f.submit(t, buy())
	after, _ := f.instruments(t, &pb.InstrumentsRequest{})
	for r, want := range map[*pb.InstrumentsRequest]string{
		{ChangedSince: before.Version}: "IF2501", {ChangedSince: after.Version}: "",
		{ChangedSince: after.Version + 1000}: all, {ChangedSince: before.Version - 1000}: all,
		{Prefix: "IC"}: "IC2501", {AfterInstrument: "IF2501", Limit: 1}: "IC2501",
	} {
		if out, got := f.instruments(t, r); got != want || out.Listed != 3 || out.More != (r.Limit > 0) {
			t.Errorf("%v: %q of %d, more: %v; want %q", r, got, out.Listed, out.More, want)
		}
	}
	for r, want := range map[*pb.InstrumentsRequest]codes.Code{
		{AfterInstrument: "GONE"}: codes.Aborted, {AfterInstrument: "a b"}: codes.InvalidArgument, {Limit: pageMax + 1}: codes.InvalidArgument,
	} {
		if _, err := f.data.Instruments(t.Context(), r); status.Code(err) != want {
			t.Errorf("%v: %v, want %v", r, err, want)
		}
	}
}

// A client with default limits lists, halts and settles more instruments than one answer or an order's message holds.
func TestALongListOfInstruments(t *testing.T) {
	long.Scenario(t)
	const count = pageMax + 1
	f := startWith(t, Options{}, func(c *exchange.Config) {
		terms := c.Instruments.Instruments[0]
		c.Instruments.Instruments, c.SegmentRecords, c.QuotaBytes = nil, 1<<15, 32<<20
		for i := range count {
			terms.Symbol = record.MustSymbol(fmt.Sprintf("C%015d", i))
			c.Instruments.Instruments = append(c.Instruments.Instruments, terms)
			c.Shards.Shards[0].Instruments = append(c.Shards.Shards[0].Instruments, terms.Symbol.String())
		}
	})
	if _, err := f.ctl.Halt(t.Context(), &pb.HaltRequest{Instrument: "*", Halt: true}); err != nil {
		t.Fatal(err)
	}
	first, _ := f.instruments(t, &pb.InstrumentsRequest{})
	rest, _ := f.instruments(t, &pb.InstrumentsRequest{AfterInstrument: first.Instruments[pageMax-1].Name})
	prices := make(map[string]string)
	for _, in := range slices.Concat(first.Instruments, rest.Instruments) {
		if in.Halted {
			prices[in.Name] = middle
		}
	}
	if !first.More || rest.More || len(prices) != count {
		t.Fatalf("%d are halted; more: %v, then %v", len(prices), first.More, rest.More)
	}
	if _, err := f.ctl.Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: prices}); err != nil {
		t.Error(err)
	}
}

func TestPositionsComeInPages(t *testing.T) {
	f := start(t, Options{})
	f.trade(t, 1)
	for _, r := range []*pb.SubmitRequest{buy(), sell()} {
		r.Instrument, r.Price = "IC2501", "5800"
		f.submit(t, r)
	}
	for after, want := range map[string]string{"": "IC2501", "IC2501": "IF2501"} {
		out, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: 1, Limit: 1, AfterInstrument: after})
		if err != nil || len(out.Positions) != 1 || out.Positions[0].Instrument != want || out.MorePositions != (after == "") {
			t.Errorf("after %q: %v, %v", after, out, err)
		}
	}
}

func TestASessionRefusesALargeRequest(t *testing.T) {
	session, err := start(t, Options{MessageBytesMax: 1024}).entry.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	session.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: &pb.SubmitRequest{Instrument: strings.Repeat("x", 1024)}}})
	if _, err := session.Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Error(err)
	}
}
