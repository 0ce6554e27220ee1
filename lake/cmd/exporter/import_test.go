package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const anyPort = "127.0.0.1:0"

// importRig runs the programs in bin.
type importRig struct {
	*testing.T
	bin string
}

func (r importRig) command(program string, args ...string) *exec.Cmd {
	if args[0] == "import" && !slices.Contains(args, "--instrument") {
		args = append(args, "--instrument", "BTC-GBP")
	}
	cmd := exec.CommandContext(r.Context(), filepath.Join(r.bin, program), args...)
	cmd.Stderr, cmd.Cancel = os.Stderr, func() error { return cmd.Process.Signal(syscall.SIGINT) }
	return cmd
}

// serve runs up or a sidecar until the test ends.
func (r importRig) serve(args ...string) (ready struct{ GRPC, HTTP, Shards, SQL string }) {
	cmd := r.command("countinghouse", append(args, "-o", "json", "--listen", anyPort, "--http-listen", anyPort)...)
	printed, err := cmd.StdoutPipe()
	check(r.T, err, cmd.Start())
	r.Cleanup(func() { cmd.Wait() })
	check(r.T, json.NewDecoder(printed).Decode(&ready))
	return ready
}

// trades returns the first rows of a file that grows.
func (r importRig) trades(rows int) string {
	lines := []string{
		"time (UTC),price,quantity,taker_side,id",
		"2016-05-25 12:00:00.000000001,320.5,0.1,,",
		"2016-05-25 13:00:00,318,0.25,buy,=a",
		"2021-05-25 13:00:00,27000,1,sell,7",
		"2016-05-25 11:00:00,319.125,0.00000001,,",
		"2021-05-25 13:00:00,27001,1,sell,8",
	}
	file := filepath.Join(r.TempDir(), "btc-gbp.csv")
	check(r.T, os.WriteFile(file, []byte(strings.Join(lines[:rows+1], "\n")), 0o600))
	return file
}

func (r importRig) load(rows, wantNew int, args ...string) {
	r.Helper()
	var result struct{ New int }
	out, err := r.command("countinghouse", append([]string{"import", r.trades(rows), "-o", "json"}, args...)...).Output()
	check(r.T, err, json.Unmarshal(out, &result))
	if result.New != wantNew {
		r.Fatalf("want %d new trades: %s", wantNew, out)
	}
}

