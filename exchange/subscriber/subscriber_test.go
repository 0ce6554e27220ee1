package subscriber

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/recovery/journal/direct"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
	"github.com/countinghouse/countinghouse/internal/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func testMap() *client.Map {
	return &client.Map{Cluster: "test", Shards: []client.Shard{
		{Name: "s1", Instruments: []string{"A", "B", record.AccountStream}, Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}}},
		{Name: "s2", Instruments: []string{"C", "D"}, Members: []client.Member{{ID: "s2-0", Address: "127.0.0.1:2"}}},
	}}
}

// rig is an outbox, a fake cluster and what was published.
type rig struct {
	unfollow  func() // ends the last tracker
	t         *testing.T
	dir       string
	writer    *outbox.Writer
	fake      *fakeStorage
	options   Options
	published map[record.Symbol][]record.Record
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{
		t: t, dir: filepath.Join(t.TempDir(), "outbox"), fake: newFake(t, testMap()), published: map[record.Symbol][]record.Record{},
		options: Options{
			BatchRecords: 10, Linger: time.Millisecond, Window: 3, RetryMin: 100 * time.Microsecond, RetryMax: time.Millisecond,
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
		Cluster: "test", SegmentRecords: 256, QuotaBytes: 4 << 20, AheadSegments: outbox.AheadMin, StartGlobalSeq: start, Cursors: CursorNames(testMap()),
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

// start runs a Subscriber until the test ends or stop is called, which returns
// Run's error.
func (r *rig) start(incarnation uint64) (*Subscriber, func() error) {
	r.t.Helper()
	s, err := New(Config{OutboxDir: r.dir, Incarnation: incarnation, Shards: testMap(), Storage: r.fake, Options: r.options})
	if err != nil {
		r.t.Fatal(err)
	}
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

func (r *rig) drain(s *Subscriber) {
	r.t.Helper()
	if err := s.WaitDrained(bounded(r.t)); err != nil {
		r.t.Fatalf("%v; %+v", err, s.Senders())
	}
}

// compare checks that the shards hold every published record once, in order.
func (r *rig) compare() {
	r.t.Helper()
	for sym, want := range r.published {
		got := r.fake.records(sym)
		if len(got) != len(want) {
			r.t.Fatalf("%s: %d records stored, %d published", sym, len(got), len(want))
		}
		for i := range want {
			if got[i] != want[i] {
				r.t.Fatalf("%s seq %d differs", sym, i+1)
			}
		}
	}
}

func TestEverythingArrivesOnceInOrderUnderMischief(t *testing.T) {
	long.Scenario(t)
	names := []string{"A", "B", "C", "D", record.AccountStream}
	for seed := range uint64(8) {
		r := newRig(t)
		r.fake.rng = rand.New(rand.NewPCG(seed, 1))
		rng := rand.New(rand.NewPCG(seed, 2))
		s, stop := r.start(1)
		for range 400 {
			tx := make([]string, 1+rng.IntN(12))
			for i := range tx {
				tx[i] = names[rng.IntN(len(names))]
			}
			r.publish(tx...)
		}
		r.drain(s)
		r.compare()
		if st := s.Stats(); st.Received != r.writer.Published() || st.Persisted != st.Received || st.LagRecords != 0 || st.Cursor != r.writer.Published() || st.Errors == 0 {
			t.Errorf("seed %d: %+v of %d", seed, st, r.writer.Published())
		}
		if r.fake.flightMax > r.options.Window {
			t.Errorf("seed %d: %d batches in flight, the window is %d", seed, r.fake.flightMax, r.options.Window)
		}
		if err := stop(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		if t.Failed() || seed == 0 {
			t.Logf("seed %d: mischief %v", seed, r.fake.mischief)
		}
	}
}

// The subscriber restarts under random faults, each time with the next incarnation.
func TestRestartsGoOnWhereTheShardsAre(t *testing.T) {
	r := newRig(t)
	r.fake.rng = rand.New(rand.NewPCG(3, 3))
	for incarnation := uint64(1); incarnation <= 10; incarnation++ {
		s, stop := r.start(incarnation)
		for range 60 {
			r.publish("A", "C", "B", "A", record.AccountStream)
		}
		if incarnation == 10 {
			r.drain(s)
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}
	r.compare()
}

func TestWindowIsRespectedAndFullBatchesAreSent(t *testing.T) {
	r := newRig(t)
	r.fake.gate, r.fake.sends = make(chan struct{}), make(chan int, 1000)
	r.options.Linger = lingerMax
	for range 105 {
		r.publish("A")
	}
	s, _ := r.start(1)
	for range 3 {
		if n := <-r.fake.sends; n != 10 {
			t.Fatalf("a batch of %d, expected a full one", n)
		}
	}
	for range 7 {
		select {
		case n := <-r.fake.sends:
			t.Fatalf("a batch of %d beyond the window", n)
		default:
		}
		r.fake.gate <- struct{}{}
		if n := <-r.fake.sends; n != 10 {
			t.Fatalf("a batch of %d, expected a full one", n)
		}
	}
	// The last five wait until no batch is in flight, however long the linger.
	for range 3 {
		r.fake.gate <- struct{}{}
	}
	if n := <-r.fake.sends; n != 5 {
		t.Fatalf("a batch of %d, expected the rest of 5", n)
	}
	r.fake.gate <- struct{}{}
	r.drain(s)
	r.compare()
	if r.fake.flightMax != 3 || s.Stats().Batches != 11 {
		t.Errorf("%d in flight, %+v", r.fake.flightMax, s.Stats())
	}
}

func TestStorageAwayForLong(t *testing.T) {
	r := newRig(t)
	r.fake.down = true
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
	r.fake.set(func() { r.fake.down = false })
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
	r.fake.down = true
	s, stop := r.start(1)
	r.publish("A", "C")
	for _, l := range s.senders {
		for l.snapshot(time.Now()).LagAge == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	r.fake.set(func() { r.fake.down = false })
	r.drain(s)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	r.publish("B")
	for _, l := range s.senders {
		if st := l.snapshot(time.Now().Add(time.Hour)); st.LagRecords == 0 || st.LagAge != 0 {
			t.Errorf("%+v", st)
		}
	}
}

func TestHungLeaderIsLeft(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = 20 * time.Millisecond
	r.fake.hang = true
	s, _ := r.start(1)
	for range 50 {
		r.publish("A", "C")
	}
	// A batch that is sent just as the stream is given up can fail with another error.
	r.until("no sender says that an answer is overdue", func() bool {
		st := s.Stats()
		return st.Errors >= 2 && strings.Contains(fmt.Sprint(st.LastError), "no answer within 20ms")
	})
	r.fake.set(func() { r.fake.hang = false })
	r.drain(s)
	r.compare()
}

func TestFencedByALaterIncarnationStopsForGood(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C")
	s, stop := r.start(1)
	r.drain(s)
	if _, err := r.fake.OpenStream(t.Context(), record.MustSymbol("A"), Epoch(2, 1)); err != nil {
		t.Fatal(err)
	}
	r.publish("A", "C")
	if err := s.senders[1].cursor.wait(bounded(t), 4); err != nil {
		t.Errorf("the other shard goes on: %v", err)
	}
	if err := s.WaitDrained(bounded(t)); !errors.Is(err, ErrFenced) {
		t.Errorf("got %v", err)
	}
	if got := s.Senders()[0].State; got != StateFenced {
		t.Errorf("state %v", got)
	}
	if err := stop(); !errors.Is(err, ErrFenced) {
		t.Errorf("got %v", err)
	}
	if n := len(r.fake.records(record.MustSymbol("A"))); n != 1 {
		t.Errorf("%d records", n)
	}
}

func TestOwnEpochInARefusalIsNoFence(t *testing.T) {
	r := newRig(t)
	r.fake.loseOpen = 3
	r.publish("A", "B", "C")
	s, _ := r.start(1)
	r.drain(s)
	r.compare()
}

func TestDivergedShardStopsForGood(t *testing.T) {
	r := newRig(t)
	r.publish("A", "A")
	a := record.MustSymbol("A")
	other := r.published[a][0]
	other.CashMove().Amount++
	r.fake.held[a].records = []record.Record{other}
	s, stop := r.start(1)
	if err := s.WaitDrained(bounded(t)); !errors.Is(err, ErrDiverged) {
		t.Fatalf("got %v", err)
	}
	if err := stop(); !errors.Is(err, ErrDiverged) || s.Senders()[0].State != StateDiverged {
		t.Errorf("got %v", err)
	}
}

func TestShardAheadOfTheOutboxIsDiverged(t *testing.T) {
	r := newRig(t)
	r.publish("A")
	a := record.MustSymbol("A")
	ahead := r.published[a][0]
	ahead.GlobalSeq = 99
	r.fake.held[a].records = []record.Record{ahead}
	s, _ := r.start(1)
	if err := s.WaitDrained(bounded(t)); !errors.Is(err, ErrDiverged) {
		t.Fatalf("got %v", err)
	}
}

// A shard is restored from a backup and lacks its last acknowledged records. The outbox still has them, so they are delivered
// again, even for a stream that gets no new records.
func TestWhatAShardHasLostIsDeliveredAgain(t *testing.T) {
	for name, quiet := range map[string]bool{"a stream without new records": true, "one with new records": false} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			if quiet {
				r.options.AckTimeout = 20 * time.Millisecond
			}
			r.publish("A", "A", "B", "A")
			s, _ := r.start(1)
			r.drain(s)
			h := r.fake.held[record.MustSymbol("A")]
			r.fake.set(func() {
				h.records, h.epoch = h.records[:1], 1
				for stream := range r.fake.live {
					stream.kill(errDown)
				}
			})
			if !quiet {
				r.publish("A", "B")
				r.drain(s)
			}
			ctx := bounded(t)
			for want := len(r.published[record.MustSymbol("A")]); len(r.fake.records(record.MustSymbol("A"))) < want; time.Sleep(time.Millisecond) {
				if ctx.Err() != nil {
					t.Fatal("the records do not arrive")
				}
			}
			r.compare()
		})
	}
}

// forget truncates a stream of the fake to keep records, and breaks all connections.
func (r *rig) forget(name string, keep int) {
	r.fake.set(func() {
		h := r.fake.held[record.MustSymbol(name)]
		h.records, h.epoch, r.fake.gate = h.records[:keep:keep], 1, nil
		for stream := range r.fake.live {
			stream.kill(errDown)
		}
	})
}

func (r *rig) until(what string, done func() bool) {
	r.t.Helper()
	wait.Limit(20*time.Second).Until(r.t, what, done)
}

// A shard loses the records of a quiet stream, gets them again, and loses them once more.
func TestWhatIsLostTwiceIsDeliveredTwice(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = 20 * time.Millisecond
	r.publish("A", "A", "B", "A")
	s, _ := r.start(1)
	r.drain(s)
	for range 3 {
		r.forget("A", 1)
		r.until("the records do not arrive", func() bool { return len(r.fake.records(record.MustSymbol("A"))) == 3 })
	}
	r.compare()
}

// An acknowledged record may follow an unacknowledged one of another stream. If the shard then loses it, the outbox
// still has it, after the cursor.
func TestWhatIsLostBehindTheCursorIsDeliveredAgain(t *testing.T) {
	r := newRig(t)
	gate := make(chan struct{}, 1)
	r.fake.gate = gate
	r.publish(append([]string{"B"}, slices.Repeat([]string{"A"}, r.options.BatchRecords)...)...) // a full batch of A goes first
	s, _ := r.start(1)
	gate <- struct{}{}
	r.until("no batch is acknowledged", func() bool { return s.Senders()[0].Batches == 1 })
	if held, cursor := len(r.fake.records(record.MustSymbol("A"))), s.Senders()[0].Cursor; held != r.options.BatchRecords || cursor != 0 {
		t.Fatalf("the shard has %d records of A, and the cursor is at %d", held, cursor)
	}
	r.forget("A", 1)
	r.drain(s)
	r.compare()
}

// A shard that was restored from the backup of another exchange is not written to.
func TestOtherRecordsInPlaceOfLostOnesAreDiverged(t *testing.T) {
	r := newRig(t)
	r.publish("A", "A", "B", "A")
	s, _ := r.start(1)
	r.drain(s)
	r.fake.set(func() { r.fake.held[record.MustSymbol("A")].records[0].CashMove().Amount++ })
	r.forget("A", 1)
	r.publish("A")
	if err := s.WaitDrained(bounded(t)); !errors.Is(err, ErrDiverged) {
		t.Errorf("got %v", err)
	}
}

// If the outbox no longer has all the lost records, the sender stops and names the missing ones.
func TestWhatNobodyHasIsNamed(t *testing.T) {
	r := newRig(t)
	r.publish("A", "A", "A")
	s, stop := r.start(1)
	r.drain(s)
	for range 8 { // files of the outbox
		for range 16 {
			r.publish(slices.Repeat([]string{"C"}, 16)...)
		}
		r.drain(s)
	}
	h := r.fake.held[record.MustSymbol("A")]
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	h.records = h.records[:1]
	r.publish("A")
	s, _ = r.start(2)
	err := s.WaitDrained(bounded(t))
	if !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "lost 2 records") || !strings.Contains(err.Error(), "A seq 2 to 3") {
		t.Fatalf("got %v", err)
	}
}

func (r *rig) giveXAShard() {
	r.fake.set(func() {
		r.fake.held[record.MustSymbol("X")] = &fakeInstrument{shard: "s2"}
		m := testMap()
		m.Shards[1].Instruments = append(m.Shards[1].Instruments, "X")
		r.fake.shards = m
	})
}

// Instruments are listed during delivery. Until a shard owns a new instrument, its first record and all
// later records wait, and the reason is reported.
func TestNewInstrumentWaitsForItsShard(t *testing.T) {
	r := newRig(t)
	r.publish("A", "X", "C", "X")
	s, _ := r.start(1)
	for _, l := range s.senders {
		if err := l.cursor.wait(bounded(t), 1); err != nil {
			t.Fatal(err)
		}
	}
	for ctx := bounded(t); s.Stats().State != StateRetrying; {
		if ctx.Err() != nil {
			t.Fatal("the state never becomes retrying")
		}
		time.Sleep(time.Millisecond)
	}
	if st := s.Stats(); st.Cursor != 1 || !errors.Is(st.LastError, ErrUnowned) || !strings.Contains(st.LastError.Error(), "X seq 1") {
		t.Errorf("%+v", st)
	}
	r.giveXAShard()
	r.drain(s)
	r.compare()
	if st := s.Stats(); st.Cursor != 4 || st.State != StateRunning {
		t.Errorf("%+v", st)
	}
}

// A sender that waits for an instrument's shard goes back to its cursor after an error. The records on the way there
// must not wait too.
func TestASessionEndsWhileANewInstrumentWaits(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = 20 * time.Millisecond
	r.fake.hang = true
	r.publish("A", "C", "X")
	s, _ := r.start(1)
	r.until("a sender has not begun again", func() bool {
		return !slices.ContainsFunc(s.senders, func(sd *sender) bool { return sd.snapshot(time.Now()).Errors < 3 })
	})
	r.fake.set(func() { r.fake.hang = false })
	r.giveXAShard()
	r.drain(s)
	r.compare()
}

func TestVoidsArePassedOver(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C")
	r.openWriter(7)
	r.publish("A", "C")
	s, _ := r.start(1)
	r.drain(s)
	r.compare()
	if st := s.Stats(); st.Cursor != 9 {
		t.Errorf("%+v", st)
	}
}

// A record that was damaged in the outbox must not be shipped under a fresh checksum. The records before it
// are delivered, and none after it.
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
			s, err := New(Config{OutboxDir: r.dir, Incarnation: 1, Shards: testMap(), Storage: r.fake, Options: r.options})
			if err != nil {
				t.Fatal(err)
			}
			err = s.Run(bounded(t)) // ends by itself: every sender reads every record
			for _, says := range []string{file, "offset " + c.says, fmt.Sprintf("record %d", damaged)} {
				if !errors.Is(err, ErrOutbox) || !errors.Is(err, outbox.ErrDamaged) || !strings.Contains(err.Error(), says) {
					t.Errorf("%q is not in: %v", says, err)
				}
			}
			stored := 0
			for sym, want := range r.published {
				for i, got := range r.fake.records(sym) {
					stored++
					if got.GlobalSeq >= damaged || got != want[i] {
						t.Errorf("stored: %v", &got)
					}
				}
			}
			if stored != damaged-1 || s.Stats().Cursor != damaged-1 {
				t.Errorf("%d records are stored, and the cursor is at %d", stored, s.Stats().Cursor)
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
	r.fake.gate = make(chan struct{})
	r.start(1)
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
	r.fake.gate <- struct{}{}
	if err := <-called; err != nil || f.Durable() != 1 {
		t.Fatal(err)
	}
	f.OnDurable(1, func(err error) { called <- err })
	if err := <-called; err != nil {
		t.Fatal(err)
	}
}

// A record is durable when an exchange can be rebuilt with it, which needs all earlier records on the other shards too.
func TestDurableMeansAllBefore(t *testing.T) {
	r := newRig(t)
	c := r.fake.held[record.MustSymbol("C")]
	shard := c.shard
	r.fake.set(func() { c.shard = "s9" })
	r.publish("A", "C", "A")
	s, _ := r.start(1)
	f := r.follow(nil)
	if err := s.senders[0].cursor.wait(bounded(t), 3); err != nil {
		t.Fatal(err)
	}
	called := make(chan error, 1)
	f.OnDurable(3, func(err error) { called <- err })
	if err := f.WaitDurable(bounded(t), 1); err != nil {
		t.Fatal(err)
	}
	if len(called) > 0 || f.Durable() != 1 {
		t.Fatalf("durable up to %d while record 2 is not stored", f.Durable())
	}
	r.fake.set(func() { c.shard = shard })
	if err := <-called; err != nil || f.Durable() != 3 {
		t.Fatalf("durable up to %d, %v", f.Durable(), err)
	}
}

func TestRefusalsAreRetriedWithTheReasonShown(t *testing.T) {
	r := newRig(t)
	r.fake.held[record.MustSymbol("A")].shard = "s2" // s1 says that it is not the owner
	s, _ := r.start(1)
	r.publish("A")
	for s.Stats().Errors < 3 {
		time.Sleep(time.Millisecond)
	}
	if err := s.Stats().LastError; !errors.Is(err, rpcerr.ErrNotOwner) {
		t.Errorf("got %v", err)
	}
	r.fake.set(func() { r.fake.held[record.MustSymbol("A")].shard = "s1" })
	r.drain(s)
	r.compare()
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
	r := newRig(t)
	good := Config{OutboxDir: r.dir, Incarnation: 1, Shards: testMap(), Storage: r.fake}
	for field, spoil := range map[string]func(*Config){
		"Incarnation":  func(c *Config) { c.Incarnation = 1 << 32 },
		"BatchRecords": func(c *Config) { c.Options.BatchRecords = record.MaxBatchRecords + 1 },
		"Window":       func(c *Config) { c.Options.Window = -1 },
		"Shards":       func(c *Config) { c.Shards = nil },
		"cluster":      func(c *Config) { c.Shards.Cluster = "" },
	} {
		c := good
		c.Shards = testMap()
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

// After a broken connection, the streams in use are opened together, not one commit after the other.
func TestStreamsAreReopenedTogether(t *testing.T) {
	r := newRig(t)
	s, _ := r.start(1)
	r.publish("B", "C", "D")
	r.drain(s)
	var broken []*fakeStream
	r.fake.set(func() {
		clear(r.fake.opens)
		broken = slices.Collect(maps.Keys(r.fake.live))
	})
	for _, stream := range broken {
		stream.kill(errDown)
	}
	r.publish("B", "C", "D")
	r.drain(s)
	r.compare()
	r.fake.set(func() {
		if n := r.fake.opens["s2"]; n != 1 {
			t.Errorf("%d calls opened the three streams", n)
		}
	})
}

// slowOpens is a shard that is slow to open streams.
type slowOpens struct{ *fakeStorage }

func (s slowOpens) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(10 * time.Millisecond):
		return s.fakeStorage.OpenStreams(ctx, syms, epoch)
	}
}

// The timeout applies to each call separately, however many streams the shard has.
func TestManyStreamsTakeLongToOpen(t *testing.T) {
	m := &client.Map{Cluster: "test", Shards: []client.Shard{{Name: "s1", Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}}}}}
	for i := range 400 {
		m.Shards[0].Instruments = append(m.Shards[0].Instruments, fmt.Sprintf("A%d", i))
	}
	dir := filepath.Join(t.TempDir(), "outbox")
	w, err := outbox.Open(dir, outbox.Options{Cluster: "test", SegmentRecords: 256, QuotaBytes: 4 << 20, Cursors: CursorNames(m)})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	synctest.Test(t, func(t *testing.T) { // on its clock, a busy machine makes no stream late
		s, err := New(Config{OutboxDir: dir, Incarnation: 1, Shards: m, Storage: slowOpens{newFake(t, m)}, Options: Options{OpenTimeout: 200 * time.Millisecond}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		for end := time.Now().Add(5 * time.Second); s.Stats().State != StateRunning && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		if s := s.Stats(); s.State != StateRunning || s.Errors > 0 {
			t.Errorf("%+v", s)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A stream that a restore has opened counts as lost, even with all its records. So the sender opens it
// again, which fences earlier exchanges.
func TestRestoredStreamsAreOpenedAgain(t *testing.T) {
	held, err := direct.HeldIn([]*storagepb.InstrumentStats{
		{Instrument: "A", LastSeq: 3, Epoch: Epoch(2, firstSession(1))}, {Instrument: "B", LastSeq: 4, Epoch: RestoreEpoch(2)},
	})
	if err != nil || len(held) != 1 || held[record.MustSymbol("A")] != 3 {
		t.Errorf("%v, %v", held, err)
	}
}

// A subscriber keeps delivering for a moment while the next exchange starts. Records that it delivers after the shards were
// queried must not count as lost.
func TestWhatIsDeliveredSinceIsNotLost(t *testing.T) {
	r := newRig(t)
	r.publish("A", "A", "B", "A")
	s, stop := r.start(1)
	r.drain(s)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	stored := map[record.Symbol]uint64{record.MustSymbol("A"): 1}
	known := NewKnown(4, map[record.Symbol]uint64{record.MustSymbol("A"): 3, record.MustSymbol("B"): 1})
	for acked, want := range []uint64{0, 0, 4} { // the second record is lost, if it was acknowledged
		again, err := RewindAll(t.Context(), r.dir, testMap(), map[string]uint64{"s1": uint64(acked)}, stored, known)
		if err != nil || again != want {
			t.Errorf("cursor %d: delivered again up to %d, %v", acked, again, err)
		}
	}
}
