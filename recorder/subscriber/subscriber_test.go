package subscriber

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func testMap() *client.Map {
	return &client.Map{Cluster: "test", Shards: []client.Shard{
		{Name: "s1", Instruments: []string{"A", "B", record.AccountStream}, Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}}},
		{Name: "s2", Instruments: []string{"C", "D"}, Members: []client.Member{{ID: "s2-0", Address: "127.0.0.1:2"}}},
	}}
}

// rig is an outbox, a cluster and what was published.
type rig struct {
	unfollow  func() // ends the last tracker
	t         *testing.T
	dir       string
	writer    *outbox.Writer
	nodes     *localcluster.Cluster // nil if the shards do not run
	faults    *mischief             // of the subscribers' clients
	name      lineage.Name
	options   Options
	published map[record.Symbol][]record.Record
}

func newRig(t *testing.T) *rig { return rigOn(t, startNodes(t)) }

func rigOn(t *testing.T, nodes *localcluster.Cluster) *rig {
	t.Helper()
	r := &rig{
		t: t, dir: filepath.Join(t.TempDir(), "outbox"), nodes: nodes, faults: &mischief{count: map[string]int{}}, name: ownName,
		published: map[record.Symbol][]record.Record{},
		options: Options{
			BatchRecords: 10, Linger: time.Millisecond, Window: 3, RetryMin: time.Millisecond, RetryMax: 10 * time.Millisecond,
			OpenTimeout: 5 * time.Second, AckTimeout: 5 * time.Second,
		},
	}
	r.openWriter(0)
	return r
}

