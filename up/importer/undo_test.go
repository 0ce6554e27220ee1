package importer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

func succeed(t *testing.T, server string, args ...string) string {
	t.Helper()
	code, out := execute(t, append(args, "--server", server, "--engine", "history")...)
	if code != 0 {
		t.Fatalf("%q: %s", args, out)
	}
	return out
}

func ledgerOf(t *testing.T, server string) *ledger {
	j, to := prepare(t, server, "", "")
	j.lists = true
	must(0, j.load(t.Context(), to))
	return &j.ledger
}

func undoAll(t *testing.T, server string) {
	if left := those(ledgerOf(t, server).entries, (*entry).stands); len(left) > 0 {
		succeed(t, server, "--undo", numbersOf(left))
	}
}

var errKilled = errors.New("killed")

// loadKilled stores only the first transactions of a job.
func loadKilled(t *testing.T, j *job, to *store, transactions int) error {
	direct := to.sidecarCalls
	to.sidecarCalls = intercepted{direct, func(req *pb.PublishRequest) error {
		if transactions >= len(req.Transactions) {
			return nil
		}
		req.Transactions = req.Transactions[:transactions]
		must(direct.Publish(t.Context(), req))
		return errKilled
	}}
	return j.load(t.Context(), to)
}

// Files are any parts of one day. Each step imports one, takes some back, or does both, and is first killed at a random place.
func TestATradeStandsWhileAnyImportHasIt(t *testing.T) {
	long.Scenario(t)
	server, random := startSidecar(t), rand.New(rand.NewPCG(1, 2))
	var day []string
	for i := range 18 {
		day = append(day, fmt.Sprintf("%d,%d,1,%d", i/2, i+1, i+1))
	}
	imports, takenBack := make(map[int][]string), 0
	for step := range 80 {
		var rows, undo []string
		if random.IntN(3) > 0 {
			first, hasHoles := random.IntN(len(day)-1), random.IntN(4) == 0
			rows = slices.Clone(day[first:min(first+2+random.IntN(8), len(day))])
			rows = append(rows[:1], slices.DeleteFunc(rows[1:], func(string) bool { return hasHoles && random.IntN(2) == 0 })...)
		}
		before := ledgerOf(t, server)
		if err := before.checkFinished(""); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		for _, e := range those(before.entries, (*entry).stands) {
			if random.IntN(4) == 0 {
				undo = append(undo, fmt.Sprint(e.number))
			}
		}
		var j *job
		var to *store
		err, isPartial := errKilled, false
		for limit := 1 + random.IntN(6); errors.Is(err, errKilled); limit += 1 + random.IntN(8) {
			j, to = prepare(t, server, "A", "merge lines "+strings.Join(rows, " "))
			j.undo = undo
			err = loadKilled(t, j, to, limit)
			if isPartial && j.ledger.checkFinished("") == nil {
				t.Fatalf("step %d: status would not see that it was killed", step)
			}
			isPartial = limit > 1 // the first note names no file
		}
		if err != nil && !strings.Contains(err.Error(), "not known which") {
			t.Fatalf("step %d: %v", step, err)
		}
		for _, e := range j.entries {
			imports[e.number] = rows
		}
		var want []string
		for _, e := range those(ledgerOf(t, server).entries, func(e *entry) bool { return !e.isUndone() }) {
			if e.state() != "stored" || err == nil && slices.Contains(undo, fmt.Sprint(e.number)) {
				t.Fatalf("step %d: import %d is %s after %v", step, e.number, e.state(), err)
			}
			want = append(want, imports[e.number]...)
		}
		slices.Sort(want)
		if got := slices.Sorted(strings.FieldsSeq(tradesIn(t, to, "A"))); !slices.Equal(got, slices.Compact(want)) {
			t.Fatalf("step %d: %q stand, not %q", step, got, want)
		}
		takenBack += int(j.busted)
	}
	if takenBack < 50 {
		t.Errorf("only %d trades were taken back", takenBack)
	}
}

func TestReplaceFindsTheEarlierImportOfItsFile(t *testing.T) {
	long.Scenario(t)
	server := startSidecar(t)
	load := func(instrument, rows string, replace bool, transactions int) (*store, error) {
		j, to := prepare(t, server, instrument, rows) // all files have the same name
		j.replace = replace
		return to, loadKilled(t, j, to, transactions)
	}
	const all = 100
	for killed := 1; killed <= 8; killed++ {
		name := fmt.Sprint("A", killed)
		other := fmt.Sprintf("7,%d,1, 8,5,1,", killed)
		must(load(name, fmt.Sprintf("1,5,1, 2,5,1, 3,%d,9,", killed), false, all))
		must(load(name, other, false, all))
		corrected := fmt.Sprintf("1,5,1, 2,6,1, 3,%d,9,", killed)
		if _, err := load(name, corrected, true, killed); !errors.Is(err, errKilled) {
			t.Fatal(killed, err)
		}
		if _, err := load(name, "9,5,1,", false, all); !strings.Contains(fmt.Sprint(err), "was interrupted") {
			t.Fatalf("another import goes on in between: %v", err)
		}
		to := must(load(name, corrected, true, all))
		if got := tradesIn(t, to, name); got != other+" "+corrected {
			t.Errorf("killed after %d: %q", killed, got)
		}
	}
	for rows, want := range map[string]string{"5,50,1,": "finds no earlier import", "2,50,1, 7.5,50,1,": "may replace any"} {
		if _, err := load("A1", rows, true, all); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", rows, err)
		}
	}
}