func (r importRig) besideAnEngine() {
	first, dir := r.TempDir(), r.TempDir()
	r.load(3, 3, "--dir", first)
	up := r.serve("up", "--dir", dir, "--instrument", "A=1", "--pg-listen", anyPort)
	publish := func(id int, at, more string) { // its price is its id
		answer, err := http.Post("http://"+up.HTTP+"/v1/publish", "application/json", strings.NewReader(fmt.Sprintf(`{"durable": true, "transactions": [
			{"sequence": %d, "time": "2025-01-02T%sZ", "events": [{"instrument": "A", "trade": {"tradeId": %[1]d, "price": "%[1]d", "volume": 1%[3]s}}]}]}`, id, at, more)))
		check(r.T, err)
		check(r.T, answer.Body.Close())
	}
	publish(1, "12:00:00.0004", "")
	sql := connectSQL(r.T, up.SQL)
	expectSum := func(want string) {
		r.Helper()
		if got := *sql.table("select sum(quantity)::decimal(9, 2)::text from trades").Rows[0][0]; got != want {
			r.Errorf("the quantities add up to %s, not %s", got, want)
		}
	}
	expectSum("1.00")
	check(r.T, os.CopyFS(filepath.Join(dir, "history/lake"), os.DirFS(filepath.Join(first, "history/lake"))))
	r.load(4, 1, "--dir", dir) // restores
	r.load(5, 1, "--dir", dir)
	expectSum("3.35")
	const query = "select cluster, trading_day, open::decimal(9, 3), close::decimal(9, 3), volume from daily_bars('UTC') order by 2"
	const want = "history,2016-05-25,319.125,318.000,35000001\nhistory,2021-05-25,27000.000,27001.000,200000000\nmain,2025-01-02,1.000,1.000,1\n"
	out, err := r.command("countinghouse-sql", "--clusters", filepath.Join(dir, "clusters.yaml"), "-o", "csv", "-c", query).Output()
	if _, got, _ := strings.Cut(string(out), "\n"); got != want {
		r.Errorf("%v: %s", err, out)
	}
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--undo", "2,3").Run())
	r.load(4, 1, "--dir", dir)
	if got := *sql.table("select sum(volume)::text from trades where cluster = 'history'").Rows[0][0]; got != "135000001" {
		r.Errorf("%s lots stand after two imports were taken back, and the first of them was repeated", got)
	}

	// The engine has the trade 1 before the import, and gets the trade 2 after it.
	own := filepath.Join(r.TempDir(), "own.csv")
	check(r.T, os.WriteFile(own, []byte("id,time (UTC),price,qty,buyer_account\n9,2025-01-02 09:00,9,2,al\n1,2025-01-02 12:00,1,1,al\n2,2025-01-02 13:00,2,1,bo\n"), 0o600))
	r.fails("--own-venue", "import", "--dir", dir, "--instrument", "A", "--only", "id=9", own)
	strangers := filepath.Join(r.TempDir(), "strangers.csv")
	check(r.T, os.WriteFile(strangers, []byte("id,time (UTC),price,qty,buyer_account\n800,2024-12-01 09:00,9,2,al\n"), 0o600))
	r.fails("whose trades are these", "import", "--dir", dir, "--instrument", "A", own, strangers)
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--instrument", "A", own).Run())
	r.fails("--own-venue", "import", "--dir", dir, "--instrument", "A", r.trades(1))
	publish(2, "13:00:20.25", "")
	const day = `select string_agg(concat_ws(' ', cluster, open::int, close::int, trades, volume::int, vwap, (select count(*) from instruments where instrument = 'A')))
		from bars('1d') where instrument = 'A'`
	if got := *sql.table(day).Rows[0][0]; got != "main 9 2 3 4 5.25 1" {
		r.Errorf("the day of the move is %s", got)
	}

	// The engine has numbers beside the file's texts. It has t-3 before the import. After it, it gets t-4 without its fee,
	// and the second of two equal trades that lack ids in the file.
	const cy = `, "takerSide": "buy", "takerAccount": 77, "takerAccountText": "cy"`
	publish(3, "14:00:00", `, "tradeText": "t-3", "makerOrderId": 30, "makerFee": "0.1"`+cy)
	save := func(text string) []string {
		check(r.T, os.WriteFile(own, []byte("id,time,price,qty,taker_account,taker_fee,note\n"+text), 0o600))
		return []string{"import", "--dir", dir, "--instrument", "A", "--own-venue", "--columns", "fields=note", own}
	}
	const texts = "t-0,2025-01-02 13:30,7,1,cy,0.50,é\nt-3,2025-01-02 14:00,3,1,cy,,\nt-4,2025-01-02 15:00,4,1,cy,0.25,\n" +
		",2025-01-02 16:00,5,1,di,,\n,2025-01-02 16:00,5,1,cy,,\n"
	r.fails("Check --time-zone", append(save(texts), "--time-zone", "-08:00")...)
	r.fails("would count twice", append(save("x-3,2025-01-02 14:00,3,1,cy,,"), "--time-zone", "UTC")...)
	check(r.T, os.WriteFile(own, []byte("id,time (UTC),price,qty,taker_side\nt-3,2025-01-02 14:00,3,1,sell"), 0o600))
	r.fails("whose trades are these", "import", "--dir", dir, "--instrument", "A", own)
	r.fails("another side or other accounts", "import", "--dir", dir, "--instrument", "A", "--own-venue", own)
	for _, orderAndFee := range []string{"31,0.1", "30,0.2"} {
		check(r.T, os.WriteFile(own, []byte("id,time (UTC),price,qty,maker_order,maker_fee\nt-3,2025-01-02 14:00,3,1,"+orderAndFee), 0o600))
		r.fails("whose trades are these", "import", "--dir", dir, "--instrument", "A", own)
	}
	for range 2 {
		check(r.T, r.command("countinghouse", append(save(texts), "--time-zone", "UTC")...).Run())
	}
	r.fails("without the same accounts", append(save("t-0,2025-01-02 13:30,7,1,cy,0.6,é"), "--time-zone", "UTC")...)
	publish(4, "15:00:00", `, "tradeText": "t-4"`+cy)
	publish(5, "16:00:00.7", cy)
	for query, want := range map[string]string{
		"concat_ws(' ', count(*), (select count(*) from public.busts)) from public.trades where instrument = 'A'": "8 0",
		"concat_ws(' ', count(*), sum(fee)::decimal(9, 2)) from fills where account = 77":                         "4 0.75",
		"sum(fees)::decimal(9, 2)::text from statement('cy')":                                                     "0.75",
		"count(*)::text from fills where account_text = 'cy'":                                                     "4",
		"string_agg(account, ' ' order by time) from fills where account in ('al', 'bo', 'di')":                   "al al bo di",
		"count(*)::text from audit_trail where event = 'trade' and account_text = 'cy'":                           "4",
		"count(*)::text from trades join instruments using (cluster, instrument) where instrument = 'A'":          "8",
		"trades::text from bars('1d') where instrument = 'A' and cluster = 'main'":                                "8",
	} {
		if got := *sql.table("select " + query).Rows[0][0]; got != want {
			r.Errorf("%s gives %s, not %s", query, got, want)
		}
	}
	expectFound := func(lookup string, want int) {
		var page struct{ Found []any }
		answer, err := http.Get("http://" + up.HTTP + "/v1/" + lookup)
		check(r.T, err)
		check(r.T, json.NewDecoder(answer.Body).Decode(&page), answer.Body.Close())
		if len(page.Found) != want {
			r.Errorf("%s finds %v", lookup, page.Found)
		}
	}
	for lookup, want := range map[string]int{
		"fills?accountText=al": 2, "trades?tradeId=2": 1, "trades?tradeId=2&clusters=history": 1, "trades?instrument=A": 8,
		"fills?account=bo": 1, "fills?account=cy": 4, "fills?account=77": 4, "fills?account=di": 1, "trades?tradeId=t-4": 1,
	} {
		expectFound(lookup, want)
	}
	// Only a deposit gives di a number.
	answer, err := http.Post("http://"+up.HTTP+"/v1/publish", "application/json", strings.NewReader(
		`{"durable": true, "transactions": [{"sequence": 6, "events": [{"deposit": {"account": 78, "accountText": "di", "asset": "GBP", "amount": "1"}}]}]}`))
	check(r.T, err)
	check(r.T, answer.Body.Close())
	expectFound("fills?account=78", 1)
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--undo", "5,6").Run())
	if got := *sql.table("select string_agg(cluster || ' ' || instrument, ', ' order by cluster) from instruments").Rows[0][0]; got != "history BTC-GBP, main A" {
		r.Errorf("after the undo, the markets are %s", got)
	}

	// Kraken has a trade that equals the engine's trade 5, without an id.
	kraken := filepath.Join(r.TempDir(), "XBTUSD.csv")
	check(r.T, os.WriteFile(kraken, []byte("1735833600,5,1\n"), 0o600))
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--instrument", "A", kraken).Run())
	if got := *sql.table("select count(*)::text from trades where instrument = 'A'").Rows[0][0]; got != "6" {
		r.Errorf("%s trades are shown of both venues", got)
	}
	expectFound("trades?instrument=A", 6)
	check(r.T, r.command("countinghouse", "forget", "--dir", dir, "history").Run())
	expectSum("5.00")

	// A file of no stated venue comes before the engine has its market, and then an equal trade of the engine.
	check(r.T, os.WriteFile(own, []byte("time (UTC),price,qty\n2025-01-02 16:00,5,1\n"), 0o600))
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--instrument", "B", own).Run())
	answer, err = http.Post("http://"+up.HTTP+"/v1/publish", "application/json", strings.NewReader(`{"durable": true, "transactions": [
		{"sequence": 7, "time": "2025-01-02T16:00:00.5Z", "events": [{"instrument": "B", "trade": {"tradeId": 6, "price": "5", "quantity": "1"}}]}]}`))
	check(r.T, err)
	check(r.T, answer.Body.Close())
	if got := r.found(up.HTTP, "trades?instrument=B"); !strings.Contains(got, doubted) {
		r.Errorf("it is neither known to be a copy nor a further trade, and gives %s", got)
	}
}

