package subscriber

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/outbox/dirwatch"
	"github.com/countinghouse/countinghouse/exchange/outbox/files"
	"github.com/countinghouse/countinghouse/exchange/outbox/wakeup"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/journal/direct"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
	"github.com/countinghouse/countinghouse/internal/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
)

// never is a recheck that no test lives to see.
const never = 1000 * time.Hour

// running is a Process that runs inside the test.
type running struct {
	t      *testing.T
	p      *Process
	cancel context.CancelFunc
	done   chan error
}

func (r *rig) carry() *running { return r.carryRechecking(recheckEvery) }

func (r *rig) carryRechecking(every time.Duration) *running {
	r.t.Helper()
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: testMap(), Storage: r.fake, Options: r.options})
	if err != nil {
		r.t.Fatal(err)
	}
	p.recheck = every
	ctx, cancel := context.WithCancel(context.Background())
	run := &running{t: r.t, p: p, cancel: cancel, done: make(chan error, 1)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run.done <- p.Run(ctx)
	}()
	r.t.Cleanup(func() {
		cancel()
		<-ended
	})
	return run
}

// stop ends the process and returns its error.
func (r *running) stop() error {
	r.cancel()
	return r.ended()
}

func (r *running) ended() error {
	r.t.Helper()
	select {
	case err := <-r.done:
		return err
	case <-time.After(10 * time.Second):
		r.t.Fatalf("it does not end; it waits for %q", r.p.Waits())
		return nil
	}
}

// awaitWord returns once the process reports that it is waiting, with these words.
func (r *running) awaitWord(words string) {
	r.t.Helper()
	if !wait.Holds(10*time.Second, func() bool { return strings.Contains(r.p.Waits(), words) && (words != "" || r.p.Waits() == "") }) {
		r.t.Fatalf("it waits for %q, not for %q", r.p.Waits(), words)
	}
}

// fence does what a starting exchange does: it opens all streams with a new
// incarnation.
func (r *rig) fence(incarnation uint64) {
	r.t.Helper()
	for sym := range r.fake.held {
		if _, err := r.fake.OpenStream(r.t.Context(), sym, Epoch(incarnation, 0)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// grant lets the subscriber deliver under the incarnation.
func (r *rig) grant(incarnation uint64) {
	r.t.Helper()
	if err := NewGrant(testMap(), r.writer.OpenCount(), incarnation, Known{}).Write(r.dir); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) follow(onStop func(error)) *Tracker { return r.followRechecking(recheckEvery, onStop) }

func (r *rig) followRechecking(every time.Duration, onStop func(error)) *Tracker {
	r.t.Helper()
	if r.unfollow != nil { // an exchange has one tracker
		r.unfollow()
	}
	f, err := NewTracker(TrackerConfig{Outbox: r.writer, Shards: testMap(), OnStop: onStop})
	if err != nil {
		r.t.Fatal(err)
	}
	f.recheck = every
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f.Run(ctx)
	}()
	r.unfollow = func() {
		cancel()
		<-ended
	}
	r.t.Cleanup(r.unfollow)
	return f
}

// mustHaveNoReport fails if a sender has left a report for the writer's open count.
func (r *rig) mustHaveNoReport() {
	r.t.Helper()
	for _, name := range CursorNames(testMap()) {
		v, err := outbox.ViewCursor(r.dir, name)
		if err != nil {
			r.t.Fatal(err)
		}
		if report := v.Note(r.writer.OpenCount()); report != nil {
			r.t.Errorf("%s has a report: %q", name, report)
		}
	}
}

func (r *rig) mustDrain(f *Tracker) {
	r.t.Helper()
	if err := f.WaitDrained(bounded(r.t)); err != nil {
		r.t.Fatal(err)
	}
}

func TestAProcessCarriesUnderAGrantOnly(t *testing.T) {
	r := newRig(t)
	r.publish("A", "C")
	run := r.carry()
	run.awaitWord("has not fenced")
	if _, ok := run.p.Stats(); ok {
		t.Error("it has statistics, and carries nothing")
	}
	r.fence(7)
	r.grant(7)
	f := r.follow(nil)
	r.mustDrain(f)
	run.awaitWord("")
	if s, ok := run.p.Stats(); !ok || s.Persisted != 2 {
		t.Errorf("statistics %+v, %t", s, ok)
	}
	if f.Durable() != 2 {
		t.Errorf("the tracker sees %d", f.Durable())
	}
	if err := run.stop(); err != nil {
		t.Error(err)
	}
	r.compare()
}

// The exchange restarts repeatedly under random faults, and sometimes the process does too. Every record is
// delivered once and in order.
func TestAProcessFollowsTheExchange(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 3))
	r := newRig(t)
	mischief := rand.New(rand.NewPCG(seed, 4))
	run := r.carry()
	names := []string{"A", "B", record.AccountStream, "C", "D"}
	incarnation := uint64(0)
	for range 12 {
		incarnation += 1 + rng.Uint64N(3)
		r.fake.set(func() { r.fake.rng = nil })
		r.fence(incarnation)
		r.fake.set(func() { r.fake.rng = mischief })
		r.grant(incarnation)
		for range 50 {
			tx := []string{names[rng.IntN(len(names))], names[rng.IntN(len(names))]}
			r.publish(tx...)
		}
		if rng.IntN(3) == 0 {
			if err := run.stop(); err != nil {
				t.Fatal(err)
			}
			run = r.carry()
		}
		if rng.IntN(2) == 0 {
			r.mustDrain(r.follow(nil))
		}
		r.openWriter(0)
	}
	run.awaitWord("has not fenced")
	r.fake.set(func() { r.fake.rng = nil })
	r.fence(incarnation + 1)
	r.grant(incarnation + 1)
	r.mustDrain(r.follow(nil))
	r.compare()
}

