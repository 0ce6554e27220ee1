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
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/bench/spot"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// up is "countinghouse up", and its clients.
type up struct {
	server
	conn     *grpc.ClientConn
	lookups  *countinghouse.Lookups
	web      web
	sequence atomic.Uint64
}

func startUp(ctx context.Context, dir string, instruments []string) (*up, error) {
	u := new(up)
	if err := u.start(ctx, dir, instruments); err != nil {
		u.stop()
		return nil, err
	}
	return u, nil
}

func (u *up) start(ctx context.Context, dir string, instruments []string) error {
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
	if u.lookups, err = countinghouse.OpenLookups(countinghouse.LookupOptions{Servers: free[:1]}); err != nil {
		return err
	}
	u.web = newWeb(free[1])
	return u.list(ctx, instruments, grpc.WaitForReady(true))
}

func (u *up) list(ctx context.Context, instruments []string, options ...grpc.CallOption) error {
	request := new(sidecarpb.ListRequest)
	for _, name := range instruments {
		request.Listings = append(request.Listings, &sidecarpb.Listing{Instrument: name, Tick: spot.Tick, Base: "AAA", Quote: "USD", Lot: "0.0001"})
	}
	_, err := sidecarpb.NewSidecarClient(u.conn).List(ctx, request, options...)
	return err
}

func (u *up) stop() {
	if u.conn != nil {
		u.conn.Close()
	}
	if u.lookups != nil {
		u.lookups.Close()
		u.web.client.CloseIdleConnections()
	}
	u.server.stop()
}

func (u *up) store(ctx context.Context, trades []timed) error {
	all := make([]*sidecarpb.Transaction, len(trades))
	for i := range trades {
		all[i] = spot.Transaction(0, &trades[i].Trade)
		all[i].Time = trades[i].at.UnixNano()
	}
	return u.publish(ctx, all)
}

// publish numbers some transactions, and waits until they are durable.
func (u *up) publish(ctx context.Context, all []*sidecarpb.Transaction) error {
	after := u.sequence.Add(uint64(len(all))) - uint64(len(all))
	for i, t := range all {
		t.Sequence = after + uint64(i) + 1
	}
	_, err := sidecarpb.NewSidecarClient(u.conn).Publish(ctx, &sidecarpb.PublishRequest{Durable: true, Transactions: all})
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

// way is one of the ways to ask up.
type way struct {
	system string
	finder
}

func (u *up) ways() []way {
	return []way{{results.Up, goClient{u.lookups}}, {results.UpByStub, stub{feedpb.NewLookupsClient(u.conn)}}, {results.UpByHTTP, u.web}}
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
