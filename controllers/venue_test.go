//go:build !race

package controllers

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/shardmap"
	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// venue is an operator with real storage nodes and a real exchange. Only the API server and the kubelets are simulated.
// Shard a starts with all streams, and shard b with none.
type venue struct {
	t        *testing.T
	w        *world
	nodes    *localcluster.Cluster
	exchange *exchange.Exchange
	operator *Reconciler
	listed   []string // the instruments that trade
	// afterPass, if set, runs after each reconciliation.
	afterPass func()
	// calls counts inventories, and connections to other shards.
	calls int
}

var venueStreams = []string{"IC2501", "IF2501", "IH2501", record.AccountStream}

func newVenue(t *testing.T, replicas int) *venue {
	v := &venue{t: t, w: newWorld(t), listed: venueStreams[:3]}
	shards := []localcluster.Shard{{Name: "a", Instruments: venueStreams, Replicas: replicas}, {Name: "b", Replicas: replicas}}
	v.nodes = testcluster.StartWith(t, localcluster.Options{Cluster: "demo", Shards: shards}).Cluster
	v.w.tls = v1.TLSOff
	for _, s := range shards {
		v.w.name.Name = s.Name
		v.w.createShard(int32(replicas))
		v.give(s.Name, s.Instruments...)
	}
	v.restartOperator()
	v.settle()

	set, err := order.DefaultSet()
	v.must(err)
	v.exchange, err = exchange.Open(t.Context(), exchange.Config{
		Config: recorder.Config{
			Shards: v.published(), OutboxDir: filepath.Join(t.TempDir(), "outbox"),
			SegmentRecords: 4096, QuotaBytes: 64 << 20, StorageWait: time.Minute, CloseWait: time.Minute,
		},
		Instruments: set,
	})
	v.must(err)
	t.Cleanup(func() { v.exchange.Close() })
	v.exchange.Router().OpenAccount(1)
	v.exchange.Router().Deposit(1, 1_000_000_000_00, 1)
	v.trade(1000)
	return v
}

func (v *venue) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// local gives the members of a map their addresses on this machine.
func (v *venue) local(m *storage.Map) *storage.Map {
	for i := range m.Shards {
		m.Shards[i].Members = v.nodes.Map().Shard(m.Shards[i].Name).Members
	}
	return m
}

type countedMembers struct {
	*members
	calls *int
}

func (c countedMembers) held(ctx context.Context) ([]string, error) {
	*c.calls++
	return c.members.held(ctx)
}

func (v *venue) restartOperator() {
	v.operator = v.w.reconciler()
	v.operator.Dial = func(m *storage.Map, _ *identity.Source, _ hosts.LookupFunc) (Admin, error) {
		admin, err := DialMembers(v.local(m), nil, nil)
		v.must(err)
		return countedMembers{admin.(*members), &v.calls}, nil
	}
	v.operator.dialShards = func(m *storage.Map, _ *identity.Source, _ hosts.LookupFunc) (*storage.Client, error) {
		v.calls++
		return dialShards(v.local(m), nil, nil)
	}
}

func (v *venue) shard(name string) *v1.InstrumentShard {
	v.w.name.Name = name
	return v.w.shard()
}

func (v *venue) spec(shard string, change func(*v1.InstrumentShardSpec)) {
	v.w.name.Name = shard
	v.w.spec(change)
}

func (v *venue) give(shard string, names ...string) {
	v.spec(shard, func(s *v1.InstrumentShardSpec) { s.Instruments = names })
}

func (v *venue) throttle(bytesPerSecond int64) {
	v.spec("a", func(s *v1.InstrumentShardSpec) { s.MoveBytesPerSecond = bytesPerSecond })
}

func (v *venue) published() *storage.Map {
	return v.local(shardmap.Of("demo", []v1.InstrumentShard{*v.shard("a"), *v.shard("b")}))
}

// trade places and cancels orders in each instrument, and waits until they are durable.
func (v *venue) trade(orders int) {
	v.t.Helper()
	router := v.exchange.Router()
	for i := range len(v.listed) * orders {
		sym := record.MustSymbol(v.listed[i%len(v.listed)])
		view, _ := router.Instrument(sym)
		res := router.Submit(&core.NewOrder{
			Instrument: sym, Account: 1, ClientOrderID: v.exchange.Published(), Side: record.Buy, Offset: record.Open, Price: view.Terms.LowerLimit, Volume: 1,
		})
		if res.Reason != risk.OK {
			v.t.Fatalf("an order for %s is refused: %s", sym, res.Reason)
		}
		router.Cancel(&core.CancelOrder{Instrument: sym, Account: 1, OrderID: res.OrderID})
	}
	ctx, cancel := context.WithTimeout(v.t.Context(), time.Minute)
	defer cancel()
	v.must(v.exchange.WaitDurable(ctx, v.exchange.Published()))
}

