package subscriber

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// stream is the delivery state of one instrument.
type stream struct {
	sym record.Symbol

	// For the sender's goroutine only.
	opened   bool
	durable  uint64         // last seq on a quorum, as far as is known
	next     uint64         // the seq to be gathered next
	openedAt uint64         // the stream's last seq when it was opened
	stored   *record.Record // the stream's last record when it was opened, or nil
	group    group
	received uint64 // highest seq read in this process
	counted  uint64 // last seq counted in stats.persisted
}

// sender delivers one shard's records. Its goroutine owns all fields except the watermarks,
// the statistics and the published counter.
type sender struct {
	shard       string
	incarnation uint64
	ahead       uint64
	through     uint64 // the sender ends once it has delivered up to here
	options     Options
	storage     Storage
	reader      *outbox.Reader
	streams     map[record.Symbol]*stream
	used        []*stream              // the streams from which this sender has read records
	foreign     map[record.Symbol]bool // instruments that are known to be another shard's
	unowned     bool                   // the next record's instrument has no shard yet

	session uint32
	last    uint32 // the highest session that this sender may use
	begun   bool   // the streams are open in this sender's tenure, which ends with last
	batcher batcher
	link    *link  // nil until the first batch of a session
	seen    uint64 // highest global sequence number ever read

	known   Known        // for the first check for lost records; see again
	log     *slog.Logger // nil for none
	lookAt  time.Time    // see look
	asked   map[record.Symbol]uint64
	held    chan map[record.Symbol]uint64
	looking sync.WaitGroup

	cursor watermark
	moved  func()                 // called after each rise of cursor
	grown  func() <-chan struct{} // nil to poll; see Subscriber.connect
	stats  senderStats
	state  atomic.Int32
}

// readMax is how many records a sender reads before it checks for answers.
const readMax = 4096

// run delivers records until ctx is done, which is not an error, or a permanent error occurs.
func (sd *sender) run(ctx context.Context) error {
	defer sd.looking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pause := sd.options.RetryMin
	for {
		sd.beginSession()
		before := sd.stats.batches.Load()
		err := sd.runSession(ctx)
		sd.endSession()
		switch {
		case ctx.Err() != nil:
			return sd.stop(StateStopped, ErrStopped)
		case errors.Is(err, errFilled):
			return nil
		case fatal(err):
			sd.stats.note(err)
			return sd.stop(stateOf(err), fmt.Errorf("subscriber: shard %s: %w", sd.shard, err))
		}
		sd.stats.note(err)
		if sd.stats.batches.Load() > before {
			pause = sd.options.RetryMin
		}
		sd.state.Store(int32(StateRetrying))
		sd.noteOldest()
		if !sleep.For(ctx, pause/2+rand.N(pause/2+1)) {
			return sd.stop(StateStopped, ErrStopped)
		}
		pause = min(2*pause, sd.options.RetryMax)
	}
}

func (sd *sender) stop(s State, err error) error {
	sd.state.Store(int32(s))
	sd.cursor.fail(err)
	if s == StateStopped {
		return nil
	}
	return err
}

func fatal(err error) bool {
	for _, target := range []error{ErrFenced, ErrSuperseded, ErrDiverged, ErrMissing, ErrOutbox, ErrSessions} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// beginSession goes back to the cursor.
func (sd *sender) beginSession() {
	sd.session++
	sd.batcher.clear()
	for _, s := range sd.streams {
		s.opened = false
	}
	sd.link, sd.unowned = nil, false
	// Seeking to the cursor cannot fail.
	_ = sd.reader.Seek(sd.reader.Cursor())
	sd.noteOldest()
}

// sorted returns the shard's streams, always in the same order.
func (sd *sender) sorted() []*stream {
	return slices.SortedFunc(maps.Values(sd.streams), func(a, b *stream) int { return bytes.Compare(a.sym[:], b.sym[:]) })
}

func (sd *sender) endSession() {
	if sd.link != nil {
		sd.link.close()
	}
	sd.stats.inFlight.Store(0)
}

// runSession delivers records until the first error.
func (sd *sender) runSession(ctx context.Context) error {
	if sd.begun && sd.session > sd.last {
		return ErrSessions
	}
	if !sd.begun {
		if err := sd.begin(ctx); err != nil {
			sd.passForeign()
			return err
		}
	}
	pause, active := pollMin, time.Now()
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		if sd.reader.Cursor() >= sd.through {
			return errFilled
		}
		if err := sd.look(ctx); err != nil {
			return err
		}
		var grown <-chan struct{} // taken before reading, so that no record is missed
		if sd.grown != nil {
			grown = sd.grown()
		}
		answered, err := sd.takeAnswers()
		if err != nil {
			return err
		}
		read, blocked, err := sd.read(ctx)
		if err != nil {
			return err
		}
		sent, err := sd.flush(ctx, time.Now())
		if err != nil {
			return err
		}
		if answered+read+sent > 0 {
			sd.moveCursor()
			pause, active = pollMin, time.Now()
			continue
		}
		if sd.rests(active) {
			pause = time.Until(sd.lookAt)
		}
		if err := sd.wait(ctx, pause, blocked, grown); err != nil {
			return err
		}
		pause = min(max(2*pause, pollMin), pollMax)
	}
}

