package fix

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	streams "github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// records gives each account its final records. Each instrument takes them from the feed by itself, because a report
// may need an order's older records from the instrument's shard.
type records struct {
	mu       sync.RWMutex
	accounts map[uint64]*account      // followed accounts; mu guards this and the fields below
	tailed   map[string]bool          // instruments whose streams are read
	read     map[string]uint64        // last sequence number read, by instrument
	starts   map[string]chan struct{} // closed once the stream's starting point is fixed
	silent   []string                 // the shards that did not say where their streams ended when it began
	begun    bool
	stopped  bool         // no parked instrument may resume
	from     uint64       // the journal's end when it began, 0 if unknown; only a replay reports the records up to there
	started  atomic.Int64 // when it began, in Unix nanoseconds
}

const (
	// listEvery is how often the exchange is polled for new instruments. instrumentPause is added per listed
	// instrument.
	listEvery       = time.Second
	instrumentPause = 50 * time.Microsecond
	// endsMax is how long clients wait for shards that do not answer.
	endsMax = time.Second
	// clockSkewMax bounds the clock skew between gateway and exchange.
	clockSkewMax = 2 * time.Second
	// repeatEvery is the pause after a failure.
	repeatEvery = time.Second
)

// followRecords begins to read all streams, if that has not happened yet.
func (s *Server) followRecords(ctx context.Context) error {
	s.records.mu.RLock()
	begun := s.records.begun
	s.records.mu.RUnlock()
	if begun {
		return nil
	}
	if !s.open() {
		return errStops
	}
	known, err := s.listed.Known(ctx, listed.Fresh)
	if err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, s.endsWait)
	defer cancel()
	from := s.feed.End(asking) // first, or what is traded during the wait for an absent shard would go unreported
	ends, silent := s.past.NextSeqs(ctx, s.endsWait)
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	if s.records.begun {
		return nil
	}
	s.records.begun, s.records.silent, s.records.from = true, silent, from
	s.records.started.Store(time.Now().UnixNano())
	for name, next := range ends { // also of delisted names, which may be listed again
		s.records.read[name] = next - 1
	}
	for _, in := range known.All {
		s.records.rename(in.Name)
		s.tailFrom(in, ends[streams.Stream(in.Name)])
	}
	s.working.Go(func() {
		for every := listEvery; sleep.For(s.running, every); {
			if known, err := s.listed.Known(s.running, listEvery/2); err == nil {
				s.followNew(known.All)
				every = listEvery + time.Duration(len(known.All))*instrumentPause
			}
			s.rejectLost(s.running)
		}
		s.records.mu.Lock()
		defer s.records.mu.Unlock()
		s.records.stopped = true
	})
	return nil
}

// rename moves the end that a shard has reported under the symbol of a long name to that name. REQUIRES: mu held.
func (r *records) rename(name string) {
	if _, known := r.read[name]; known {
		return
	}
	stream := streams.Stream(name)
	if last, reported := r.read[stream]; reported {
		r.read[name] = last
		delete(r.read, stream)
	}
}

// begins returns where to start reading an instrument whose shard did not answer followRecords: at the first record
// written since that call, allowing for clock skew.
func (s *Server) begins(ctx context.Context, symbol record.Symbol) (seq uint64, err error) {
	last, err := s.options.Storage.LastSeq(ctx, symbol, client.Replica{})
	if err != nil {
		return 0, err
	}
	seq = last + 1
	err = s.options.Storage.Scan(ctx, symbol, client.Range{FromTime: s.records.started.Load() - int64(clockSkewMax), Limit: 1}, client.Replica{}, func(rs []record.Record) error {
		seq = rs[0].Seq
		return nil
	})
	return seq, err
}

