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

	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/dirwatch"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/wakeup"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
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
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Client: r.dialSpoiled(), Options: r.options})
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

func (r *rig) config(incarnation uint64) *journal.Config {
	return &journal.Config{Storage: journal.Remote{Client: r.dial(), SearchTimeout: 20 * time.Second, AnswerTimeout: 20 * time.Second}, Incarnation: incarnation}
}

// fence does what a starting exchange does: it opens the journal with a new incarnation.
func (r *rig) fence(incarnation uint64) {
	r.t.Helper()
	_, err := r.dial().OpenJournal(bounded(r.t), &storagepb.JournalOpenRequest{Epoch: Epoch(incarnation, 0), Create: true})
	must(r.t, err)
}

// grant lets the subscriber deliver under the incarnation.
func (r *rig) grant(incarnation uint64) {
	r.t.Helper()
	if err := NewGrant(testMap(), r.writer.OpenCount(), incarnation, r.name, Known{}).Write(r.dir); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) follow(onStop func(error)) *Tracker { return r.followRechecking(recheckEvery, onStop) }

func (r *rig) followRechecking(every time.Duration, onStop func(error)) *Tracker {
	r.t.Helper()
	if r.unfollow != nil { // an exchange has one tracker
		r.unfollow()
	}
	f, err := NewTracker(TrackerConfig{Outbox: r.writer, Shards: testMap, OnStop: onStop})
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
	v, err := outbox.ViewCursor(r.dir, outbox.DeliveryCursor)
	must(r.t, err)
	if report := v.Note(r.writer.OpenCount()); report != nil {
		r.t.Errorf("the cursor has a report: %q", report)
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
	r.until("the statistics lack the records", func() bool { s, ok := run.p.Stats(); return ok && s.Persisted == 2 })
	if f.Durable() != 2 {
		t.Errorf("the tracker sees %d", f.Durable())
	}
	r.compare()
	must(t, run.stop())
}

// The exchange restarts repeatedly under random faults, and sometimes the process does too. Every record is
// delivered once and in order.
func TestAProcessFollowsTheExchange(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 3))
	r := newRig(t)
	spoils := rand.New(rand.NewPCG(seed, 4))
	run := r.carry()
	names := []string{"A", "B", record.AccountStream, "C", "D"}
	incarnation := uint64(0)
	for range 12 {
		incarnation += 1 + rng.Uint64N(3)
		r.faults.set(func() { r.faults.rng = nil })
		r.fence(incarnation)
		r.faults.set(func() { r.faults.rng = spoils })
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
	r.faults.set(func() { r.faults.rng = nil })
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
	r.options.AckTimeout = 200 * time.Millisecond // an idle writer looks that often
	other := *r
	other.dir = copyOf(t, r.dir)
	early := other.carry()
	r.until("the earlier one does not run", func() bool { s, ok := early.p.Stats(); return ok && s.State == StateRunning })
	r.until("it has not opened the journal", func() bool { return epochFile(other.dir).Last() > 0 })
	late := r.carry()
	if err := early.ended(); !errors.Is(err, ErrSuperseded) {
		t.Errorf("the earlier one ended with %v", err)
	}
	r.publish("A", "C")
	r.mustDrain(r.follow(nil))
	r.compare()
	other.mustHaveNoReport()
	if err := late.stop(); err != nil {
		t.Error(err)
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
	r := rigOn(t, nil)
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
	other := rigOn(t, r.nodes)
	other.publish("B")
	s, stop := other.start(1)
	other.drain(s)
	must(t, stop())
	r.publish("A")
	r.fence(2)
	r.grant(2)
	f := r.follow(nil)
	r.carry()
	if err := f.WaitDurable(bounded(t), 1); !errors.Is(err, ErrDiverged) {
		t.Errorf("it ended with %v", err)
	}
}

func TestAnotherMapOrClusterEndsTheProcess(t *testing.T) {
	r := rigOn(t, nil)
	r.grant(1)
	for want, spoil := range map[error]func(*client.Map){
		ErrOtherShards:         func(m *client.Map) { m.Shards = m.Shards[1:] },
		outbox.ErrWrongCluster: func(m *client.Map) { m.Cluster = "other" },
	} {
		m := testMap()
		spoil(m)
		c, err := client.New(m, client.Options{})
		must(t, err)
		defer c.Close()
		p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Client: c})
		must(t, err)
		if err := p.Run(bounded(t)); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if _, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Client: r.dial(), Options: Options{Window: -1}}); err == nil {
		t.Error("a bad window is taken")
	}
}

func TestATrackerEndsItsWaits(t *testing.T) {
	r := rigOn(t, nil)
	f, err := NewTracker(TrackerConfig{Outbox: r.writer, Shards: testMap, Lost: func() uint64 { return 3 }})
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
	r := rigOn(t, nil)
	hold, err := TakeHold(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer hold.Close()
	reader, err := outbox.OpenReader(r.dir, outbox.DeliveryCursor)
	if err != nil {
		t.Fatal(err)
	}
	r.grant(1)
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Client: r.dialSpoiled(), Options: r.options, Hold: hold})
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
	r.publish("A", "C")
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
	r := rigOn(t, nil)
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

// An exchange of v0.8 watches a cursor for each shard, and may still run when its subscriber is upgraded.
func TestTheShardsCursorsOfTheLastReleaseAreMoved(t *testing.T) {
	r := newRig(t)
	must(t, outbox.RemoveCursor(r.dir, outbox.DeliveryCursor))
	for _, name := range []string{"storage-s1", "storage-s2"} {
		reader, err := outbox.OpenReader(r.dir, name)
		must(t, err)
		must(t, reader.Close())
	}
	r.publish("A", "C")
	s, stop := r.start(1)
	r.drain(s)
	must(t, stop())
	got, err := outbox.ListCursors(r.dir)
	if want := []outbox.Cursor{{Name: "storage-s1", GlobalSeq: 2}, {Name: "storage-s2", GlobalSeq: 2}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

func TestNothingIsDeliveredBeforeTheMigration(t *testing.T) {
	r := rigOn(t, nil)
	g := NewGrant(testMap(), r.writer.OpenCount(), 1, "", Known{})
	g.Format = 1
	must(t, g.Write(r.dir))
	r.carry().awaitWord("has no journal yet")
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

// An idle sender does not poll, and misses no record.
func TestASenderRestsUntilThereIsARecord(t *testing.T) {
	r := newRig(t)
	r.options.AckTimeout = time.Hour
	var polls atomic.Int64
	s := r.subscriber(1)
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
	p := &Process{config: ProcessConfig{OutboxDir: dir, Client: (&rig{t: t}).dial()}}
	files.OnStep = func(s files.Step, _, _ string) error {
		if s == files.StepCreate {
			return outbox.Remove(dir)
		}
		return nil
	}
	defer func() { files.OnStep = nil }()
	if _, waits, err := p.look(); err != nil || !strings.Contains(waits, "removed") {
		t.Errorf("waits for %q: %v", waits, err)
	}
}

// A subscriber that was frozen while its exchange handed over and took over again has a stale grant. That must not stop
// the exchange, whose new outbox has the same open count as the old one.
func TestNoReportToTheNextOutbox(t *testing.T) {
	r := newRig(t)
	r.grant(1)
	p, err := NewProcess(ProcessConfig{OutboxDir: r.dir, Client: r.dialSpoiled()})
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