// A new process fences earlier ones of the same incarnation, even without a shared lock. Here the earlier
// one works on a copy of the outbox.
func TestALaterProcessFencesAnEarlierOne(t *testing.T) {
	r := newRig(t)
	r.fence(3)
	r.grant(3)
	r.publish("A", "C")
	gate := make(chan struct{})
	r.fake.gate = gate
	other := *r
	other.dir = copyOf(t, r.dir)
	early := other.carry()
	early.awaitFlight(2)
	late := r.carry()
	late.awaitFlight(2) // so it has opened the streams
	close(gate)
	if err := early.ended(); !errors.Is(err, ErrSuperseded) {
		t.Errorf("the earlier one ended with %v", err)
	}
	r.mustDrain(r.follow(nil))
	r.compare()
	other.mustHaveNoReport()
	if err := late.stop(); err != nil {
		t.Error(err)
	}
}

// awaitFlight returns once n batches are in flight.
func (r *running) awaitFlight(n int) {
	r.t.Helper()
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
		if s, ok := r.p.Stats(); ok && s.InFlight == n {
			return
		}
		if time.Now().After(end) {
			s, _ := r.p.Stats()
			r.t.Fatalf("not %d batches are on their way: %+v", n, s)
		}
	}
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "outbox")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestNoProcessBesideAnother(t *testing.T) {
	r := newRig(t)
	r.grant(1)
	first := r.carry()
	first.awaitWord("")
	if err := r.carry().ended(); !errors.Is(err, ErrSubscribed) {
		t.Errorf("the second one ended with %v", err)
	}
	if err := first.stop(); err != nil {
		t.Error(err)
	}
}

// An exchange is told when another one fences it. The process then waits for the exchange's next start.
func TestTheExchangeHearsThatItIsFenced(t *testing.T) {
	r := newRig(t)
	r.fence(1)
	r.grant(1)
	reported := make(chan error, 1)
	f := r.follow(func(err error) { reported <- err })
	run := r.carry()
	r.publish("A")
	r.mustDrain(f)
	r.fence(5)
	r.publish("B", "C")
	err := f.WaitDrained(bounded(t))
	if !errors.Is(err, ErrFenced) {
		t.Fatalf("waiting for a fenced record ended with %v", err)
	}
	if err := <-reported; !errors.Is(err, ErrFenced) || !strings.Contains(err.Error(), "it has incarnation 5") {
		t.Errorf("the exchange was told %v", err)
	}
	if s := f.Stats(); s.State != StateFenced || s.LagRecords != 2 {
		t.Errorf("statistics %+v", s)
	}
	r.publish("D") // so that both senders learn it
	run.awaitWord("waiting for the exchange to restart")
	r.openWriter(0)
	r.fence(6)
	r.grant(6)
	r.mustDrain(r.follow(nil))
	r.compare()
}