// followNew starts reading newly listed instruments, from their beginning or from where an earlier read stopped.
func (s *Server) followNew(all []*instrument) {
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	for _, in := range all {
		s.records.rename(in.Name)
		read, known := s.records.read[in.Name]
		if s.records.tailed[in.Name] || in.LastSeq < read || in.Expired && in.LastSeq == read { // the list may be older than the end
			continue
		}
		if shard := s.options.Storage.ShardOf(in.Name); !known && shard != nil && slices.Contains(s.records.silent, shard.Name) {
			s.tailFrom(in, 0) // the stream may hold a former contract
		} else {
			s.tailFrom(in, read+1)
		}
	}
}

// tailFrom reads an instrument's stream from seq on or, if seq is 0, from the time of followRecords. REQUIRES:
// records.mu held.
func (s *Server) tailFrom(in *instrument, seq uint64) {
	starts := make(chan struct{})
	s.records.tailed[in.Name], s.records.starts[in.Name] = true, starts
	started := sync.OnceFunc(func() { close(starts) })
	read := func() {
		last := s.tail(in, seq, started)
		s.records.mu.Lock()
		defer s.records.mu.Unlock()
		delete(s.records.tailed, in.Name)
		s.records.read[in.Name] = last
	}
	era := s.era
	resume := func() {
		s.records.mu.Lock()
		defer s.records.mu.Unlock()
		if !s.records.stopped && era.Err() == nil {
			s.working.Go(read)
		}
	}
	// Most instruments of a large venue are quiet. Until its next record, one costs no goroutine and no call to its shard.
	symbol, err := record.InstrumentSymbol(in.Name)
	if err == nil && !in.Expired && seq > in.LastSeq && s.feed.Park(final.Position{Symbol: symbol, Next: seq, Spare: s.records.from}, resume) {
		started()
	} else {
		s.working.Go(read)
	}
}

var errDelisted = errors.New("the instrument has left the list")

// tail reads an instrument's stream from next on until it expires or is delisted. It returns the last sequence number
// read.
func (s *Server) tail(in *instrument, next uint64, started func()) (last uint64) {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil { // the exchange lists no such name
		return 0
	}
	for next == 0 && s.running.Err() == nil {
		next, err = s.feed.Locate(s.running, symbol, s.records.from, func(ctx context.Context) (uint64, error) { return s.begins(ctx, symbol) })
		if err != nil {
			next = 0
			s.options.Log.Warn("execution reports wait for a shard", "instrument", in.Name, "error", err)
			sleep.For(s.running, repeatEvery)
		}
	}
	s.records.mu.Lock()
	s.records.read[in.Name] = max(s.records.read[in.Name], next-1) // earlier records are never delivered
	s.records.mu.Unlock()
	started()
	if in.Expired && next > in.LastSeq { // no record would come to end the tail
		return next - 1
	}
	var texts names.Reader
	var basis *record.Record // of the next bust
	for s.running.Err() == nil {
		err := s.feed.Tail(s.running, final.Position{Symbol: symbol, Next: next, Spare: s.records.from}, history.Split(func(rs []record.Record) error {
			for i := range rs {
				if err := cmp.Or(s.running.Err(), s.era.Err()); err != nil { // a report may have been left out, and the cursors must not pass it
					return err
				}
				if next = rs[i].Seq + 1; rs[i].Type == record.TypeBustBasis {
					basis = new(rs[i])
				}
				if name := texts.Read(&rs[i]); rs[i].GlobalSeq > s.records.from {
					s.deliver(in, &rs[i], name, basis)
				}
				if in.Expired && next > in.LastSeq || !in.Expired && past.Ends(&rs[i]) { // an earlier expiry may be void
					return errDelisted
				}
			}
			s.records.mu.Lock()
			defer s.records.mu.Unlock()
			s.records.read[in.Name] = next - 1
			return nil
		}, func(_ uint64, cut *record.HistoryCut) error { return s.abandonAt(cut) }))
		var refused *rpcerr.Error
		switch {
		case errors.Is(err, errDelisted), s.era.Err() != nil:
			return next - 1
		case s.running.Err() != nil:
		case errors.As(err, &refused) && refused.FirstSeq > next: // the earlier records were trimmed
			next = refused.FirstSeq
			s.tellTrimmed(in, refused)
		default:
			s.options.Log.Warn("execution reports wait for a shard", "instrument", in.Name, "error", err)
			sleep.For(s.running, repeatEvery)
		}
	}
	return next - 1
}