// Both engines have the trade 7, each in a market of its own.
func (r importRig) besideTwoEngines() {
	dir := r.TempDir()
	up := r.serve("up", "--dir", dir, "--engine", "spot", "--engine", "staging", "--pg-listen", anyPort)
	for engine, instrument := range map[string]string{"spot": "BTC-USD", "staging": "TST-USD"} {
		answer, err := http.Post("http://"+up.HTTP+"/v1/publish", "application/json", strings.NewReader(fmt.Sprintf(`{"engine": %q, "durable": true, "transactions": [
			{"sequence": 1, "time": "2025-01-02T12:00:00Z", "events": [{"instrument": %q, "trade": {"tradeId": 7, "price": "5", "quantity": "1"}}]}]}`, engine, instrument)))
		check(r.T, err)
		check(r.T, answer.Body.Close())
	}
	load := func(instrument, row string, more ...string) []string {
		file := filepath.Join(r.TempDir(), "old.csv")
		check(r.T, os.WriteFile(file, []byte("id,time (UTC),price,qty\n"+row), 0o600))
		return append([]string{"import", "--dir", dir, "--instrument", instrument, file}, more...)
	}
	const shared, earlier = "7,2025-01-02 12:00,5,1", "7,2025-01-01 12:00,5,1"
	r.fails("whose trades are these", load("TST-USD", shared)...)
	r.fails("your engine has BTC-USD", load("btcusd", earlier, "--own-venue")...)
	r.fails("would count twice", load("XBTUSD", shared, "--own-venue")...)
	out, err := r.command("countinghouse", load("DELISTED", earlier, "--own-venue")...).Output()
	if err != nil || !strings.Contains(string(out), "that no other engine has") {
		r.Errorf("%v: %s", err, out)
	}
}

