package main

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// As a server, the program answers clients, and its metrics count them.
func TestServe(t *testing.T) {
	shards, lake := laketest.StartShards(t, 1), filepath.Join(t.TempDir(), "lake")
	shards.Store(t, laketest.Day(t, 1, 100))
	l, err := warehouse.Open(t.Context(), lake, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := export.New(export.Config{Client: shards.Client, Lake: l, Log: slog.New(slog.DiscardHandler)}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}

	path, err := shards.WriteMap()
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	read, log := io.Pipe()
	cmd := newCommand()
	cmd.SetErr(log)
	cmd.SetArgs([]string{
		"--lake", lake, "--shards", path, "--pg-listen", "127.0.0.1:0", "--flight-listen", "127.0.0.1:0",
		"--metrics-listen", "127.0.0.1:0", "--log-level", "info", "--log-format", "json",
	})
	ended := make(chan error, 1)
	go func() {
		ended <- program.Execute(ctx, cmd)
		log.Close()
	}()

	addresses := map[string]string{} // by flag
	metrics := ""
	lines := json.NewDecoder(read)
	for metrics == "" { // the last line: then the program is ready
		var line struct{ Flag, Address, URL string }
		if err := lines.Decode(&line); err != nil {
			t.Fatalf("%v: the program ended with %v", err, <-ended)
		}
		addresses[line.Flag], metrics = line.Address, line.URL
	}
	followed := make(chan struct{})
	go func() {
		var line struct{ Msg string }
		for err := error(nil); err == nil && !strings.Contains(line.Msg, "changed"); {
			err = lines.Decode(&line)
		}
		close(followed)
		io.Copy(io.Discard, read)
	}()
	conn, err := pgx.Connect(t.Context(), "postgres://somebody@"+addresses["--pg-listen"]+"/countinghouse?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())

	// The session outlives a change of the shard map.
	changed := shards.Map()
	changed.Shards[0].Members = append(changed.Shards[0].Members, client.Member{ID: "joining", Address: "127.0.0.1:1"})
	content, err := json.Marshal(changed)
	if err == nil {
		err = atomicfile.WriteUnsynced(path, content, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	<-followed
	if addresses["--flight-listen"] == "" {
		t.Errorf("it listens on %v", addresses)
	}

	some := false
	if err := conn.QueryRow(t.Context(), "select count(*) > 50 from stored.cash_movements").Scan(&some); err != nil || !some {
		t.Errorf("more than 50 movements of cash: %t, %v", some, err)
	}

	answer, err := http.Get(metrics)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	for _, name := range []string{"process_cpu_seconds_total", "countinghouse_sql_connections 1\n"} {
		if err != nil || !strings.Contains(string(text), name) {
			t.Errorf("the metrics lack %q: %v\n%s", name, err, text)
		}
	}

	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
