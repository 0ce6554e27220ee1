package samples

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/takeover"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Two shards and a pair of exchanges of the last release are upgraded one process at a time, while clients trade. First the
// exchanges, and then the nodes, run today's build beside the release and roll back. No accepted order may be lost.
func TestUpgradeUnderLoad(t *testing.T) {
	long.Needs(t, "an earlier release")
	if testing.Short() {
		t.Skip("it builds the last release")
	}
	old := buildRelease(t, lastRelease)
	r := startRollout(t, old)
	r.exchanges(today)
	r.exchanges(old)
	r.nodes(today)
	r.nodes(old)
	r.nodes(today)
	r.exchanges(today)
	r.prove()
}

// lastRelease is the only one from which a running cluster is upgraded.
const lastRelease = "cc2682ce"

// today stands for today's programs where a directory of programs is expected.
const today = ""

// buildRelease returns a directory with a release's programs. It builds as make images does, to share the cache with e2e.
func buildRelease(t *testing.T, commit string) string {
	if *programs != "" {
		return *programs
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	for _, argv := range [][]string{
		{"git", "-C", "../../..", "archive", "--output", archive, commit},
		{"tar", "-C", dir, "-xf", archive},
		{"go", "-C", dir, "build", "-trimpath", "-ldflags=-s -w", "-o", "bin/", "./cmd/storagenode", "./cmd/exchange", "./cmd/countinghouse"},
	} {
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", argv, err, out)
		}
	}
	return filepath.Join(dir, "bin")
}

// rollout is a cluster under load. Its processes start through symbolic links, so a restart can change their build.
type rollout struct {
	*localcluster.Venue
	t       *testing.T
	ctx     context.Context
	links   string
	shards  *client.Client
	traffic *takeover.Traffic
}

func startRollout(t *testing.T, from string) *rollout {
	const clients = 2
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	r, dir := &rollout{t: t, ctx: ctx, links: t.TempDir()}, t.ArtifactDir() // -artifacts keeps the logs
	r.Venue = testcluster.StartWith(t, localcluster.Options{
		Cluster: "upgrade", Dir: dir, Command: []string{r.link("storagenode", from)}, Args: []string{"--heartbeat-timeout=1s"},
		Shards: []localcluster.Shard{
			{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "IC2501"}},
			{Name: "s2", Replicas: 3, Instruments: []string{"IF2501"}},
		},
	})
	r.shards = must(client.New(r.Map(), client.Options{}))(t)
	t.Cleanup(func() { r.shards.Close() })
	terms := filepath.Join(dir, "instruments.yaml")
	check(t, os.WriteFile(terms, []byte(instruments), 0o644))
	// A takeover on a stalled machine would lose plain orders, and rightly so.
	check(t, r.RunExchanges([]string{r.link("exchange", from)}, true, "--instruments="+terms, "--segment-records=4096", "--quota=64MiB", "--takeover-after=5s"))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the exchanges have printed:\n%s\n\n%s", r.Exchanges.LogTail(0), r.Exchanges.LogTail(1))
		}
	})
	for account := range uint64(clients) {
		check(t, r.Fund(ctx, account+1, 1e13))
	}
	r.traffic = must(takeover.Start(ctx, takeover.Config{Exchanges: r.Exchanges, Instrument: "IF2501", Price: 1000, Clients: clients}))(t)
	t.Cleanup(func() { r.traffic.Close() })
	r.trades()
	return r
}

// link chooses the build for a program's next starts, and returns the path to start.
func (r *rollout) link(name, from string) string { return link(r.t, r.links, name, from) }

// link makes a symbolic link in dir to a program of a release.
func link(t *testing.T, dir, name, from string) string {
	path, target := filepath.Join(dir, name), filepath.Join(from, name)
	if from == today {
		target = must(os.Executable())(t)
	}
	t.Logf("%s is %s", name, target)
	check(t, errors.Join(os.RemoveAll(path), os.Symlink(target, path)))
	return path
}

func (r *rollout) await(what string, condition func(context.Context) error) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
	defer cancel()
	wait.Limit(time.Minute).NoError(r.t, what, func() error { return condition(ctx) })
}

// trades waits for more answers. Every second order of a client is durable.
func (r *rollout) trades() {
	for range 20 {
		check(r.t, r.traffic.AwaitAnswer(r.ctx, time.Now()))
	}
}

// exchanges restarts the standby, and then the active exchange, which hands over.
func (r *rollout) exchanges(from string) {
	r.link("exchange", from)
	active := must(r.Active(r.ctx))(r.t)
	for _, i := range []int{1 - active, active} {
		terminate(r.t, r.Exchanges, i)
		r.trades()
		check(r.t, r.Exchanges.Start(i))
		must(r.traffic.Active(r.ctx))(r.t) // both are healthy
		must(r.Active(r.ctx))(r.t)         // the standby has caught up
		r.trades()
	}
}

// nodes restarts the members in turn. The first of each shard takes a snapshot before, and the others replay their logs.
func (r *rollout) nodes(from string) {
	r.link("storagenode", from)
	for _, m := range r.Members() {
		if m == r.Of(m.Shard)[0] {
			// A snapshot needs a new entry.
			accounts := pb.NewAccountsClient(r.Conns[must(r.Active(r.ctx))(r.t)])
			must(accounts.Deposit(r.ctx, &pb.CashRequest{Account: 1, Amount: 1}))(r.t)
			r.await(m.ID+" takes a snapshot", func(ctx context.Context) error {
				_, err := r.shards.Snapshot(ctx, m.Shard, m.ID)
				return err
			})
		}
		check(r.t, r.StopNode(m.ID))
		r.trades()
		check(r.t, r.StartNode(r.ctx, m.ID))
		committed := must(r.shards.Leader(r.ctx, m.Shard))(r.t).CommitIndex
		r.await(m.ID+" catches up", func(ctx context.Context) error {
			st, err := r.shards.Status(ctx, m.Shard, m.ID)
			if err != nil || st.CommitIndex < committed {
				return errors.Join(err, fmt.Errorf("it has committed %d of %d: %s", st.GetCommitIndex(), committed, r.LogTail(m.ID)))
			}
			return nil
		})
	}
}

// prove looks up every accepted order, compares all replicas, and replays their records.
func (r *rollout) prove() {
	report, final, err := r.traffic.End(r.ctx)
	r.t.Logf("%+v, %d records", report, final.Published)
	if err != nil || report.Durable == 0 || report.DurableLost+report.Lost+report.Changed > 0 {
		r.t.Fatalf("orders were lost, or answered differently: %v", err)
	}
	awaitEveryRecordOnce(r.ctx, r.t, r.shards, final.Published)
	if rebuilt := must(exchange.Rebuild(r.ctx, r.shards, exchange.RebuildOptions{}))(r.t); rebuilt.State.Hash() != final.Hash {
		r.t.Error("a replay differs from the exchange that ran")
	}
}