func (r importRig) ofOtherVenues() {
	dir := r.TempDir()
	save := func(id int) string {
		file := filepath.Join(r.TempDir(), "trades.csv")
		check(r.T, os.WriteFile(file, fmt.Appendf(nil, "id,time,price,qty,taker_account\n%d,170000000%[1]d,5,1,al\n", id), 0o600))
		return file
	}
	out, err := r.command("countinghouse", "import", "--dir", dir, "--engine", "history-other", save(1)).Output()
	if !strings.Contains(string(out), "give --engine history-other --undo 1.") {
		r.Errorf("%v: %s", err, out)
	}
	check(r.T, os.RemoveAll(filepath.Join(dir, "history-other/lake")))
	r.fails("--engine history-other --list`", "import", "--dir", dir, "--own-venue", save(1))
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--engine", "history-other", "--list").Run())
	r.fails("--engine history-other --undo 1`", "import", "--dir", dir, "--own-venue", save(1))
	r.fails("--engine history-other-2 ", "import", "--dir", dir, save(2))
	r.fails("c) --engine history-other if", "import", "--dir", dir, save(2))
	r.fails("The answer counts for all 2 files", "import", "--dir", dir, save(2), save(3))
}

// listsInCommonFeed takes a history with shards and three trades.
func (r importRig) listsInCommonFeed(shards, lake string) {
	dir := r.TempDir()
	list, socket := filepath.Join(dir, "clusters.yaml"), "unix:"+filepath.Join(dir, "lake.sock")
	check(r.T, clusters.Put(list, clusters.Cluster{Name: "history", Shards: shards, Lake: lake}))
	sql := r.command("countinghouse-sql", "--clusters", list, "--pg-listen", anyPort, "--lookup-listen", socket)
	check(r.T, sql.Start())
	r.Cleanup(func() { sql.Wait() })
	feed := r.serve("feed", "--clusters", list, "--lake-server", socket)
	wait.Limit(time.Minute).NoError(r.T, "the market's trades are listed", func() error {
		if got := r.found(feed.HTTP, "trades?instrument=BTC-GBP"); got != "3" {
			return errors.New(got)
		}
		return nil
	})
}

