package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// twoProcesses are an exchange and a subscriber that share an outbox.
type twoProcesses struct {
	cluster        *localcluster.Cluster
	client         *client.Client
	exchange       []string // arguments
	subscriberArgs []string
}

func newTwoProcesses(t *testing.T, exchangeArgs ...string) *twoProcesses {
	t.Helper()
	cluster, shards := storage(t)
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	outbox := filepath.Join(t.TempDir(), "outbox")
	common := []string{"--shards", shards, "--outbox", outbox, "--linger", "2ms"}
	return &twoProcesses{
		cluster: cluster, client: c,
		exchange: append(append([]string{
			"--subscriber", "external", "--segment-records", "4096", "--quota", "64MiB", "--checkpoint-every", "20ms", "--log-level", "warn", "--close-wait", "20s",
		}, common...), exchangeArgs...),
		subscriberArgs: common,
	}
}

// carry starts a subscriber.
func (w *twoProcesses) carry(t *testing.T, more ...string) *process {
	t.Helper()
	p, _ := spawn(t, "subscriber", append(append([]string{}, w.subscriberArgs...), more...)...)
	return p
}

// fund runs a subscriber only until the accounts have their money.
func (w *twoProcesses) fund(t *testing.T, exchange *process) {
	t.Helper()
	s := w.carry(t)
	fund(t, exchange)
	s.kill()
}

// await waits until the program has logged words.
func (p *process) await(t *testing.T, words string) {
	t.Helper()
	if !wait.Holds(time.Minute, func() bool { return strings.Contains(p.log.String(), words) }) {
		t.Fatalf("it does not log %q: %s", words, p.log)
	}
}

func (p *process) mustRun(t *testing.T) {
	t.Helper()
	select {
	case <-p.exited:
		t.Fatalf("it ended with code %d: %s", p.cmd.ProcessState.ExitCode(), p.log)
	default:
	}
}

// The exchange, the subscriber or both are killed at random instants while orders flow. Every answered order is stored once, and
// an order reported as durable was already stored at that time.
func TestEitherProcessIsKilled(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	w := newTwoProcesses(t)
	s := w.carry(t) // started first, before the outbox exists
	s.await(t, "has not created the outbox yet")
	var all []ack
	killed := map[string]int{}
	for round := range kills + 1 {
		if rng.IntN(3) == 0 { // sometimes kill it during recovery too
			p, _ := begin(t, w.exchange...)
			time.Sleep(time.Duration(rng.Int64N(int64(100 * time.Millisecond))))
			p.kill()
		}
		p := mustStart(t, w.exchange...)
		if round == kills {
			mustEqualReplay(t, w.client, p)
			s.await(t, "delivering") // one that has only just started does not handle SIGTERM yet
			if code := p.terminate(t); code != program.ExitOK {
				t.Errorf("exit code %d: %s", code, p.log)
			}
			if code := s.terminate(t); code != program.ExitOK {
				t.Errorf("the subscriber's exit code is %d: %s", code, s.log)
			}
			break
		}
		if round == 0 {
			fund(t, p)
		}
		// Meanwhile the subscriber is killed as well, once or more often.
		var beside sync.WaitGroup
		subscriberRNG := rand.New(rand.NewPCG(rng.Uint64(), 2))
		if rng.IntN(4) > 0 {
			beside.Go(func() {
				for range 1 + subscriberRNG.IntN(3) {
					time.Sleep(time.Duration(subscriberRNG.Int64N(int64(80 * time.Millisecond))))
					s.kill()
					s = w.carry(t)
					killed["subscriber"]++
				}
			})
		}
		acks := tradeAndKill(t, p, rng)
		beside.Wait()
		killed["exchange"]++
		mustHaveDurable(t, w.client, acks)
		all = append(all, acks...)
		s.mustRun(t)
	}
	t.Logf("killed: %v", killed)
	mustHaveAll(t, w.client, all)
}