// read batches records until it reaches the end of the outbox, a full group cannot be sent, or it has read readMax. It
// returns the number of records, and whether a full group blocked it.
func (sd *sender) read(ctx context.Context) (n int, blocked bool, err error) {
	rs := sd.peek()
	if err := sd.reader.Err(); err != nil && sd.settled() {
		return 0, false, fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	if len(rs) == 0 {
		return 0, false, nil
	}
	now := time.Now()
	for i := range rs {
		taken, err := sd.take(ctx, &rs[i], now)
		if err != nil || !taken {
			sd.reader.Advance(i)
			return i, !taken && !sd.unowned, err
		}
	}
	sd.reader.Advance(len(rs))
	return len(rs), false, nil
}

func (sd *sender) peek() []record.Record {
	return sd.reader.PeekWhole(int(min(readMax, sd.through-sd.reader.Position())))
}

// settled reports whether every record read is durable, and if so moves the cursor. This way
// the records before a damaged one are delivered before the sender stops.
func (sd *sender) settled() bool {
	if _, gathered := sd.batcher.oldest(); gathered || sd.inFlight() > 0 {
		return false
	}
	sd.moveCursor()
	return true
}

// take gathers r if it belongs to this sender. It returns false when the group
// that r belongs to is full, or when no shard owns the instrument yet.
func (sd *sender) take(ctx context.Context, r *record.Record, now time.Time) (bool, error) {
	s := sd.streams[r.Instrument]
	if s == nil {
		if s = sd.meet(r); s == nil {
			return !sd.unowned, nil
		}
	}
	if !s.opened {
		if err := sd.open(ctx, s); err != nil {
			return true, err
		}
	}
	if sd.batcher.full(s) {
		return false, nil
	}
	sd.count(s, r)
	if r.Seq < s.next {
		return true, sd.passStored(s, r)
	}
	if r.Seq > s.next {
		return true, missing(sd.shard, []gap{{s.sym, s.next, r.Seq - 1}})
	}
	if err := checkListed(r); err != nil {
		return true, fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	s.next++
	sd.batcher.add(s, r, now)
	if sd.batcher.full(s) && sd.inFlight() < sd.options.Window {
		return true, sd.send(ctx, s)
	}
	return true, nil
}

// passStored skips a record that the shard already has. It fails if the shard's record with
// that number must be a different one.
func (sd *sender) passStored(s *stream, r *record.Record) error {
	last := s.stored
	switch {
	case r.Seq > s.openedAt || r.Seq == 0: // a session reads each record once
		return journal.UsedSeq(r)
	case last == nil || r.Seq < last.Seq && r.GlobalSeq < last.GlobalSeq:
		return nil
	case r.Seq == last.Seq && bytes.Equal(r.Bytes(), last.Bytes()):
		return nil
	}
	return Differ(sd.shard, last, r)
}

// count adds a record to the statistics, unless it was read before.
func (sd *sender) count(s *stream, r *record.Record) {
	if r.GlobalSeq <= sd.seen {
		return
	}
	sd.seen = r.GlobalSeq
	sd.stats.received.Add(1)
	if s.received == 0 {
		s.counted, sd.used = r.Seq-1, append(sd.used, s)
	}
	s.received = r.Seq
	sd.countDurable(s)
}

func (sd *sender) countDurable(s *stream) {
	if d := min(s.durable, s.received); d > s.counted {
		sd.stats.persisted.Add(d - s.counted)
		s.counted = d
	}
}

// meet returns the stream for an instrument that is new to this sender. It returns nil if
// another shard owns the instrument, or if none does yet, in which case the sender waits. The
// exchange can list an instrument before this process has learned of its shard.
func (sd *sender) meet(r *record.Record) *stream {
	if sd.foreign[r.Instrument] || outbox.Void(r) {
		return nil
	}
	owner := ""
	if shard := sd.storage.Shards().ShardOf(r.Instrument.String()); shard != nil {
		owner = shard.Name
	}
	switch waited := sd.unowned; {
	case owner == "" && !waited:
		sd.stats.note(fmt.Errorf("%w: %s seq %d waits in the outbox; add the instrument to a shard", ErrUnowned, r.Instrument, r.Seq))
		sd.state.Store(int32(StateRetrying))
	case owner != "" && waited:
		sd.state.Store(int32(StateRunning))
	}
	if sd.unowned = owner == ""; sd.unowned {
		return nil
	}
	if owner != sd.shard {
		sd.foreign[r.Instrument] = true
		return nil
	}
	s := &stream{sym: r.Instrument}
	sd.streams[r.Instrument] = s
	return s
}

// passForeign moves the cursor past other shards' records while this shard is unreachable. A
// new shard that is still bootstrapping must not make the outbox fill up.
func (sd *sender) passForeign() {
	for {
		rs := sd.peek()
		n := 0
		for n < len(rs) && sd.streams[rs[n].Instrument] == nil && sd.meet(&rs[n]) == nil && !sd.unowned {
			n++
		}
		sd.reader.Advance(n)
		if n == 0 || n < len(rs) {
			break
		}
	}
	sd.moveCursor()
}

// open opens a stream with this session's epoch, and resumes it at its end. It also opens the other streams in
// use. After a leader change, each of them would otherwise wait for a commit of its own.
func (sd *sender) open(ctx context.Context, first *stream) error {
	streams := []*stream{first}
	for _, s := range sd.used {
		if !s.opened && s != first {
			streams = append(streams, s)
		}
	}
	ends, err := sd.openStreams(ctx, streams...)
	if err != nil {
		return sd.fenced(streams[len(ends)], err)
	}
	for i, s := range streams {
		if err := sd.resume(s, ends[i]); err != nil {
			return err
		}
	}
	return nil
}

// fenced classifies an error of OpenStream. If the stream is open with an epoch of this
// process, an earlier attempt succeeded and its answer was lost.
func (sd *sender) fenced(s *stream, err error) error {
	r := rpcerr.FromError(err)
	if r == nil || !errors.Is(r, rpcerr.ErrFenced) {
		return err
	}
	other, last := IncarnationOf(r.Epoch), uint32(r.Epoch)
	switch {
	case sd.superseded(r.Epoch):
		return fmt.Errorf("%w: shard %s: stream %s was opened by another subscriber of the same outbox", ErrSuperseded, sd.shard, s.sym)
	case other > sd.incarnation:
		return fmt.Errorf("%w: shard %s: stream %s was opened by "+journal.LaterExchange+" (incarnation %d, this one's is %d); "+
			"only one may run at a time", ErrFenced, sd.shard, s.sym, other, sd.incarnation)
	case other < sd.incarnation || last < sd.session:
		return err
	case last == sd.last:
		return ErrSessions
	}
	sd.session = last // the next session is above it
	return err
}

// resume compares the end of the shard's stream with the outbox, and continues from there.
func (sd *sender) resume(s *stream, res client.OpenResult) error {
	if err := sd.compare(s, res); err != nil {
		return err
	}
	if sd.begun && res.LastSeq < s.durable {
		sd.begun = false
		return errShardLostRecords
	}
	s.opened, s.openedAt, s.next, s.stored = true, res.LastSeq, res.LastSeq+1, res.LastRecord
	s.durable = max(s.durable, res.LastSeq)
	sd.countDurable(s)
	sd.state.Store(int32(StateRunning))
	return nil
}

func (sd *sender) compare(s *stream, res client.OpenResult) error {
	last := res.LastRecord
	if res.LastSeq == 0 || last == nil {
		return nil
	}
	if last.GlobalSeq > max(sd.reader.Published(), sd.ahead) {
		return fmt.Errorf("%w: shard %s holds %s seq %d with global_seq %d, but the outbox has published only %d: "+
			journal.AnotherHasWritten, ErrDiverged, sd.shard, s.sym, last.Seq, last.GlobalSeq, sd.reader.Published())
	}
	own, ok := sd.reader.At(last.GlobalSeq)
	if !ok || outbox.Void(own) || bytes.Equal(own.Bytes(), last.Bytes()) {
		return nil
	}
	return Differ(sd.shard, last, own)
}

// Differ returns an ErrDiverged that lists the fields in which a shard's record differs from
// the outbox's record with the same global sequence number.
func Differ(shard string, stored, own *record.Record) error {
	return fmt.Errorf("%w: record %d in shard %s is not what the outbox has in its place: %s: "+
		"they belong to different histories; "+journal.AdviceMoveOutbox+", or "+journal.AdviceOwnShards,
		ErrDiverged, stored.GlobalSeq, shard, strings.Join(stored.Diff(own), ", "))
}

// moveCursor moves the cursor to just before the first record that is not durable.
func (sd *sender) moveCursor() {
	done := sd.reader.Position()
	if g, ok := sd.batcher.oldest(); ok {
		done = min(done, g-1)
	}
	if sd.link != nil {
		if g, ok := sd.link.oldest(); ok {
			done = min(done, g-1)
		}
	}
	if done > sd.reader.Cursor() {
		sd.reader.SetCursor(done)
		sd.cursor.raise(done)
		sd.moved()
	}
	sd.noteOldest()
}

// noteOldest stores the time of the oldest pending record, or 0 if there is none. A stale time
// would be reported as the age of the next record.
func (sd *sender) noteOldest() {
	var t int64
	if r, ok := sd.reader.At(sd.reader.Cursor() + 1); ok {
		t = r.Time
	}
	sd.stats.oldest.Store(t)
}