func (r importRig) afterTrimming() {
	dir, lake := r.TempDir(), r.TempDir()
	sidecar := r.serve("sidecar", "--dir", dir, "--engine", "history", "--backlog-bytes", "35MiB")
	r.load(3, 3, "--server", sidecar.GRPC)
	exporter := r.command("exporter", "--shards", sidecar.Shards, "--lake", lake, "--keep-hot", "1s", "--interval", "200ms")
	exporter.Cancel = func() error { return exporter.Process.Kill() } // or it would wait for the sidecar, which stops too
	check(r.T, exporter.Start())
	r.Cleanup(func() { exporter.Wait() })
	shards, err := client.LoadMap(sidecar.Shards)
	check(r.T, err)
	storage, err := client.New(shards, client.Options{})
	check(r.T, err)
	defer storage.Close()
	wait.Limit(time.Minute).Until(r.T, "the trades are only in the lake", func() bool {
		journal, err := storage.Journal(r.Context())
		check(r.T, err)
		_, err = storage.TrimJournal(r.Context(), &storagepb.JournalTrimRequest{Through: journal.Backup().Exported})
		check(r.T, err)
		for _, err := range countinghouse.Follow(r.Context(), countinghouse.FollowOptions{Shards: sidecar.Shards, UntilNow: true}) {
			if errors.Is(err, countinghouse.ErrTrimmed) {
				return true
			}
		}
		return false
	})
	r.listsInCommonFeed(sidecar.Shards, lake)
	check(r.T, exporter.Process.Kill()) // so the last import must read both the lake and the feed
	earlier := filepath.Join(r.TempDir(), "btc-gbp.csv")
	check(r.T, os.WriteFile(earlier, []byte("time (UTC),price,quantity\n2016-05-25 12:00:00.000000001,320.5,0.1"), 0o600))
	cut := r.command("countinghouse", "import", earlier, "--server", sidecar.GRPC)
	cut.Stderr = nil
	if out, err := cut.CombinedOutput(); err == nil || !strings.Contains(string(out), "--equal-rows") {
		r.Errorf("the lake does not show where the first file began: %v: %s", err, out)
	}
	r.load(5, 2, "--server", sidecar.GRPC)
	r.load(5, 0, "--server", sidecar.GRPC)
	check(r.T, r.command("countinghouse", "import", "--server", sidecar.GRPC, "--undo", "1,2").Run())
	r.load(5, 5, "--server", sidecar.GRPC)
}

// killing returns a rig whose exporter kills the import that has started it.
func (r importRig) killing() importRig {
	bin := r.TempDir()
	program, err := os.ReadFile(filepath.Join(r.bin, "countinghouse"))
	check(r.T, err, os.Symlink(filepath.Join(r.bin, "countinghouse-sql"), filepath.Join(bin, "countinghouse-sql")))
	syscall.ForkLock.RLock() // a child that inherits an open file would keep it from being run
	defer syscall.ForkLock.RUnlock()
	check(r.T, os.WriteFile(filepath.Join(bin, "countinghouse"), program, 0o700), os.WriteFile(filepath.Join(bin, "exporter"), []byte("#!/bin/sh\nkill -9 $PPID"), 0o700))
	return importRig{r.T, bin}
}

func (r importRig) fails(want string, args ...string) {
	r.Helper()
	cmd := r.command("countinghouse", args...)
	cmd.Stderr = nil
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		r.Fatalf("%s: %v: got %s, want %s", args, err, out, want)
	}
}

