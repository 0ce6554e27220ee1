package main

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

// fill exports a day's records to a new lake, and returns their number.
func fill(t *testing.T, lake string, requests int) (records int) {
	t.Helper()
	shards, day := laketest.StartShards(t, 1), laketest.Day(t, 5, requests)
	shards.Store(t, day)
	file, err := shards.WriteMap()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := execute(t, "--shards", file, "--lake", lake, "--once"); err != nil {
		t.Fatal(err)
	}
	shards.Close()
	return len(day)
}

// A restore from a bucket is killed at a random instant, together with all storage nodes. It completes when it is started again.
func TestRestoreIsKilled(t *testing.T) {
	long.Scenario(t)
	server, lake := s3test.Memory(t), "s3://lake/history"
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	records := fill(t, lake, 20_000)
	dir := filepath.Join(t.TempDir(), "restored")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var out bytes.Buffer
	for killed := 0; ; killed++ {
		out.Reset()
		cmd := exec.Command(self, "restore", "--from", lake, "--data-dir", dir, "-o", "json")
		cmd.Stdout = &out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		kill := time.AfterFunc(time.Duration(random.Int64N(int64(2*time.Second))), func() { _ = cmd.Process.Kill() })
		if killed >= 6 {
			kill.Stop()
		}
		err := cmd.Wait()
		if kill.Stop(); err == nil {
			t.Logf("killed %d times", killed)
			break
		}
		if cmd.ProcessState.Exited() {
			t.Fatalf("after %d kills: %v", killed, err)
		}
	}
	var result struct {
		Records int `json:"records"`
		Streams []struct {
			Records int `json:"records"`
		} `json:"streams"`
	}
	if err := json.Unmarshal(out.Bytes(), &result); err != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	total := 0
	for _, s := range result.Streams {
		total += s.Records
	}
	if result.Records != records || total != records {
		t.Errorf("%s; want %d records", out.String(), records)
	}
	// What was restored can be exported again, and is the same.
	again := filepath.Join(t.TempDir(), "again")
	if text, err := execute(t, "--data-dir", dir, "--lake", again, "--once", "-o", "json"); err != nil || !strings.Contains(text, `"through":`+jsonOf(t, records)) {
		t.Errorf("%v: %s", err, text)
	}
}

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestErrorsOfARestore(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	lake := filepath.Join(dir, "lake")
	fill(t, lake, 300)
	shards, unassigned := shardsWith(t, nil)
	if _, err := shards.Client.AssignInstruments(t.Context(), "s2", []string{"OTHER"}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args []string
		code int
		text string
	}{
		{[]string{"--data-dir", dir}, 2, "--from"},
		{[]string{"--from", lake}, 2, "--data-dir"},
		{[]string{"--from", filepath.Join(dir, "none"), "--data-dir", dir}, 2, "no records"},
		{[]string{"--from", lake, "--data-dir", dir, "--at", "noon"}, 2, "2026-12-14T10:30:00Z"},
		{[]string{"--from", lake, "--data-dir", dir, "--at", "999999999"}, 2, "--at"},
		{[]string{"--from", lake, "--data-dir", dir, "--at", "2020-01-01T00:00:00Z"}, 2, "--at"},
		{[]string{"--from", lake, "--shards", "none.yaml"}, 2, "none.yaml"},
		{[]string{"--from", lake, "--data-dir", dir, "--shard", "s1"}, 2, "--shard"},
		{[]string{"--from", lake, "--shards", unassigned}, 2, "countinghouse assign"},
	} {
		_, err := execute(t, append([]string{"restore"}, tt.args...)...)
		if err == nil || program.ExitCode(err) != tt.code || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("%v: exit code %d, %v; want %d and %q", tt.args, program.ExitCode(err), err, tt.code, tt.text)
		}
	}
}
