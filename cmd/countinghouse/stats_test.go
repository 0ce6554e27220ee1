package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestStatusFailsWhileTheBackupIsStuck(t *testing.T) {
	cluster := testcluster.Start(t, localcluster.Spread([]string{"A"}, 1, 1)...)
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), Shards: cluster.MapPath, BacklogBytes: 35 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, _, err := execute(t, "status", "--shards", cluster.MapPath, "--timeout", "1s"); !strings.Contains(fmt.Sprint(err), storagepb.NoBackup) {
		t.Errorf("without an exporter: %v", err)
	}
	const problem = "the bucket is full"
	if err := c.NoteBackup(t.Context(), &storagepb.JournalNote{Failed: true, Problem: problem}); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{"status", "status -o json"} {
		out, _, err := execute(t, append(strings.Fields(words), "--shards", cluster.MapPath)...)
		if program.ExitCode(err) != program.ExitFailed || !strings.Contains(out, problem) {
			t.Errorf("%s: %v\n%s", words, err, out)
		}
	}
}

func TestStatsShowHealing(t *testing.T) {
	all := []memberStats{
		{Shard: "s1", Member: "s1-0"},
		{Shard: "s1", Member: "s1-1", Status: &storagepb.StatusResponse{State: "follower", Doubt: "its log was cut"}},
		{Shard: "s2", Member: "s2-0", Status: &storagepb.StatusResponse{State: "leader", LeaderId: "s2-0", Repaired: "a table", RepairedUnixNanos: 1e9, ScrubbedUnixNanos: 31e9, ClockUnixNanos: 61e9}},
		{Shard: "s2", Member: "s2-1", Status: &storagepb.StatusResponse{State: "stopped", Damage: "the log", Repair: "all files"}},
	}
	var b strings.Builder
	printStats(output.New(output.Human, &b, &b), all)
	for _, want := range []string{"IN DOUBT s1-1: its log was cut", "DAMAGED s2-1: the log", "REPAIRING s2-1: all files", "s2-0 was repaired 1m0s ago: a table", "30s ago", "shard s1 waits", "countinghouse recover"} {
		if strings.Count(b.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &b)
		}
	}
}

// noteBackup tells a cluster, as an exporter would, that a lake has its first record.
func noteBackup(t *testing.T, shards string) {
	t.Helper()
	c, err := (&target{shards: shards}).connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.NoteBackup(t.Context(), &storagepb.JournalNote{Position: 1}); err != nil {
		t.Fatal(err)
	}
}
