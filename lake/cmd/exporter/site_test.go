package main

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestTheLakeSeedsAReplicaAndKeepsANewVenueOut(t *testing.T) {
	ctx, bin := t.Context(), build(t)
	program := filepath.Join(bin, "countinghouse")
	var free ports.Set
	defer free.Release()
	exporter, err := free.Free(1)
	check(t, err)
	start := func(args ...string) *localcluster.Venue {
		v, err := localcluster.StartVenue(ctx, localcluster.Options{
			Cluster: "test", Dir: t.TempDir(), Command: []string{program, "node"}, Args: []string{"--segment-bytes", "4194304"},
			Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Replicas: 1}},
		})
		check(t, err)
		t.Cleanup(v.Close)
		check(t, v.RunExchanges([]string{program, "exchange"}, false, args...))
		return v
	}
	ask := func(v *localcluster.Venue, line string) string {
		out, err := exec.CommandContext(ctx, program, append(strings.Fields(line), "--exchange", v.Exchanges.Addresses[0])...).CombinedOutput()
		return fmt.Sprint(string(out), err)
	}
	until := func(v *localcluster.Venue, line, want string, done func() bool) {
		t.Helper()
		for began, out := time.Now(), ask(v, line); !strings.Contains(out, want) || !done(); out = ask(v, line) {
			if time.Since(began) > 3*time.Minute || !sleep.For(ctx, 200*time.Millisecond) {
				t.Fatalf("%s: want %q: %s\n%s", line, want, out, v.Exchanges.LogTail(0))
			}
		}
	}
	always := func() bool { return true }

	first := start("--exporter", exporter[0], "--journal-keep", "1s", "--checkpoint-every", "1s")
	until(first, "account open 1", "says that it has no records", always)
	export := exec.CommandContext(ctx, filepath.Join(bin, "exporter"), "--shards", first.MapPath, "--lake", t.TempDir(), "--interval", "200ms",
		"--keep-hot", "1s", "--checkpoint-listen", exporter[0])
	check(t, export.Start())
	defer func() {
		_ = export.Process.Kill()
		_ = export.Wait()
	}()
	check(t, first.Fund(ctx, 1, 1<<50))
	storage, err := client.New(first.Map(), client.Options{})
	check(t, err)
	defer storage.Close()
	until(first, "order sell 1 IF2501 --price 3921.4 --account 1", "resting", func() bool {
		ends, err := streams.ReadEnds(ctx, storage, nil)
		state, _ := storage.Journal(ctx)
		return err == nil && state.GetStart() > 0 && ends.CheckTrimmed(nil) != nil
	})

	state, err := storage.Journal(ctx)
	check(t, err)
	replica := start("--replica", "--other-site", first.Exchanges.Addresses[0])
	until(replica, "site status -o json", `"replica":true`, func() bool {
		var at struct{ Applied uint64 }
		err := json.NewDecoder(strings.NewReader(ask(replica, "site status -o json"))).Decode(&at)
		return err == nil && at.Applied >= state.End
	})

	until(start("--exporter", exporter[0]), "account open 1", "restore the shards from it", always)
}
