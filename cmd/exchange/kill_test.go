package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	kills         = 20
	traders       = 3 // concurrent sessions
	accountsTotal = 12
	inFlightMax   = 200 // unanswered requests per session
)

// ack is what a client was told about an order.
type ack struct {
	instrument string
	orderID    uint64
	seq        uint64
	durable    bool
}

// trader is one session that sends random orders until it breaks.
type trader struct {
	rng     *rand.Rand
	sent    map[uint64]string // instrument by request id
	slots   chan struct{}
	mu      sync.Mutex
	acks    []ack
	resting []ack
}

// run calls opened once the session is open, or has failed to open.
func (tr *trader) run(ctx context.Context, entry pb.OrderEntryClient, opened func()) error {
	s, err := entry.Session(ctx)
	opened()
	if err != nil {
		return err
	}
	tr.sent, tr.slots = map[uint64]string{}, make(chan struct{}, inFlightMax)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for tr.receive(s) == nil {
		}
	}()
	for id := uint64(1); ; id++ {
		select {
		case tr.slots <- struct{}{}:
		case <-done:
			return nil
		}
		r := tr.request(id)
		if s.Send(r) != nil {
			<-done
			return nil
		}
	}
}

func (tr *trader) receive(s pb.OrderEntry_SessionClient) error {
	in, err := s.Recv()
	if err != nil {
		return err
	}
	<-tr.slots
	tr.mu.Lock()
	defer tr.mu.Unlock()
	out := in.Response
	instrument := tr.sent[in.RequestId]
	delete(tr.sent, in.RequestId)
	if out.State == pb.OrderState_ORDER_STATE_REJECTED {
		return nil
	}
	a := ack{instrument: instrument, orderID: out.OrderId, seq: out.Seq, durable: out.Durable}
	tr.acks = append(tr.acks, a)
	if out.State == pb.OrderState_ORDER_STATE_RESTING || out.State == pb.OrderState_ORDER_STATE_PARTLY_FILLED {
		tr.resting = append(tr.resting, a)
	}
	return nil
}

var middles = map[string]int64{"IF2501": 19607, "IC2501": 29000, "IH2501": 13250}

func (tr *trader) request(id uint64) *pb.SessionRequest {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	rng := tr.rng
	account := 1 + rng.Uint64N(accountsTotal)
	if n := len(tr.resting); n > 0 && rng.IntN(4) == 0 {
		i := rng.IntN(n)
		a := tr.resting[i]
		tr.resting[i] = tr.resting[n-1]
		tr.resting = tr.resting[:n-1]
		tr.sent[id] = a.instrument
		// Only the owner may cancel: some of these are refused.
		return &pb.SessionRequest{RequestId: id, Request: &pb.SessionRequest_Cancel{Cancel: &pb.CancelRequest{
			Instrument: a.instrument, Account: account, OrderId: a.orderID, Durable: rng.IntN(4) == 0,
		}}}
	}
	instrument := []string{"IF2501", "IC2501", "IH2501"}[rng.IntN(3)]
	tr.sent[id] = instrument
	return &pb.SessionRequest{RequestId: id, Request: &pb.SessionRequest_Submit{Submit: &pb.SubmitRequest{
		Instrument: instrument, Account: account, ClientOrderId: id, Side: pb.Side(1 + rng.IntN(2)), Offset: pb.Offset(1 + rng.IntN(3)%2*2),
		PriceTicks: middles[instrument] + rng.Int64N(9) - 4, Volume: 1 + rng.Int64N(4), Durable: rng.IntN(4) == 0,
	}}}
}

// The exchange is killed twenty times while orders flow. After each restart its state equals an independent replay of the shards,
// and every answered order is stored. Orders reported as durable are stored even before the restart.
func TestKilledTwentyTimes(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	cluster, shards := storage(t)
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	args := []string{
		"--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB",
		"--checkpoint-every", "20ms", "--log-level", "warn", "--linger", "2ms", "--offline-after", "20s",
	}
	var all []ack
	for round := range kills + 1 {
		if rng.IntN(3) == 0 { // sometimes kill it during recovery too
			p, _ := begin(t, args...)
			time.Sleep(time.Duration(rng.Int64N(int64(200 * time.Millisecond))))
			p.kill()
		}
		p := mustStart(t, args...)
		if records, globalSeq := mustEqualReplay(t, c, p); records != globalSeq {
			t.Fatalf("%d records up to global %d", records, globalSeq)
		}
		if round == kills {
			if code := p.terminate(t); code != program.ExitOK {
				t.Errorf("exit code %d: %s", code, p.log)
			}
			break
		}
		if round == 0 {
			fund(t, p)
		}
		acks := tradeAndKill(t, p, rng)
		mustHaveDurable(t, c, acks)
		all = append(all, acks...)
	}
	mustHaveAll(t, c, all)
}

func fund(t *testing.T, p *process) {
	t.Helper()
	accounts := pb.NewAccountsClient(p.dial(t))
	for id := uint64(1); id <= accountsTotal; id++ {
		if _, err := accounts.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: id}); err != nil {
			t.Fatal(err)
		}
		if _, err := accounts.Deposit(t.Context(), &pb.CashRequest{Account: id, Amount: 1 << 50}); err != nil {
			t.Fatal(err)
		}
	}
}

