package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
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
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/laketest"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// tradeKey tells all trades of a venue apart. Instruments and ids are the same in each cluster.
type tradeKey struct {
	cluster, instrument string
	id                  uint64
}

// venueRig is countinghouse up, its engines and one consumer.
type venueRig struct {
	*testing.T
	ctx          context.Context
	program, dir string
	up           *exec.Cmd
	at           struct{ GRPC, SQL, Clusters string }

	made     map[string]int // trades by cluster
	position string         // the consumer's
	consumed map[tradeKey]int
}

func (v *venueRig) command(line string, more ...string) *exec.Cmd {
	return exec.CommandContext(v.ctx, v.program, append(strings.Fields(line), more...)...)
}

func (v *venueRig) start(flags string) {
	v.up = v.command("up -o json --listen 127.0.0.1:0 --http-listen 127.0.0.1:0 --pg-listen 127.0.0.1:0 "+flags, "--dir", v.dir)
	v.up.Stderr = os.Stderr
	printed, err := v.up.StdoutPipe()
	check(v.T, err, v.up.Start())
	check(v.T, json.NewDecoder(printed).Decode(&v.at))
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
		for range 10 {
			v.made[engine]++
			n := uint64(v.made[engine])
			trade := &pb.Event{Instrument: "IF2501", Body: &pb.Event_Trade{Trade: &pb.Trade{TradeId: n, Price: "1", Volume: 1}}}
			request.Transactions = append(request.Transactions, &pb.Transaction{Sequence: n, Events: []*pb.Event{trade}})
		}
		_, err := pb.NewSidecarClient(conn).Publish(v.ctx, request)
		check(v.T, err)
	}
}

// consume runs a new consumer from the stored position. It dies after n trades, with all that it has received beyond them.
// For n = 0 it reads to the end.
func (v *venueRig) consume(n int) {
	v.Helper()
	o := countinghouse.FollowOptions{Servers: []string{v.at.GRPC}, After: v.position, Types: []string{"trade"}, UntilNow: n == 0}
	for tx, err := range countinghouse.Follow(v.ctx, o) {
		check(v.T, err)
		for _, e := range tx.Events {
			v.consumed[tradeKey{cmp.Or(tx.Cluster, "spot"), e.Instrument, e.Trade.ID}]++
			n--
		}
		v.position = tx.Position
		if n == 0 {
			return
		}
	}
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
	v.consume(0)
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
	v := &venueRig{T: t, program: filepath.Join(build(t), "countinghouse"), dir: t.TempDir(), made: map[string]int{}, consumed: map[tradeKey]int{}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	v.ctx = ctx

	t.Log("one engine has a directory and a consumer to itself")
	v.start("--instrument IF2501=1")
	v.trade("spot")
	v.consume(4)
	v.position = "spot:" + v.position
	v.stop()

	t.Log("a second engine and our exchange join it")
	shards := laketest.StartShards(t, 1)
	shardMap, err := shards.WriteMap()
	ours := clusters.Cluster{Name: "ours", Shards: shardMap, Lake: t.TempDir()}
	check(t, err, clusters.Put(filepath.Join(v.dir, "clusters.yaml"), ours))
	x := shards.StartExchange(t)
	tradeOurs := func() {
		laketest.Trade(t, x, 3)
		v.made["ours"] += 9
	}
	v.start("--engine futures,currency=EUR,instrument=IF2501=1")
	tradeOurs()
	v.trade("spot", "futures")
	v.consume(7)

	t.Log("the writers are killed")
	v.trade("spot", "futures")
	v.kill()
	v.start("")
	v.consume(13)
	v.expectEachTradeOnce()
	mustSay(t, "trades", "--once", "--shards", ours.Shards, "--lake", ours.Lake)

	t.Log("one cluster is down")
	check(t, shards.KillNode("s1-0"), shards.KillNode("s2-0"))
	v.trade("spot", "futures")
	v.catchUp()
	tradeOurs()
	if _, err := v.query(); !strings.Contains(fmt.Sprint(err), "ours") {
		t.Errorf("SQL: %v", err)
	}
	if out, err := v.command("status --timeout 2s --clusters", v.at.Clusters).CombinedOutput(); err == nil || !strings.Contains(string(out), "cluster ours: ") {
		t.Errorf("status: %v: %s", err, out)
	}
	check(t, shards.StartNode(ctx, "s1-0"), shards.StartNode(ctx, "s2-0"))
	v.consume(5)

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
	check(t, v.command("status --shards", filepath.Join(v.dir, "options", "shards.yaml")).Run())
	v.trade("spot", "futures", "options")
	v.expectEachTradeOnce()
	wait.Limit(time.Minute).Until(t, "all four lakes are verified", func() bool {
		out, err := execute(t, "lake", "verify", "--clusters", v.at.Clusters)
		return err == nil && strings.Count(out, "verified: ") == 4
	})

	t.Log("it is ended after a crash")
	v.trade("options")
	v.kill()
	check(t, clusters.Put(v.at.Clusters, clusters.Cluster{Name: "options", Lake: "options/lake"}))
	v.start("")
	if found, err := v.query(); found[tradeKey{"options", "IF2501", 20}] != 1 {
		t.Errorf("SQL lacks its last trade: %v", err)
	}

	check(t, os.RemoveAll(ours.Lake))
	if _, err := execute(t, "lake", "verify", "--clusters", v.at.Clusters); !strings.Contains(fmt.Sprint(err), "cluster ours: ") {
		t.Errorf("a lost lake: %v", err)
	}
	v.stop()
}
