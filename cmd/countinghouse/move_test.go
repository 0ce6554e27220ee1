package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/mapedit"
	"github.com/countinghouse/countinghouse/internal/move"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestMove(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	command, err := ownCommand("node")
	must(err)
	cluster, err := localcluster.Start(t.Context(), localcluster.Options{
		Cluster: "test", Dir: t.TempDir(), Command: command, Args: []string{"--segment-bytes", "4194304", "--heartbeat-timeout", "500ms"},
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501", "EMPTY", record.AccountStream}, Replicas: 1}, {Name: "s2", Replicas: 1}},
	})
	must(err)
	defer cluster.Close()
	path, err := cluster.WriteMap()
	must(errors.Join(err, cluster.AwaitLeaders(t.Context()), mapedit.Edit(path, func(m *client.Map) error {
		m.Shards[0].Patterns = []string{"IO*"}
		return nil
	})))
	fill(t, cluster.Map())
	run := func(args, says, target string) {
		t.Helper()
		out, _, failure := execute(t, append([]string{"move", "--shards", path, "--timeout", "1m"}, strings.Fields(args)...)...)
		m, err := client.LoadMap(path)
		must(err)
		if has := slices.Sorted(slices.Values(slices.Concat(m.Shards[1].Instruments, m.Shards[1].Patterns))); !strings.Contains(fmt.Sprint(out, failure), says) || strings.Join(has, " ") != target {
			t.Fatalf("%s: %s%v; the map gives s2 %v", args, out, failure, has)
		}
	}
	run("--to s9 IF2501", `no shard "s9"`, "")
	run("--to s2 TYPO", "no shard has TYPO", "")
	run("--to s2 IF2501 --dry-run", "the journal is not open", "")

	c, err := client.New(cluster.Map(), client.Options{})
	must(err)
	defer c.Close()
	j := journal.Config{Storage: journal.Remote{Client: c, SearchTimeout: time.Minute, AnswerTimeout: time.Minute}, Clock: journal.SystemClock{}, Incarnation: 1}
	must(j.Begin(t.Context(), []string{"s1"}, func(context.Context) (uint64, error) { return testRecords, nil }))
	killedAt := func(phase move.Phase, bytesPerSecond uint64) {
		for p := (move.Progress{}); p.Phase != phase; must(err) {
			p, err = move.Step(t.Context(), c, move.Request{From: "s1", To: "s2", Streams: []string{"IF2501"}, BytesPerSecond: bytesPerSecond})
		}
	}
	killedAt(move.Copying, record.Size)
	run("--to s2 IF2501 --call-off", "s1 keeps IF2501", "")
	killedAt(move.Done, 0)
	run("--to s2 IF2501 -o json", `"Done"`, "IF2501")
	run("--to s2 IF2501", "already", "IF2501")
	run("--to s1 IF2501", "moved from s2 to s1", "")
	run("--to s2 --from s1 --all", "s1 is empty", "EMPTY IF2501 IO* __ACCOUNT__")
	if leader, err := c.Leader(t.Context(), "s2"); err != nil || len(leader.Instruments) != 3 {
		t.Errorf("s2 lists %v, %v", leader.GetInstruments(), err)
	}
}
