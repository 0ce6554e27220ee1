package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/cmd/exchange/command"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

// The test binary also serves as the program itself, and as an exchange.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "restore" || os.Args[1] == "node" || os.Args[1] == "--shards") {
		os.Exit(program.Run(context.Background(), newCommand(), os.Args[1:], os.Stdout, os.Stderr))
	}
	if len(os.Args) > 1 && os.Args[1] == "exchange" {
		os.Exit(program.Run(context.Background(), command.New(), os.Args[2:], os.Stdout, os.Stderr))
	}
	laketest.Main(m)
}

func execute(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd := newCommand()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&bytes.Buffer{})
	err := program.Execute(t.Context(), cmd)
	return out.String(), err
}

func TestOnce(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	records := laketest.Day(t, 1, 2000)
	shards.Store(t, records)
	file, err := shards.WriteMap()
	if err != nil {
		t.Fatal(err)
	}
	lake := filepath.Join(t.TempDir(), "lake")
	out, err := execute(t, "--shards", file, "--lake", lake, "--once", "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
	var r result
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	rows := int64(0)
	for _, table := range r.Tables {
		rows += table.Rows
	}
	if r.Through != uint64(len(records)) || rows != int64(len(records)) || r.Lake != "file://"+lake {
		t.Errorf("%+v, want %d records", r, len(records))
	}
	if out, err := execute(t, "--shards", file, "--lake", lake, "--once"); err != nil || !strings.Contains(out, "order_events") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestErrorsNameTheFlag(t *testing.T) {
	dir := t.TempDir()
	away := filepath.Join(dir, "away.yaml")
	text := "cluster: x\nshards: [{name: s, instruments: [__ACCOUNT__], members: [{id: a, address: \"127.0.0.1:1\"}]}]\n"
	if err := os.WriteFile(away, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args []string
		code int
		text string
	}{
		{[]string{"--lake", dir}, 2, "--shards"},
		{[]string{"--shards", away}, 2, "--lake"},
		{[]string{"--shards", "none.yaml", "--lake", dir}, 2, "none.yaml"},
		{[]string{"--shards", away, "--lake", "gs://x"}, 2, "s3://BUCKET"},
		{[]string{"--shards", away, "--lake", dir, "--interval", "0s"}, 2, "--interval"},
		{[]string{"--shards", away, "--lake", dir, "--keep-snapshots", "0s"}, 2, "--keep-snapshots"},
		{[]string{"--shards", away, "--lake", dir, "-o", "xml"}, 2, "xml"},
		{[]string{"--shards", away, "--lake", dir, "--catalog-listen", "0.0.0.0:0"}, 2, "--catalog-listen-token-file"},
		{[]string{"--shards", away, "--lake", dir, "--catalog-listen", "0.0.0.0:0", "--insecure"}, 2, "--catalog-listen-token-file"},
		{[]string{"--shards", away, "--lake", dir, "--catalog-listen", "0.0.0.0:0", "--catalog-listen-token-file", away}, 2, "no TLS"},
		{[]string{"catalog", "--clusters", away, "--catalog-listen", "0.0.0.0:0", "--catalog-listen-token-file", away}, 2, "no TLS"},
		{[]string{"--shards", away, "--lake", dir, "--checkpoint-listen", ":0"}, 2, "--insecure"},
		{[]string{"--data-dir", dir, "--lake", dir}, 2, "--data-dir"},
		{[]string{"--shards", away, "--lake", away, "--once"}, 2, "--lake"},
		{[]string{"--shards", away, "--lake", "/proc/lake", "--once"}, 2, "--lake"},
		{[]string{"--shards", away, "--lake", dir, "-o", "json"}, 2, "--once"},
		{[]string{"--shards", away, "--lake", dir, "--catalog-listen-token-file", away}, 2, "--catalog-listen"},
		{[]string{"--shards", away, "--lake", dir, "--catalog-url", "nonsense"}, 2, "--catalog-url"},
		{[]string{"--shards", away, "--lake", dir, "--once"}, 3, "do not answer"},
	} {
		_, err := execute(t, tt.args...)
		if err == nil || program.ExitCode(err) != tt.code || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("%v: exit code %d, %v; want %d and %q", tt.args, program.ExitCode(err), err, tt.code, tt.text)
		}
	}
}