func (r *rig) openWriter(start uint64) {
	r.t.Helper()
	if r.writer != nil {
		r.writer.Close()
	}
	w, err := outbox.Open(r.dir, outbox.Options{
		Cluster: "test", SegmentRecords: 256, QuotaBytes: 4 << 20, AheadSegments: outbox.AheadMin, StartGlobalSeq: start, Cursors: []string{outbox.DeliveryCursor},
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.writer = w
	r.t.Cleanup(func() { w.Close() })
}

// publish publishes one transaction with a record for each name.
func (r *rig) publish(names ...string) {
	r.t.Helper()
	end := time.Now().Add(10 * time.Second)
	for !r.writer.Reserve(len(names)) {
		if time.Now().After(end) {
			r.t.Fatalf("no room in the outbox: %+v", r.writer.Stats())
		}
		time.Sleep(100 * time.Microsecond)
	}
	r.write(names)
}

func (r *rig) write(names []string) {
	var slots []*record.Record
	for _, name := range names {
		slot := r.writer.Next()
		sym := record.MustSymbol(name)
		slot.Version, slot.Type, slot.Instrument = record.Version, record.TypeDeposit, sym
		slot.Seq, slot.Time = uint64(len(r.published[sym])+1), time.Now().UnixNano()
		slot.CashMove().Amount = int64(slot.GlobalSeq * 7)
		if slot.Seq == 1 {
			slot.Type = record.TypeInstrumentListed
		}
		slots = append(slots, slot)
		r.published[sym] = append(r.published[sym], record.Record{})
	}
	r.writer.Commit()
	for _, slot := range slots {
		r.published[slot.Instrument][slot.Seq-1] = *slot
	}
}

// dial returns a client that the faults do not hit.
func (r *rig) dial(options ...grpc.DialOption) *client.Client {
	m := testMap()
	if r.nodes != nil {
		m = r.nodes.Map()
	}
	c, err := client.New(m, client.Options{Dial: options, RetryPauseMax: 10 * time.Millisecond})
	must(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return c
}

func (r *rig) dialSpoiled() *client.Client { return r.dial(r.faults.dialOptions()...) }

func (r *rig) subscriber(incarnation uint64) *Subscriber {
	r.t.Helper()
	s, err := New(Config{OutboxDir: r.dir, Incarnation: incarnation, History: r.name, Client: r.dialSpoiled(), Options: r.options})
	must(r.t, err)
	return s
}

// start runs a Subscriber until the test ends or stop is called, which returns
// Run's error.
func (r *rig) start(incarnation uint64) (*Subscriber, func() error) {
	r.t.Helper()
	s := r.subscriber(incarnation)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	var result error
	stopped := false
	stop := func() error {
		if !stopped {
			cancel()
			result, stopped = <-done, true
		}
		return result
	}
	r.t.Cleanup(func() { _ = stop() })
	return s, stop
}

func bounded(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// drain waits until the shards have all records.
func (r *rig) drain(s *Subscriber) {
	r.t.Helper()
	isBehind := func(st Stats) bool { return st.State != StateRunning || st.Cursor < r.writer.Published() }
	if !wait.Holds(20*time.Second, func() bool { return !slices.ContainsFunc(s.Senders(), isBehind) }) {
		r.t.Fatalf("%+v", s.Senders())
	}
}

func (r *rig) stored(c *client.Client, sym record.Symbol) (all []record.Record) {
	r.t.Helper()
	must(r.t, c.Scan(bounded(r.t), sym, client.Range{}, client.Replica{}, func(rs []record.Record) error {
		all = append(all, rs...)
		return nil
	}))
	return all
}

// compare checks that the shards get every published record once, in order.
func (r *rig) compare() {
	r.t.Helper()
	c := r.dial()
	for sym, want := range r.published {
		var got []record.Record
		wait.Holds(20*time.Second, func() bool {
			got = r.stored(c, sym)
			return len(got) >= len(want)
		})
		if !slices.Equal(got, want) {
			r.t.Fatalf("%s: %d records are stored, and %d were published", sym, len(got), len(want))
		}
	}
}

func TestEverythingArrivesOnceInOrderUnderMischief(t *testing.T) {
	long.Scenario(t)
	names := []string{"A", "B", "C", "D", record.AccountStream}
	r, rng := newRig(t), rand.New(rand.NewPCG(0, 2))
	s, stop := r.start(1)
	r.drain(s)
	r.faults.set(func() { r.faults.rng = rand.New(rand.NewPCG(0, 1)) })
	for range 100 {
		for range 30 {
			tx := make([]string, 1+rng.IntN(12))
			for i := range tx {
				tx[i] = names[rng.IntN(len(names))]
			}
			r.publish(tx...)
		}
		r.drain(s)
	}
	r.compare()
	if st := s.Stats(); st.Received != r.writer.Published() || st.Persisted != st.Received || st.LagRecords != 0 || st.Errors == 0 {
		t.Errorf("%+v of %d", st, r.writer.Published())
	}
	must(t, stop())
	r.faults.set(func() { t.Log(r.faults.count) })
}

// The subscriber restarts under random faults, each time with the next incarnation.
func TestRestartsGoOnWhereTheShardsAre(t *testing.T) {
	r := newRig(t)
	r.faults.rng = rand.New(rand.NewPCG(3, 3))
	for incarnation := uint64(1); incarnation <= 10; incarnation++ {
		s, stop := r.start(incarnation)
		for range 60 {
			r.publish("A", "C", "B", "A", record.AccountStream)
		}
		if incarnation%3 == 1 {
			r.drain(s)
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}
	r.compare()
}

func TestStorageAwayForLong(t *testing.T) {
	r := newRig(t)
	r.options.OpenTimeout = 50 * time.Millisecond
	r.faults.down = true
	s, stop := r.start(1)
	n := 0
	for ; r.writer.Reserve(3) || r.writer.Stats().RefusedQuota == 0; n++ {
		if r.writer.Reserve(3) {
			r.write([]string{"A", "C", "B"})
		} else {
			time.Sleep(50 * time.Microsecond)
		}
	}
	r.until("no sender reports an error and the age of its backlog", func() bool {
		st := s.Stats()
		return st.Errors > 0 && st.LastError != nil && st.LagAge > 0
	})
	if st := s.Stats(); st.LagRecords != r.writer.Published() || st.Persisted != 0 {
		t.Errorf("%+v of %d", st, r.writer.Published())
	}
	r.faults.set(func() { r.faults.down = false })
	r.drain(s)
	r.publish("A", "D")
	r.drain(s)
	r.compare()
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}

// A sender that has caught up must not report the age of an old record when a new one is published, for any shard.
func TestASenderThatIsDoneHasNoAge(t *testing.T) {
	r := newRig(t)
	r.options.OpenTimeout = 50 * time.Millisecond
	r.faults.down = true
	s, stop := r.start(1)
	r.publish("A", "C")
	for _, l := range s.senders {
		for l.snapshot(time.Now(), s.outbox.Published).LagAge == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	r.faults.set(func() { r.faults.down = false })
	r.drain(s)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	r.publish("B")
	for _, l := range s.senders {
		if st := l.snapshot(time.Now().Add(time.Hour), s.outbox.Published); st.LagRecords == 0 || st.LagAge != 0 {
			t.Errorf("%+v", st)
		}
	}
}

func TestHungLeaderIsLeft(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = 200 * time.Millisecond
	s, _ := r.start(1)
	r.drain(s)
	r.faults.set(func() { r.faults.hang = true })
	for range 50 {
		r.publish("A", "C")
	}
	// A batch that is sent just as the stream is given up can fail with another error.
	r.until("no sender says that an answer is overdue", func() bool {
		st := s.Stats()
		return st.Errors >= 2 && strings.Contains(fmt.Sprint(st.LastError), "no answer within 200ms")
	})
	r.faults.set(func() { r.faults.hang = false })
	r.drain(s)
	r.compare()
}

func TestFencedByALaterIncarnationStopsForGood(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C")
	s, stop := r.start(1)
	r.drain(s)
	r.fence(2)
	r.publish("A", "C")
	r.until("it is not fenced", func() bool { return s.Stats().State == StateFenced })
	if err := stop(); !errors.Is(err, ErrFenced) {
		t.Errorf("got %v", err)
	}
	if n := len(r.stored(r.dial(), record.MustSymbol("A"))); n != 1 {
		t.Errorf("%d records", n)
	}
}

func TestOwnEpochInARefusalIsNoFence(t *testing.T) {
	r := newRig(t)
	r.faults.lose = 3
	r.publish("A", "B", "C")
	s, _ := r.start(1)
	r.drain(s)
	r.compare()
}

// A shard goes back to a copy, twice. It gets its last records again, even for a stream that gets no new ones.
func TestWhatAShardHasLostIsDeliveredAgain(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	r.options.AckTimeout = 200 * time.Millisecond
	r.publish("C")
	s, _ := r.start(1)
	r.drain(s)
	goBack := testcluster.Copy(t, r.nodes, "s2")
	r.publish("C", "D", "C")
	r.drain(s)
	goBack()
	r.compare()
	goBack()
	r.publish("D")
	r.compare()
}

func (r *rig) until(what string, done func() bool) {
	r.t.Helper()
	wait.Limit(20*time.Second).Until(r.t, what, done)
}

// If neither journal nor outbox has the lost records, the sender names them.
func TestWhatNobodyHasIsNamed(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	r.publish("A")
	s, _ := r.start(1)
	r.drain(s)
	goBack := testcluster.Copy(t, r.nodes, "s1")
	r.publish("A", "A")
	for range 8 { // files of the outbox
		for range 16 {
			r.publish(slices.Repeat([]string{"C"}, 16)...)
		}
		r.drain(s)
	}
	goBack()
	r.publish("A")
	r.until("no sender misses records", func() bool { return s.Senders()[0].State == StateMissing })
	err := s.Senders()[0].LastError
	if !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "lost 2 records") || !strings.Contains(err.Error(), "A seq 2 to 3") {
		t.Fatalf("got %v", err)
	}
}

// Instruments are listed during delivery. Until a shard owns a new instrument, the shards get neither its first record nor
// later ones, and the reason is reported.
func TestNewInstrumentWaitsForItsShard(t *testing.T) {
	r := newRig(t)
	r.publish("A", "X", "C", "X")
	s, _ := r.start(1)
	r.until("no sender waits", func() bool { return s.Stats().State == StateRetrying && s.Stats().Cursor == 1 })
	if err := s.Stats().LastError; !errors.Is(err, ErrUnowned) || !strings.Contains(err.Error(), "X seq 1") {
		t.Errorf("got %v", err)
	}
	must(t, r.dial().Reassign(bounded(t), "s2", []string{"C", "D", "X"}))
	m := r.nodes.Map()
	m.Shards[1].Instruments = []string{"C", "D", "X"}
	s.config.Client.Extend(m)
	r.drain(s)
	if got := r.stored(s.config.Client, record.MustSymbol("X")); !slices.Equal(got, r.published[record.MustSymbol("X")]) {
		t.Errorf("X has %d records", len(got))
	}
}

func TestVoidsArePassedOver(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C")
	s, stop := r.start(1)
	r.drain(s)
	must(t, stop())
	r.openWriter(7)
	r.publish("A", "C")
	must(t, r.config(1).Seal(bounded(t)))
	s, _ = r.start(2)
	r.drain(s)
	r.compare()
	if st := s.Stats(); st.Cursor != 9 {
		t.Errorf("%+v", st)
	}
}

// A record that was damaged in the outbox must not be shipped under a fresh checksum. The transactions before
// it become durable, and none after it.
func TestDamagedRecordIsNotShipped(t *testing.T) {
	const segmentHeader, damaged = 4096, 38
	for _, c := range []struct {
		name   string
		offset int64
		says   string
	}{
		{"instrument", segmentHeader + (damaged-1)*record.Size + 32, "8832"},
		{"body", segmentHeader + (damaged-1)*record.Size + 100, "8832"},
		{"check word", segmentHeader + 256*record.Size + (damaged-1)*8, "37160"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			for range 20 {
				r.publish("A", "C", record.AccountStream)
			}
			file := filepath.Join(r.dir, "segment-00000000000000000000")
			flip(t, file, c.offset)
			err := r.subscriber(1).Run(bounded(t))
			for _, says := range []string{file, "offset " + c.says, fmt.Sprintf("record %d", damaged)} {
				if !errors.Is(err, ErrOutbox) || !errors.Is(err, outbox.ErrDamaged) || !strings.Contains(err.Error(), says) {
					t.Errorf("%q is not in: %v", says, err)
				}
			}
			const whole = damaged - damaged%3 // the transactions before the damaged one
			if state, err := r.dial().Journal(bounded(t)); err != nil || state.End != whole {
				t.Errorf("the journal is %v: %v", state, err)
			}
		})
	}
}

func flip(t *testing.T, file string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, offset); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x10
	if _, err := f.WriteAt(b, offset); err != nil {
		t.Fatal(err)
	}
}

func TestDurableWatermark(t *testing.T) {
	r := newRig(t)
	f := r.follow(nil)
	r.publish("A")
	called := make(chan error, 1)
	f.OnDurable(1, func(err error) { called <- err })
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := f.WaitDurable(short, 1); !errors.Is(err, context.DeadlineExceeded) || f.Durable() != 0 {
		t.Fatalf("got %v", err)
	}
	f.whole.mu.Lock()
	n := len(f.whole.waiting)
	f.whole.mu.Unlock()
	if n != 1 {
		t.Fatalf("%d waiters left, a cancelled wait must go", n)
	}
	r.start(1)
	if err := <-called; err != nil || f.Durable() != 1 {
		t.Fatal(err)
	}
	f.OnDurable(1, func(err error) { called <- err })
	if err := <-called; err != nil {
		t.Fatal(err)
	}
}

// A record is durable when an exchange can be rebuilt with it. The journal has all earlier ones, so it needs no other shard.
func TestDurableMeansAllBefore(t *testing.T) {
	r := newRig(t)
	s, _ := r.start(1)
	r.drain(s)
	r.nodes.KillShard("s2")
	f := r.follow(nil)
	r.publish("A", "C", "A")
	must(t, f.WaitDurable(bounded(t), 3))
	var read int
	_, err := r.dial().ReadJournal(bounded(t), client.JournalRange{}, func(rs []record.Record) error {
		read += len(rs)
		return nil
	})
	if err != nil || read != 3 {
		t.Errorf("the journal has %d records: %v", read, err)
	}
}

func TestMetrics(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C", "A")
	s, _ := r.start(1)
	r.drain(s)
	reg := prometheus.NewPedanticRegistry()
	if err := reg.Register(s.Collector()); err != nil {
		t.Fatal(err)
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sum := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			sum[f.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	for name, want := range map[string]float64{"received_records_total": 3, "persisted_records_total": 3, "lag_records": 0, "state": 2} {
		if got := sum["countinghouse_subscriber_"+name]; got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}

func TestBadConfig(t *testing.T) {
	r := rigOn(t, nil)
	good := Config{OutboxDir: r.dir, Incarnation: 1, Client: r.dial()}
	for field, spoil := range map[string]func(*Config){
		"Incarnation":  func(c *Config) { c.Incarnation = 1 << 32 },
		"BatchRecords": func(c *Config) { c.Options.BatchRecords = record.MaxBatchRecords + 1 },
		"Window":       func(c *Config) { c.Options.Window = -1 },
		"Client":       func(c *Config) { c.Client = nil },
	} {
		c := good
		spoil(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
	good.OutboxDir = t.TempDir()
	if _, err := New(good); !errors.Is(err, outbox.ErrNotFound) {
		t.Errorf("got %v", err)
	}
}
