// Package final gives the parts of a gateway the records that are in the journal. One history.Follower reads them for
// all. Each part takes an instrument's records at its own pace, and needs the instrument's shard only for older ones.
//
// While the journal is not open, each instrument is read from its shard.
package final

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// recentRecordsMax bounds the records that a feed keeps: 16 MiB.
	recentRecordsMax = 1 << 17
	// lookBackRecords is how far before the journal's end a feed begins. A gateway that starts while a shard is down
	// knows that shard's instruments from these records.
	lookBackRecords = recentRecordsMax / 2
	// repeatEvery is the pause after a failure, and between two looks for a journal that has not begun.
	repeatEvery = time.Second
)

// Feed has the journal's most recent records. It is safe for concurrent use.
type Feed struct {
	storage *client.Client
	log     *slog.Logger
	asked   chan struct{} // closed once the journal's shard has answered
	stop    func()
	users   int // guarded by shared.mu

	mu      sync.Mutex
	live    bool   // the journal is followed; guarded by mu, like what follows
	start   uint64 // global sequence number after which it is followed
	through uint64 // and up to which it has been read
	streams map[record.Symbol]*stream
	order   []*stream           // the stream of each kept record, oldest first
	marks   []mark              // the last marksMax, oldest first
	watches map[uint64][]*Watch // by account

	name   lineage.Name
	era    context.Context
	endEra context.CancelFunc
}

// stream is what a feed has of one instrument.
type stream struct {
	recent  []record.Record // never changed in place, so readers need no copy
	first   uint64          // seq of recent[0], or of the next record; 0 until a record has come
	floor   uint64          // recent has all of the stream's records after this global sequence number
	reached uint64          // the highest seq that is known to be final
	cut     bool            // a history cut has come
	changed chan struct{}   // nil unless somebody waits
	parked  []parked
}

var shared = struct {
	mu    sync.Mutex
	feeds map[*client.Client]*Feed
}{feeds: map[*client.Client]*Feed{}}

// Open returns the feed that all users of a storage client share. Each must call Close once.
func Open(storage *client.Client, log *slog.Logger) *Feed {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	f := shared.feeds[storage]
	if f == nil {
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		f = &Feed{storage: storage, log: log, asked: make(chan struct{}), streams: map[record.Symbol]*stream{}, stop: func() { cancel(); running.Wait() }}
		f.era, f.endEra = context.WithCancel(context.Background())
		shared.feeds[storage] = f
		running.Go(func() { f.run(ctx) })
	}
	f.users++
	return f
}

// Close ends the feed, unless it has other users.
func (f *Feed) Close() {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if f.users--; f.users == 0 {
		delete(shared.feeds, f.storage)
		f.stop()
	}
}

func (f *Feed) run(ctx context.Context) {
	asked := sync.OnceFunc(func() { close(f.asked) })
	for ok := true; ok; ok = sleep.For(ctx, repeatEvery) {
		era := f.Era()
		if state, err := f.ask(ctx); err == nil && state.IsOpen() {
			from := history.Source{Shards: f.storage}.Follow(max(state.Start, state.End-min(state.End, lookBackRecords)))
			from.Expect(f.History())
			f.during(era, func() { f.reset(true, from.Through()) })
			asked()
			f.follow(ctx, era, from)
			f.during(era, func() { f.reset(false, 0) })
		}
		asked()
	}
}

// during changes the feed, unless an era has ended.
func (f *Feed) during(era context.Context, change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if era.Err() == nil {
		change()
	}
}

// follow reads until ctx or the era ends, or until the follower can not go on from its position.
func (f *Feed) follow(ctx, era context.Context, from *history.Follower) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(era, cancel)()
	for {
		err := from.Tail(ctx, func(t history.Transactions) error {
			f.during(era, func() {
				if f.enter(from.History()); era.Err() == nil {
					f.add(t)
				}
			})
			return nil
		})
		switch {
		case errors.Is(err, client.ErrRewritten):
			f.during(era, func() { f.abandon(err) })
			return
		case errors.Is(err, rpcerr.ErrTrimmed), errors.Is(err, record.ErrCorrupt):
			f.log.Error("the journal does not continue what this gateway has read: it reads the shards meanwhile", "error", err)
			return
		case !sleep.For(ctx, repeatEvery):
			return
		}
		f.log.Warn("reports and trades wait for the journal", "error", err)
	}
}

// reset forgets all records. REQUIRES: mu held.
func (f *Feed) reset(live bool, start uint64) {
	for _, s := range f.streams {
		s.wake()
		s.resume(math.MaxUint64)
	}
	clear(f.streams)
	f.marks = nil
	f.live, f.start, f.through, f.order = live, start, start, nil
}

// add takes a transaction. REQUIRES: mu held.
func (f *Feed) add(t history.Transactions) {
	cut := t.Cut() != nil
	for _, r := range t.Records {
		f.mark(r)
		if !cut {
			f.show(r)
		}
		s := f.stream(r.Instrument)
		s.recent, f.order = append(s.recent, *r), append(f.order, s)
		s.first, s.reached = s.recent[0].Seq, max(s.reached, r.Seq)
		s.cut, f.through = s.cut || cut, r.GlobalSeq
		s.wake()
		s.resume(r.Seq)
	}
	for len(f.order) > max(recentRecordsMax, len(t.Records)) {
		s := f.order[0]
		s.first, s.floor = s.first+1, s.recent[0].GlobalSeq
		if s.recent, f.order = s.recent[1:], f.order[1:]; len(s.recent) == 0 {
			s.recent = nil
		}
	}
}

// stream returns what the feed has of an instrument. REQUIRES: mu held.
func (f *Feed) stream(symbol record.Symbol) *stream {
	if f.streams[symbol] == nil {
		f.streams[symbol] = &stream{floor: f.start}
	}
	return f.streams[symbol]
}

func (s *stream) wake() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// End returns the journal's last global sequence number. The feed gets all later records. End returns 0 if the journal
// is not open, or does not answer before ctx ends.
func (f *Feed) End(ctx context.Context) uint64 {
	select {
	case <-f.asked:
	case <-ctx.Done():
	}
	if state, err := f.storage.Journal(ctx); err == nil && state.IsOpen() {
		return state.End
	}
	return 0
}

// Recent returns an instrument's kept records, and the global sequence number up to which the feed has read. It returns
// no records if some may be void. The caller must not change them.
func (f *Feed) Recent(symbol record.Symbol) (_ []record.Record, through uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.streams[symbol]; s != nil && !s.cut {
		return s.recent, f.through
	}
	return nil, f.through
}

// Live reports whether the feed follows a journal.
func (f *Feed) Live() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.live
}
