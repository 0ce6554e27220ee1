package importer

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// step is a command, the file that it names, and a part of what it prints.
type step struct{ flags, file, want string }

func takeSteps(t *testing.T, server string, steps []step) {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, s := range steps {
		args := append(strings.Fields(s.flags), "--server", server, "--engine", "history")
		if s.file != "" {
			args = append(args, save(s.file))
		}
		if _, out := execute(t, args...); !strings.Contains(out, s.want) {
			t.Fatalf("%+v: %s", s, out)
		}
	}
}

func TestNoAccountOrFeeOfARepeatedRowIsLost(t *testing.T) {
	const head, first, second = "|time,price,qty,id,maker_account,taker_account,taker_fee|", "1700000001,5,1,", "|1700000002,5,1,"
	const poor, rich = "A.txt" + head + first + "1,al,bo,", "A.csv" + head + first + "1,al,bo,0.10" + second + "2,al,7,0"
	const lost = "without the same accounts, orders, fees and fields. To replace that import, give --undo "
	steps := []step{
		{"", poor, "Stored 1 "},
		{"", rich, lost + "1"},
		{"--undo 1 A.txt", rich, "bo 0.1"},
		{"", rich + "|1700000003,5,1,3,al,bo,", "Stored 1 "},
		{"", "A.csv" + head + first + "1,cy,bo,0.1", lost + "2,3,4"},

		{"", "B.csv" + head + first + ",al,," + "|" + first + ",bo,," + second + ",al,,", "Stored 3 "},
		{"", "B.csv" + head + first + ",bo,," + "|" + first + ",al,," + second + ",al,,", "Skipped 3 "},
		{"", "B.csv" + head + first + ",bo,," + "|" + first + ",cy,," + second + ",al,,", lost + "5"},

		{"", "C.csv" + head + first + "1,al,," + "|" + first + "1,cy,,", "a row for each side"},
		{"", "C.csv" + head + first + "1,al,," + "|" + first + "1,,bo,2", "bo 2"},
		{"", "C.csv" + head + first + "1,al,bo,2", "Skipped 1 "},
		{"", "C.csv" + head + "1700000001,6,1,1,,,", "--engine history-NAME"},
	}
	for i := range steps {
		steps[i].flags += " --own-venue"
	}
	takeSteps(t, startSidecar(t), steps)
}

// The engine has the trade 7 of 5 × 1, between al and 8.
func TestAFileIsRefusedIfReadersWouldNotKnowTheEnginesTrade(t *testing.T) {
	const at = 1_700_000_000*time.Second + 400*time.Millisecond
	trade := func(id string, price int64, later time.Duration, maker, taker string) tradefile.Trade {
		parties := tradefile.Pack(tradefile.Party{Account: maker}, tradefile.Party{Account: taker}, false, "")
		return tradefile.Trade{ID: id, Time: int64(at + later), Price: decimal.Decimal{Units: price}, Quantity: decimal.Decimal{Units: 1}, Details: parties}
	}
	for last, want := range map[tradefile.Trade]string{
		trade("7", 5, -400*time.Millisecond, "", ""): "true <nil>",
		trade("7", 5, -20*time.Second, "", ""):       "false <nil>",
		trade("7", 5, -20*time.Second, "1", "2"):     "false old.csv",
		trade("", 5, -400*time.Millisecond, "", ""):  "false <nil>",
		trade("6", 5, -time.Hour, "al", "al"):        "false <nil>",
		trade("6", 5, -2*time.Second, "", ""):        "false <nil>",
		trade("7", 5, -5*time.Minute, "", ""):        "5m0s away",
		trade("7", 5, 8*time.Hour, "", ""):           "8h0m0s away",
		trade("7", 4, 0, "", ""):                     "give --merge",
		trade("70", 5, 0, "", ""):                    "give --merge",
		trade("", 5, -20*time.Second, "", ""):        "give --merge",
	} {
		j := newJob(&flags{engine: "history", ownVenue: true}, nil)
		m := j.market("A")
		j.series, m.rows = []*series{{file: "old.csv"}}, 2
		m.live.add(trade("7", 5, 0, "", ""), "", []string{"al", "8"}, []string{"", ""})
		m.live.compare(row{Trade: trade("1", 9, -2*time.Hour, "", "")})
		m.live.compare(row{Trade: last})
		if got := fmt.Sprint(len(m.live.sharers) > 0, j.checkLive(m)); !strings.Contains(got, want) {
			t.Errorf("%+v: %s", last, got)
		}
	}
}

