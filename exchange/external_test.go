package exchange

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/held"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// carry delivers an outbox's records as an external subscriber would, until stop is called or the test ends.
func carry(t *testing.T, config Config) (p *subscriber.Process, stop func() error) {
	t.Helper()
	c, err := client.New(config.Shards, config.Client)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	p, err = subscriber.NewProcess(subscriber.ProcessConfig{OutboxDir: config.OutboxDir, Client: c})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	ended := false
	var result error
	stop = func() error {
		if !ended {
			cancel()
			result, ended = <-done, true
		}
		return result
	}
	t.Cleanup(func() { _ = stop() })
	return p, stop
}

func external(c Config) Config {
	c.ExternalSubscriber = true
	return c
}

// An exchange restarts repeatedly while its records are being delivered, and recovers its state each time.
func TestExternalSubscriberThroughRestarts(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	cluster := startStorage(t, 1)
	config := external(testConfig(t, cluster.Map()))
	_, stop := carry(t, config)
	for round := range 4 {
		x := open(t, config)
		if !x.Recovery().Fenced {
			t.Error("nobody is fenced")
		}
		if round == 0 {
			fund(t, x)
		}
		trade(x, rng, 3000)
		want := state(t, x)
		if round%2 == 0 {
			mustEqual(t, "the last state", want, closeDrained(t, x))
			mustRebuild(t, cluster.Map(), want)
			continue
		}
		abandon(t, x)
		again := open(t, config)
		mustEqual(t, "the state after a start amid deliveries", want, state(t, again))
		abandon(t, again)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// abandon closes an exchange without waiting for delivery.
func abandon(t *testing.T, x *Exchange) {
	t.Helper()
	x.config.CloseWait = time.Nanosecond
	if _, err := x.Close(); err != nil {
		t.Fatal(err)
	}
}

// Durable orders wait for the external subscriber.
func TestExternalDurability(t *testing.T) {
	long.Scenario(t)
	config := external(testConfig(t, startStorage(t, 1).Map()))
	x := open(t, config)
	fund(t, x)
	globalSeq := x.Stats().Outbox.Published
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := x.WaitDurable(short, globalSeq); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("nobody carries, and the wait ended with %v", err)
	}
	if s := x.Stats().Subscriber; s.State != subscriber.StateExternal || s.LagRecords != globalSeq {
		t.Errorf("statistics %+v", s)
	}
	reported := make(chan error, 1)
	x.OnDurable(globalSeq, func(err error) { reported <- err })
	carry(t, config)
	if err := <-reported; err != nil {
		t.Error(err)
	}
	if err := x.WaitDurable(t.Context(), globalSeq); err != nil {
		t.Error(err)
	}
}

// An exchange that started without the shards fences the others once the shards are up. Nothing is delivered before
// that.
func TestExternalStartWithoutStores(t *testing.T) {
	long.Scenario(t)
	cluster := startStorage(t, 1)
	for _, m := range cluster.Members() {
		if err := cluster.KillNode(m.ID); err != nil {
			t.Fatal(err)
		}
	}
	config := external(storageless(testConfig(t, cluster.Map())))
	config.StorageWait, config.CloseWait = 10*time.Second, 10*time.Second
	x := open(t, config)
	fund(t, x)
	p, _ := carry(t, config)
	if _, err := subscriber.ReadGrant(config.OutboxDir); err == nil {
		t.Error("there is a grant, and nobody is fenced")
	}
	for _, m := range cluster.Members() {
		if err := cluster.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	want := closeDrained(t, x)
	mustRebuild(t, cluster.Map(), want)
	if p.Waits() != "" {
		t.Errorf("it waits for %q", p.Waits())
	}
}

// An exchange that started without the shards stops when they come up with a different history, and delivers nothing.
func TestExternalStartWithoutStoresThatDiverge(t *testing.T) {
	long.Scenario(t)
	cluster := startStorage(t, 1)
	first := open(t, testConfig(t, cluster.Map()))
	fund(t, first)
	want := closeDrained(t, first)
	for _, m := range cluster.Members() {
		if err := cluster.KillNode(m.ID); err != nil {
			t.Fatal(err)
		}
	}
	config := external(storageless(testConfig(t, cluster.Map())))
	config.StorageWait = 10 * time.Second
	x := open(t, config)
	carry(t, config)
	for _, m := range cluster.Members() {
		if err := cluster.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	<-x.Failed()
	if err := x.Err(); !errors.Is(err, recorder.ErrDiverged) {
		t.Errorf("it stopped with %v", err)
	}
	if err := x.WaitDrained(bounded(t)); !errors.Is(err, recorder.ErrDiverged) {
		t.Errorf("who waits for durability is told %v", err)
	}
	mustRebuild(t, cluster.Map(), want)
}

// Without a subscriber, orders are accepted until the quota is used up, and again after the backlog is delivered.
func TestExternalQuota(t *testing.T) {
	cluster := startStorage(t, 1)
	config := external(testConfig(t, cluster.Map()))
	config.SegmentRecords, config.HeadroomRecords = 1024, 64
	config.QuotaBytes = 4 * (1024*136 + 4096)
	x := open(t, config)
	fund(t, x)
	rng := rand.New(rand.NewPCG(3, 4))
	// Until the last file is ready, any number of requests may be refused without counting against the quota.
	for ctx := bounded(t); x.Stats().Outbox.RefusedQuota == 0; {
		if ctx.Err() != nil {
			t.Fatalf("the quota is never reached: %+v", x.Stats().Outbox)
		}
		trade(x, rng, 1000)
	}
	if x.Router().Refused(risk.BacklogFull) == 0 {
		t.Error("nothing was refused as backlog-full")
	}
	carry(t, config)
	if err := x.WaitDrained(t.Context()); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(10 * time.Second); trade(x, rng, 100) == 0; {
		if time.Now().After(end) {
			t.Fatalf("no order is taken again: %+v", x.Stats().Outbox)
		}
	}
	mustRebuild(t, cluster.Map(), closeDrained(t, x))
}

// Of two exchanges with separate outboxes, the later fences the earlier, which learns of it from its subscriber.
func TestExternalIsTakenOver(t *testing.T) {
	long.Scenario(t)
	cluster := startStorage(t, 1)
	config := external(testConfig(t, cluster.Map()))
	x := open(t, config)
	carry(t, config)
	fund(t, x)
	if err := x.WaitDrained(t.Context()); err != nil {
		t.Fatal(err)
	}
	later := open(t, testConfig(t, cluster.Map()))
	x.Router().Deposit(1, 1, 999)
	<-x.Failed()
	if err := x.Err(); !errors.Is(err, subscriber.ErrFenced) {
		t.Errorf("it stopped with %v", err)
	}
	trade(later, rand.New(rand.NewPCG(1, 1)), 200)
	mustRebuild(t, cluster.Map(), closeDrained(t, later))
}

// Either the internal or the external subscriber delivers, never both.
func TestInternalBesideAnotherProcess(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	x := open(t, external(config))
	_, stop := carry(t, config)
	fund(t, x)
	closeDrained(t, x)
	if _, err := Open(t.Context(), config); !errors.Is(err, subscriber.ErrSubscribed) {
		t.Fatalf("beside a subscriber it started with %v", err)
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	open(t, config)
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{OutboxDir: config.OutboxDir, Client: x.Client()})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Run(t.Context()); !errors.Is(err, subscriber.ErrSubscribed) {
		t.Errorf("beside an exchange that carries itself: %v", err)
	}
}

// Concurrent delivery does not mislead the comparison, although the cursor may pass the stream ends that it has read.
func TestCompareWhileAnotherProcessDelivers(t *testing.T) {
	config := external(testConfig(t, startStorage(t, 1).Map()))
	config.CloseWait = time.Nanosecond
	x := open(t, config)
	fund(t, x)
	h, err := held.Open(config.OutboxDir, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	before, err := history.Of(x.Client()).ReadEnds(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, stop := carry(t, config)
	if err := x.WaitDrained(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	trade(x, rand.New(rand.NewPCG(1, 1)), 500) // these wait for delivery
	own := struct {
		*outbox.Writer
		*held.History
	}{x.Outbox(), h}
	if err := succession.CompareShards(t.Context(), history.Of(x.Client()), own, before, time.Minute); err != nil {
		t.Error(err)
	}
}

// While an exchange waits for the shards that it started without, its metrics show the delay, for alerts.
func TestMetricsWhileNothingIsDelivered(t *testing.T) {
	x := open(t, storageless(testConfig(t, noStorage())))
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(x.Collector())
	wanted := []string{"errors_total", "lag_age_seconds", "lag_records", "state"}
	for ctx := bounded(t); ; time.Sleep(10 * time.Millisecond) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		shards := make(map[string]int)
		for _, f := range families {
			for _, m := range f.Metric {
				if m.GetGauge().GetValue()+m.GetCounter().GetValue() > 0 {
					shards[strings.TrimPrefix(f.GetName(), "countinghouse_subscriber_")]++
				}
			}
		}
		if !slices.ContainsFunc(wanted, func(name string) bool { return shards[name] != len(x.Config().Shards.Shards) }) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("the number of shards in each metric is %v; wanted are %v", shards, wanted)
		}
	}
}
