package samples

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	exchangecmd "github.com/countinghouse/countinghouse/cmd/exchange/command"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	gatewaycmd "github.com/countinghouse/countinghouse/gateways/command"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/node"
)

// TestMain makes the test binary stand in for today's programs.
func TestMain(m *testing.M) {
	switch ctx := context.Background(); filepath.Base(os.Args[0]) {
	case "storagenode":
		os.Exit(node.Execute(ctx, os.Args[1:]))
	case "exchange":
		dieIfAsked()
		os.Exit(program.Run(ctx, exchangecmd.New(), os.Args[1:], os.Stdout, os.Stderr))
	case "gateway":
		os.Exit(program.Run(ctx, gatewaycmd.New(), os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// accounts is their number. The last one trades only over FIX.
const accounts = 7

var (
	streams = []string{"IF2501", "IC2501", record.AccountStream}
	traded  = streams[:2]
)

// venue is one storage node and one exchange. It uses only flags and calls that every release has.
type venue struct {
	t              *testing.T
	ctx            context.Context
	dir            string
	programs       string // a release's directory of programs; "" for today's
	node, exchange string // addresses
	conn           *grpc.ClientConn
	shards         *client.Client
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newVenue(t *testing.T, dir, programs string) *venue {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	v := &venue{t: t, ctx: ctx, dir: dir, programs: programs, node: ports.For(t), exchange: ports.For(t)}
	m := &client.Map{Cluster: "sample", Shards: []client.Shard{{Name: "s1", Instruments: streams, Members: []client.Member{{ID: "s1-0", Address: v.node}}}}}
	v.write("shards.yaml", must(m.YAML())(t))
	v.shards = must(client.New(m, client.Options{}))(t)
	redial := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: 10 * time.Second}
	v.conn = must(grpc.NewClient(v.exchange, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(redial)))(t)
	t.Cleanup(func() { check(t, errors.Join(v.shards.Close(), v.conn.Close())) })
	return v
}

func (v *venue) path(name string) string     { return filepath.Join(v.dir, name) }
func (v *venue) read(name string) []byte     { return must(os.ReadFile(v.path(name)))(v.t) }
func (v *venue) write(name string, b []byte) { check(v.t, os.WriteFile(v.path(name), b, 0o644)) }

// start runs a program until ready succeeds. stop ends it with SIGTERM, and returns what it has logged.
func (v *venue) start(ready func(context.Context) error, name string, args ...string) (stop func() string) {
	v.t.Helper()
	path := filepath.Join(v.programs, name)
	if v.programs == "" {
		path = must(os.Executable())(v.t)
	}
	var log strings.Builder
	cmd := exec.CommandContext(v.ctx, path, args...)
	cmd.Args[0], cmd.Dir, cmd.Stderr = name, v.dir, io.MultiWriter(&log, v.t.Output())
	check(v.t, cmd.Start())
	running, ended := context.WithCancelCause(context.Background())
	go func() { ended(cmd.Wait()) }()
	v.t.Cleanup(func() { <-running.Done() })
	for err := ready(running); err != nil; err = ready(running) {
		if !sleep.For(running, 10*time.Millisecond) {
			v.t.Fatalf("%s has ended (%v) before it was ready: %v", name, context.Cause(running), err)
		}
	}
	return func() string {
		check(v.t, cmd.Process.Signal(syscall.SIGTERM))
		<-running.Done()
		return log.String()
	}
}

func (v *venue) startNode(more ...string) (stop func() string) {
	return v.start(func(ctx context.Context) error {
		_, err := v.shards.LastSeq(ctx, record.MustSymbol(record.AccountStream), client.Replica{})
		return err
	}, "storagenode", append([]string{
		"--cluster=sample", "--shard=s1", "--id=s1-0", "--data-dir=s1-0", "--listen=" + v.node, "--peers=s1-0=" + v.node,
		"--instruments=" + strings.Join(streams, ","), "--segment-bytes=4194304", "--ballast-bytes=-1",
	}, more...)...)
}

func (v *venue) startExchange() (stop func() string) {
	return v.start(func(ctx context.Context) error {
		_, err := pb.NewControlClient(v.conn).State(ctx, &pb.StateRequest{})
		return err
	}, "exchange", "--shards=shards.yaml", "--instruments=instruments.yaml", "--outbox=outbox", "--listen="+v.exchange,
		"--segment-records=4096", "--quota=16MiB", "--close-wait=1s")
}

func (v *venue) state() *pb.StateResponse {
	return must(pb.NewControlClient(v.conn).State(v.ctx, &pb.StateRequest{}))(v.t)
}

func (v *venue) awaitDelivery() {
	for s := v.state(); s.Durable < s.Published; s = v.state() {
		sleep.For(v.ctx, 10*time.Millisecond)
	}
}

func (v *venue) orders(account uint64) []*pb.LiveOrder {
	return must(pb.NewOrderEntryClient(v.conn).LiveOrders(v.ctx, &pb.LiveOrdersRequest{Account: account}))(v.t).Orders
}

func (v *venue) openAccounts() {
	for id := uint64(1); id <= accounts; id++ {
		must(pb.NewAccountsClient(v.conn).OpenAccount(v.ctx, &pb.OpenAccountRequest{Account: id}))(v.t)
		must(pb.NewAccountsClient(v.conn).Deposit(v.ctx, &pb.CashRequest{Account: id, Amount: 1e10, Reference: id}))(v.t)
	}
}

// trade sends random orders that open and close, amends and cancels.
func (v *venue) trade(seed uint64) {
	rng, entry, before := rand.New(rand.NewPCG(seed, 0)), pb.NewOrderEntryClient(v.conn), v.state().Trades
	for i := range uint64(150) {
		account, price, volume := 1+rng.Uint64N(accounts-1), 997+rng.Int64N(7), 1+rng.Int64N(7)
		switch live := v.orders(account); {
		case len(live) > 0 && i%7 == 0:
			must(entry.Cancel(v.ctx, &pb.CancelRequest{Instrument: live[0].Instrument, Account: account, OrderId: live[0].OrderId}))(v.t)
		case len(live) > 0 && i%5 == 0:
			must(entry.Amend(v.ctx, &pb.AmendRequest{Instrument: live[0].Instrument, Account: account, OrderId: live[0].OrderId, PriceTicks: price, Volume: volume}))(v.t)
		default:
			must(entry.Submit(v.ctx, &pb.SubmitRequest{
				Instrument: traded[rng.IntN(len(traded))], Account: account, ClientOrderId: seed<<16 + i, Side: pb.Side(1 + rng.IntN(2)),
				Offset: pb.Offset(max(1, rng.IntN(4))), PriceTicks: price, Volume: volume,
			}))(v.t)
		}
	}
	if trades := v.state().Trades - before; trades < 10 {
		v.t.Fatalf("only %d trades", trades)
	}
}

func (v *venue) settle(day uint32) {
	must(pb.NewControlClient(v.conn).Settle(v.ctx, &pb.SettleRequest{Day: day, Prices: map[string]string{"IF2501": "200.2", "IC2501": "999"}}))(v.t)
}

// statement returns what the exchange says about all accounts, positions and live orders.
func (v *venue) statement() string {
	var b strings.Builder
	for id := uint64(1); id <= accounts; id++ {
		a := must(pb.NewAccountsClient(v.conn).Account(v.ctx, &pb.AccountRequest{Account: id}))(v.t)
		fmt.Fprintln(&b, "account", id, a.Balance, a.Frozen, a.Margin)
		for _, p := range a.Positions {
			fmt.Fprintln(&b, "position", p.Instrument, p.LongToday, p.LongHistory, p.ShortToday, p.ShortHistory, p.Margin, p.Realised, p.Floating, p.Fees)
		}
		for _, o := range v.orders(id) {
			fmt.Fprintln(&b, "order", o.Instrument, o.OrderId, o.ClientOrderId, o.Side, o.Offset, o.Price, o.Volume, o.Remaining)
		}
	}
	return b.String()
}

// stored returns the bytes of the shard's first n records, in their global order.
func (v *venue) stored(n uint64) []byte {
	all := make([]byte, n*record.Size)
	for _, name := range streams {
		check(v.t, v.shards.Scan(v.ctx, record.MustSymbol(name), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			for i := range rs {
				if g := rs[i].GlobalSeq; g <= n {
					copy(all[(g-1)*record.Size:], rs[i].Bytes())
				}
			}
			return nil
		}))
	}
	return all
}
