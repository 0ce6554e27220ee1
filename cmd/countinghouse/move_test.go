package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal/journaltest"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/mapedit"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestMove(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster := testcluster.Start(t,
		localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "EMPTY", record.AccountStream}, Replicas: 1}, localcluster.Shard{Name: "s2", Replicas: 1})
	path := cluster.MapPath
	must(mapedit.Edit(path, func(m *client.Map) error {
		m.Shards[0].Patterns = []string{"IO*"}
		return nil
	}))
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
	_, err = journaltest.Begin(t.Context(), c, testRecords, "s1")
	must(err)
	killedAt := func(phase move.Phase, bytesPerSecond uint64) {
		for p := (move.Progress{}); p.Phase != phase; must(err) {
			p, err = move.Step(t.Context(), c, move.Request{From: "s1", To: "s2", Streams: []string{"IF2501"}, BytesPerSecond: bytesPerSecond})
		}
	}
	killedAt(move.Copying, record.Size)
	says := func(file, args, want string) {
		t.Helper()
		if out, _, err := execute(t, append(strings.Fields(args), "--shards", file, "--timeout", "1m")...); !strings.Contains(fmt.Sprint(out, err), want) {
			t.Errorf("%s: %s%v; want %q", args, out, err, want)
		}
	}
	edited := func(edit func(*client.Map)) string {
		m, err := client.LoadMap(path)
		must(err)
		edit(m)
		text, err := m.YAML()
		file := filepath.Join(t.TempDir(), "shards.yaml")
		must(errors.Join(err, os.WriteFile(file, text, 0o600)))
		return file
	}
	withoutTarget := func(m *client.Map) { m.Shards = m.Shards[:1] }
	says(path, "stats", "moving from s1 to s2: IF2501")
	run("--to s2 IF2501 --dry-run -o json", `"bytes_per_second":128`, "")
	run("--to s3 IF2501 --call-off", "nothing was called off", "")
	run("--to s2 EMPTY --call-off", "nothing was called off", "")
	run("--to s2 IF2501 --call-off", "s1 keeps IF2501", "")
	targetForgets := func() {
		for rounds := make([]move.Request, 1); len(rounds) > 0; must(err) {
			rounds, err = move.Pending(t.Context(), c, "s2")
		}
	}
	targetForgets()

	killedAt(move.Copying, record.Size)
	cluster.KillShard("s2")
	says(path, "stats", "the target does not report it")
	says(edited(withoutTarget), "verify", "or call the move off")
	says(edited(withoutTarget), "move --to s2 IF2501 --call-off", "s1 keeps IF2501")
	run("--to s2 IF2501 --call-off", "no move from s1 to s2", "")
	must(cluster.StartShard(t.Context(), "s2"))
	targetForgets()

	killedAt(move.Done, 0)
	says(edited(withoutTarget), "verify", "IF2501 moved to shard s2")
	says(edited(func(*client.Map) {}), "move --to s2 IF2501 --call-off", "moved from s1 to s2")
	says(path, "verify", "correct the shard map if it has moved")
	halfDrained := moveCommand{target: target{shards: path}, client: c}
	must(halfDrained.settle(t.Context(), move.Request{From: "s1", To: "s2", All: true}, []string{"IF2501"}, false))
	run("--to s2 IF2501 --dry-run", "moved already", "")
	run("--to s2 IF2501 -o json", `"Done"`, "IF2501")
	run("--to s2 IF2501", "already", "IF2501")
	says(path, "verify", "All is well")
	says(edited(withoutTarget), "verify", "its shards lack")
	says(edited(withoutTarget), "assign", "its shards lack")
	says(edited(func(m *client.Map) { m.Shards[1].Instruments = nil }), "verify", "which the shard map does not give it")
	run("--to s1 IF2501", "moved from s2 to s1", "")
	run("--to s2 --from s1 --all", "s1 is empty", "EMPTY IF2501 IO* __ACCOUNT__")
	if leader, err := c.Leader(t.Context(), "s2"); err != nil || len(leader.Instruments) != 3 {
		t.Errorf("s2 lists %v, %v", leader.GetInstruments(), err)
	}

	run("--to s1 IF2501", "moved from s2 to s1", "EMPTY IO* __ACCOUNT__")
	must(cluster.RenewShard(t.Context(), "s1", nil))
	run("--to s2 --from s1 --all --dry-run", "restore it first", "EMPTY IO* __ACCOUNT__")
	if p, err := move.Step(t.Context(), c, move.Request{From: "s1", To: "s2", Streams: []string{"IF2501"}}); err != nil || p.Phase != move.Waiting || len(p.Moved) > 0 {
		t.Errorf("from a shard that has lost its data: %+v, %v", p, err)
	}
}
