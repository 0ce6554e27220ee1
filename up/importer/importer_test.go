package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/role"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// startSidecar returns the address of an empty sidecar without a name.
func startSidecar(t *testing.T) string {
	printed, out := io.Pipe()
	ended := make(chan int)
	go func() {
		args := []string{"--dir", t.TempDir(), "--listen", "127.0.0.1:0", "--backlog-bytes", "35MiB", "--log-level", "error"}
		code := program.Run(t.Context(), sidecar.Command(new(output.JSON), role.Register), args, out, os.Stderr)
		out.Close()
		ended <- code
	}()
	var ready struct{ GRPC string }
	must(0, json.NewDecoder(printed).Decode(&ready))
	go io.Copy(io.Discard, printed) // the decoder may leave the line's end, for which the sidecar would wait
	t.Cleanup(func() { <-ended })
	return ready.GRPC
}

// write saves rows such as "1,10.5,2,id 2,10.5,1,": one digit of seconds, the price, the quantity and the id.
func write(t *testing.T, name, rows string) string {
	text := "time,price,qty,id\n170000000" + strings.Join(strings.Fields(rows), "\n170000000")
	path := filepath.Join(t.TempDir(), name+".csv")
	must(0, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// prepare returns a job that has read files, which "|" separates. Its runs are short, so that it must merge them.
func prepare(t *testing.T, server, instrument, files string) (*job, *store) {
	f := &flags{server: server, engine: "history", namesEngine: true}
	f.Instrument, f.ZeroPrices = instrument, true
	files, f.merge = strings.CutPrefix(files, "merge ")
	if rest, found := strings.CutPrefix(files, "lines "); found {
		files, f.order = rest, byLines
	}
	for _, word := range []string{equalAreSame, equalAreDistinct} {
		if rest, found := strings.CutPrefix(files, word); found {
			files, f.equalRows = rest, word
		}
	}
	j := newJob(f, output.New(output.JSON, io.Discard, nil))
	j.sorter = sorter{dir: t.TempDir(), rowsMax: 2 + len(files)/100, compare: byInstant}
	t.Cleanup(j.sorter.close)
	var paths []string
	for rows := range strings.FieldsFuncSeq(files, func(c rune) bool { return c == '|' }) {
		paths = append(paths, write(t, "trades", rows))
	}
	must(0, j.readFiles(t.Context(), paths))
	for _, f := range j.files { // cases share a store and their rows, and stand for different files
		f.Checksum += uint64(crc32.ChecksumIEEE([]byte(instrument)))
	}
	return j, must(j.connect(t.Context(), slog.Default()))
}

// standing returns the trades after a position that are not busted.
func standing(t *testing.T, s *store, after uint64, instruments ...string) (trades []*feedpb.Event) {
	req := &feedpb.FollowRequest{After: fmt.Sprint(after), Instruments: instruments, Types: []string{"trade", "bust"}, UntilNow: true}
	must(0, s.feed.Follow(t.Context(), req, func(x *feedpb.Transaction) error {
		for _, e := range x.Events {
			if e.GetBust() == nil {
				trades = append(trades, e)
				continue
			}
			i := slices.IndexFunc(trades, func(trade *feedpb.Event) bool { return trade.GlobalSeq == e.GetBust().MakerOrderId })
			if i < 0 || trades[i].GetTrade().Quantity != e.GetBust().Quantity {
				t.Fatalf("%v repeats no standing trade", e)
			}
			trades = slices.Delete(trades, i, i+1)
		}
		return nil
	}))
	return trades
}

// tradesIn returns the standing trades in their order, as write takes them.
func tradesIn(t *testing.T, s *store, instrument string) string {
	var rows []string
	for _, e := range standing(t, s, 0, instrument) {
		b := e.GetTrade()
		id := b.TradeText
		if id == "" && b.TradeId != 0 {
			id = fmt.Sprint(b.TradeId)
		}
		rows = append(rows, fmt.Sprintf("%g,%s,%s,%s", float64(e.Time%1e10)/1e9, must(parseExact(b.Price)), must(parseExact(b.Quantity)), id))
	}
	return strings.Join(rows, " ")
}

// intercepted lets a test act before the requests that have transactions.
type intercepted struct {
	sidecarCalls
	before func(*pb.PublishRequest) error
}

func (c intercepted) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	if len(req.Transactions) > 0 {
		if err := c.before(req); err != nil {
			return nil, err
		}
	}
	return c.sidecarCalls.Publish(ctx, req)
}

// execute reads the instrument in a file's name.
func execute(t *testing.T, args ...string) (int, string) {
	var out strings.Builder
	args = append([]string{"--instrument-from-name"}, args...)
	code := program.Run(t.Context(), Command(new(output.Human), args), args, &out, &out)
	return code, out.String()
}

func TestOnlyAQuantityThatFitsTheLotHasAVolume(t *testing.T) {
	server := startSidecar(t)
	j, to := prepare(t, server, "A", "1,5,1,")
	must(0, j.load(t.Context(), to))

	const later = "2,4,2, 3,4,0.000000005,"
	j, to = prepare(t, server, "A", later)
	must(0, j.load(t.Context(), to))
	var got []any
	for _, e := range standing(t, to, 0, "A") {
		got = append(got, e.GetTrade().Volume, e.AsSent)
	}
	sums := j.markets[0].summary()
	if text := fmt.Sprintf("%v %s %s", got, sums.NewQuantity, sums.NewValue); text != "[100000000 false 200000000 false 0 true] 2.000000005 8.00000002" {
		t.Error(text)
	}
}

func TestEachTradeIsStoredOnce(t *testing.T) {
	long.Scenario(t)
	server := startSidecar(t)
	for _, c := range []struct{ name, imports, want, refusal string }{ // ";" separates imports
		{"equal rows", "1,5,1, 1,5,1, | 1,5,1, 1,5,1, ; 1,5.0,1, 1,5,1.0,", "1,5,1, 1,5,1,", ""},
		{"grown", "1,5,1, 2,5,1, ; 1,5,1, 2,5,1, 2,5,1, 3,6,1,", "1,5,1, 2,5,1, 2,5,1, 3,6,1,", ""},
		{"overlapping", "2,7,1, 3,8,1, 4,9,1, | 1,5,1, 2,6,1, 2,7,1, 3,8,1,", "1,5,1, 2,6,1, 2,7,1, 3,8,1, 4,9,1,", ""},
		{"a part", "1,5,1, 2,6,1, 3,7,1, ; 1,5,1, 3,7,1,", "1,5,1, 2,6,1, 3,7,1,", ""},
		{"a gap", "1,5,1, | 4,5,1, ; 2,5,1, 3,5,1,", "1,5,1, 4,5,1, 2,5,1, 3,5,1,", ""},
		{"newest first", "2,8,1,d 2,7,1,x 1,6,1,b 1,5,1,y", "1,5,1,y 1,6,1,b 2,7,1,x 2,8,1,d", ""},
		{"unsorted", "2,7,1,10 1,5,1,8 3,8,1,11 2,6,1,9", "1,5,1,8 2,6,1,9 2,7,1,10 3,8,1,11", ""},
		{"cut in an instant", "2,5,1,3 3,5,1,4 | 1,5,1,1 2,5,1,2", "1,5,1,1 2,5,1,2 2,5,1,3 3,5,1,4", ""},
		{"ids dropped", "1,5,1,00 2,5,1,007 ; 1,5,1, 2,5,1, ; 1,5,1,00", "1,5,1,00 2,5,1,007", ""},
		{"ids begin again", "1,5,1,1 1,5,1,1 ; 2,6,1,1", "1,5,1,1 2,6,1,1", ""},
		{"ids and amounts begin again", "1,5,1,1 ; distinct 2,5,1,1 ; 1,5,1,1 | 2,5,1,1", "1,5,1,1 2,5,1,1", ""},
		{"sent again in the next file", "1,5,1,1 ; 2,5,1,1 3,6,1,2", "1,5,1,1", "--equal-rows same"},
		{"sent again much later", "1,5,1,1 2,6,1,2 3,7,1,3 ; 4,8,1,4 ; 5,9,1,5 6,6,1,2", "1,5,1,1 2,6,1,2 3,7,1,3 4,8,1,4", "--equal-rows same"},
		{"a text id sent again much later", "1,5,1,m 2,6,1,b 3,7,1,x ; 4,8,1,y ; 5,9,1,z 6,6,1,b", "1,5,1,m 2,6,1,b 3,7,1,x 4,8,1,y", "--equal-rows same"},
		{"a hash sent again much later", "1,5,1,90 2,6,1,7 3,7,1,3 ; same 5,9,1,4 6,6,1,7", "1,5,1,90 2,6,1,7 3,7,1,3 5,9,1,4", ""},
		{"repeats left out", "same 1,5,1,a 2,6,1,b 3,5,1,a 4,5,1,a 5,7,1,c ; same 0,7,1,c 0,8,1,d", "1,5,1,a 2,6,1,b 5,7,1,c 0,8,1,d", ""},
		{"hashes as ids", "1,9,1,500 2,8,1,7000 2,7,1,9000 2,6,1,20 3,5,1,4", "1,9,1,500 2,8,1,7000 2,7,1,9000 2,6,1,20 3,5,1,4", ""},
		{"dust after a large trade", "1,0.1,5000000000.5, ; 2,0.1,0.00000004,", "1,0.1,5000000000.5, 2,0.1,0.00000004,", ""},
		{"huge after a cheap coin's first trade", "1,0.00001,50000000, ; 2,0.00001,300000000000,", "1,0.00001,50000000, 2,0.00001,300000000000,", ""},
		{"huge after a cheap coin's small trade", "1,0.00001,5000, ; 2,0.00001,150000000000,", "1,0.00001,5000, 2,0.00001,150000000000,", ""},
		{"an earlier piece that changes no bar", "2,6,1,3 3,8,1,4 ; 1,5,1,1 2,6,2,2", "2,6,1,3 3,8,1,4 1,5,1,1 2,6,2,2", ""},
		{"finer", "1,5,1, ; 2,-5.125,0.00001, ; 3,0,1,", "1,5,1, 2,-5.125,0.00001, 3,0,1,", ""},
		{"huge", "1,0.00000001,900000000000.5,", "1,0.00000001,900000000000.5,", ""},
		{"merged", "1,5,1, 3,5,1, ; merge 2,5,1, 4,5,1, ; 2,5,1, 4,5,1,", "1,5,1, 3,5,1, 2,5,1, 4,5,1,", ""},
		{"finer than the lot", "1,5,1, ; 2,5,1, 3,5,0.000000005, ; 2,5,1, 3,5,0.000000005,", "1,5,1, 2,5,1, 3,5,0.000000005,", ""},
		{"too many lots", "1,5,1, ; 2,5,900000000000000000,", "1,5,1, 2,5,900000000000000000,", ""},
		{"cut between equal rows", "1,4,1, 2,5,1, | 2,5,1, 3,6,1,", "", "--equal-rows distinct"},
		{"cut before the last row", "1,4,1, 2,5,1, ; 2,5,1,", "1,4,1, 2,5,1,", "--equal-rows distinct"},
		{"the earlier piece later", "2,5,1, 3,6,1, ; 1,4,1, 2,5,1,", "2,5,1, 3,6,1,", "--equal-rows distinct"},
		{"pieces and the whole", "1,4,1, 2,5,1, ; distinct 2,5,1, ; distinct 2,5,1, ; 2,5,1, ; distinct 1,4,1, 2,5,1, 2,5,1, 3,6,1,", "1,4,1, 2,5,1, 2,5,1, 3,6,1,", ""},
		{"the whole and pieces", "1,4,1, 2,5,1, 2,5,1, 3,6,1, ; 1,4,1, 2,5,1, | 2,5,1, 3,6,1,", "1,4,1, 2,5,1, 2,5,1, 3,6,1,", ""},
		{"a row in both", "1,4,1, 2,5,1, ; same 2,5,1, 3,6,1,", "1,4,1, 2,5,1, 3,6,1,", ""},
		{"merged equal rows", "1,5,1, 3,5,1, 5,5,1, ; merge 2,5,1, 3,5,1, 6,5,1,", "1,5,1, 3,5,1, 5,5,1,", "join both files"},
		{"merged with a row in both", "merge same 1,5,1, 3,5,1, 5,5,1, | 2,5,1, 3,5,1, 6,5,1,", "1,5,1, 2,5,1, 3,5,1, 5,5,1, 6,5,1,", ""},
		{"some ids missing", "1,4,1, 2,5,1,k ; 1,4,1, 2,5,1, 2,5,1,k", "1,4,1, 2,5,1,k 2,5,1,", ""},
		{"placeholders as ids", "1,5,1,0 1,5,1,0 2,5,1,NULL 2,5,1,NULL", "1,5,1, 1,5,1, 2,5,1, 2,5,1,", ""},
		{"ids of orders", "1,5,1,7 1,5,1,7 2,5,1,7", "", "share an id"},
		{"renumbered", "1,5,1,8 2,6,1,9 ; 1,5,1,1 2,6,1,2", "1,5,1,8 2,6,1,9", "count twice"},
		{"rounded times", "1.5,5,1, 2.5,6,1, ; 1,5,1, 2,6,1,", "1.5,5,1, 2.5,6,1,", "count twice"},
		{"aggregated", "1,5,1, 2,5,1, 2,5,1, 3,5,1, | 1,5,1, 2,5,2, 3,5,1,", "", "count twice"},
		{"last row edited", "1,5,1, 2,6,1, ; 1,5,1, 2,6,12,", "1,5,1, 2,6,1,", "count twice"},
		{"one id for two", "1,5,1,1 ; 1,6,1,1", "1,5,1,1", "line 2: the id 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var j *job
			var to *store
			var err error
			for files := range strings.SplitSeq(c.imports, "; ") {
				must(0, err)
				j, to = prepare(t, server, c.name, files)
				err = j.load(t.Context(), to)
			}
			if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%v; want %q", err, c.refusal)
			}
			if got := tradesIn(t, to, c.name); got != c.want {
				t.Errorf("%q; want %q", got, c.want)
			}
		})
	}
	for _, c := range []struct{ name, stored, files, added string }{
		{"two files", "0,4,1,", "1,5,1, 1,5,1, 2,6,1, | 2,7,1, 3,8,1,", "1,5,1, 1,5,1, 2,6,1, 2,7,1, 3,8,1,"},
		{"an earlier piece", "2,7,1,3 3,8,1,4", "lines 1,5,1,1 2,6,1,2", "1,5,1,1 2,6,1,2"},
		{"equal rows at both ends", "0,4,1, 1,5,1, | 2,6,1, 3,7,1,", "distinct 1,5,1, 1,5,1, 2,6,1,", "1,5,1, 1,5,1, 2,6,1,"},
		{"a merge", "0,4,1, 2,4,1,", "merge 1,5,1, 3,5,1, 4,5,1,", "1,5,1, 3,5,1, 4,5,1,"},
	} {
		t.Run("interrupted after each trade of "+c.name, func(t *testing.T) {
			j, to := prepare(t, server, c.name, c.stored)
			must(0, j.load(t.Context(), to))
			want, added := tradesIn(t, to, c.name), strings.Fields(c.added)
			for i, next := range added {
				j, to := prepare(t, server, c.name, c.files)
				direct := to.sidecarCalls
				to.sidecarCalls = intercepted{direct, func(req *pb.PublishRequest) error {
					notes := slices.IndexFunc(req.Transactions, func(x *pb.Transaction) bool { return x.Events[0].GetTrade() != nil })
					req.Transactions = req.Transactions[:notes+1]
					must(direct.Publish(t.Context(), req))
					return errKilled
				}}
				err := j.load(t.Context(), to)
				want += " " + next
				if got := tradesIn(t, to, c.name); !errors.Is(err, errKilled) || got != want || int(j.added) != len(added)-i {
					t.Fatalf("run %d: %q, %d new, %v", i, got, j.added, err)
				}
			}
			j, to = prepare(t, server, c.name, c.files)
			if err := j.load(t.Context(), to); err != nil || tradesIn(t, to, c.name) != want {
				t.Errorf("the last run: %q, %v", tradesIn(t, to, c.name), err)
			}
		})
	}
	t.Run("grown, with a quiet instrument and a finer tick", func(t *testing.T) {
		file, text := filepath.Join(t.TempDir(), "all.csv"), "time,symbol,price,qty\n1700000000,QUIET,5,1\n1700000001,BUSY,5,1\n"
		for _, c := range [][3]string{
			{"1700000002,BUSY,5.5,1", "--tick=0.5", "Stored 3 trades"},
			{"1700000003,BUSY,5.1,1", "--tick=", "Stored 1 trades"},
			{"1700000004,BUSY,5,1", "--equal-rows=distinct", "Stored 1 trades"},
		} {
			text += c[0] + "\n"
			must(0, os.WriteFile(file, []byte(text), 0o600))
			if _, out := execute(t, "--server", server, c[1], file); !strings.Contains(out, c[2]) {
				t.Errorf("%s: %s", c[0], out)
			}
		}
	})
	t.Run("two at once", func(t *testing.T) {
		slow, to := prepare(t, server, "T", "1,5,1, 2,6,1,")
		fast, direct := prepare(t, server, "T", "2,6,1,")
		to.sidecarCalls = intercepted{direct, func(*pb.PublishRequest) error { return fast.load(t.Context(), direct) }}
		err := slow.load(t.Context(), to)
		if got := tradesIn(t, to, "T"); !errors.Is(err, errOvertaken) || got != "2,6,1," {
			t.Errorf("%q, %v", got, err)
		}
	})
	t.Run("in another zone", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "Z.csv")
		must(0, os.WriteFile(file, []byte("time,price,qty\n2024-01-02 09:30,5,1\n2024-01-02 11:30,6,1"), 0o600))
		for _, c := range [][2]string{{"UTC", "Stored 2 trades"}, {"Asia/Shanghai", "check --time-zone"}, {"UTC", "Skipped 2 rows"}} {
			if _, out := execute(t, "--server", server, "--time-zone", c[0], file); !strings.Contains(out, c[1]) {
				t.Errorf("%s: %s", c[0], out)
			}
		}
	})
	t.Run("renamed", func(t *testing.T) {
		for _, c := range [][2]string{{"btc-eur", "Stored 1 trades"}, {"BTCEUR", "the same bytes as other trades"}, {"btc-eur copy", "Skipped 1 rows"}} {
			if _, out := execute(t, "--server", server, write(t, c[0], "1,77,1,")); !strings.Contains(out, c[1]) {
				t.Errorf("%s: %s", c[0], out)
			}
		}
	})
	t.Run("several requests", func(t *testing.T) {
		var rows []string
		for i := range 2*requestTrades + 1 {
			rows = append(rows, fmt.Sprintf("%d,5,%d,", i/2000, i+1))
		}
		want := strings.Join(rows, " ")
		j, to := prepare(t, server, "S", want)
		if err := j.load(t.Context(), to); err != nil || tradesIn(t, to, "S") != want {
			t.Errorf("other trades are stored: %v", err)
		}
	})
}

func TestAnEnginesSidecarIsLeftAlone(t *testing.T) {
	server, file := startSidecar(t), write(t, "ABC", "1,5,1,")
	_, live := prepare(t, server, "A", "1,5,1,")
	refused := func(args ...string) {
		t.Helper()
		if code, out := execute(t, append(args, "--server", server, file)...); code != program.ExitUsage || !strings.Contains(out, "cluster of its own") {
			t.Errorf("%d: %s", code, out)
		}
	}
	refused()
	must(live.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Tick: "1"}}}))
	events := []*pb.Event{{Instrument: "A", Body: &pb.Event_Trade{Trade: &pb.Trade{TradeId: 1, Price: "1", Volume: 1}}}}
	for i, name := range []string{"", "spot"} {
		must(live.Publish(t.Context(), &pb.PublishRequest{Engine: name, Transactions: []*pb.Transaction{{Sequence: uint64(i + 1), Events: events}}}))
		refused("--engine", "history")
	}
}
