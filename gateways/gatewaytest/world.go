// Package gatewaytest runs a real exchange with a real shard, for the tests of gateways.
package gatewaytest

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/node"
)

// Main runs a package's tests. TestMain must call it: the test binary stands in for a storage node.
func Main(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "storagenode" {
		os.Exit(node.Execute(context.Background(), os.Args[2:]))
	}
	os.Exit(m.Run())
}

// World is an exchange with the well-funded accounts 1 and 2, and its shard s1.
type World struct {
	Cluster  *localcluster.Cluster
	Storage  *client.Client
	Tapes    *tape.Set
	Exchange *grpc.ClientConn
	Address  string // of the exchange
	// Delist takes an instrument off the list.
	Delist func(record.Symbol) error
	// List lists an instrument again, with a last trading day, yyyymmdd, or 0 for none.
	List func(name record.Symbol, lastDay uint32) error
}

// Start starts a world that ends with the test. members is the number of the shard's replicas.
func Start(t *testing.T, members int) *World {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	w := &World{}
	w.Cluster, err = localcluster.Start(t.Context(), localcluster.Options{
		Cluster: "test", Dir: filepath.Join(t.TempDir(), "nodes"), Command: []string{self, "storagenode"},
		Args:   []string{"--heartbeat-timeout", "500ms", "--ballast-bytes", "-1", "--disk-reserve-bytes", "-1", "--segment-bytes", "4194304"},
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: members}},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Cluster.Close)
	if err := w.Cluster.AwaitLeaders(t.Context()); err != nil {
		t.Fatal(err)
	}
	if w.Storage, err = client.New(w.Cluster.Map(), client.Options{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Storage.Close() })
	w.Tapes = tape.NewSet(w.Storage, slog.New(slog.DiscardHandler))
	t.Cleanup(w.Tapes.Close)
	w.open(t)
	return w
}

// open starts the exchange.
func (w *World) open(t *testing.T) {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{
		Shards: w.Cluster.Map(), Instruments: set, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, CloseWait: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.Close() })
	w.Delist = func(name record.Symbol) error {
		_, err := x.Router().Delist(name)
		return err
	}
	w.List = func(name record.Symbol, lastDay uint32) error {
		i := slices.IndexFunc(set.Instruments, func(in order.Instrument) bool { return in.Symbol == name })
		terms := set.Instruments[i]
		terms.LastDay = lastDay
		_, err := x.Router().ListInstrument(terms)
		return err
	}
	for id := uint64(1); id <= 2; id++ {
		x.Router().OpenAccount(id)
		x.Router().Deposit(id, 1_000_000_000_00, id)
	}
	s, err := server.New(server.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(x); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }() // until Stop
	t.Cleanup(func() { s.Stop(100 * time.Millisecond) })
	w.Address = l.Addr().String()
	if w.Exchange, err = grpc.NewClient(w.Address, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Exchange.Close() })
}