// recordMax bounds the wait for a record to get from the exchange to the gateway.
const recordMax = 2 * time.Second

// reach waits until an instrument's stream has been read and reported up to seq. It returns false after recordMax. It
// does not wait for a delisted instrument, whose records are all stored.
func (s *Server) reach(ctx context.Context, instrument string, seq uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, recordMax)
	defer cancel()
	for !s.reached(instrument, seq) {
		if !sleep.For(ctx, reachEvery) {
			return false
		}
	}
	return true
}

// reached is reach without the wait.
func (s *Server) reached(instrument string, seq uint64) bool {
	s.records.mu.RLock()
	defer s.records.mu.RUnlock()
	return !s.records.tailed[instrument] || s.records.read[instrument] >= seq
}

// reachEvery is the polling interval of reach.
const reachEvery = 5 * time.Millisecond

// deliver gives a record to the accounts that it is about.
func (s *Server) deliver(in *instrument, r *record.Record, name names.Name, basis *record.Record) {
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		b := r.OrderInsert()
		s.follower(b.Account).take(in, b.OrderID, r, name, basis)
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		s.follower(b.Account).take(in, b.OrderID, r, name, basis)
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		s.follower(b.Account).take(in, b.OrderID, r, name, basis)
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		b := r.TradeExecuted()
		s.follower(b.MakerAccount).take(in, b.MakerOrderID, r, name, basis)
		s.follower(b.TakerAccount).take(in, b.TakerOrderID, r, name, basis)
	}
}

// abandonAt starts the server anew at a history cut, which may void what it has reported. Only an accepted loss makes a cut,
// and its new history ends the era too, but a shard can show the cut before the journal shows that history.
func (s *Server) abandonAt(cut *record.HistoryCut) error {
	era := s.era // the next one may begin as soon as it has ended
	if cut.GlobalSeq > s.records.from {
		s.endEra()
	}
	return era.Err()
}

// follower returns an account that is followed, nil for others.
func (s *Server) follower(id uint64) *account {
	s.records.mu.RLock()
	defer s.records.mu.RUnlock()
	return s.records.accounts[id]
}

// tellTrimmed tells all clients that records were trimmed before the gateway had read them.
func (s *Server) tellTrimmed(in *instrument, trimmed *rpcerr.Error) {
	s.records.mu.RLock()
	all := slices.Collect(maps.Values(s.records.accounts))
	s.records.mu.RUnlock()
	for _, a := range all {
		a.tellGap(in, trimmedText(trimmed))
	}
}

// downFor is how long a shard that has not answered is taken to be down.
const downFor = 10 * time.Second

// shardIsDown reports whether an instrument's shard does not answer.
func (s *Server) shardIsDown(instrument string) bool {
	shard := s.options.Storage.ShardOf(instrument)
	if shard == nil {
		return false
	}
	if at, was := s.down.Load(shard.Name); was && time.Since(at.(time.Time)) < downFor {
		return true
	}
	_, err, _ := s.probing.Do(shard.Name, func() (any, error) {
		ctx, cancel := context.WithTimeout(s.running, s.endsWait)
		defer cancel()
		return s.options.Storage.Position(ctx, shard.Name)
	})
	if err != nil {
		s.down.Store(shard.Name, time.Now())
	}
	return err != nil
}

// recent returns the feed's records of an instrument whose shard is down. Otherwise reports depend on the shard alone,
// so that they are the same from every gateway, also after a trim.
func (s *Server) recent(symbol record.Symbol) (rs []record.Record) {
	if s.shardIsDown(symbol.String()) {
		rs, _ = s.feed.Recent(symbol)
	}
	return rs
}
