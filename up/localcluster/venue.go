package localcluster

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	activeWait = time.Minute
	activePoll = 5 * time.Millisecond
)

// Venue is shards and their exchanges, for tests and benchmarks. An exchange in the caller's process takes Map and
// Outboxes[0]; RunExchanges continues from that outbox. One goroutine starts and stops a venue.
type Venue struct {
	*Cluster
	MapPath   string
	Outboxes  [2]string
	Exchanges *Exchanges         // nil unless RunExchanges has started them
	Conns     []*grpc.ClientConn // to each of Exchanges
}

// StartVenue starts the shards, writes their map, and waits until they take records.
func StartVenue(ctx context.Context, o Options) (*Venue, error) {
	c, err := Start(ctx, o)
	if err != nil {
		return nil, err
	}
	outbox := filepath.Join(o.Dir, "outbox")
	v := &Venue{Cluster: c, Outboxes: [2]string{outbox, outbox + "-2"}}
	if v.MapPath, err = c.WriteMap(); err == nil {
		err = c.AwaitLeaders(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return v, nil
}

// RunExchanges starts an exchange, or a pair, as processes of command with the extra flags args. It does not wait.
func (v *Venue) RunExchanges(command []string, pair bool, args ...string) (err error) {
	outboxes := v.Outboxes
	if !pair {
		outboxes[1] = ""
	}
	if v.Exchanges, err = v.StartExchanges(command, v.MapPath, outboxes, args...); err != nil {
		return err
	}
	for _, address := range v.Exchanges.Addresses[:len(v.Exchanges.processes)] {
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		v.Conns = append(v.Conns, conn)
	}
	return nil
}

// Active waits until an exchange takes orders and its partner, if any, stands by. It returns the active one's index.
func (v *Venue) Active(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, activeWait)
	defer cancel()
	for sleep.For(ctx, activePoll) {
		for i, conn := range v.Conns {
			if err := v.Exchanges.Ended(i); err != nil {
				return 0, err
			}
			conn.ResetConnectBackoff()
			if r, err := pb.NewControlClient(conn).Role(ctx, &pb.RoleRequest{}); err == nil && r.Active && (r.Covered || len(v.Conns) == 1) {
				return i, nil
			}
		}
	}
	return 0, fmt.Errorf("the exchanges are not ready: %w: %s", ctx.Err(), v.Exchanges.LogTail(0))
}

// Fund waits for the active exchange, opens an account there, and deposits an amount in minor units.
func (v *Venue) Fund(ctx context.Context, account uint64, amount int64) error {
	active, err := v.Active(ctx)
	if err != nil {
		return err
	}
	accounts := pb.NewAccountsClient(v.Conns[active])
	if _, err = accounts.OpenAccount(ctx, &pb.OpenAccountRequest{Account: account}); err == nil {
		_, err = accounts.Deposit(ctx, &pb.CashRequest{Account: account, Amount: amount})
	}
	return err
}

// StopExchanges undoes RunExchanges.
func (v *Venue) StopExchanges() {
	for _, conn := range v.Conns {
		_ = conn.Close()
	}
	if v.Exchanges != nil {
		v.Exchanges.Stop()
	}
	v.Exchanges, v.Conns = nil, nil
}

// Stop stops the exchanges, and then the nodes.
func (v *Venue) Stop() {
	v.StopExchanges()
	v.Cluster.Stop()
}

// Close stops the exchanges, and then kills the nodes.
func (v *Venue) Close() {
	v.StopExchanges()
	v.Cluster.Close()
}
