package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/spot"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// up is "countinghouse up", and a client of it over gRPC.
type up struct {
	server
	conn     *grpc.ClientConn
	sequence atomic.Uint64
}

func startUp(ctx context.Context, dir string) (*up, error) {
	u := new(up)
	if err := u.start(ctx, dir); err != nil {
		u.stop()
		return nil, err
	}
	return u, nil
}

func (u *up) start(ctx context.Context, dir string) error {
	free, err := u.ports.Free(3)
	if err != nil {
		return err
	}
	command, err := child.Command("up", "--dir", dir, "--listen", free[0], "--http-listen", free[1], "--pg-listen", free[2])
	exporter, exporterErr := child.Exporter()
	sql, sqlErr := child.SQL()
	if err := errors.Join(err, exporterErr, sqlErr); err != nil {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(exporter[0])+":"+filepath.Dir(sql[0]))
	if u.process, err = child.Start(dir+".log", cmd); err != nil {
		return err
	}
	if err := u.connect(ctx, free[2], "countinghouse"); err != nil {
		return err
	}
	if u.conn, err = grpc.NewClient(free[0], grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		return err
	}
	request := new(sidecarpb.ListRequest)
	for _, name := range instruments {
		request.Listings = append(request.Listings, &sidecarpb.Listing{Instrument: name, Tick: spot.Tick, Base: "AAA", Quote: "USD", Lot: "0.0001"})
	}
	_, err = sidecarpb.NewSidecarClient(u.conn).List(ctx, request, grpc.WaitForReady(true))
	return err
}

func (u *up) stop() {
	if u.conn != nil {
		u.conn.Close()
	}
	u.server.stop()
}

func (u *up) store(ctx context.Context, trades []timed) error {
	request := &sidecarpb.PublishRequest{Durable: true, Transactions: make([]*sidecarpb.Transaction, len(trades))}
	after := u.sequence.Add(uint64(len(trades))) - uint64(len(trades))
	for i := range trades {
		request.Transactions[i] = spot.Transaction(after+uint64(i)+1, &trades[i].Trade)
		request.Transactions[i].Time = trades[i].at.UnixNano()
	}
	_, err := sidecarpb.NewSidecarClient(u.conn).Publish(ctx, request)
	return err
}

// joined is up with Go's Writer as its client.
type joined struct {
	*up
	writer *countinghouse.Writer
}

func (j joined) store(ctx context.Context, trades []timed) error {
	for i, t := range trades {
		if _, err := j.writer.PublishWith(ctx, countinghouse.PublishOptions{Time: t.at, Durable: i == len(trades)-1}, t.Trade); err != nil {
			return err
		}
	}
	return nil
}

// settle also lets the plain client go on after the writer's numbers.
func (j joined) settle(ctx context.Context) error {
	j.sequence.Store(j.writer.Sequence())
	return j.up.settle(ctx)
}

func (u *up) lastFills(ctx context.Context, account string) ([]string, error) {
	return idsIn(feedpb.NewLookupsClient(u.conn).Fills(ctx, &feedpb.FillsRequest{AccountText: account, Limit: pageFills}))
}

func (u *up) trade(ctx context.Context, id, instrument string) ([]string, error) {
	return idsIn(feedpb.NewLookupsClient(u.conn).Trades(ctx, &feedpb.TradesRequest{TradeText: id, Instrument: instrument}))
}

func idsIn(page *feedpb.Page, err error) (ids []string, _ error) {
	for _, found := range page.GetFound() {
		ids = append(ids, found.Event.GetTrade().GetTradeText())
	}
	return ids, err
}

func (u *up) settle(ctx context.Context) error {
	return u.await(ctx, func(ctx context.Context) error {
		status, err := sidecarpb.NewSidecarClient(u.conn).GetStatus(ctx, new(sidecarpb.StatusRequest))
		if lag := status.GetBackup().GetLagRecords(); lag > 0 {
			return fmt.Errorf("the lake lacks %d records", lag)
		}
		return err
	})
}