// tradeAndKill starts traders, kills the exchange at a random instant after they have connected, and returns their answers.
func tradeAndKill(t *testing.T, p *process, rng *rand.Rand) []ack {
	t.Helper()
	instant := 20*time.Millisecond + time.Duration(rng.Int64N(int64(200*time.Millisecond)))
	entry := pb.NewOrderEntryClient(p.dial(t))
	list := make([]*trader, traders)
	var wg, opened sync.WaitGroup
	opened.Add(len(list))
	for i := range list {
		list[i] = &trader{rng: rand.New(rand.NewPCG(rng.Uint64(), rng.Uint64()))}
		wg.Go(func() {
			if err := list[i].run(t.Context(), entry, opened.Done); err != nil {
				t.Error(err)
			}
		})
	}
	opened.Wait()
	time.Sleep(instant)
	answered(t, list...)
	p.kill()
	wg.Wait()
	var acks []ack
	for _, tr := range list {
		acks = append(acks, tr.acks...)
	}
	return acks
}

// answersMin is the minimum number of answers that an exchange gives before it is killed.
const answersMin = 10

// answered waits until the traders have answersMin answers, however busy the machine is.
func answered(t *testing.T, list ...*trader) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		n := 0
		for _, tr := range list {
			tr.mu.Lock()
			n += len(tr.acks)
			tr.mu.Unlock()
		}
		if n >= answersMin {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("only %d answers came", n)
		}
	}
}

// mustEqualReplay compares a freshly started exchange with an independent replay of the shards. It returns
// the number of records that are not void.
func mustEqualReplay(t *testing.T, c *client.Client, p *process) (records, globalSeq uint64) {
	t.Helper()
	control := pb.NewControlClient(p.dial(t))
	wait.Limit(20*time.Second).NoError(t, "the stores have all records", func() error {
		st, err := control.State(t.Context(), &pb.StateRequest{}) // each time: it may still publish listings
		if err != nil {
			t.Fatal(err)
		}
		built, err := exchange.Rebuild(t.Context(), c, exchange.RebuildOptions{})
		if err != nil {
			return err
		}
		if built.GlobalSeq != st.GlobalSeq { // records are still in flight
			return fmt.Errorf("they are at record %d of %d", built.GlobalSeq, st.GlobalSeq)
		}
		if hash := built.State.Hash(); hash != st.Hash {
			t.Fatalf("the exchange after its start is %s, the replay of %d records %s", st.Hash, built.Records, hash)
		}
		records, globalSeq = built.Records, built.GlobalSeq
		return nil
	})
	return records, globalSeq
}

// stored returns the last seq of every stream in its shard.
func stored(t *testing.T, c *client.Client) map[string]uint64 {
	t.Helper()
	last := map[string]uint64{}
	for _, shard := range c.Map().Shards {
		answer, err := c.Instruments(t.Context(), shard.Name, client.Replica{})
		if err != nil {
			t.Fatal(err)
		}
		for _, st := range answer.Instruments {
			last[st.Instrument] = st.LastSeq
		}
	}
	return last
}

// readable is stored, but includes the records that only the journal has yet.
func readable(t *testing.T, c *client.Client) map[string]uint64 {
	t.Helper()
	last := map[string]uint64{}
	for _, shard := range c.Map().Shards {
		for _, name := range shard.Instruments {
			seq, err := c.LastSeq(t.Context(), record.MustSymbol(name), client.Replica{})
			if err != nil {
				t.Fatal(err)
			}
			last[name] = seq
		}
	}
	return last
}

// mustHaveDurable checks that the orders reported as durable are stored. No exchange may be running.
func mustHaveDurable(t *testing.T, c *client.Client, acks []ack) {
	t.Helper()
	last := readable(t, c)
	durable := 0
	for _, a := range acks {
		if a.durable {
			durable++
		}
		if a.durable && a.seq > last[a.instrument] {
			t.Fatalf("order %d was called durable at %s seq %d, but only %d are stored", a.orderID, a.instrument, a.seq, last[a.instrument])
		}
	}
	t.Logf("%d requests acknowledged, %d of them as durable", len(acks), durable)
}

// mustHaveAll checks that every answered order is stored, at or before the sequence number in its answer.
func mustHaveAll(t *testing.T, c *client.Client, acks []ack) {
	t.Helper()
	inserts := map[string]uint64{} // seq by instrument and order id
	for name, last := range readable(t, c) {
		next := uint64(1)
		err := c.Scan(t.Context(), record.MustSymbol(name), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			for i := range rs {
				if rs[i].Seq != next {
					return fmt.Errorf("seq %d after %d", rs[i].Seq, next-1)
				}
				next++
				if rs[i].Type == record.TypeOrderInsert {
					key := fmt.Sprint(name, rs[i].OrderInsert().OrderID)
					if inserts[key] != 0 {
						return fmt.Errorf("order %d stands twice", rs[i].OrderInsert().OrderID)
					}
					inserts[key] = rs[i].Seq
				}
			}
			return nil
		})
		if err != nil || next != last+1 {
			t.Fatalf("%s: %v; %d records, last seq %d", name, err, next-1, last)
		}
	}
	for _, a := range acks {
		seq := inserts[fmt.Sprint(a.instrument, a.orderID)]
		if seq == 0 || seq > a.seq {
			t.Fatalf("order %d was acknowledged at %s seq %d, but is stored at seq %d", a.orderID, a.instrument, a.seq, seq)
		}
	}
	t.Logf("%d acknowledged requests, %d orders stored", len(acks), len(inserts))
}