// The engine has the trades 7 and 8 of 5 × 1, between al and bo. Another venue can have the same customers, ids and amounts.
func TestOnlyTheEnginesTradesShowAFileToBeTheVenuesOwn(t *testing.T) {
	const first = "time,id,price,qty,maker_account,taker_account,taker_order,taker_fee\n1700000001,1,9,1,al,bo,,\n"
	const seventh, eighth = "1700000100,7,5,1,al,bo,70,0.10\n", "1700000200,8,5,1,al,bo,,\n"
	engines := func(id string, time int64) tradefile.Trade {
		details := tradefile.Pack(tradefile.Party{}, tradefile.Party{Order: id + "0", Fee: "0.1"}, false, "")
		return tradefile.Trade{ID: id, Time: time, Price: decimal.Decimal{Units: 5}, Quantity: decimal.Decimal{Units: 1}, Details: details}
	}
	for rest, isOwn := range map[string]bool{
		seventh:                                  true,
		seventh + eighth:                         true,
		"1700000100,7,5,1,,,,":                   true,
		"":                                       false,
		"1700000002,2,6,1,bo,al,,":               false,
		"1700000120,7,5,1,al,bo,,":               false,
		"1700000100,7,5,1,al,cy,,":               false,
		"1700000100,7,5,1,al,9,,":                false,
		"1700000100,7,6,1,al,bo,,":               false,
		"1700000100,,5,1,al,bo,,":                false,
		"1700000100,7,5,1,al,bo,71,":             false,
		"1700000100,7,5,1,al,bo,,0.2":            false,
		seventh + "1700000200,8,5,1,al,cy,,":     false,
		seventh + "1700000200,8,5,1,al,bo,81,":   false,
		seventh + "1700000200,8,6,1,al,bo,,":     false,
		seventh + "1700000300,9,6,1,al,bo,,":     false,
		eighth + "1700000002,7,5,1,al,bo,70,0.1": false,
	} {
		j := newJob(&flags{engine: "history", Instrument: "A", merge: true}, output.New(output.JSON, io.Discard, io.Discard))
		t.Cleanup(j.sorter.close)
		if err := j.readFile(t.Context(), "old.csv", strings.NewReader(first+rest)); err != nil {
			t.Fatal(err)
		}
		m := j.market("A")
		m.live.add(engines("7", 1700000100.4e9), "", []string{"al", "bo"}, []string{"", ""})
		m.live.add(engines("8", 1700000200.4e9), "", []string{"al", "bo"}, []string{"", ""})
		err := j.check(t.Context())
		_, asks := errors.AsType[*tradefile.Proposal](err)
		if j.isOwn(m) != isOwn || asks == isOwn {
			t.Errorf("with %q, the market is the venue's own: %t, %v", rest, j.isOwn(m), err)
		}
	}
}

func TestAMarketsImportsAreOfOneVenue(t *testing.T) {
	const head, continues, apart = "|time,price,qty,id|", "your engine continues their markets", "stay apart"
	const dump, own = "A.txt" + head + "1700000001,5,1,1", "A.csv" + head + "1700000002,6,1,2"
	takeSteps(t, startSidecar(t), []step{
		{"", dump, apart},
		{"--own-venue", own, "give --undo 1, and then import it with --engine history-NAME"},
		{"--own-venue", dump, continues},
		{"--own-venue=false", own, "with --engine history-NAME"},
		{"--undo 1", "", "Took back 1 "},
		{"", dump, apart},
		{"--own-venue --undo 2", own, continues},
		{"", dump, "whose trades are these"},
		{"--undo 3", dump, "back with --undo alone"},
		{"--undo 3", "", "Took back 1 "},
		{"", dump, apart},

		{"--own-venue", "B.csv" + head + "1700000001,7,1,", continues},
		{"--undo 5", "B.csv" + head + "1700000001,7,1,", "nothing shows whose trades"},
		{"--replace", "B.csv" + head + "1700000001,7,1,", continues},
	})
}

