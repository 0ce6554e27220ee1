package waiting

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/bench/child"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	shard   = "s1"
	account = 1
)

// world is what the chart installs: a shard of three members, and exchanges whose subscribers are processes of their own.
type world struct {
	cluster     *localcluster.Cluster
	exchanges   *localcluster.Exchanges
	subscribers []*exec.Cmd
	conns       []*grpc.ClientConn
}

func (w *world) start(ctx context.Context, dir string, exchanges int) error {
	node, err := child.Command("node")
	if err != nil {
		return err
	}
	w.cluster, err = localcluster.Start(ctx, localcluster.Options{
		Cluster: "bench", Dir: dir, Command: node,
		Shards: []localcluster.Shard{{Name: shard, Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: 3}},
	})
	if err == nil {
		err = w.cluster.AwaitLeaders(ctx)
	}
	if err == nil {
		err = w.startExchanges(dir, exchanges)
	}
	if err != nil {
		return err
	}
	active, err := w.active(ctx)
	if err != nil {
		return err
	}
	accounts := pb.NewAccountsClient(w.conns[active])
	if _, err = accounts.OpenAccount(ctx, &pb.OpenAccountRequest{Account: account}); err == nil {
		_, err = accounts.Deposit(ctx, &pb.CashRequest{Account: account, Amount: 1_000_000_000_00})
	}
	return err
}

func (w *world) startExchanges(dir string, n int) error {
	shards, err := w.cluster.WriteMap()
	if err != nil {
		return err
	}
	program, err := child.Command("exchange")
	if err != nil {
		return err
	}
	var outboxes [2]string
	for i := range n {
		outboxes[i] = filepath.Join(dir, fmt.Sprint("outbox-", i))
		s := exec.Command(program[0], "subscriber", "--outbox", outboxes[i], "--shards", shards, "--log-level=error")
		s.Stderr = os.Stderr
		s.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := s.Start(); err != nil {
			return err
		}
		w.subscribers = append(w.subscribers, s)
	}
	if w.exchanges, err = w.cluster.StartExchanges(program, shards, outboxes, "--subscriber=external"); err != nil {
		return err
	}
	for _, address := range w.exchanges.Addresses[:n] {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		w.conns = append(w.conns, conn)
	}
	return nil
}

// active returns which exchange takes orders, once the other one stands by.
func (w *world) active(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for sleep.For(ctx, 10*time.Millisecond) {
		for i, conn := range w.conns {
			if r, err := pb.NewControlClient(conn).Role(ctx, &pb.RoleRequest{}); err == nil && r.Active && (r.Covered || len(w.conns) == 1) {
				return i, nil
			}
		}
	}
	return 0, fmt.Errorf("the exchanges are not ready: %w: %s", ctx.Err(), w.exchanges.LogTail(0))
}

// processes returns one process id for each role.
func (w *world) processes(ctx context.Context) (map[string]int, error) {
	active, err := w.active(ctx)
	if err != nil {
		return nil, err
	}
	pids := map[string]int{"exchange": w.exchanges.PID(active), "subscriber": w.subscribers[active].Process.Pid}
	if len(w.conns) == 2 {
		pids["standby"] = w.exchanges.PID(1 - active)
	}
	c, err := client.New(w.cluster.Map(), client.Options{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	leader, err := c.Leader(ctx, shard)
	for _, m := range w.cluster.Members() {
		role := "follower"
		if m.ID == leader.GetId() {
			role = "leader"
		}
		pids[role] = w.cluster.PID(m.ID)
	}
	return pids, err
}

func (w *world) close() {
	for _, conn := range w.conns {
		_ = conn.Close()
	}
	if w.exchanges != nil {
		w.exchanges.Stop()
	}
	for _, s := range w.subscribers {
		_ = s.Process.Kill()
		_ = s.Wait()
	}
	if w.cluster != nil {
		w.cluster.Close()
	}
}
