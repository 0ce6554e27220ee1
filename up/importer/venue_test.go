package importer

import (
	"strings"
	"testing"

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
	takeSteps(t, startSidecar(t), []step{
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
	})
}

func TestAFileMayEndWithinAnInstantOfTheEngine(t *testing.T) {
	trade := func(id string, price int64) tradefile.Trade {
		return tradefile.Trade{ID: id, Price: decimal.Decimal{Units: price}}
	}
	for ofFile, want := range map[tradefile.Trade]bool{trade("9", 4): false, trade("9", 5): true, trade("11", 4): true, trade("", 4): true} {
		in := instant{trades: []row{{Trade: trade("10", 5), series: inStore, line: inEngine}, {Trade: ofFile, edges: atLast}}}
		if isLacking := in.replacedBy(share{from: 1, to: 2, has: []bool{false}}) != nil; isLacking != want {
			t.Errorf("%+v: %v", ofFile, isLacking)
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
		{"--own-venue=false", own, "has your own venue's A"},
		{"--own-venue=false", dump, apart},
		{"--own-venue --undo 1", own, continues},
		{"", dump, "whose trades are these"},
		{"--undo 2", dump, "b) --own-venue=false"},
		{"--undo 2", "", "Took back 1 "},
		{"", dump, apart},

		{"--own-venue", "B.csv" + head + "1700000001,7,1,", "would count twice"},
		{"--own-venue --merge", "B.csv" + head + "1700000001,7,1,", continues},
	})
}
