package server

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
)

// Clients see in which phase an instrument is, what its auction would trade, and what comes next. A refusal says so, too.
func TestClientsSeeThePhase(t *testing.T) {
	file := calendar.File{TimeZone: "Asia/Shanghai", Sessions: []calendar.Session{{Auction: "09:25-09:29", Match: "09:30"}, {Continuous: "09:30-11:30"}}}
	c, err := file.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	at := func(hour, minute int) int64 { return time.Date(2025, 1, 2, hour, minute, 0, 0, time.UTC).UnixNano() }
	var clock atomic.Int64
	clock.Store(at(1, 26)) // 09:26 in Shanghai
	f := startWith(t, Options{}, func(config *exchange.Config) {
		config.Clock = clock.Load
		config.Instruments.Calendars = phases.Calendars{record.MustSymbol("IF2501"): c}
	})
	phase := func() *pb.Instrument {
		t.Helper()
		list, err := f.data.Instruments(t.Context(), &pb.InstrumentsRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return list.Instruments[0]
	}
	if in := phase(); in.Phase != pb.Phase_PHASE_AUCTION || in.NextPhase != pb.Phase_PHASE_MATCH || in.PhaseEnds != at(1, 29) {
		t.Errorf("%v", in)
	}
	f.submit(t, buy())
	s := sell()
	s.Volume, s.Price = 3, "3900.0"
	if out := f.submit(t, s); out.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Errorf("%v", out)
	}
	book, err := f.data.Book(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
	if err != nil || book.Auction.GetVolume() != 2 || book.Auction.Surplus != -1 || book.Auction.PriceDecimal != "3900.0" {
		t.Errorf("%v, %v", book, err)
	}
	s.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
	if out := f.submit(t, s); out.RejectReason != "wrong-phase" || !strings.HasSuffix(out.Message, ": the phase is auction, and match begins at 2025-01-02T01:29:00Z") {
		t.Errorf("%v", out)
	}
	clock.Store(at(1, 30))
	if !wait.Holds(20*time.Second, func() bool { return phase().Phase == pb.Phase_PHASE_CONTINUOUS }) {
		t.Fatal("continuous trading does not begin")
	}
	if in := phase(); in.Volume != 2 || in.LastPrice != "3900.0" {
		t.Errorf("after the auction: %v", in)
	}
}
