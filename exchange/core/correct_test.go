package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/internal/bust"
	"github.com/countinghouse/countinghouse/exchange/internal/bust/busttest"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

func (s *script) findTrade(name string, id, trimmed uint64) (*bust.Trade, error) {
	day, _ := s.e.DayOf(symbol(s.t, name))
	stream := busttest.Stream(s.sink.Records(), day.Terms.Symbol)
	stream.Trimmed = trimmed
	return bust.Find(stream, day, id)
}

// bust reads: bust X 7 [last trimmed seq [last price]].
func (s *script) bust(f []string) string {
	t, err := s.findTrade(f[1], num[uint64](s.t, f[2]), num[uint64](s.t, append(f, "0")[3]))
	if err != nil {
		return "refused: " + err.Error()
	}
	if len(f) > 4 {
		t.Last, t.LastTrimmed = num[int64](s.t, f[4]), false
	}
	res := s.e.Bust(s.now, t, false)
	return fmt.Sprintf("%s canceled=%d already=%t", receipt(res.Receipt), res.OrdersCanceled, t.Busted)
}

// adjust reads: adjust 1 -500 [counterparty].
func (s *script) adjust(f []string, reference uint64) string {
	return receipt(s.e.AdjustCash(s.now, record.CashAdjusted{
		Account: num[uint64](s.t, f[1]), Amount: num[int64](s.t, f[2]), Counterparty: num[uint64](s.t, append(f, "0")[3]), Reference: reference,
	}))
}

func (s *script) runAll(commands string) (out string) {
	for command := range strings.SplitSeq(commands, ";") {
		out = s.run(strings.Fields(command))
	}
	return out
}

const oneTrade = "list X; open 1; open 2; deposit 1 100000; deposit 2 100000; buy X 1 open 2 @1000; sell X 2 open 2 @1000"

// The exchange goes on while a trade is read from storage.
func TestBustSeesWhatHappenedMeanwhile(t *testing.T) {
	for meanwhile, want := range map[string]risk.Reason{"buy X 1 open 1 @1010; sell X 2 open 1 @1010": risk.OK, "settle 20250102 X=1010": risk.TradeSettled} {
		s := newScript(t)
		s.runAll(oneTrade)
		trade, err := s.findTrade("X", 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		s.runAll(meanwhile)
		if res := s.e.Bust(s.now, trade, false); res.Reason != want || s.e.marks[0] != 1010 {
			t.Errorf("after %s: %+v, last price %d", meanwhile, res, s.e.marks[0])
		}
		s.checkReplay()
	}
}

func TestTodayCanFollowAMistypedDay(t *testing.T) {
	s := newScript(t)
	s.now = time.Date(2026, 3, 4, 16, 0, 0, 0, time.UTC).UnixNano()
	s.runAll(oneTrade + "; list Y last_day=20260320; settle 20620304 X=1000 Y=1000")
	prices := []SettlementPrice{{Instrument: symbol(t, "X"), Price: 1010}}
	if res := s.e.Settle(s.now, 20260304, prices); res.Reason != risk.BadDay || !strings.Contains(res.Detail, "unusual") {
		t.Errorf("without unusual: %+v", res)
	}
	for _, c := range []struct {
		day  uint32
		want risk.Reason
	}{
		{20250304, risk.BadDay}, {20270304, risk.BadDay},
		{20260304, risk.OK}, {20260304, risk.BadDay}, {20260303, risk.BadDay}, {20260305, risk.OK},
	} {
		if res := s.e.SettleBack(s.now, c.day, prices); res.Reason != c.want {
			t.Errorf("%+v: %+v", c, res)
		}
	}
	if out := s.runAll("list Y last_day=20260320"); strings.Contains(out, "refused") {
		t.Errorf("listing the expired contract again: %s", out)
	}
	s.checkReplay()
}

func TestBustInventsNoLastPrice(t *testing.T) {
	for meanwhile, want := range map[string]risk.Reason{"open 3": risk.BadPrices, "buy X 1 open 1 @1010; sell X 2 open 1 @1010": risk.OK} {
		s := newScript(t)
		s.runAll(oneTrade + "; buy X 1 open 1 @1090; sell X 2 open 1 @1090")
		trade, err := s.findTrade("X", 2, 6)
		if err != nil {
			t.Fatal(err)
		}
		s.runAll(meanwhile)
		last := s.e.marks[0]
		if res := s.e.Bust(s.now, trade, false); res.Reason != want || s.e.marks[0] != last {
			t.Errorf("after %s: %+v, last price %d instead of %d", meanwhile, res, s.e.marks[0], last)
		}
	}
}

func TestAReferenceStandsForOneTrade(t *testing.T) {
	s := newScript(t)
	s.runAll(oneTrade)
	adjust := func(reference, trade uint64) risk.Reason {
		return s.e.AdjustCash(s.now, record.CashAdjusted{Account: 1, Amount: 5, Reference: reference, TradeID: trade}).Reason
	}
	got := [...]risk.Reason{adjust(7, 1), adjust(7, 1), adjust(7, 2), adjust(7, 0), adjust(8, 0), adjust(8, 1)}
	if want := [...]risk.Reason{risk.OK, risk.OK, risk.DuplicateID, risk.DuplicateID, risk.OK, risk.DuplicateID}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
