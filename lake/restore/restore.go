// Package restore writes the records of a lake back into shards.
//
// # Why it can be stopped at any instant
//
// The shards themselves record the progress: each stream has its last seq and the chain hash up to there. The next run
// reads the lake from the beginning, compares the hash, and stores only what follows. There is no separate progress
// file that could be wrong.
//
// # Why a partial restore is never mistaken for a complete one
//
// The stream with the very last record is restored first. Until the other streams are complete, there are gaps in the
// global sequence numbers before that record, so no exchange starts.
package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors about the shards; test with errors.Is.
var (
	// ErrNotEmpty means that the shards hold records that differ from the lake's.
	ErrNotEmpty = errors.New("the shards hold other records than the lake")
	// ErrOwner means that no shard owns a stream.
	ErrOwner = errors.New("no shard owns it")
	// ErrInUse means that a shard is not waiting for a restore, so an exchange may write to it.
	ErrInUse = errors.New("the shard is in use")
)

// Config says what is restored, and to which shards.
type Config struct {
	Client *client.Client
	Lake   *warehouse.Lake
	Cut    readback.Cut
	// Shard, if set, restricts the restore to one shard. It must own record.RestoreStream, which
	// locks out other writers, or lack records from before the journal's start, or have lost the journal.
	// The exchange may keep running.
	Shard string
	// Fence locks out exchanges that ran before the restore. A restore of all shards always does that.
	Fence bool
	// Progress, if set, is called with the number of the cut's records that are in the shards.
	Progress func(done uint64)
}

// Stream is the final state of a restored stream.
type Stream struct {
	Instrument string `json:"instrument"`
	Shard      string `json:"shard"`
	Records    uint64 `json:"records"`
	GlobalSeq  uint64 `json:"last_global_seq"`
	Chain      string `json:"chain"` // CRC32C over all its bytes, as the shard reports it
}

// incarnationsFenced is how many incarnations after the lake's last order are locked out of
// the restored shards. The old exchange may have restarted since that order.
const incarnationsFenced = 100

// answerTimeout bounds the wait for the shards to report their streams. It is longer than an election.
const answerTimeout = 15 * time.Second

// run is one restore.
type run struct {
	Config
	contents  *readback.Contents
	streams   map[record.Symbol]*stream
	senders   map[string]*sender              // by shard
	firsts    map[record.Symbol]record.Record // of the lake's streams; see lakeFirsts
	done      uint64
	ended     ended
	gap       bool // see limitToGap; the shard may have records after the cut
	overtaken bool // an exchange has fenced an earlier attempt

	history lineage.Name            // for the restored shards
	names   map[string]lineage.Name // that they had when they last answered
}

// stream tracks how far a stream was read from the lake, and what its shard already had.
type stream struct {
	readback.Stream
	shard  string
	stays  bool                       // its shard is not being restored, or it has ended
	endsAt uint64                     // its last seq if it has ended and stays in the lake, else 0
	had    *storagepb.InstrumentStats // what the shard held when this run began
	epoch  uint64
}

// Run restores the cut. After any error, including a cancelled ctx, it can be called again. It returns the final state
// of each stream, sorted by name.
func Run(ctx context.Context, c Config) ([]Stream, error) {
	if c.Progress == nil {
		c.Progress = func(uint64) {}
	}
	ctx = client.Proving(client.Restoring(ctx))
	for overtaken := 0; ; {
		contents, err := readback.Load(ctx, c.Lake)
		if err != nil {
			return nil, err
		}
		r := &run{Config: c, contents: contents, streams: make(map[record.Symbol]*stream), senders: make(map[string]*sender)}
		r.names, r.overtaken = make(map[string]lineage.Name), overtaken > 0
		restored, err := r.all(ctx)
		if r.gap && r.isJournals() && errors.Is(err, rpcerr.ErrFenced) && overtaken < overtakenMax && sleep.For(ctx, overtakenPause) {
			overtaken++
			continue
		}
		var damaged *readback.DamagedError
		if !errors.As(err, &damaged) || !damaged.Missing {
			return restored, err
		}
		// An exporter removes files some time after it has compacted them.
		if now, again := readback.Load(ctx, c.Lake); again != nil || now.Has(damaged.Path) {
			return nil, err
		}
	}
}

func (r *run) all(ctx context.Context) ([]Stream, error) {
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	if err := r.store(ctx, r.Cut.Stream); err != nil {
		return nil, err
	}
	if err := r.store(ctx, record.Symbol{}); err != nil {
		return nil, err
	}
	restored, err := r.compare(ctx)
	if err != nil {
		return nil, err
	}
	return restored, r.stamp(ctx, true)
}