func (r importRig) afterKills() {
	dir, killing := r.TempDir(), r.killing()
	status := []string{"status", "--clusters", filepath.Join(dir, "clusters.yaml")}
	killing.fails("Completing the lake", "import", "--dir", dir, r.trades(2))
	r.fails("--engine history --list", status...)
	r.fails("--engine history --list", append([]string{"lake", "verify"}, status[1:]...)...)

	sql := connectSQL(r.T, r.serve("up", "--dir", dir, "--pg-listen", anyPort).SQL)
	standing := func() string { return *sql.table("select count(*)::text from trades").Rows[0][0] }
	if got := standing(); got != "2" {
		r.Fatalf("after its start, up shows %s trades of the first import", got)
	}
	killing.fails("Completing the lake", "import", "--dir", dir, "--undo", "1", r.trades(3))
	wait.Limit(time.Minute).NoError(r.T, "the status is good", func() error { return r.command("countinghouse", status...).Run() })
	if got := standing(); got != "3" {
		r.Fatalf("the status is good, and SQL has %s trades", got)
	}
}

// halfUndone makes what an undo leaves if it is killed after its first note, with a trade that must not show before its end, and what a first export leaves after its first file.
func (r importRig) halfUndone() {
	dir := r.TempDir()
	history, status := filepath.Join(dir, "history"), []string{"status", "--clusters", filepath.Join(dir, "clusters.yaml")}
	rows := filepath.Join(history, "lake/exchange/trades/data/day")
	r.killing().fails("Completing the lake", "import", "--dir", dir, r.trades(2))
	check(r.T, os.MkdirAll(rows, 0o700), os.WriteFile(filepath.Join(rows, "a.parquet"), nil, 0o600))
	w, err := countinghouse.OpenWriter(r.Context(), countinghouse.WriterOptions{Dir: history, Engine: "history", BacklogBytes: 35 << 20})
	check(r.T, err)
	note := fmt.Sprintf(`{"version": 1, "sequence": %d, "begins": {"undoes": [1]}}`+"\n", w.Sequence()+1)
	check(r.T, w.Publish(w.Sequence()+1, &countinghouse.Balance{AccountText: "import", Asset: "import", Total: countinghouse.MustDecimal(imports.RunGoesOn), Data: note}))
	check(r.T, w.Publish(w.Sequence()+1, &countinghouse.Trade{Instrument: "BTC-GBP", ID: 9, Price: countinghouse.MustDecimal("1"), Volume: 1}), w.WaitDurable(r.Context()))
	expectTrades := func(want string, source ...string) {
		r.Helper()
		out, err := r.command("countinghouse-sql", append(source, "-o", "csv", "-c", "select count(*) as n from trades")...).Output()
		if string(out) != "n\n"+want+"\n" {
			r.Errorf("%s: %v: %s", source, err, out)
		}
	}
	expectTrades("2", "--shards", filepath.Join(history, "shards.yaml"))
	check(r.T, w.Close(), r.command("countinghouse", "import", "--dir", dir, "--list").Run())
	expectTrades("2", "--lake", filepath.Join(history, "lake"))
	r.fails("--engine history --undo 1", status...)
	check(r.T, r.command("countinghouse", "import", "--dir", dir, "--undo", "1").Run())
	check(r.T, r.command("countinghouse", status...).Run())
	expectTrades("1", "--lake", filepath.Join(history, "lake"))
}

func TestImportGoesOnFromWhatIsStored(t *testing.T) {
	long.Scenario(t)
	bin := build(t)
	t.Run("beside an engine", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.besideAnEngine()
	})
	t.Run("beside two engines", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.besideTwoEngines()
	})
	t.Run("before the engine", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.beforeTheEngine()
	})
	t.Run("of other venues", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.ofOtherVenues()
	})
	t.Run("after kills", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.afterKills()
	})
	t.Run("half undone", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.halfUndone()
	})
	t.Run("after trimming", func(t *testing.T) {
		t.Parallel()
		importRig{t, bin}.afterTrimming()
	})
}