// v0.6 has stored trades without notes, also after a rollback.
func TestTradesWithoutNotesAreAnImportOfTheirOwn(t *testing.T) {
	server := startSidecar(t)
	j, to := prepare(t, server, "", "")
	must(to.List(t.Context(), &pb.ListRequest{Engine: "history", Listings: []*pb.Listing{{Instrument: "A", Tick: "1", Lot: "1"}}}))
	publish := func(second int64) {
		x := &pb.Transaction{Sequence: must(j.lastSequence(t.Context(), to)) + 1, Time: 17e17 + second*1e9}
		x.Events = []*pb.Event{{Instrument: "A", Body: &pb.Event_Trade{Trade: &pb.Trade{Price: "5", Volume: 1}}}}
		must(to.Publish(t.Context(), &pb.PublishRequest{Engine: "history", Durable: true, Transactions: []*pb.Transaction{x}}))
	}
	publish(1)
	publish(2)
	succeed(t, server, write(t, "A", "2,5,1, 4,5,1,"))
	publish(3)
	for _, c := range [][2]string{{"1", "2,5,1, 4,5,1, 3,5,1,"}, {"A.csv", "3,5,1,"}, {"3", ""}} {
		succeed(t, server, "--undo", c[0])
		if got := tradesIn(t, to, "A"); got != c[1] {
			t.Errorf("without import %s: %q", c[0], got)
		}
	}
	must(to.List(t.Context(), &pb.ListRequest{Engine: "history", Listings: []*pb.Listing{{Instrument: "C\u00a0D", Tick: "1", Lot: "1"}}}))
	succeed(t, server, "--instrument", "C D", write(t, "x", "1,7,1,"))
	if got := tradesIn(t, to, "C\u00a0D"); got != "1,7,1," {
		t.Errorf("under the name with a no-break space: %q", got)
	}
	if out := succeed(t, server, "--list"); strings.Count(out, " undone ") != 3 {
		t.Error(out)
	}
}

func TestAnImportReadsOnlyTheRunsOfItsInstrumentsAndTimes(t *testing.T) {
	server := startSidecar(t)
	for _, c := range []struct {
		instrument, rows string
		runs             int
	}{{"A", "1,5,1, 2,5,1,", 0}, {"B", "1,6,1, 2,6,1,", 0}, {"A", "4,5,1,", 0}, {"A", "0,5,1,", 0}, {"A", "1,5,1, 2,5,1, 3,5,1,", 1}} {
		j, to := prepare(t, server, c.instrument, c.rows)
		must(0, j.load(t.Context(), to))
		if got := len(j.neededRuns()); got != c.runs {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

// Through a sidecar, nothing tells a slow import from a dead one.
func TestOnlyALockOrAPersonSaysThatAnImportIsDead(t *testing.T) {
	server := startSidecar(t)
	slow, to := prepare(t, server, "A", "1,5,1, 2,6,1, 3,7,1,")
	direct, other := to.sidecarCalls, write(t, "A", "8,9,1,")
	to.sidecarCalls = intercepted{direct, func(req *pb.PublishRequest) error {
		must(direct.Publish(t.Context(), &pb.PublishRequest{Engine: "history", Durable: true, Transactions: req.Transactions[:4]}))
		if code, out := execute(t, "--server", server, other); code == 0 || !strings.Contains(out, "give --undo 1") {
			t.Errorf("beside a running import: %s", out)
		}
		return nil
	}}
	must(0, slow.load(t.Context(), to))

	for i, declareDead := range []func(*job){func(j *job) { j.undo = []string{"2"} }, func(j *job) { j.dir = t.TempDir() }} {
		name := fmt.Sprint("B", i)
		j, to := prepare(t, server, name, "1,5,1, 2,6,1, 3,7,1,")
		if err := loadKilled(t, j, to, 4); !errors.Is(err, errKilled) {
			t.Fatal(err)
		}
		j, to = prepare(t, server, name, "2,6,1, 8,9,1,")
		declareDead(j)
		if err := j.load(t.Context(), to); err != nil || tradesIn(t, to, name) != "2,6,1, 8,9,1," {
			t.Errorf("%q, %v", tradesIn(t, to, name), err)
		}
	}
}

func TestASidecarsLookupsShowAnImportOrAnUndoOnlyOnceItHasEnded(t *testing.T) {
	server := startSidecar(t)
	_, to := prepare(t, server, "", "")
	for _, step := range []struct {
		rows         string
		undo         []string
		transactions int
		want         int
	}{{"1,5,1,1 2,6,1,2", nil, 3, 0}, {"1,5,1,1 2,6,1,2", nil, 9, 2}, {"", []string{"1"}, 2, 2}, {"", []string{"1"}, 9, 0}} {
		j, through := prepare(t, server, "A", step.rows)
		j.undo = step.undo
		err := loadKilled(t, j, through, step.transactions)
		page := must(to.feed.LookUp(t.Context(), feed.Question{Lookup: feed.Trades, Instrument: "A"}))
		if len(page.Found) != step.want {
			t.Errorf("%+v: %v, %v", step, page, err)
		}
	}
}