// A restart of the exchange fences its own senders before they notice the restart. That is not reported.
func TestTheOwnStartIsNoFence(t *testing.T) {
	r := newRig(t)
	r.fence(1)
	r.grant(1)
	r.carry()
	r.publish("A", "C")
	r.mustDrain(r.follow(nil))
	r.openWriter(0)
	r.fence(2)
	r.publish("A", "C")
	r.grant(2)
	r.mustDrain(r.follow(func(err error) { t.Errorf("told %v", err) }))
	r.mustHaveNoReport()
	r.compare()
}

func TestDivergedIsReported(t *testing.T) {
	r := newRig(t)
	r.publish("A")
	other := r.published[record.MustSymbol("A")][0]
	other.CashMove().Amount++
	r.fake.held[other.Instrument].records = []record.Record{other}
	r.fence(1)
	r.grant(1)
	f := r.follow(nil)
	r.carry()
	if err := f.WaitDurable(bounded(t), 1); !errors.Is(err, ErrDiverged) {
		t.Errorf("it ended with %v", err)
	}
}

// The map may have grown since the process started.
func TestAGrantIsComparedWithTheCurrentMap(t *testing.T) {
	r := newRig(t)
	r.grant(1)
	first := testMap()
	first.Shards = first.Shards[:1]
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: first, Storage: r.fake})
	if err != nil {
		t.Fatal(err)
	}
	defer p.release()
	if g, waits, err := p.look(); g == nil {
		t.Errorf("waits for %q: %v", waits, err)
	}
}

func TestAnotherMapOrClusterEndsTheProcess(t *testing.T) {
	r := newRig(t)
	m := testMap()
	m.Shards[0].Instruments, m.Shards[1].Instruments = []string{"A", record.AccountStream}, []string{"B", "C", "D"} // B has moved
	if err := NewGrant(m, r.writer.OpenCount(), 1, Known{}).Write(r.dir); err != nil {
		t.Fatal(err)
	}
	if err := r.carry().ended(); !errors.Is(err, ErrOtherShards) || !strings.Contains(err.Error(), "shard s2 lacks the stream B") {
		t.Errorf("another map: %v", err)
	}
	m = testMap()
	m.Cluster = "other"
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: m, Storage: r.fake})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Run(t.Context()); !errors.Is(err, outbox.ErrWrongCluster) {
		t.Errorf("another cluster: %v", err)
	}
	if _, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: m, Storage: r.fake, Options: Options{Window: -1}}); err == nil {
		t.Error("a bad window is taken")
	}
}

// A sender that runs out of session numbers takes the next tenure. The process keeps running.
func TestTheNextTerm(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	for sym := range r.fake.held {
		r.fake.held[sym].epoch = Epoch(1, lastSession(4))
	}
	r.grant(1)
	r.carry()
	r.publish("A", "C")
	r.mustDrain(r.follow(nil))
	r.fake.set(func() {
		if e := r.fake.held[record.MustSymbol("A")].epoch; tenureOf(uint32(e)) != 5 {
			t.Errorf("epoch %#x", e)
		}
	})
	shard := direct.Adapter{Storage: directStorage{newFake(t, testMap())}}.Streams(&journal.Config{Incarnation: 1}, "s2", 0, func(int, int) {})
	for range 1 << tenureBits {
		if _, err := shard.Open(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		shard.Close()
	}
	if _, err := shard.Open(t.Context(), nil); !errors.Is(err, ErrSessions) {
		t.Errorf("beyond its tenure a sender ended with %v", err)
	}
	r.compare()
}

func TestATrackerEndsItsWaits(t *testing.T) {
	r := newRig(t)
	f, err := NewTracker(TrackerConfig{Outbox: r.writer, Shards: testMap(), Lost: func() uint64 { return 3 }})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f.Run(ctx)
	}()
	r.publish("A")
	waited := make(chan error, 1)
	f.OnDurable(1, func(err error) { waited <- err })
	cancel()
	if err := <-waited; !errors.Is(err, ErrStopped) {
		t.Errorf("the wait ended with %v", err)
	}
	<-ended
	if s := f.Stats(); s.State != StateStopped || s.LagRecords != 1 || s.Lost != 3 {
		t.Errorf("statistics %+v", s)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(f.Collector())
	families, err := registry.Gather()
	if err != nil || len(families) != 2 {
		t.Errorf("%d metrics, %v", len(families), err)
	}
}

// The internal subscriber waits for a cursor that a killed process has not released yet.
func TestACursorIsReleasedLate(t *testing.T) {
	r := newRig(t)
	hold, err := TakeHold(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer hold.Close()
	reader, err := outbox.OpenReader(r.dir, CursorName("s1"))
	if err != nil {
		t.Fatal(err)
	}
	r.fence(1)
	r.grant(1)
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: testMap(), Storage: r.fake, Options: r.options, Hold: hold})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	run := &running{t: t, p: p, cancel: cancel, done: make(chan error, 1)}
	go func() { run.done <- p.Run(ctx) }()
	run.awaitWord("in use")
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	run.awaitWord("")
	if err := run.stop(); err != nil {
		t.Error(err)
	}
}

