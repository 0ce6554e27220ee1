package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// build builds all programs as they are installed, and returns their directory. That stays, so they are linked only once.
func build(t *testing.T) string {
	t.Helper()
	dir, err := buildOnce()
	check(t, err)
	return dir
}

var buildOnce = sync.OnceValues(func() (string, error) {
	dir, err := filepath.Abs("../../../bin/tested")
	if err != nil {
		return "", err
	}
	for from, programs := range map[string][]string{"..": {"./exporter", "./countinghouse-sql"}, "../../..": {"./cmd/countinghouse", "./cmd/storagenode", "./cmd/countinghouse-lab"}} {
		cmd := exec.Command("go", append([]string{"build", "-ldflags=-s", "-o", dir + "/"}, programs...)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = from, os.Stderr, os.Stderr
		if err := cmd.Run(); err != nil {
			return "", err
		}
	}
	return dir, nil
})

// A demo's data is exported and queried with SQL, as in the README. Counts, fees and balances match an
// exchange that starts on the same data.
func TestDemo(t *testing.T) {
	long.Needs(t, "all programs")
	bin, dir := build(t), t.TempDir()
	data, lake := filepath.Join(dir, "demo"), filepath.Join(dir, "lake")
	run := func(into any, program string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(bin, program), append(args, "-o", "json")...)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err == nil {
			err = json.Unmarshal(out, into)
		}
		if err != nil {
			t.Fatalf("%s %s: %v: %s", program, args, err, out)
		}
	}
	var demo struct {
		Notifications struct{ Persisted uint64 }
	}
	run(&demo, "countinghouse", "demo", "--data-dir", data, "--seconds", "4", "--rate", "3000")
	var exported result
	run(&exported, "exporter", "--data-dir", data, "--lake", lake, "--once")
	ask := func(query string) []map[string]any {
		t.Helper()
		var rows []map[string]any
		run(&rows, "countinghouse-sql", "--lake", lake, "-c", query)
		return rows
	}

	cluster, shards, err := localcluster.Layout(data)
	if err != nil {
		t.Fatal(err)
	}
	nodes := testcluster.StartWith(t, localcluster.Options{Cluster: cluster, Dir: data, Command: []string{filepath.Join(bin, "countinghouse"), "node"}, Shards: shards})
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{Config: recorder.Config{Shards: nodes.Map(), OutboxDir: filepath.Join(dir, "outbox")}, Instruments: set})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = x.Close() }) // only its accounts are wanted

	rows := int64(0)
	for _, table := range exported.Tables {
		rows += table.Rows
	}
	if exported.Through != demo.Notifications.Persisted || uint64(rows) != exported.Through {
		t.Errorf("%d rows up to %d, the demo has stored %d records", rows, exported.Through, demo.Notifications.Persisted)
	}
	if got, want := ask("select count(*) as n from trades")[0]["n"], x.Stats().Core.Trades; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%v trades, the exchange made %d", got, want)
	}
	balances := map[string]string{}
	for _, row := range ask("select account, balance::varchar as balance from balances_at()") {
		balances[fmt.Sprint(row["account"])] = fmt.Sprint(row["balance"])
	}
	ids, fees := x.Router().AccountIDs(), int64(0)
	if len(ids) != len(balances) || len(ids) == 0 {
		t.Errorf("%d accounts, the exchange has %d", len(balances), len(ids))
	}
	for _, id := range ids {
		a, _ := x.Router().Account(id)
		if got, want := balances[fmt.Sprint(id)], set.FormatMoney(a.Balance); got != want {
			t.Errorf("account %d has %s, the exchange says %s", id, got, want)
		}
		for _, p := range a.Positions {
			fees += p.Fees
		}
	}
	if got := ask("select (sum(maker_fee) + sum(taker_fee))::varchar as fees from trades")[0]["fees"]; fmt.Sprint(got) != set.FormatMoney(fees) {
		t.Errorf("fees of %v, the accounts paid %s", got, set.FormatMoney(fees))
	}
}
