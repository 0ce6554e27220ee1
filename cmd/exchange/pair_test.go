package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// member is one exchange of a pair, across its restarts.
type member struct {
	address, outbox string
	args            []string
	p               *process
	said            *said
}

// said holds what a process has printed last.
type said struct {
	mu   sync.Mutex
	last string
}

func (s *said) get() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

func twoMembers(t *testing.T, shards string, external bool) (both [2]*member) {
	t.Helper()
	return twoMembersOn(t, [2]string{shards, shards}, external)
}

// twoMembersOn gives each exchange its own shard map.
func twoMembersOn(t *testing.T, maps [2]string, external bool) (both [2]*member) {
	t.Helper()
	addresses := [2]string{ports.For(t), ports.For(t)}
	for i, shards := range maps {
		outbox := filepath.Join(t.TempDir(), "outbox")
		both[i] = &member{address: addresses[i], outbox: outbox, args: []string{
			"--shards", shards, "--outbox", outbox, "--segment-records", "4096", "--quota", "64MiB",
			"--checkpoint-every", "50ms", "--log-level", "info", "--linger", "2ms",
			"--listen", addresses[i], "--partner", addresses[1-i],
			"--takeover-after", "1500ms", // so that a short stall of the machine causes no takeover
		}}
		if external {
			both[i].args = append(both[i].args, "--subscriber", "external")
			spawn(t, "subscriber", "--outbox", both[i].outbox, "--shards", shards, "--linger", "2ms")
		}
		both[i].start(t)
	}
	return both
}

func (m *member) start(t *testing.T) {
	t.Helper()
	m.said = &said{}
	m.p = spawnLines(t, m.said, append([]string{"exchange"}, m.args...)...)
	m.p.address = m.address
}

// takesOrders waits until an exchange other than but takes orders, and returns it.
func takesOrders(t *testing.T, both [2]*member, but *member) *member {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		for _, m := range both {
			if m != but && strings.Contains(m.said.get(), "takes orders") {
				return m
			}
		}
	}
	t.Fatalf("no exchange takes orders:\n%s\n\n%s", both[0].p.log, both[1].p.log)
	return nil
}

// spawnLines starts one of the test binary's programs and keeps its last line.
func spawnLines(t *testing.T, s *said, args ...string) *process {
	t.Helper()
	p, out := startProgram(t, args...)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			s.mu.Lock()
			s.last = lines.Text()
			s.mu.Unlock()
		}
		_ = p.cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(p.kill)
	return p
}

// One exchange of a pair takes orders. If it is killed or paused, the other takes over and no durable record is lost. With an
// external subscriber, a kill of the exchange loses nothing at all.
func TestPair(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	for _, external := range []bool{false, true} {
		t.Run(fmt.Sprintf("external subscriber %t", external), func(t *testing.T) { testPair(t, external) })
	}
}

