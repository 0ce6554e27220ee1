package waiting

import (
	"context"
	"os"
	"os/exec"
	"syscall"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	shard   = "s1"
	account = 1
)

// world is what the chart installs: a shard of three members, and exchanges whose subscribers are processes of their own.
type world struct {
	*localcluster.Venue
	subscribers []*exec.Cmd
}

func (w *world) start(ctx context.Context, dir string, exchanges int) (err error) {
	if w.Venue, err = child.Venue(ctx, dir, 3); err != nil {
		return err
	}
	program, err := child.Command("exchange")
	if err != nil {
		return err
	}
	for _, outbox := range w.Outboxes[:exchanges] {
		s := exec.Command(program[0], "subscriber", "--outbox", outbox, "--shards", w.MapPath, "--log-level=error")
		s.Stderr = os.Stderr
		s.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := s.Start(); err != nil {
			return err
		}
		w.subscribers = append(w.subscribers, s)
	}
	if err := w.RunExchanges(program, exchanges == 2, "--subscriber=external"); err != nil {
		return err
	}
	return w.Fund(ctx, account, 1_000_000_000_00)
}

// processes returns one process id for each role.
func (w *world) processes(ctx context.Context) (map[string]int, error) {
	active, err := w.Active(ctx)
	if err != nil {
		return nil, err
	}
	pids := map[string]int{"exchange": w.Exchanges.PID(active), "subscriber": w.subscribers[active].Process.Pid}
	if len(w.Conns) == 2 {
		pids["standby"] = w.Exchanges.PID(1 - active)
	}
	c, err := client.New(w.Map(), client.Options{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	leader, err := c.Leader(ctx, shard)
	for _, m := range w.Members() {
		role := "follower"
		if m.ID == leader.GetId() {
			role = "leader"
		}
		pids[role] = w.PID(m.ID)
	}
	return pids, err
}

func (w *world) close() {
	if w.Venue == nil {
		return
	}
	w.StopExchanges()
	for _, s := range w.subscribers {
		_ = s.Process.Kill()
		_ = s.Wait()
	}
	w.Close()
}