// The exchange trades while no subscriber runs and all storage is stopped. Its records are delivered later,
// in whichever order the processes come back.
func TestTradesWithoutSubscriberAndStorage(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := newTwoProcesses(t, "--init")
	p := mustStart(t, w.exchange...)
	w.fund(t, p)
	for _, m := range w.cluster.Members() {
		if err := w.cluster.KillNode(m.ID); err != nil {
			t.Fatal(err)
		}
	}
	acks := tradeAndKill(t, p, rand.New(rand.NewPCG(1, 1)))
	if len(acks) == 0 {
		t.Fatal("nothing was traded")
	}
	for _, a := range acks {
		if a.durable {
			t.Fatalf("order %d was called durable, and nothing is stored", a.orderID)
		}
	}
	// Without the shards it starts from its outbox alone, and trades again.
	p = mustStart(t, append(append([]string{}, w.exchange...), "--offline-after", "50ms")...)
	s := w.carry(t)
	s.await(t, "has not fenced earlier writers yet")
	more := tradeFor(t, p, 100*time.Millisecond)
	for _, m := range w.cluster.Members() {
		if err := w.cluster.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	mustEqualReplay(t, w.client, p)
	p.kill()
	mustHaveAll(t, w.client, append(acks, more...))
}

// tradeFor runs traders against an exchange for d, and returns their answers.
func tradeFor(t *testing.T, p *process, d time.Duration) []ack {
	t.Helper()
	tr := &trader{rng: rand.New(rand.NewPCG(7, 7))}
	conn := p.dial(t)
	done := make(chan error, 1)
	go func() { done <- tr.run(t.Context(), pb.NewOrderEntryClient(conn), func() {}) }()
	time.Sleep(d)
	answered(t, tr)
	conn.Close()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return tr.acks
}

// Published records are delivered while the exchange is down.
func TestCarriesWithoutTheExchange(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := newTwoProcesses(t)
	p := mustStart(t, w.exchange...)
	w.fund(t, p)
	acks := tradeAndKill(t, p, rand.New(rand.NewPCG(2, 2)))
	before := stored(t, w.client)
	for _, a := range acks {
		if a.seq > 0 && before[a.instrument] >= a.seq {
			t.Fatalf("%s holds record %d, and nobody carries", a.instrument, a.seq)
		}
	}
	w.carry(t)
	last := map[string]uint64{}
	for _, a := range acks {
		last[a.instrument] = max(last[a.instrument], a.seq)
	}
	wait.Limit(20*time.Second).NoError(t, "the shards have all records", func() error {
		held := stored(t, w.client)
		for name, seq := range last {
			if held[name] < seq {
				return fmt.Errorf("%s holds %d of %d", name, held[name], seq)
			}
		}
		return nil
	})
}

// A paused subscriber locks a second one out, which takes over once the first is dead. No external
// subscriber delivers while the exchange does so itself.
func TestOneSubscriberAtATime(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := newTwoProcesses(t)
	p := mustStart(t, w.exchange...)
	first := w.carry(t)
	first.await(t, "delivering")
	fund(t, p)
	if err := first.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	second := w.carry(t)
	<-second.exited
	if code := second.cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(second.log.String(), fmt.Sprint("process ", first.cmd.Process.Pid)) {
		t.Fatalf("the second one ended with code %d: %s", code, second.log)
	}
	tradeFor(t, p, 0)
	if err := first.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	mustEqualReplay(t, w.client, p)
	p.terminate(t)

	inside := append(append([]string{}, w.exchange...), "--subscriber", "internal")
	p = start(t, inside...)
	<-p.exited
	if code := p.cmd.ProcessState.ExitCode(); code != program.ExitFailed || !strings.Contains(p.log.String(), "--subscriber=external") {
		t.Fatalf("beside a subscriber the exchange ended with code %d: %s", code, p.log)
	}
	first.kill()
	mustStart(t, inside...)
	second = w.carry(t)
	<-second.exited
	if code := second.cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(second.log.String(), "another process is the subscriber") {
		t.Fatalf("beside an exchange that carries itself it ended with code %d: %s", code, second.log)
	}
}

// With --displace, an exchange on another outbox fences the old one. The old subscriber stops writing and tells its exchange, which stops too.
func TestAnotherExchangeTakesOver(t *testing.T) {
	long.Scenario(t)
	w := newTwoProcesses(t)
	old := mustStart(t, w.exchange...)
	s := w.carry(t)
	fund(t, old)
	mustEqualReplay(t, w.client, old)
	s.pause(t)
	// These records, on both shards, conflict with the other exchange's history.
	for traded := map[string]bool{}; !traded["IF2501"] || !traded["IC2501"]; {
		for _, a := range tradeFor(t, old, 50*time.Millisecond) {
			traded[a.instrument] = true
		}
	}
	other := newArgs(w.exchange, "--displace", "--outbox", filepath.Join(t.TempDir(), "other"))
	fresh := mustStart(t, other...)
	if err := s.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	<-old.exited
	if code := old.cmd.ProcessState.ExitCode(); code != program.ExitFailed || !strings.Contains(old.log.String(), "fenced by a later writer") {
		t.Fatalf("the old exchange ended with code %d: %s", code, old.log)
	}
	s.await(t, "waiting for the exchange to restart")
	w.subscriberArgs = newArgs(w.subscriberArgs, "--outbox", other[len(other)-1])
	w.carry(t)
	fund2 := pb.NewAccountsClient(fresh.dial(t))
	if _, err := fund2.Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1}); err != nil {
		t.Fatal(err)
	}
	mustEqualReplay(t, w.client, fresh)
	s.mustRun(t)
}

// newArgs returns a copy of args with more appended. A --shards or --outbox in more replaces the one in args.
func newArgs(args []string, more ...string) []string {
	for _, flag := range []string{"--shards", "--outbox"} {
		if i := slices.Index(args, flag); i >= 0 && slices.Contains(more, flag) {
			args = slices.Concat(args[:i], args[i+2:])
		}
	}
	return slices.Concat(args, more)
}

// The readiness check says whether the subscriber is delivering, or what it is waiting for.
func TestSubscriberTellsWhatItWaitsFor(t *testing.T) {
	long.Scenario(t)
	address := ports.For(t)
	w := newTwoProcesses(t)
	s := w.carry(t, "--metrics-listen", address)
	s.await(t, "has not created the outbox yet")
	mustGet(t, "http://"+address+"/healthz", http.StatusOK)
	mustGet(t, "http://"+address+"/readyz", http.StatusServiceUnavailable)
	p := mustStart(t, w.exchange...)
	s.await(t, "delivering")
	mustGet(t, "http://"+address+"/readyz", http.StatusOK)
	fund(t, p)
	mustEqualReplay(t, w.client, p)
	mustGet(t, "http://"+address+"/metrics", http.StatusOK)
}

func mustGet(t *testing.T, url string, code int) {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if r.StatusCode != code {
		t.Fatalf("%s answers %s", url, r.Status)
	}
}
