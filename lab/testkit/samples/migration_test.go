package samples

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/binarylog"
	binlogpb "google.golang.org/grpc/binarylog/grpc_binarylog_v1"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/editlock"
	"github.com/countinghouse/countinghouse/lab/audit"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// withoutJournal is the last release whose clusters had no journal.
const withoutJournal = "f7594b1"

// A cluster of v0.2 has two shards of three members, and a pair. One shard lacks records that only the outbox has. The
// start that migrates it is killed at each step, and the cluster ends with the records and balances that v0.2 had.
//
// To record it: go test -run TestAClusterIsMigrated -record f7594b1 -programs DIR/bin
func TestAClusterIsMigrated(t *testing.T) {
	long.Scenario(t)
	unlock := must(editlock.Take(filepath.Join(os.TempDir(), "countinghouse-sample")))(t) // its members' addresses are fixed
	defer unlock()
	if *recordAs != "" {
		recordCluster(t)
		return
	}
	t.Run("each start gets further", func(t *testing.T) {
		c := openCluster(t, Unpack(t, "clusters/"+withoutJournal), today)
		stride := 1
		if testing.Short() {
			stride = 7
		}
		kills := 0
		for c.startUntil(1 + kills*stride) {
			kills++
		}
		if kills < 3 {
			t.Errorf("the migration was killed only %d times", kills)
		}
		c.prove()
	})
	for step, isLeft := 1, !testing.Short(); isLeft; step++ {
		isLeft = false
		t.Run(fmt.Sprint("step ", step), func(t *testing.T) {
			c := openCluster(t, Unpack(t, "clusters/"+withoutJournal), today)
			isLeft = c.startUntil(step)
			c.prove()
		})
	}
}

// stepsVariable has the step at which an exchange kills itself. Each of the writes begins with one, and each answer is one.
const stepsVariable = "TEST_DIES_AT_STEP"

// lastWords tell such a kill from a start that fails.
const lastWords = "the step is reached"

var writes = []string{
	storagepb.Ingest_OpenStream_FullMethodName, storagepb.Ingest_Append_FullMethodName, storagepb.Journal_Open_FullMethodName,
	storagepb.Journal_Deliver_FullMethodName, storagepb.Identities_Name_FullMethodName,
}

// countdown sees the writes through gRPC's binary log.
type countdown struct{ left atomic.Int64 }

func dieIfAsked() {
	if step, err := strconv.ParseInt(os.Getenv(stepsVariable), 10, 64); err == nil {
		c := new(countdown)
		c.left.Store(step)
		binarylog.SetSink(c)
	}
}

func (c *countdown) Write(e *binlogpb.GrpcLogEntry) error {
	isStep := e.Type == binlogpb.GrpcLogEntry_EVENT_TYPE_CLIENT_HEADER || e.Type == binlogpb.GrpcLogEntry_EVENT_TYPE_SERVER_MESSAGE
	if isStep && c.left.Add(-1) == 0 {
		fmt.Fprintln(os.Stderr, lastWords)
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	return nil
}

func (*countdown) Close() error { return nil }

// cluster is a venue with replicated shards and a pair.
type cluster struct {
	*venue
	local    *localcluster.Venue
	exchange string // the program
}

func openCluster(t *testing.T, dir, programs string) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	links := t.TempDir()
	c := &cluster{venue: &venue{t: t, ctx: ctx, dir: dir}, exchange: link(t, links, "exchange", programs)}
	c.local = testcluster.StartWith(t, localcluster.Options{
		Cluster: "sample", Dir: dir, Command: []string{link(t, links, "storagenode", programs)},
		Shards: []localcluster.Shard{
			{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "IC2501"}},
			{Name: "s2", Replicas: 3, Instruments: []string{"IF2501"}},
		},
	})
	c.shards = must(client.New(c.local.Map(), client.Options{}))(t)
	t.Cleanup(func() { c.shards.Close() })
	return c
}

// startPair runs both exchanges, after a prefix of the command line.
func (c *cluster) startPair(prefix ...string) {
	check(c.t, c.local.RunExchanges(append(prefix, c.exchange), true,
		"--instruments="+c.path("instruments.yaml"), "--segment-records=1024", "--quota=4MiB", "--headroom-records=256", "--close-wait=1s"))
}

// awaitPair waits for an active exchange with a standby, and connects to it.
func (c *cluster) awaitPair() (active int) {
	active = must(c.local.Active(c.ctx))(c.t)
	c.conn = c.local.Conns[active]
	return active
}

// startUntil starts the pair, and kills it when an exchange reaches a step. It reports false if the pair began to trade before.
func (c *cluster) startUntil(step int) (wasKilled bool) {
	var filter []string
	for _, method := range writes {
		filter = append(filter, strings.TrimPrefix(method, "/"))
	}
	c.startPair("env", "GRPC_BINARY_LOG_FILTER="+strings.Join(filter, ","), fmt.Sprint(stepsVariable, "=", step))
	_, err := c.local.Active(c.ctx)
	if err != nil && !strings.Contains(err.Error(), lastWords) {
		c.t.Fatalf("step %d: %v", step, err)
	}
	c.local.Exchanges.Kill(0)
	c.local.Exchanges.Kill(1)
	c.local.StopExchanges()
	return err != nil
}