// The exchange is told even if no file can be created, and if nobody waits for a record.
func TestAReportNeedsNoNewFile(t *testing.T) {
	r := newRig(t)
	r.fence(1)
	r.grant(1)
	reported := make(chan error, 1)
	f := r.follow(func(err error) { reported <- err })
	r.carry()
	r.publish("A", "C")
	r.mustDrain(f)
	before := r.fileNames()
	r.fence(5)
	r.publish("A", "C") // both senders stop at once
	if err := <-reported; !errors.Is(err, ErrFenced) || errors.Is(err, ErrDiverged) {
		t.Errorf("the exchange was told %v", err)
	}
	for _, name := range r.fileNames() {
		if !slices.Contains(before, name) {
			t.Errorf("%s is new", name)
		}
	}
}

// fileNames lists the outbox's directory, without the segments.
func (r *rig) fileNames() []string {
	r.t.Helper()
	names, err := filepath.Glob(filepath.Join(r.dir, "[^s]*"))
	if err != nil || len(names) == 0 {
		r.t.Fatal(names, err)
	}
	return names
}

// Records, cursors and reports reach the other side without any timer.
func TestBothSidesWakeEachOther(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = time.Hour
	r.fence(1)
	r.grant(1)
	reported := make(chan error, 1)
	f := r.followRechecking(never, func(err error) { reported <- err })
	r.carryRechecking(never)
	for _, pause := range []time.Duration{0, calmFor / 2, outbox.RestAfter - time.Millisecond, outbox.RestAfter, 2 * outbox.RestAfter} {
		time.Sleep(pause) // after RestAfter, the senders rest
		r.publish("A")
		r.mustDrain(f)
	}
	r.fence(5)
	r.publish("A")
	if err := <-reported; !errors.Is(err, ErrFenced) {
		t.Errorf("the exchange was told %v", err)
	}
}

func TestALoneWaiterWakesTheSubscriber(t *testing.T) {
	r := newRig(t)
	socket, err := wakeup.Open(r.dir, subscriberSocket, exchangeSocket, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	f := r.follow(nil)
	socket.Wait(never) // for the tracker's start
	f.OnDurable(1, func(error) {})
	if !socket.Wait(time.Minute) {
		t.Error("not woken")
	}
}

// The exchange follows a new shard only once it lists one of its instruments.
func TestTheExchangeHearsOfASenderThatItDoesNotFollow(t *testing.T) {
	r := newRig(t)
	r.fence(1)
	r.grant(1)
	if _, err := r.fake.OpenStream(t.Context(), record.MustSymbol("C"), Epoch(5, 0)); err != nil {
		t.Fatal(err)
	}
	first, reported := testMap(), make(chan error, 1)
	first.Shards = first.Shards[:1]
	f, err := NewTracker(TrackerConfig{Outbox: r.writer, Shards: first, OnStop: func(err error) { reported <- err }})
	if err != nil {
		t.Fatal(err)
	}
	go f.Run(t.Context())
	r.carry()
	if err := f.WaitDurable(bounded(t), 1); !errors.Is(err, ErrFenced) || !errors.Is(<-reported, ErrFenced) {
		t.Errorf("the wait ended with %v", err)
	}
}

func TestALongReportKeepsBothEnds(t *testing.T) {
	report := encodeReport(fmt.Errorf("%w: %w: %s: restore the shard", ErrOutbox, outbox.ErrDamaged, strings.Repeat("é", 5000)))
	var err error = reportedError(report)
	if len(report) > outbox.NoteMax || !errors.Is(err, ErrOutbox) || !errors.Is(err, outbox.ErrDamaged) || errors.Is(err, ErrFenced) ||
		!strings.HasPrefix(err.Error(), ErrOutbox.Error()) || !strings.HasSuffix(err.Error(), "restore the shard") || !utf8.ValidString(err.Error()) {
		t.Errorf("%d bytes: %v", len(report), err)
	}
}

// An outbox that is deleted under a running exchange is delivered as far as possible, and released when the exchange ends.
func TestADeletedOutboxIsDeliveredWhileItsExchangeRuns(t *testing.T) {
	r := newRig(t)
	r.fence(1)
	r.grant(1)
	f := r.follow(nil)
	run := r.carryRechecking(time.Millisecond)
	r.publish("A", "C")
	r.mustDrain(f)
	if err := outbox.Remove(r.dir); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		r.publish("A", "C")
		r.mustDrain(f)
	}
	r.compare()
	r.unfollow()
	run.awaitWord("has not created the outbox")
}