// prepare runs the cheap comparisons of shards and lake, and makes this run the only writer.
func (r *run) prepare(ctx context.Context) error {
	if err := r.contents.Check(ctx, r.Cut.GlobalSeq); err != nil {
		return err
	}
	held, err := r.held(ctx)
	if err == nil {
		err = r.findHistory(ctx)
	}
	if err != nil {
		return err
	}
	var journal *storagepb.JournalState
	if _, waits := held[record.RestoreStream]; !waits || r.Shard == "" {
		if journal, err = r.journal(ctx); err == nil && r.Shard != "" {
			err = r.limitToGap(ctx, journal)
		}
		if err != nil {
			return err
		}
	}
	wanted, err := r.contents.Streams(ctx, r.Cut.GlobalSeq)
	if err != nil {
		return err
	}
	total := uint64(0)
	for _, sym := range wanted {
		shard, stats := r.Client.ShardOf(sym.String()), held[sym.String()]
		if shard != nil && r.Shard != "" && shard.Name != r.Shard {
			r.streams[sym] = &stream{shard: shard.Name, stays: true}
			continue
		}
		if stats == nil && r.Client.ByPattern(sym.String()) != nil {
			if err := r.readEnded(ctx); err != nil {
				return err
			}
			if r.ended.lastSeqs[sym] == 0 || r.ended.fitting[sym] { // opening the stream claims it
				stats = &storagepb.InstrumentStats{Instrument: sym.String()}
			}
		}
		if shard == nil || stats == nil || stats.Released {
			if r.streams[sym], err = r.leaveInLake(ctx, sym); err != nil {
				return err
			}
			total += r.streams[sym].endsAt
			continue
		}
		r.streams[sym] = &stream{shard: shard.Name, had: stats}
		if err := r.checkFirst(ctx, sym, stats); err != nil {
			return err
		}
		total += stats.LastSeq
	}
	for name, stats := range held {
		if sym, err := record.MakeSymbol(name); err != nil || stats.LastSeq > 0 && r.streams[sym] == nil && !r.gap {
			return errors.Join(err, fmt.Errorf("%w: %s has %d records: restore to empty shards", ErrNotEmpty, name, stats.LastSeq))
		}
	}
	if r.Shard == "" && total >= r.Cut.Records {
		return nil // an earlier run has stored everything, and an exchange may be running
	}
	if r.Shard == "" && journal.IsOpen() {
		return fmt.Errorf("%w: an exchange has its journal there: name the shard that lacks records with --shard, or restore to empty shards", ErrInUse)
	}
	if r.overtaken && journal.IsOpen() && r.isJournals() {
		return nil // the exchange has stored the rest
	}
	return r.open(ctx)
}

// shards returns the shards to restore.
func (r *run) shards() []client.Shard {
	if s := r.Client.Map().Shard(r.Shard); s != nil {
		return []client.Shard{*s}
	}
	return r.Client.Map().Shards
}

// held returns what the shards hold, by instrument.
func (r *run) held(ctx context.Context) (map[string]*storagepb.InstrumentStats, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	assigning, stop := context.WithTimeout(ctx, answerTimeout/2)
	defer stop()
	held := make(map[string]*storagepb.InstrumentStats)
	for _, shard := range r.shards() {
		answer, err := r.Client.Instruments(ctx, shard.Name, client.Replica{})
		// A new shard answers before its first leader has committed its instruments.
		for err == nil && len(answer.Instruments) == 0 && len(shard.Instruments) > 0 && sleep.For(assigning, 20*time.Millisecond) {
			answer, err = r.Client.Instruments(ctx, shard.Name, client.Replica{})
		}
		if err != nil {
			return nil, err
		}
		r.names[shard.Name] = answer.GetIdentity().Name()
		for _, stats := range answer.Instruments {
			if !stats.Released || held[stats.Instrument] == nil {
				held[stats.Instrument] = stats
			}
		}
	}
	return held, nil
}

// checkFirst compares a stream's first record in the shard with the lake's. Its nanosecond timestamp identifies the
// exchange.
func (r *run) checkFirst(ctx context.Context, sym record.Symbol, had *storagepb.InstrumentStats) error {
	if had.LastSeq == 0 {
		return nil
	}
	if had.LastGlobalSeq > r.Cut.GlobalSeq && !r.gap {
		return fmt.Errorf("%w: %s ends with record %d there, after record %d: restore to empty shards", ErrNotEmpty, sym, had.LastGlobalSeq, r.Cut.GlobalSeq)
	}
	return r.compareFirst(ctx, sym)
}

func (r *run) lakeFirsts(ctx context.Context) (_ map[record.Symbol]record.Record, err error) {
	if r.firsts == nil {
		r.firsts, err = r.contents.Firsts(ctx, r.Cut.GlobalSeq)
	}
	return r.firsts, err
}

func (r *run) compareFirst(ctx context.Context, sym record.Symbol) error {
	firsts, err := r.lakeFirsts(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return r.Client.Scan(ctx, sym, client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
		if rs[0] != firsts[sym] {
			return fmt.Errorf("%w: %s begins with another record: restore to empty shards", ErrNotEmpty, sym)
		}
		return nil
	})
}

