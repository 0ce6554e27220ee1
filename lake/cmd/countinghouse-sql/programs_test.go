package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/cmd/exchange/command"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/up"
)

// install puts the programs of a venue on the PATH. All but the exporter are links to the test binary, which saves linking them.
func install(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"countinghouse-sql", "up", "exchange", "consumer"} {
		check(t, os.Symlink(must(os.Executable()), filepath.Join(dir, name)))
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", "-o", dir+"/", "../exporter").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// runIfProgram does not return in a process that was started through a link of install.
func runIfProgram() {
	ctx, args := context.Background(), os.Args[1:]
	switch filepath.Base(os.Args[0]) {
	case "countinghouse-sql":
		main()
	case "up":
		os.Exit(program.Run(ctx, up.Command(new(output.JSON)), args, os.Stdout, os.Stderr))
	case "exchange":
		os.Exit(program.Run(ctx, command.New(), args, os.Stdout, os.Stderr))
	case "consumer":
		runConsumer(ctx, args[0], args[1])
		os.Exit(1)
	}
}

// runConsumer appends a line to a ledger for each trade, and goes on from the position in its last line. After each trade it
// prints a dot and waits for a byte of input, so that a test can kill it with transactions in flight.
func runConsumer(ctx context.Context, server, path string) {
	ledger := must(os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	_, position := readLedger(path)
	for tx, err := range countinghouse.Follow(ctx, countinghouse.FollowOptions{Servers: []string{server}, After: position, Types: []string{"trade"}}) {
		must(0, err)
		if tx.Cluster == "" { // main is still alone, and this consumer wants the engines that come
			tx.Position = "main:" + tx.Position
		}
		for _, e := range tx.Events {
			must(fmt.Fprintln(ledger, cmp.Or(tx.Cluster, "main"), e.Instrument, e.Trade.ID, tx.Position))
		}
		fmt.Print(".")
		must(os.Stdin.Read(make([]byte, 1)))
	}
}

// readLedger returns how often the consumer has got each trade.
func readLedger(path string) (times map[tradeKey]int, position string) {
	times = make(map[tradeKey]int)
	for line := range strings.Lines(string(must(os.ReadFile(path)))) {
		var key tradeKey
		must(fmt.Sscan(line, &key.cluster, &key.instrument, &key.id, &position))
		times[key]++
	}
	return times, position
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}
