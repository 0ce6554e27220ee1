package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// writeTrades opens a writer, publishes n transactions, and closes it.
func writeTrades(ctx context.Context, o countinghouse.WriterOptions, n int) error {
	one := countinghouse.MustDecimal("1")
	o.BacklogBytes, o.Instruments = 35<<20, []countinghouse.Listing{{Instrument: "A", Tick: one}}
	w, err := countinghouse.OpenWriter(ctx, o)
	if err != nil {
		return err
	}
	for range n {
		next := w.Sequence() + 1
		err = errors.Join(err, w.Publish(next, countinghouse.Trade{Instrument: "A", ID: next, Price: one, Volume: 1, TakerSide: countinghouse.Buy}))
	}
	return errors.Join(err, w.Close())
}

func mustSay(t *testing.T, want string, args ...string) {
	t.Helper()
	if out, err := execute(t, args...); err != nil || !strings.Contains(out, want) {
		t.Fatalf("%v: %v: want %q in: %s", args, err, want, out)
	}
}

func TestNoWriterStartsBesideALakeThatHoldsMore(t *testing.T) {
	long.Scenario(t)
	dir, old, fresh, empty, lake := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	write := func(dir, exporter string, n int) error {
		return writeTrades(t.Context(), countinghouse.WriterOptions{Dir: dir, Exporter: exporter}, n)
	}
	check(t, write(fresh, "", 0), write(dir, "", 1), exec.Command("cp", "-a", dir+"/.", old).Run(), write(dir, "", 9))
	mustSay(t, "trades", "--once", "--data-dir", dir, "--lake", lake)
	opened, err := warehouse.Open(t.Context(), lake, warehouse.Options{})
	check(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	server, exporter := grpc.NewServer(), l.Addr().String()
	pb.RegisterSitesServer(server, newLakeSite(opened))
	go server.Serve(l)
	defer server.Stop()
	refused := func(what string, err error) {
		if err == nil || !strings.Contains(err.Error(), "countinghouse restore") {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("an old store and an exporter", write(old, exporter, 0))
	refused("an empty store and an exporter", write(empty, exporter, 0))
	for what, store := range map[string]string{"an old store": old, "a new store": fresh, "an empty store": empty} {
		check(t, os.CopyFS(filepath.Join(store, "lake"), os.DirFS(lake)))
		refused(what, write(store, "", 0))
	}
	mustSay(t, "transaction 10:", "restore", "--from", lake, "--data-dir", empty)
	check(t, write(empty, "", 1), write(dir, exporter, 1))
	server.Stop()
	check(t, write(dir, exporter, 1)) // a silent exporter stops no writer that has its records

	out, err := execute(t, "lake", "verify", "--lake", lake, "--data-dir", dir)
	if !errors.Is(err, readback.ErrMissingRecords) || !strings.Contains(out, "missing: records") {
		t.Errorf("a lake that lacks two trades: %v: %s", err, out)
	}
}

func TestAnExporterThatCannotStartShowsInTheStatus(t *testing.T) {
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20})
	check(t, err)
	defer w.Close()
	wait.Limit(time.Minute).Until(t, "the writer knows the exporter's error", func() bool {
		_, refusal := execute(t, "--shards", w.Shards(), "--lake", w.Shards())
		backup, _ := w.Backup(t.Context())
		return refusal != nil && backup.Problem == refusal.Error()
	})
}

func TestUpKeepsItsBackupWhole(t *testing.T) {
	long.Needs(t, "all programs")
	program := filepath.Join(build(t), "countinghouse")
	// trade starts up, waits for its backup, publishes one transaction, and stops at once.
	trade := func(dir string, sequence int) {
		t.Helper()
		const free = "127.0.0.1:0"
		up := exec.CommandContext(t.Context(), program, "up", "-o", "json", "--dir", dir, "--instrument", "A=1", "--listen", free, "--http-listen", free, "--pg-listen", free)
		up.Stderr = os.Stderr
		printed, err := up.StdoutPipe()
		check(t, err, up.Start())
		var ready struct{ HTTP, Shards string }
		check(t, json.NewDecoder(printed).Decode(&ready))
		wait.Limit(time.Minute).Until(t, "the status shows a whole backup", func() bool {
			var status struct {
				Backup struct{ LagRecords, Problem string }
			}
			answer, err := http.Get("http://" + ready.HTTP + "/v1/status")
			check(t, err)
			defer answer.Body.Close()
			check(t, json.NewDecoder(answer.Body).Decode(&status))
			return status.Backup.LagRecords == "0" && status.Backup.Problem == ""
		})
		status, err := exec.CommandContext(t.Context(), program, "status", "--shards", ready.Shards).Output()
		if err != nil || !strings.Contains(string(status), "backup: up to record") {
			t.Errorf("%v: %s", err, status)
		}
		answer, err := http.Post("http://"+ready.HTTP+"/v1/publish", "application/json", strings.NewReader(fmt.Sprintf(
			`{"transactions": [{"sequence": %d, "events": [{"instrument": "A", "trade": {"tradeId": %[1]d, "price": "1", "volume": 1, "takerSide": "SIDE_BUY"}}]}]}`, sequence)))
		check(t, err)
		check(t, answer.Body.Close(), up.Process.Signal(syscall.SIGINT), up.Wait())
		mustSay(t, fmt.Sprintf("transaction %d\nit has every record", sequence), "lake", "verify", "--lake", filepath.Join(dir, "lake"), "--data-dir", dir)
	}
	first, moved, onlyLake := t.TempDir(), filepath.Join(t.TempDir(), "moved"), t.TempDir()
	trade(first, 1)
	check(t, os.Rename(first, moved))
	trade(moved, 2)
	check(t, os.CopyFS(filepath.Join(onlyLake, "lake"), os.DirFS(filepath.Join(moved, "lake"))))
	trade(onlyLake, 3)
	trade(moved, 3)
}