func TestHandoverFilesThatAreNone(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"", "{", `{"format": 3}`} {
		if err := os.WriteFile(filepath.Join(dir, grantName), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadGrant(dir); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// A start does not rescan old retained records that a checkpoint shows the shards to have.
func TestTheFirstLookEndsWhereEverythingIsKnownToBeHeld(t *testing.T) {
	for known, want := range map[uint64]int{2: 2, 3: 3} { // of A, which has 3 records and loses the last
		r := newRig(t)
		r.publish("A", "A", "A", "B")
		r.fence(1)
		r.grant(1)
		run := r.carry()
		r.mustDrain(r.follow(nil))
		if err := run.stop(); err != nil {
			t.Fatal(err)
		}
		r.forget("A", 2)
		r.fence(2)
		held := map[record.Symbol]uint64{record.MustSymbol("A"): known, record.MustSymbol("B"): 1}
		if err := NewGrant(testMap(), r.writer.OpenCount(), 2, NewKnown(r.writer.Published(), held)).Write(r.dir); err != nil {
			t.Fatal(err)
		}
		r.publish("B")
		run = r.carry()
		r.mustDrain(r.follow(nil))
		if has := len(r.fake.records(record.MustSymbol("A"))); has != want {
			t.Errorf("known to end with %d, A has %d records, want %d", known, has, want)
		}
		if err := run.stop(); err != nil {
			t.Fatal(err)
		}
	}
}

// An idle sender does not poll, and misses no record.
func TestASenderRestsUntilThereIsARecord(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = time.Hour
	var polls atomic.Int64
	s, err := New(Config{OutboxDir: r.dir, Incarnation: 1, Shards: testMap(), Storage: r.fake, Options: r.options})
	if err != nil {
		t.Fatal(err)
	}
	s.connect(func() {}, func() <-chan struct{} {
		polls.Add(1)
		return r.writer.Grown(r.writer.Published())
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	for range 3 {
		for limit, last := bounded(t), int64(0); last == 0 || polls.Load() != last; time.Sleep(outbox.RestAfter) {
			if last = polls.Load(); limit.Err() != nil {
				t.Fatalf("the senders are still polling after %d polls", last)
			}
		}
		r.publish("A")
		r.drain(s)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// An exchange that has handed over removes its outbox, and the subscriber must live to deliver the next one.
func TestAnOutboxThatGoesWhileItIsOpenedIsWaitedFor(t *testing.T) {
	dir := t.TempDir()
	w, err := outbox.Open(dir, outbox.Options{Cluster: "test", SegmentRecords: 256, QuotaBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
	files.OnStep = func(s files.Step, _, _ string) error {
		if s == files.StepCreate {
			return outbox.Remove(dir)
		}
		return nil
	}
	defer func() { files.OnStep = nil }()
	p := &Process{config: ProcessConfig{OutboxDir: dir, Shards: testMap()}}
	if _, waits, err := p.look(); err != nil || !strings.Contains(waits, "removed") {
		t.Errorf("waits for %q: %v", waits, err)
	}
}

// A subscriber that was frozen while its exchange handed over and took over again has a stale grant. That must not stop
// the exchange, whose new outbox has the same open count as the old one.
func TestNoReportToTheNextOutbox(t *testing.T) {
	r := newRig(t)
	r.grant(1)
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Shards: testMap(), Storage: r.fake})
	if err != nil {
		t.Fatal(err)
	}
	defer p.release()
	g, waits, err := p.look()
	if g == nil {
		t.Fatal(waits, err)
	}
	r.writer.Close()
	if err := outbox.Remove(r.dir); err != nil {
		t.Fatal(err)
	}
	r.openWriter(0)
	r.fence(2)
	r.follow(nil)
	p.changes = dirwatch.New(r.dir, recheckEvery)
	defer p.changes.Close()
	if err := p.deliver(bounded(t), g); err != nil {
		t.Error(err)
	}
	r.mustHaveNoReport()
}
