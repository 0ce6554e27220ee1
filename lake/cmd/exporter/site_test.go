package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/exchange/desk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestTheLakeSeedsAReplicaAndKeepsANewVenueOut(t *testing.T) {
	long.Scenario(t)
	ctx := t.Context()
	self, err := os.Executable()
	check(t, err)
	var free ports.Set
	defer free.Release()
	exporter, err := free.Free(1)
	check(t, err)
	start := func(args ...string) *localcluster.Venue {
		v := testcluster.Start(t, localcluster.Shard{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Replicas: 1})
		check(t, v.RunExchanges([]string{self, "exchange", "--quota=64MiB"}, false, args...))
		return v
	}
	ask := func(v *localcluster.Venue, line string) string {
		format, timeout := output.Human, 10*time.Second
		d := &desk.Desk{Format: &format, Timeout: &timeout, Dial: func(ctx context.Context, _ identity.Role) (*grpc.ClientConn, error) {
			return connect.Dial(ctx, v.Exchanges.Addresses[:1], nil)
		}}
		root, out := new(cobra.Command), new(strings.Builder)
		root.PersistentFlags().VarP(&format, "output", "o", "")
		root.AddCommand(d.Account(), d.Order(), d.Site())
		program.Run(ctx, root, strings.Fields(line), out, out)
		return out.String()
	}
	until := func(v *localcluster.Venue, line, want string, done func() bool) {
		t.Helper()
		wait.Limit(3*time.Minute).NoError(t, line, func() error {
			if out := ask(v, line); !strings.Contains(out, want) || !done() {
				return fmt.Errorf("want %q: %s\n%s", want, out, v.Exchanges.LogTail(0))
			}
			return nil
		})
	}
	always := func() bool { return true }

	first := start("--exporter", exporter[0], "--journal-keep", "1s", "--checkpoint-every", "1s")
	until(first, "account open 1", "says that it has no records", always)
	export := exec.CommandContext(ctx, self, "--shards", first.MapPath, "--lake", t.TempDir(), "--interval", "200ms",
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
		ends, err := history.Of(storage).ReadEnds(ctx, nil)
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
