package protocols

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/bench/child"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
)

const (
	instrument = "IF2501"
	price      = "3600.0" // nobody sells
	account    = 1
	startWait  = time.Minute
)

// world is an exchange with a shard of one member, and a gateway.
type world struct {
	cluster     *localcluster.Cluster
	exchange    *localcluster.Exchanges
	gateway     *localcluster.Program
	conn        *grpc.ClientConn // to the exchange
	key, secret string           // of the account
	fix         string           // address
}

func start(ctx context.Context, dir string) (w *world, err error) {
	w = &world{}
	defer func() {
		if err != nil {
			err = errors.Join(err, w.close())
		}
	}()
	node, err := child.Command("node")
	if err != nil {
		return w, err
	}
	w.cluster, err = localcluster.Start(ctx, localcluster.Options{
		Cluster: "bench", Dir: dir, Command: node, Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: 1}},
	})
	if err != nil {
		return w, err
	}
	if err := w.cluster.AwaitLeaders(ctx); err != nil {
		return w, err
	}
	shards, err := w.cluster.WriteMap()
	if err != nil {
		return w, err
	}
	program, err := child.Command("exchange")
	if err != nil {
		return w, err
	}
	if w.exchange, err = w.cluster.StartExchanges(program, shards, [2]string{filepath.Join(dir, "outbox")}, "--init"); err != nil {
		return w, err
	}
	if w.conn, err = grpc.NewClient(w.exchange.Addresses[0], grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		return w, err
	}
	if err := w.openAccount(ctx); err != nil {
		return w, err
	}
	return w, w.startGateway(ctx, dir, shards)
}

func (w *world) openAccount(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	accounts := pb.NewAccountsClient(w.conn)
	for { // the exchange listens before it has recovered
		_, err := accounts.OpenAccount(ctx, &pb.OpenAccountRequest{Account: account}, grpc.WaitForReady(true))
		if err == nil {
			break
		}
		if status.Code(err) != codes.Unavailable || !sleep.For(ctx, 10*time.Millisecond) {
			return fmt.Errorf("%w: %s", err, w.exchange.LogTail(0))
		}
	}
	_, err := accounts.Deposit(ctx, &pb.CashRequest{Account: account, Amount: 1_000_000_000_00})
	return err
}

func (w *world) startGateway(ctx context.Context, dir, shards string) error {
	var line string
	var err error
	if w.key, w.secret, line, err = web.NewSigningKey("bench", "trader", account); err != nil {
		return err
	}
	keys := filepath.Join(dir, "keys")
	if err := os.WriteFile(keys, []byte(line), 0o600); err != nil {
		return err
	}
	if w.fix, err = w.cluster.FreeAddress(); err != nil {
		return err
	}
	command, err := child.Command("gateway")
	if err != nil {
		return err
	}
	w.gateway, err = w.cluster.StartProgram(ctx, "gateway", "", append(command, "--shards", shards, "--keys", keys, "--exchange", w.exchange.Addresses[0],
		"--fix-listen", w.fix, "--fix-sessions", filepath.Join(dir, "fix-sessions"), "--client-rate", "1000000", "--client-calls-max", "1000")...)
	return err
}

func (w *world) close() error {
	var err error
	if w.gateway != nil {
		w.gateway.Stop()
	}
	if w.conn != nil {
		err = w.conn.Close()
	}
	if w.exchange != nil {
		w.exchange.Stop()
	}
	if w.cluster != nil {
		w.cluster.Close()
	}
	return err
}
