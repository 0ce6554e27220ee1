package core

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

var reduceSeeds = flag.Uint64("reduce-seeds", 12, "random flows of TestReduceOnlyFillsOnlyReduce")

// do runs commands, separated by semicolons, and returns the output of the last.
func (s *script) do(commands string) (out string) {
	for line := range strings.SplitSeq(commands, ";") {
		out = s.run(strings.Fields(line))
	}
	return out
}

func (s *script) expect(commands, want string) {
	s.t.Helper()
	if got := s.do(commands); !strings.HasPrefix(got, want) {
		s.t.Fatalf("%s: %s, want %s", commands, got, want)
	}
}

const threeAccounts = "open 1; open 2; open 3; deposit 1 9000000; deposit 2 9000000; deposit 3 30000"

// randomCommand returns a line of a script. Few accounts and prices make an account's orders queue behind each other.
func randomCommand(s *script, rng *rand.Rand) string {
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	side, account, lots, price := pick("buy", "sell"), 1+rng.IntN(3), 1+rng.IntN(9), 999+rng.IntN(3)
	head := fmt.Sprintf("%s X %d %s %d", side, account, pick("reduce", "reduce", "reduce", "net", "net", "net", "open", "close-any", "close-today"), lots)
	own, trigger := pick("", "cancel-own"), fmt.Sprintf("%s@%d", pick("rise", "fall"), 999+rng.IntN(3))
	live := s.e.markets[0].Book.All()
	switch n := rng.IntN(200); {
	case n < 2:
		return "phase X auction"
	case n < 10:
		return "phase X continuous"
	case n < 11:
		return fmt.Sprintf("phase X continuous; settle %d X=1000", max(s.e.day, 20250101)+10000)
	case n < 13:
		return "restart"
	case n < 18:
		return "room " + pick("12", "16", "16384", "16384")
	case n < 40 && len(live) > 0:
		o := live[rng.IntN(len(live))]
		return fmt.Sprintf("%s X %d %d %d @%d", pick("amend", "amend", "cancel"), o.Account, o.ID, lots, price)
	case n < 44:
		return fmt.Sprintf("%s X %d close-position 1 market %s %s", side, account, own, trigger)
	case n < 60:
		return fmt.Sprintf("%s %s gtc %s %s", head, pick("market", "@1000"), own, trigger)
	case n < 100:
		return fmt.Sprintf("%s/%d @%d gtc %s", head, 1+rng.IntN(2), price, own)
	}
	return fmt.Sprintf("%s @%d %s %s #%d", head, price, pick("gtc", "gtc", "gfd", "ioc", "fok", "post-only"), own, s.now)
}

// No fill of a reduce-only order enlarges or reverses a position. The positions come from the trades alone.
func TestReduceOnlyFillsOnlyReduce(t *testing.T) {
	long.Scenario(t)
	seen := map[string]int{}
	for seed := range *reduceSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, rng := newScript(t), rand.New(rand.NewPCG(seed, 0))
			s.do([]string{"list X;", "list X closing=today-first;"}[seed%2] + threeAccounts)
			for range 1000 {
				s.do(randomCommand(s, rng))
			}
			checkReducingFills(t, s.sink.Records(), seen)
			s.checkReplay()
		})
	}
	t.Log(seen)
	for _, what := range []string{"maker", "taker", "auction", "iceberg", "FOK", "triggered", "whole position"} {
		if seen[what] == 0 {
			t.Errorf("no reduce-only fill of this sort: %s", what)
		}
	}
}

func checkReducingFills(t *testing.T, records []record.Record, seen map[string]int) {
	net, orders, phase := map[uint64]int64{}, map[uint64]*record.OrderInsert{}, record.Continuous
	for i := range records {
		switch r := &records[i]; r.Type {
		case record.TypeOrderInsert:
			orders[r.OrderInsert().OrderID] = r.OrderInsert()
		case record.TypeTradingState:
			phase = r.TradingState().Phase
		case record.TypeTradeExecuted:
			b := r.TradeExecuted()
			for role, o := range map[string]*record.OrderInsert{"maker": orders[b.MakerOrderID], "taker": orders[b.TakerOrderID]} {
				change := map[record.Side]int64{record.Buy: b.Volume, record.Sell: -b.Volume}[o.Side]
				if net[o.Account] += change; !o.Offset.Reduces() {
					continue
				}
				if net[o.Account]*change > 0 {
					t.Fatalf("%s takes the %s's position to %d", r, role, net[o.Account])
				}
				for what, is := range map[string]bool{
					role: true, "auction": phase == record.Match, "iceberg": o.Display() > 0, "FOK": o.TimeInForce == record.FOK,
					"triggered": o.Trigger != 0, "whole position": o.Offset == record.ClosePosition,
				} {
					if is {
						seen[what]++
					}
				}
			}
		}
	}
}

func TestReducersAreBounded(t *testing.T) {
	s := newScript(t)
	s.do("list X max_order=300 position_limit=0;" + threeAccounts + "; sell X 2 net 300 @1000; buy X 1 net 300 @1000")
	for range market.ReducersMax {
		s.expect("sell X 1 reduce 1 @1010", "order")
	}
	s.expect("sell X 1 reduce 1 @1010", "refused: book-full")
	s.expect("sell X 1 net 300 @1005; book X", "bids [] asks [{Price:1005 Volume:300 Orders:1}]")
	s.checkReplay()
}

func TestReplayRefusesAFillBeyondThePosition(t *testing.T) {
	s := newScript(t)
	s.do("list X;" + threeAccounts + "; sell X 2 net 1 @1000; buy X 1 net 1 @1000; buy X 2 net 5 @1000; sell X 1 reduce 5 @1000")
	p := NewReplayer()
	for _, r := range s.sink.Records() {
		if r.Type == record.TypeTradeExecuted && r.TradeExecuted().TakerOffset == record.Reduce {
			r.TradeExecuted().Volume++
		}
		if err := p.Apply(&r); err != nil {
			if !strings.Contains(err.Error(), "can reduce its position by only 1") {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatal("the replay took it")
}
