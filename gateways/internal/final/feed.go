// Package final gives the parts of a gateway the records that are in the journal. One streams.Follower reads them for
// all. Each part takes an instrument's records at its own pace, and needs the instrument's shard only for older ones.
//
// Until a cluster has begun its journal, each instrument is read from its shard, and a takeover can void those records.
package final

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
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
		state, err := f.storage.Journal(ctx)
		if err != nil || !state.IsOpen() {
			asked()
			continue
		}
		start := max(state.Start, state.End-min(state.End, lookBackRecords))
		f.reset(true, start)
		asked()
		f.follow(ctx, streams.Follow(f.storage, start))
		f.reset(false, 0)
	}
}

// follow reads until ctx ends, or until the follower can not go on from its position.
func (f *Feed) follow(ctx context.Context, from *streams.Follower) {
	for {
		err := from.Tail(ctx, f.add)
		switch {
		case errors.Is(err, client.ErrRewritten), errors.Is(err, rpcerr.ErrTrimmed), errors.Is(err, record.ErrCorrupt):
			f.log.Error("the journal does not continue what this gateway has read: if a loss was accepted, restart the gateway", "error", err)
			return
		case !sleep.For(ctx, repeatEvery):
			return
		}
		f.log.Warn("reports and trades wait for the journal", "error", err)
	}
}

// reset forgets all records.
func (f *Feed) reset(live bool, start uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.streams {
		s.wake()
		s.resume(math.MaxUint64)
	}
	clear(f.streams)
	f.marks = nil
	f.live, f.start, f.through, f.order = live, start, start, nil
}

func (f *Feed) add(t streams.Transactions) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range t.Records {
		f.mark(r)
		f.show(r)
		s := f.stream(r.Instrument)
		s.recent, f.order = append(s.recent, *r), append(f.order, s)
		s.first, s.reached = s.recent[0].Seq, max(s.reached, r.Seq)
		s.cut, f.through = s.cut || r.Type == record.TypeHistoryCut, r.GlobalSeq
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
	return nil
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