// pass reconciles a shard. Afterwards the shard map must have every stream, and orders must become durable.
func (v *venue) pass(name string) {
	v.t.Helper()
	ctx, cancel := context.WithCancel(v.t.Context())
	defer cancel()
	v.w.stop = cancel
	if _, err := v.operator.Reconcile(ctx, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(v.shard(name))}); !errors.Is(err, context.Canceled) {
		v.must(err)
	}
	var pods corev1.PodList
	v.must(v.w.list(&pods))
	for _, pod := range pods.Items {
		if pod.Status.Phase = corev1.PodRunning; !podstate.Ready(&pod) {
			v.w.bind(v.w.claimOf(pod.Name))
			v.w.probe(&pod)
		}
	}
	if v.afterPass != nil {
		v.afterPass()
	}
	if v.exchange == nil {
		return
	}
	if m := v.published(); m.Check() == nil { // otherwise the last map stays
		if m.ShardOf(record.AccountStream) == nil || slices.ContainsFunc(v.listed, func(stream string) bool { return m.ShardOf(stream) == nil }) {
			v.t.Fatalf("the shard map lacks a stream: %s", v.state())
		}
		v.exchange.Client().Adopt(v.t.Context(), m)
	}
	v.trade(1)
}

// state describes the step that a move has reached.
func (v *venue) state() (text string) {
	for _, name := range []string{"a", "b"} {
		st := v.shard(name).Status
		text += fmt.Sprintf("%s has %v, awaits %v, holds %t; ", name, st.Instruments, st.Arriving, st.HoldsRecords)
		if m := st.Move; m != nil {
			text += fmt.Sprintf("%s, copied some %t, moved %v; ", m.Phase, m.Copied > 0, m.Moved)
		}
	}
	return text
}

// until reconciles both shards in turn.
func (v *venue) until(what string, is func() bool) {
	v.t.Helper()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); <-ticker.C {
		v.pass("b")
		if v.pass("a"); is() {
			return
		}
	}
	v.t.Fatalf("it is still not so that %s: %s\n%+v\n%+v", what, v.state(), v.shard("a").Status.Conditions, v.shard("b").Status.Conditions)
}

func (v *venue) untilCopying(from string) {
	v.t.Helper()
	v.until("records are being copied", func() bool {
		m := v.shard(from).Status.Move
		return m != nil && m.Copied > 0
	})
}

func (v *venue) settle() {
	v.t.Helper()
	ready := func(s *v1.InstrumentShard) bool {
		return s.Status.ObservedGeneration == s.Generation && meta.IsStatusConditionTrue(s.Status.Conditions, v1.ConditionReady)
	}
	v.until("both shards are ready", func() bool { return ready(v.shard("a")) && ready(v.shard("b")) })
}

// expect checks that the shards settle with these streams in b and the others in a.
func (v *venue) expect(inB ...string) {
	v.t.Helper()
	v.settle()
	c, err := storage.New(v.nodes.Map(), storage.Options{})
	v.must(err)
	defer c.Close()
	inA := slices.DeleteFunc(slices.Clone(venueStreams), func(name string) bool { return slices.Contains(inB, name) })
	for name, want := range map[string][]string{"a": inA, "b": inB} {
		h, err := c.Holdings(v.t.Context(), name)
		v.must(err)
		if st := v.shard(name).Status; !slices.Equal(slices.Sorted(slices.Values(h.Held)), want) || !slices.Equal(st.Instruments, want) || st.HoldsRecords != (len(want) > 0) {
			v.t.Fatalf("shard %s holds %v, want %v: %s", name, h.Held, want, v.state())
		}
	}
}

// expectEveryRecordOnce stops the exchange, and reads all streams with the published map.
func (v *venue) expectEveryRecordOnce() {
	v.t.Helper()
	closed, err := v.exchange.Close()
	v.must(err)
	c, err := storage.New(v.published(), storage.Options{})
	v.must(err)
	defer c.Close()
	seen, read := make(map[uint64]bool), uint64(0)
	for _, name := range venueStreams {
		v.must(c.Scan(v.t.Context(), record.MustSymbol(name), storage.Range{}, storage.Replica{}, func(rs []record.Record) error {
			for i := range rs {
				seen[rs[i].GlobalSeq], read = true, read+1
			}
			return nil
		}))
	}
	if want := closed.State.GlobalSeq; !closed.Drained || read != want || uint64(len(seen)) != want {
		v.t.Errorf("%d records, %d different ones, want %d; delivered: %t", read, len(seen), want, closed.Drained)
	}
}