// SQL and lookups take an account or an order of history for the engine's of that number or name.
func TestHistoryHasOnlyTheVenuesOwnAccountsAndOrders(t *testing.T) {
	const head, asks, refuses = "|time,price,qty,id,maker_account,taker_account|", "whose trades are these", "nothing shows whose trades"
	const both, late = "A.csv" + head + "1700000001,5,1,1,900,3", "B.csv" + head + "1700000001,5,1,1,,|1700000002,5,1,2,,3|1700000003,5,1,3,,"
	takeSteps(t, startSidecar(t), []step{
		{"", both, asks},
		{"", late, asks},
		{"", "C.csv|time,price,qty,taker_order_id|1700000001,5,1,7", asks},
		{"", "C.csv|time,price,qty,maker_order_id|1700000001,5,1,7", asks},
		{"--columns ignore=maker_account+taker_account", late, "stay apart"},
		{"--replace", late, refuses},
		{"--replace --own-venue", late, "your engine continues"},
		{"--replace", late + "|1700000004,5,1,4,,", "your engine continues"},
		{"--replace", late, "your engine continues"},
		{"--merge", "B.txt|time,price,qty,id|1700000009,5,1,9", asks},
	})
}

func TestDumpsOfTwoVenuesAreNotOneMarket(t *testing.T) {
	const spot, spotSums = "ABCUSDT-trades-2023-11.csv|1,5,1,5,1700000001000,true,true", "ABCUSDT-aggTrades-2023-12.csv|1,5,1,1,1,1702000001000,true,true"
	const futures = "ABCUSDT-trades-2024-01.csv|1,5,1,5,1705000001000,true"
	const bybit = "ABCUSDT_2024-02.csv|id,timestamp,price,volume,side|1,1707000001000,5,1,buy"
	server := startSidecar(t)
	takeSteps(t, server, []step{
		{"", spot, "Stored 1 "},
		{"", spotSums, "Stored 1 "},
		{"", futures, "--engine history-binance-futures"},
		{"", bybit, "--engine history-bybit-spot"},
		{"--merge", bybit, "Stored 1 "},
		{"", spot, "Skipped 1 "},
		{"", "ABCUSDT.csv|time,price,qty|1709000001,5,1", "Stored 1 "},
		{"--instrument B", futures, "Stored 1 "},
	})
	if _, out := execute(t, "--dry-run", save(spot), save(futures)); !strings.Contains(out, "--engine history-binance-futures") {
		t.Errorf("in one command: %s", out)
	}
}

func TestAnotherVenueNeedsAnotherSidecar(t *testing.T) {
	server := startSidecar(t)
	takeSteps(t, server, []step{{"", "A.csv|time,price,qty,maker_account|1700000001,5,1,al", "a sidecar of their own"}})
	if _, out := execute(t, "--server", server, "--engine", "history-other", "A.csv"); !strings.Contains(out, "sidecar with --engine history-other") {
		t.Error(out)
	}
}

func TestAFileWhoseTradesAllComeInPairsIsRefused(t *testing.T) {
	const asks = "a row for each side"
	const withIDs = "|1700000001,5,1,1|1700000001,5,1,2|1700000002,6,1,3|1700000002,6,1,4|1700000003,6,1,5|1700000003,6,1,6"
	const pairs = "|time,price,qty,taker_side|1700000001,5,1,buy|1700000001,5,1,sell|1700000002,6,1,buy|1700000002,6,1,buy|1700000003,6,1,|1700000003,6,1,"
	cutOff := "F.csv|time,price,qty|1700000000,5,1"
	for second := 1; second < 10; second++ {
		cutOff += strings.Repeat(fmt.Sprintf("|170000000%d,5,1", second), 2)
	}
	takeSteps(t, startSidecar(t), []step{
		{"", cutOff, asks},
		{"", "A.csv" + pairs, asks},
		{"--equal-rows distinct", "A.csv" + pairs, "Stored 6 "},
		{"", "A.csv" + pairs, "Skipped 6 "},
		{"", "B.csv|time,price,qty,id" + withIDs, asks},
		{"", "C.csv" + pairs + "|1700000004,7,1,buy", "Stored 7 "},
		{"", "D.csv|time,price,qty" + strings.Repeat("|1700000001,5,1", 6), "Stored 6 "},
		{"", "E.csv|time,price,qty,id" + strings.Repeat("|1700000001,5,1,1|1700000002,6,1,2|1700000003,6,1,3", 2), "Stored 3 "},
	})
}
