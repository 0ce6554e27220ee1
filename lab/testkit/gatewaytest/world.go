// Package gatewaytest runs a real exchange with a real shard, for the tests of gateways.
package gatewaytest

import (
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Main runs a package's tests. TestMain must call it: the test binary stands in for a storage node.
func Main(m *testing.M) { testcluster.Main(m) }

// World is an exchange with the well-funded accounts 1 and 2, and its shard s1.
type World struct {
	Cluster  *localcluster.Cluster
	Storage  *client.Client
	Tapes    *tape.Set
	Exchange *grpc.ClientConn
	Address  string // of the exchange

	set  order.Set
	x    *exchange.Exchange
	stop func() // stops x and its server
}

// Start starts a world that ends with the test. members is the number of the shard's replicas.
func Start(t *testing.T, members int) *World {
	t.Helper()
	return start(t, localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: members})
}

// StartApart starts a world in which IF2501 is in a second shard, with the one member s2-0.
func StartApart(t *testing.T) *World {
	t.Helper()
	return start(t,
		localcluster.Shard{Name: "s1", Instruments: []string{"IH2501", "IC2501", record.AccountStream}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{"IF2501"}, Replicas: 1})
}

// StartSplit starts a world for Void: IH2501, the accounts and the journal are in a second shard.
func StartSplit(t *testing.T) *World {
	t.Helper()
	return start(t,
		localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "IC2501"}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{"IH2501", record.AccountStream}, Replicas: 1})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, shards ...localcluster.Shard) *World {
	t.Helper()
	w := &World{Address: ports.For(t), Cluster: testcluster.Start(t, shards...).Cluster}
	var err error
	w.Storage, err = client.New(w.Cluster.Map(), client.Options{})
	must(t, err)
	t.Cleanup(func() { w.Storage.Close() })
	w.Tapes = tape.NewSet(w.Storage, slog.New(slog.DiscardHandler))
	t.Cleanup(w.Tapes.Close)
	w.set, err = order.DefaultSet()
	must(t, err)
	w.open(t, false)
	for id := uint64(1); id <= 2; id++ {
		w.x.Router().OpenAccount(id)
		w.x.Router().Deposit(id, 1_000_000_000_00, id)
	}
	w.Exchange, err = grpc.NewClient(w.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { w.Exchange.Close() })
	return w
}

// open starts an exchange with an empty outbox.
func (w *World) open(t *testing.T, acceptLoss bool) {
	t.Helper()
	x, err := exchange.Open(t.Context(), exchange.Config{
		Config: recorder.Config{
			Shards: w.Cluster.Map(), OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 16 << 20, CloseWait: time.Second,
			AcceptLoss: acceptLoss,
		},
		Instruments: w.set,
	})
	must(t, err)
	s, err := server.New(server.Options{})
	must(t, err)
	w.x, w.stop = x, sync.OnceFunc(func() {
		s.Stop(100 * time.Millisecond)
		x.Close()
	})
	t.Cleanup(w.stop)
	must(t, s.Start(x))
	l, err := net.Listen("tcp", w.Address)
	must(t, err)
	go func() { _ = s.Serve(l) }() // until Stop
}

// Delist takes an instrument off the list.
func (w *World) Delist(name record.Symbol) error {
	_, err := w.x.Router().Delist(name)
	return err
}

// List lists an instrument again, with a last trading day, yyyymmdd, or 0 for none.
func (w *World) List(name record.Symbol, lastDay uint32) error {
	i := slices.IndexFunc(w.set.Instruments, func(in order.Instrument) bool { return in.Symbol == name })
	w.set.Instruments = slices.Clone(w.set.Instruments) // for the next exchange; the present one keeps its own
	w.set.Instruments[i].LastDay = lastDay
	_, err := w.x.Router().ListInstrument(w.set.Instruments[i])
	return err
}

// Void has the records of IF2501 that trade causes stored, and then voided: the second shard goes back to a copy that lacks
// an earlier record, the exchange is lost, and the next one accepts that loss. The history cut is stored when Void returns.
// It needs a world from StartSplit.
func (w *World) Void(t *testing.T, trade func()) {
	t.Helper()
	w.Drain(t)
	goBack := testcluster.Copy(t, w.Cluster, "s2")
	lost, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IH2501", Account: 2, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "2600.0", Volume: 1,
	})
	if err != nil || lost.RejectReason != "" {
		t.Fatal(lost, err)
	}
	trade()
	w.Drain(t)
	w.stop()
	goBack()
	w.reopen(t, true)
}

// awaitDurable waits until the exchange answers, and all records so far are durable.
func (w *World) awaitDurable(t *testing.T) {
	t.Helper()
	_, err := pb.NewAccountsClient(w.Exchange).Deposit(t.Context(), &pb.CashRequest{Account: 2, Amount: 1, Durable: true}, grpc.WaitForReady(true))
	must(t, err)
}

// Kill kills a member of a shard, once all shards have the records so far.
func (w *World) Kill(t *testing.T, member string) {
	t.Helper()
	w.Drain(t)
	must(t, w.Cluster.KillNode(member))
}

// Serve starts another server for the exchange, and returns its address.
func (w *World) Serve(t *testing.T, o server.Options) string {
	t.Helper()
	s, err := server.New(o)
	must(t, err)
	t.Cleanup(func() { s.Stop(100 * time.Millisecond) })
	must(t, s.Start(w.x))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = s.Serve(l) }() // until Stop
	return l.Addr().String()
}

// ListNew lists an instrument that is not in the default set, in the shard s1. It needs a world from StartWith.
func (w *World) ListNew(t *testing.T, terms order.Instrument) {
	t.Helper()
	_, err := w.x.Router().ListInstrument(terms)
	must(t, err)
}

// StartWith starts a world whose shard has one member, and owns a further name.
func StartWith(t *testing.T, name string) *World {
	t.Helper()
	return StartWithAll(t, []string{name})
}

// StartWithAll is StartWith for several names.
func StartWithAll(t *testing.T, names []string) *World {
	t.Helper()
	owned := []string{"IF2501", "IC2501", "IH2501"}
	for _, name := range names {
		symbol, err := record.InstrumentSymbol(name)
		must(t, err)
		owned = append(owned, symbol.String())
	}
	return start(t, localcluster.Shard{Name: "s1", Instruments: append(owned, record.AccountStream), Replicas: 1})
}

// Drain waits until all shards have the records so far.
func (w *World) Drain(t *testing.T) {
	t.Helper()
	w.awaitDurable(t)
	must(t, w.x.WaitDrained(t.Context()))
}
