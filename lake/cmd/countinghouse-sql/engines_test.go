package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/exchange/desk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// tradeKey tells all trades of a venue apart. Instruments and ids are the same in each cluster.
type tradeKey struct {
	cluster, instrument string
	id                  uint64
}

// venueRig is countinghouse up, its engines and one consumer.
type venueRig struct {
	*testing.T
	ctx         context.Context
	dir, ledger string
	up          *exec.Cmd
	at          struct {
		GRPC, SQL, Clusters string
		Missing             []string
	}

	made     map[string]int // trades by cluster
	position string         // the consumer's
	consumed map[tradeKey]int
}

func (v *venueRig) command(line string, more ...string) *exec.Cmd {
	words := append(strings.Fields(line), more...)
	return exec.CommandContext(v.ctx, words[0], words[1:]...)
}

func (v *venueRig) start(flags string) {
	v.up = v.command("up --listen 127.0.0.1:0 --http-listen 127.0.0.1:0 --pg-listen 127.0.0.1:0 "+flags, "--dir", v.dir)
	v.up.Stderr = os.Stderr
	printed, err := v.up.StdoutPipe()
	check(v.T, err, v.up.Start())
	check(v.T, json.NewDecoder(printed).Decode(&v.at))
	if len(v.at.Missing) > 0 {
		v.Fatalf("up has started in part: %q", v.at.Missing)
	}
}

func (v *venueRig) stop() { check(v.T, v.up.Process.Signal(syscall.SIGINT), v.up.Wait()) }

func (v *venueRig) kill() {
	check(v.T, v.up.Process.Kill())
	_ = v.up.Wait()
}

