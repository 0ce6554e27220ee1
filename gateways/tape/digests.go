package tape

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/singleflight"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/internal/slots"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// digestsBarsMax bounds the bars and trades of all digests together.
const digestsBarsMax = 1 << 20

// Digests answers questions that reach further back than a tape, for any number of instruments. It reads records only when
// it is asked, and keeps their sums, so a repeated question costs only the new records. A reading goes on when its caller
// gives up. It is safe for concurrent use.
type Digests struct {
	running context.Context
	storage *client.Client
	feed    *final.Feed
	slots   slots.Set
	reading singleflight.Group

	mu    sync.Mutex
	era   context.Context       // of known; guarded by mu, like what follows
	known map[digestKey]*digest // never changed in place
	size  int                   // Invariant: the sum of the sizes of known.
}

type digestKey struct {
	instrument string
	form
}

// NewDigests returns digests that read until running ends.
func NewDigests(running context.Context, storage *client.Client, feed *final.Feed) *Digests {
	return &Digests{running: running, storage: storage, feed: feed, slots: slots.Set{Storage: storage}}
}

// Day is an instrument's trading day. Its Time is that of the first trade.
type Day struct {
	Bar
	LastLots int64
	// Whole is false if the day's first trades are too old to be read. Bar has only the others then.
	Whole bool
}

// Days returns the trading days of instruments, by name. After an error it has those that it could read.
func (s *Digests) Days(ctx context.Context, of []*pb.Instrument) (days map[string]Day, failed error) {
	days = make(map[string]Day, len(of))
	answers := map[string]pending{}
	for _, in := range of {
		if in.Volume == 0 {
			days[in.Name] = Day{Whole: true}
		} else {
			answers[in.Name] = s.ask(question{in, dayForm, func(*digest) bool { return false }})
		}
	}
	for name, await := range answers {
		d, err := await(ctx)
		switch {
		case err != nil:
			failed = cmp.Or(failed, err)
		case len(d.bars) > 0:
			day := Day{d.bars[0], d.newest[0].Volume, d.whole}
			day.Time = d.opened
			days[name] = day
		case d.whole:
			failed = cmp.Or(failed, fmt.Errorf("the day of %s has just been settled, or its trades busted", name))
		default:
			days[name] = Day{}
		}
	}
	return days, failed
}

// Series returns an instrument's bars.
func (s *Digests) Series(ctx context.Context, in *pb.Instrument, q Periods) (Series, error) {
	d, err := s.ask(question{in, form{barNanos: q.Length}, func(d *digest) bool { return d.covers(q) }})(ctx)
	if err != nil {
		return Series{}, err
	}
	return d.series(q), nil
}

// Latest returns an instrument's last n trades, oldest first. It returns fewer if no more can be read.
func (s *Digests) Latest(ctx context.Context, in *pb.Instrument, n int) ([]record.TradeExecuted, error) {
	d, err := s.ask(question{in, latestForm, func(d *digest) bool { return len(d.newest) >= min(n, latestMax) }})(ctx)
	if err != nil {
		return nil, err
	}
	found := slices.Clone(d.newest[:min(n, len(d.newest))])
	slices.Reverse(found)
	return found, nil
}

// question asks for a digest that has an instrument's records up to its LastSeq, and goes back far enough.
type question struct {
	in *pb.Instrument
	form
	enough func(*digest) bool
}

func (q question) answeredBy(d *digest) bool {
	if d == nil || d.top < q.in.LastSeq {
		return false
	}
	return d.exhausted() || q.enough(d)
}

// pending waits for the answer to a question.
type pending func(context.Context) (*digest, error)

// ask begins to read what a question needs.
func (s *Digests) ask(q question) pending {
	key := digestKey{q.in.Name, q.form}
	if d, _ := s.cached(key); q.answeredBy(d) {
		return func(context.Context) (*digest, error) { return d, nil }
	}
	done := s.reading.DoChan(fmt.Sprint(key), func() (any, error) { return s.renew(key, q) })
	return func(ctx context.Context) (*digest, error) {
		var got singleflight.Result
		select {
		case got = <-done:
		case <-ctx.Done():
			if len(done) == 0 {
				return nil, fmt.Errorf("the records of %s are still being read", q.in.Name)
			}
			got = <-done
		}
		if d := got.Val.(*digest); got.Err != nil || q.answeredBy(d) {
			return d, got.Err
		}
		return s.ask(q)(ctx) // the reading was for another question
	}
}

// renew brings a digest up to a question, and keeps what it has read.
func (s *Digests) renew(key digestKey, q question) (*digest, error) {
	old, era := s.cached(key)
	ctx, cancel := context.WithCancel(s.running)
	defer cancel()
	defer context.AfterFunc(era, cancel)()
	d, err := (&reader{Digests: s, question: q}).update(ctx, old)
	if d != nil && !d.isEmpty() {
		s.keep(era, key, d)
	}
	return d, err
}

// cached returns a digest or nil, and the present era.
func (s *Digests) cached(key digestKey) (*digest, context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if era := s.feed.Era(); era != s.era {
		s.era, s.known, s.size = era, map[digestKey]*digest{}, 0
	}
	return s.known[key], s.era
}

// keep stores a digest, and drops any others that leave it no room.
func (s *Digests) keep(era context.Context, key digestKey, d *digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if era != s.era {
		return
	}
	s.drop(key)
	for other := range s.known {
		if s.size+d.size() <= digestsBarsMax {
			break
		}
		s.drop(other)
	}
	s.known[key], s.size = d, s.size+d.size()
}

// drop forgets a digest. REQUIRES: mu held.
func (s *Digests) drop(key digestKey) {
	if d := s.known[key]; d != nil {
		s.size -= d.size()
		delete(s.known, key)
	}
}

// size returns a digest's memory, counted in bars.
func (d *digest) size() int {
	const empty = 4
	return empty + cap(d.bars) + cap(d.newest)
}