// store reads one stream of the lake, or all unread ones, and stores the records that the
// shards lack.
func (r *run) store(ctx context.Context, only record.Symbol) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, shard := range r.shards() {
		r.senders[shard.Name] = newSender(ctx, r.Client, shard.Name, cancel)
	}
	all := only == record.Symbol{}
	err := r.contents.Read(ctx, 0, r.Cut.GlobalSeq, only, func(rs []record.Record) error {
		if all && rs[0].Instrument == r.Cut.Stream {
			return nil
		}
		return r.take(ctx, rs)
	})
	for _, sd := range r.senders {
		err = errors.Join(err, sd.end())
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// take sends consecutive records of one stream to its shard. It skips the records that the shard already has.
func (r *run) take(ctx context.Context, rs []record.Record) error {
	s := r.streams[rs[0].Instrument]
	if s == nil {
		return fmt.Errorf("%s does not begin with its terms: %w", rs[0].Instrument, record.ErrCorrupt)
	}
	if s.endsAt > 0 && rs[len(rs)-1].Seq > s.endsAt { // it was listed again
		return errOwner(rs[0].Instrument)
	}
	fresh := 0
	for i := range rs {
		if err := s.Add(&rs[i]); err != nil {
			return err
		}
		if s.stays || s.Seq > s.had.LastSeq {
			continue
		}
		if fresh = i + 1; s.Seq == s.had.LastSeq && s.Chain != s.had.Chain {
			return fmt.Errorf("%w: the first %d records of %s differ: restore to empty shards", ErrNotEmpty, s.Seq, rs[0].Instrument)
		}
	}
	if fresh < len(rs) && !s.stays {
		if err := r.senders[s.shard].send(ctx, s.epoch, rs[fresh:]); err != nil {
			return err
		}
	}
	r.done += uint64(len(rs))
	r.Progress(r.done)
	return nil
}

// open stores the stubs, and opens all streams with a new epoch, which fences earlier writers. If only one shard is restored, the running
// exchange can still take it over later. An exchange that starts on the shards reads the incarnation from the epoch,
// and numbers its orders after it.
func (r *run) open(ctx context.Context) error {
	if err := r.stamp(ctx, false); err != nil {
		return err
	}
	if err := r.storeStubs(ctx); err != nil {
		return err
	}
	incarnation := order.IncarnationOf(r.contents.LastOrderID())
	if r.Shard == "" || r.Fence {
		incarnation += incarnationsFenced
	}
	for _, shard := range r.shards() {
		if err := r.openShard(ctx, shard.Name, subscriber.RestoreEpoch(incarnation)); err != nil {
			return err
		}
	}
	held, err := r.held(ctx)
	if err != nil {
		return err
	}
	for sym, s := range r.streams {
		if !s.stays {
			s.had = held[sym.String()]
		}
	}
	return nil
}

// openShard opens the streams of a shard, many in each call, with the given epoch or a higher one.
func (r *run) openShard(ctx context.Context, shard string, epoch uint64) error {
	var syms []record.Symbol
	for sym, s := range r.streams {
		if s.shard == shard {
			syms, epoch = append(syms, sym), max(epoch, s.had.Epoch+1)
		}
	}
	for len(syms) > 0 {
		asking, cancel := context.WithTimeout(ctx, answerTimeout)
		opened, err := r.Client.OpenStreams(asking, syms, epoch)
		cancel()
		if by := fence(err); by >= epoch {
			epoch = by + 1 // the response to our last attempt was lost, or another run was faster
		} else if err != nil {
			return err
		}
		for _, sym := range syms[:len(opened)] {
			r.streams[sym].epoch = epoch
		}
		syms = syms[len(opened):]
	}
	return nil
}

// compare checks the restored shards against the records read from the lake.
func (r *run) compare(ctx context.Context) ([]Stream, error) {
	held, err := r.held(ctx)
	if err != nil {
		return nil, err
	}
	var out []Stream
	total := uint64(0)
	for sym, s := range r.streams {
		if s.stays {
			total += s.Seq
			continue
		}
		got := held[sym.String()]
		if continued := r.gap && got.GetLastSeq() > s.Seq; !continued && (got == nil || got.LastSeq != s.Seq || got.Chain != s.Chain) {
			return nil, fmt.Errorf("%w: %s should have %d records with chain hash %08x, and has %d with %08x: restore to new shards",
				ErrNotEmpty, sym, s.Seq, s.Chain, got.GetLastSeq(), got.GetChain())
		}
		total += s.Seq
		out = append(out, Stream{Instrument: sym.String(), Shard: s.shard, Records: s.Seq, GlobalSeq: s.GlobalSeq, Chain: fmt.Sprintf("%08x", s.Chain)})
	}
	if total != r.Cut.Records {
		return nil, fmt.Errorf("%w: %d of %d records were read back", readback.ErrMissingRecords, total, r.Cut.Records)
	}
	slices.SortFunc(out, func(a, b Stream) int { return strings.Compare(a.Instrument, b.Instrument) })
	return out, nil
}