func testPair(t *testing.T, external bool) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 2))
	cluster, shards := storage(t)
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	both := twoMembers(t, shards, external)
	active := takesOrders(t, both, nil)
	fund(t, active.p)
	saver := uint64(accountsTotal + 1) // it does not trade
	if _, err := pb.NewAccountsClient(active.p.dial(t)).OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: saver}); err != nil {
		t.Fatal(err)
	}
	durable := map[ack]bool{}
	for round := range 6 {
		acks, end := tradeAgainst(t, active.p, rng)
		saved, err := pb.NewAccountsClient(active.p.dial(t)).Deposit(t.Context(), &pb.CashRequest{Account: saver, Amount: 1000, Reference: uint64(round + 1), Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		halted := round%2 == 1
		if halted {
			_ = active.p.cmd.Process.Signal(syscall.SIGSTOP)
		} else {
			active.p.kill()
		}
		next := takesOrders(t, both, active)
		t.Logf("round %d, halted %t: taken over after %v", round, halted, time.Since(began))
		if a, err := pb.NewAccountsClient(next.p.dial(t)).Account(t.Context(), &pb.AccountRequest{Account: saver}); err != nil || a.Balance != saved.Balance {
			t.Errorf("round %d: after a durable deposit: %v, %v, want a balance of %d", round, a, err, saved.Balance)
		}
		if halted {
			_ = active.p.cmd.Process.Signal(syscall.SIGCONT)
			awaitStandby(t, active)
		}
		for _, a := range end(acks) {
			if a.durable || external && !halted {
				durable[a] = true
			}
		}
		if !halted {
			active.start(t)
			awaitStandby(t, active)
		}
		mustEqualReplay(t, c, next.p)
		mustCount(t, c, durable)
		active = next
	}
}

// mustCount checks that the records of all answers are stored, and that no takeover has made a history cut.
func mustCount(t *testing.T, c *client.Client, acks map[ack]bool) {
	t.Helper()
	type span struct{ from, to uint64 }
	cuts, globalSeqs := map[span]bool{}, map[string]uint64{}
	for name := range stored(t, c) {
		err := c.Scan(t.Context(), record.MustSymbol(name), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			for i := range rs {
				globalSeqs[fmt.Sprint(name, rs[i].Seq)] = rs[i].GlobalSeq
				if rs[i].Type == record.TypeHistoryCut {
					cuts[span{rs[i].HistoryCut().From, rs[i].HistoryCut().To}] = true
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for a := range acks {
		globalSeq := globalSeqs[fmt.Sprint(a.instrument, a.seq)]
		if globalSeq == 0 {
			t.Errorf("order %d was called durable at %s seq %d, which is not stored", a.orderID, a.instrument, a.seq)
		}
	}
	if len(cuts) > 0 {
		t.Errorf("stored records were voided: %v", cuts)
	}
}

func awaitStandby(t *testing.T, m *member) {
	t.Helper()
	if !wait.Holds(30*time.Second, func() bool { return strings.Contains(m.said.get(), "stands by") }) {
		t.Fatalf("it does not stand by: %s", m.p.log)
	}
}

// tradeAgainst starts a trader and returns after a moment, while it is still sending orders. end stops it
// and returns its answers.
func tradeAgainst(t *testing.T, p *process, rng *rand.Rand) (tr *trader, end func(*trader) []ack) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	entry := pb.NewOrderEntryClient(p.dial(t))
	tr = &trader{rng: rand.New(rand.NewPCG(rng.Uint64(), rng.Uint64()))}
	var wg, opened sync.WaitGroup
	opened.Add(1)
	wg.Go(func() {
		if err := tr.run(ctx, entry, opened.Done); err != nil {
			t.Error(err)
		}
	})
	opened.Wait()
	time.Sleep(100*time.Millisecond + time.Duration(rng.Int64N(int64(200*time.Millisecond))))
	return tr, func(tr *trader) []ack {
		cancel()
		wg.Wait()
		return tr.acks
	}
}

// Any number of followers can track the pair. They start from one of its checkpoints, and answer queries.
func TestFollowersAnswerQueries(t *testing.T) {
	long.Scenario(t)
	cluster, shards := storage(t)
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	both := twoMembers(t, shards, false)
	active := takesOrders(t, both, nil)
	fund(t, active.p)
	mustEqualReplay(t, c, active.p) // a follower knows only what the shards have
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if files, _ := filepath.Glob(active.outbox + ".checkpoints/*.checkpoint"); len(files) > 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("there is no checkpoint")
		}
	}
	s := &said{}
	p := spawnLines(t, s, "exchange", "--standby", "--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--listen", "127.0.0.1:0", "--log-level", "info",
		"--checkpoints-from", active.address)
	awaitStandby(t, &member{p: p, said: s})
	p.await(t, "fetched a checkpoint") // the log has its own pipe, and may come later
	_, rest, _ := strings.Cut(s.get(), "stands by on ")
	p.address, _, _ = strings.Cut(rest, ";")
	conn := p.dial(t)
	if h, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil || h.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("its health: %v, %v", h, err)
	}
	want, err := pb.NewAccountsClient(active.p.dial(t)).Account(t.Context(), &pb.AccountRequest{Account: 1})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := pb.NewAccountsClient(conn).Account(t.Context(), &pb.AccountRequest{Account: 1}); err != nil || got.Balance != want.Balance || got.Balance == 0 {
		t.Errorf("account 1 is %v, %v; the exchange has %v", got, err, want)
	}
	out, err := pb.NewOrderEntryClient(conn).Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: 1})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("an order: %v, %v", out, err)
	}
}

// A second exchange joins one that is trading alone. It does not take over until the first has been restarted as part of a pair.
func TestSecondExchangeComesLater(t *testing.T) {
	long.Scenario(t)
	_, shards := storage(t)
	both := [2]*member{}
	addresses := [2]string{ports.For(t), ports.For(t)}
	for i := range both {
		both[i] = &member{address: addresses[i], args: []string{
			"--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB", "--init", "--listen", addresses[i],
		}}
	}
	both[0].start(t)
	takesOrders(t, both, both[1])
	fund(t, both[0].p)
	both[1].args = append(both[1].args, "--partner", addresses[0])
	both[1].start(t)
	awaitStandby(t, both[1])
	time.Sleep(2 * time.Second) // nothing must happen in that time
	if said := both[1].said.get(); !strings.Contains(said, "stands by") {
		t.Fatalf("the second exchange %q", said)
	}
	both[0].p.mustRun(t)
	if code := both[0].p.terminate(t); code != 0 {
		t.Errorf("exit code %d: %s", code, both[0].p.log)
	}
	takesOrders(t, both, both[0])
	both[0].args = append(both[0].args, "--partner", addresses[1])
	both[0].start(t)
	awaitStandby(t, both[0])
	if _, err := pb.NewAccountsClient(both[0].p.dial(t)).Account(t.Context(), &pb.AccountRequest{Account: 1}); err != nil {
		t.Error(err)
	}
}

// A closed terminal, or Ctrl-C on a pipeline, takes the reader of the output away. The exchange still stops in good order.
func TestAHangupStopsTheExchangeInGoodOrder(t *testing.T) {
	_, shards := storage(t)
	cmd := exec.Command(self(t), "exchange", "--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--listen", ports.For(t),
		"--segment-records", "4096", "--quota", "64MiB", "--log-level", "info")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // or the child would inherit that nohup ignores it
	defer signal.Reset(syscall.SIGHUP)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "takes orders on"); {
	}
	if err := errors.Join(out.Close(), cmd.Process.Signal(syscall.SIGHUP), cmd.Wait()); err != nil {
		t.Error(err)
	}
}