// prove starts the pair, compares the cluster with what its release saw, and trades on across a takeover.
func (c *cluster) prove() {
	t := c.t
	c.startPair()
	active := c.awaitPair()
	if got, want := c.statement(), string(c.read("statement")); got != want {
		t.Fatalf("the exchange says\n%s\nits release said\n%s", got, want)
	}
	if journal := must(c.shards.Journal(c.ctx))(t); !journal.IsOpen() || journal.GetIdentity().Name() == "" {
		t.Fatal("no open, named journal before the first order")
	}
	c.trade(4)
	c.awaitDelivery()
	live := c.state()
	c.local.Exchanges.Kill(active)
	c.conn = c.local.Conns[1-active]
	wait.Limit(time.Minute).Until(t, "the standby takes over", func() bool {
		role, err := pb.NewControlClient(c.conn).Role(c.ctx, &pb.RoleRequest{})
		return err == nil && role.Active
	})
	if next := c.state(); next.Hash != live.Hash {
		t.Errorf("after the takeover %v, before it %v", next, live)
	}
	awaitEveryRecordOnce(c.ctx, t, c.shards, live.Published)
	if want := c.read("records"); !bytes.Equal(c.stored(uint64(len(want)/record.Size)), want) {
		t.Error("the shards have other records than their release had")
	}
	if rebuilt := must(exchange.Rebuild(c.ctx, c.shards, exchange.RebuildOptions{}))(t); rebuilt.State.Hash() != live.Hash {
		t.Error("a replay of the old and the new records differs from the exchange that ran")
	}
	c.local.Exchanges.Kill(1 - active)
}

// awaitEveryRecordOnce compares all members.
func awaitEveryRecordOnce(ctx context.Context, t *testing.T, shards *client.Client, published uint64) {
	t.Helper()
	all := must(audit.Streams(shards.Map()))(t)
	wait.Limit(time.Minute).NoError(t, "every member has every record once", func() error {
		found, err := audit.Run(ctx, audit.Cluster{Client: shards}.Once(), all, published, func(uint64) {})
		if err == nil && (found.Lost+found.Voided+found.Duplicated+found.Beyond > 0 || !found.Identical()) {
			err = fmt.Errorf("%+v", found)
		}
		return err
	})
}

func recordCluster(t *testing.T) {
	dir, sample := t.TempDir(), t.TempDir()
	// Raft stores the addresses. No other test listens on this one.
	const addresses = `{"s1-0": "127.0.2.1:7001", "s1-1": "127.0.2.1:7002", "s1-2": "127.0.2.1:7003",
		"s2-0": "127.0.2.1:7004", "s2-1": "127.0.2.1:7005", "s2-2": "127.0.2.1:7006"}`
	check(t, os.WriteFile(filepath.Join(dir, "addresses.json"), []byte(addresses), 0o644))
	c := openCluster(t, dir, *programs)
	c.write("instruments.yaml", []byte(instruments))
	c.startPair()
	active := c.awaitPair()
	c.openAccounts()
	c.trade(1)
	c.settle(20250102)
	c.awaitDelivery()
	must(c.shards.Snapshot(c.ctx, "s1", "s1-0"))(t)
	must(c.shards.Snapshot(c.ctx, "s2", "s2-1"))(t)
	c.trade(2)
	c.awaitDelivery()
	terminate(t, c.local.Exchanges, 1-active)
	c.local.KillShard("s2")
	c.trade(3)
	statement := c.statement()
	terminate(t, c.local.Exchanges, active)
	c.local.Stop()

	for _, pattern := range []string{"outbox*/wake-*", "*.log"} {
		for _, name := range must(filepath.Glob(c.path(pattern)))(t) {
			check(t, os.Remove(name))
		}
	}
	check(t, os.CopyFS(sample, os.DirFS(dir)))
	c = openCluster(t, dir, *programs)
	c.startPair()
	c.awaitPair()
	c.awaitDelivery()
	c.dir = sample
	c.write("statement", []byte(statement))
	c.write("records", c.stored(c.state().Published))
	Pack(t, filepath.Join("testdata", "clusters", *recordAs+".zip"), os.DirFS(sample))
}

// terminate ends one exchange of a pair with SIGTERM.
func terminate(t *testing.T, pair *localcluster.Exchanges, i int) {
	t.Helper()
	pid := pair.PID(i)
	if pid == 0 {
		t.Fatal(pair.Ended(i))
	}
	check(t, syscall.Kill(pid, syscall.SIGTERM))
	wait.Limit(time.Minute).Until(t, "the exchange ends", func() bool { return pair.Ended(i) != nil })
}