// trade has each engine publish ten trades after its last one, and does not wait until they are durable.
func (v *venueRig) trade(engines ...string) {
	v.Helper()
	conn, err := grpc.NewClient(v.at.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(v.T, err)
	defer conn.Close()
	for _, engine := range engines {
		request := &pb.PublishRequest{Engine: engine}
		cluster := engine
		if engine == "spot" { // it was alone at first
			cluster = "main"
		}
		for range 10 {
			v.made[cluster]++
			n := uint64(v.made[cluster])
			trade := &pb.Event{Instrument: "IF2501", Body: &pb.Event_Trade{Trade: &pb.Trade{TradeId: n, Price: "1", Volume: 1}}}
			request.Transactions = append(request.Transactions, &pb.Transaction{Sequence: n, Events: []*pb.Event{trade}})
		}
		_, err := pb.NewSidecarClient(conn).Publish(v.ctx, request)
		check(v.T, err)
	}
}

// consume starts the consumer, and kills it after n trades.
func (v *venueRig) consume(n int) {
	v.Helper()
	if n == 0 {
		return
	}
	consumer := v.command("consumer", v.at.GRPC, v.ledger)
	consumer.Stderr = os.Stderr
	permits, dots := must(consumer.StdinPipe()), must(consumer.StdoutPipe())
	check(v.T, consumer.Start())
	must(permits.Write(make([]byte, n-1)))
	_, err := io.ReadFull(dots, make([]byte, n))
	check(v.T, err, consumer.Process.Kill())
	_ = consumer.Wait()
	v.consumed, v.position = readLedger(v.ledger)
}

// checkNoTrade reads the feed to its end.
func (v *venueRig) checkNoTrade(after string, only ...string) error {
	o := countinghouse.FollowOptions{Servers: []string{v.at.GRPC}, After: after, OnlyClusters: only, Types: []string{"trade"}, UntilNow: true}
	for tx, err := range countinghouse.Follow(v.ctx, o) {
		return errors.Join(fmt.Errorf("after %s: %v", after, tx), err)
	}
	return nil
}

// order sends orders to our exchange, as the command line does.
func (v *venueRig) order(ours *localcluster.Venue, lines ...string) error {
	for _, line := range lines {
		d := &desk.Desk{Format: new(output.Human), Timeout: new(time.Minute), Dial: func(ctx context.Context, _ identity.Role) (*grpc.ClientConn, error) {
			return connect.Dial(ctx, ours.Exchanges.Addresses[:1], nil)
		}}
		root, out := d.Order(), new(strings.Builder)
		if program.Run(v.ctx, root, strings.Fields(line), out, out) != program.ExitOK {
			return fmt.Errorf("%s: %s", line, out)
		}
	}
	return nil
}

func (v *venueRig) verifyLakes() (string, error) {
	out, err := v.command("exporter lake verify --clusters", v.at.Clusters).CombinedOutput()
	return string(out), err
}

func (v *venueRig) catchUp() {
	v.Helper()
	lacking := -len(v.consumed)
	for _, n := range v.made {
		lacking += n
	}
	v.consume(lacking)
}

func (v *venueRig) query() (map[tradeKey]int, error) {
	conn, err := pgx.Connect(v.ctx, v.at.SQL)
	check(v.T, err)
	defer conn.Close(v.ctx)
	rows, _ := conn.Query(v.ctx, "select cluster, instrument, trade_id::bigint from trades")
	var key tradeKey
	found := make(map[tradeKey]int)
	_, err = pgx.ForEachRow(rows, []any{&key.cluster, &key.instrument, &key.id}, func() error {
		found[key]++
		return nil
	})
	return found, err
}

func (v *venueRig) expectEachTradeOnce() {
	v.Helper()
	v.catchUp()
	check(v.T, v.checkNoTrade(v.position))
	counts := make(map[string]int)
	for key, times := range v.consumed {
		counts[key.cluster]++
		if times != 1 {
			v.Fatalf("the consumer got %v %d times", key, times)
		}
	}
	if !maps.Equal(counts, v.made) {
		v.Fatalf("the consumer got %v trades of %v", counts, v.made)
	}
	wait.Limit(time.Minute).Until(v.T, "SQL has the consumer's trades", func() bool {
		found, err := v.query()
		if len(found) < len(v.consumed) { // the server has yet to find a new or returned cluster
			return false
		}
		if err != nil || !maps.Equal(found, v.consumed) {
			v.Fatalf("SQL has %v, %v", found, err)
		}
		return true
	})
}

func TestSeveralEnginesHaveOneView(t *testing.T) {
	long.Scenario(t)
	install(t)
	v := &venueRig{T: t, ledger: filepath.Join(t.TempDir(), "ledger"), dir: t.TempDir(), made: map[string]int{}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	v.ctx = ctx

	t.Log("one engine has a directory and a consumer to itself")
	v.start("--instrument IF2501=1")
	v.trade("spot")
	v.consume(4)
	v.stop()

	t.Log("a second engine and our exchange join it")
	shards := testcluster.Start(t, localcluster.Shard{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Replicas: 1})
	ours := clusters.Cluster{Name: "ours", Shards: shards.MapPath, Lake: t.TempDir()}
	check(t, clusters.Put(filepath.Join(v.dir, "clusters.yaml"), ours), shards.RunExchanges([]string{"exchange", "--quota=64MiB"}, false))
	check(t, shards.Fund(ctx, 1, 1<<50), shards.Fund(ctx, 2, 1<<50))
	tradeOurs := func() {
		for range 5 {
			check(t, v.order(shards, "sell 1 IF2501 --price 3921.4 --account 1", "buy 1 IF2501 --price 3921.4 --account 2"))
			v.made["ours"]++
		}
	}
	v.start("--engine futures,currency=EUR,instrument=IF2501=1")
	tradeOurs()
	v.trade("spot", "futures")
	v.consume(7)

	t.Log("the writers are killed")
	v.trade("spot", "futures")
	tradeOurs()
	shards.Exchanges.Kill(0)
	v.kill()
	v.start("")
	check(t, shards.Exchanges.Start(0))
	must(shards.Active(ctx))
	tradeOurs()
	v.consume(13)
	v.expectEachTradeOnce()
	check(t, v.command("exporter --once --shards", ours.Shards, "--lake", ours.Lake).Run())

	t.Log("one cluster is down")
	check(t, shards.KillNode("s1-0"))
	v.trade("spot", "futures")
	v.catchUp()
	if _, err := v.query(); !strings.Contains(fmt.Sprint(err), "ours") {
		t.Errorf("SQL: %v", err)
	}
	check(t, shards.StartNode(ctx, "s1-0"))
	tradeOurs()
	v.consume(3)

	t.Log("the directory moves, and one engine has only its lake")
	v.trade("futures")
	v.stop()
	old, lake := v.dir, filepath.Join(t.TempDir(), "lake")
	v.dir = filepath.Join(t.TempDir(), "moved")
	futures := filepath.Join(v.dir, "futures")
	check(t, os.Rename(old, v.dir), os.Rename(filepath.Join(futures, "lake"), lake), os.RemoveAll(futures), os.CopyFS(filepath.Join(futures, "lake"), os.DirFS(lake)))
	v.start("--engine spot")

	t.Log("a fourth engine is added")
	check(t, v.command("up --engine options,instrument=IF2501=1 --dir", v.dir).Run())
	v.trade("spot", "futures", "options")
	v.expectEachTradeOnce()
	wait.Limit(time.Minute).Until(t, "all four lakes are verified", func() bool {
		out, err := v.verifyLakes()
		return err == nil && strings.Count(out, "verified: ") == 4
	})

	t.Log("two engines are ended after a crash, and the consumer has all trades of one")
	v.trade("futures")
	v.catchUp()
	v.trade("options")
	v.kill()
	for _, name := range []string{"futures", "options"} {
		check(t, clusters.Put(v.at.Clusters, clusters.Cluster{Name: name, Lake: name + "/lake"}))
	}
	v.start("")
	check(t, v.checkNoTrade(v.position, "futures"), v.checkNoTrade(time.Now().Format(time.RFC3339Nano)))
	if err := v.checkNoTrade(v.position, "options"); !errors.Is(err, countinghouse.ErrTrimmed) {
		t.Errorf("the consumer is not told what it lacks: %v", err)
	}
	if found, err := v.query(); found[tradeKey{"options", "IF2501", 20}] != 1 {
		t.Errorf("SQL lacks its last trade: %v", err)
	}

	tooEarly := clusters.Cluster{Name: "options", Lake: "options/lake", End: clusters.End{GlobalSeq: 1, Time: time.Now()}}
	check(t, os.RemoveAll(ours.Lake), clusters.Put(v.at.Clusters, tooEarly))
	if out, _ := v.verifyLakes(); !strings.Contains(out, "cluster ours: ") || !strings.Contains(out, "options: its entry has the end") {
		t.Errorf("a lost lake and a wrong end: %s", out)
	}
	v.stop()
}
