package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/record"
)

// truth is what the checks know. It does not depend on the journal's decoder.
type truth struct {
	final   history                // all that storage has taken; with gaps while the journal is not open
	lost    map[uint64]bool        // a fault has destroyed the last copy in storage, so the record may be voided
	voided  map[record.Record]bool // lost records that were given up
	damaged bool                   // a shard was restored, or has lost its quorum

	droppedForLake     bool    // the journal has dropped records that a shard lacked
	trader             *outbox // of the last transaction; nil once a person has accepted a loss
	unnoted            uint64  // the last transaction whose loss neither an open journal nor a standby's disk could show
	rewoundFrom        uint64  // an open journal that ends before it is yet to be sealed
	grownAt, damagedAt time.Duration
}

func (w *world) fail(invariant, format string, args ...any) {
	if w.result.Err == nil && w.ctx.Err() == nil {
		w.result.Err = fmt.Errorf("%s: at %v: %s", invariant, w.now.Round(time.Microsecond), fmt.Sprintf(format, args...))
	}
}

func (w *world) require(holds bool, invariant, format string, args ...any) {
	if !holds {
		w.fail(invariant, format, args...)
	}
}

func (w *world) must(err error) {
	if err != nil {
		w.fail("format", "%v", err)
	}
}

// stored notes that storage has taken records.
func (w *world) stored(where string, rs []record.Record) {
	for i := range rs {
		if r := &rs[i]; !w.final.has(r) {
			w.void(where, r.GlobalSeq)
			w.final.put(r)
		}
		delete(w.lost, rs[i].GlobalSeq)
	}
}

func (w *world) void(by string, globalSeq uint64) {
	if globalSeq <= w.final.end() && w.final[globalSeq-1].Seq != 0 {
		w.require(w.lost[globalSeq], "final", "%s voids record %d", by, globalSeq)
		w.voided[w.final[globalSeq-1]] = true
		delete(w.lost, globalSeq)
	}
}

func (w *world) voidAfter(by string, end uint64) {
	for g := end + 1; g <= w.final.end(); g++ {
		w.void(by, g)
	}
	w.final = w.final[:min(end, w.final.end())]
}

// told checks records that somebody takes for final.
func (w *world) told(who, what string, rs history) {
	last := rs.last()
	if w.note(who, what, last.GlobalSeq); !endsTransaction(&last) {
		w.fail("whole", "%s: %s up to record %d, within a transaction", who, what, last.GlobalSeq)
	}
	for i := range rs {
		if !w.final.has(&rs[i]) && !w.voided[rs[i]] {
			w.fail("final", "%s: %s, but never stored: record %d", who, what, rs[i].GlobalSeq)
		}
	}
}

// checkFrame runs when the journal has taken a frame from an exchange with these records.
func (w *world) checkFrame(before *journal.State, source history) {
	switch state := w.journal(); {
	case !state.IsOpen():
		w.note("s0", "sealed", state.End)
	case state.Origin != before.Origin:
		w.note("s0", "begun", state.End)
		w.unnoted = w.transactions
		w.voidAfter("the journal's begin", state.End)
		w.require(slices.Equal(w.final, source.through(state.End)), "final", "the journal begins after records that the shards never had")
		for _, s := range w.shards {
			w.checkShard(s)
		}
	case state.End < before.End || state.End > source.end():
		w.fail("final", "the journal's end moves from %d to %d", before.End, state.End)
	case state.End == before.End:
		w.note("s0", "unfinished transaction", state.End)
	default:
		if before.End > 0 && !w.final.has(&source[before.End-1]) {
			w.fail("final", "record %d continues another history", before.End+1)
		}
		w.stored("the journal", source[before.End:state.End])
		w.grownAt = max(w.grownAt, w.now)
	}
}

// checkShard checks a shard against an open journal.
func (w *world) checkShard(s *shard) {
	state, through := w.journal(), s.completeThrough()
	if !state.IsOpen() || state.End < w.rewoundFrom {
		return
	}
	if newest := max(s.newest(), through); newest > state.End {
		w.fail("ahead", "shard s%d is at %d, and the open journal ends with %d", s.index, newest, state.End)
	}
	for i := s.index; i < streamCount; i += shardCount {
		for g := s.streams[i].records.last().GlobalSeq; g < min(through, w.final.end()); g++ {
			if w.final[g].Instrument == symbols[i] {
				w.fail("complete", "shard s%d is complete through %d, but lacks record %d", s.index, through, g+1)
			}
		}
	}
}

func (w *world) inShard(r *record.Record) bool {
	i := streamOf(r)
	return i >= 0 && r.Seq <= w.shards[i%shardCount].streams[i].records.end()
}

// checkTrim checks the records that the journal has dropped since it started at from.
func (w *world) checkTrim(from uint64) {
	for _, r := range w.final[from:w.journal().Start] {
		if !w.inShard(&r) {
			w.require(w.damaged || w.lake.records.has(&r), "trim", "the journal drops the last copy of record %d", r.GlobalSeq)
			w.lost[r.GlobalSeq], w.droppedForLake = true, true
		}
	}
}

// noteDamage finds the records that storage has lost.
func (w *world) noteDamage() {
	w.damaged, w.damagedAt = true, w.now
	state := w.journal()
	for i := range w.final {
		if r := &w.final[i]; r.Seq != 0 && !w.inShard(r) && (r.GlobalSeq <= state.Start || r.GlobalSeq > state.End) {
			w.lost[r.GlobalSeq] = true
		}
	}
}

func (w *world) checkLeases() {
	w.require(!w.pair[0].leased() || !w.pair[1].leased(), "lease", "both exchanges accept requests")
}

// givenUpMax is the most trading that a takeover may lose: a heartbeat's interval until a record is seen, the time until
// it is overdue, and the last lease that was granted before.
const givenUpMax = takeoverAfter/4 + pairrules.OverdueAfter + takeoverAfter

// checkGivenUp runs before an exchange publishes. It measures what that exchange lacks of its predecessor's trading.
func (w *world) checkGivenUp(o *outbox) {
	if !w.journal().IsOpen() {
		w.unnoted = w.transactions
	}
	if old := w.trader; old != nil && old != o {
		givenUp := time.Duration(0)
		for _, r := range old.records[old.durable:] {
			if endsTransaction(&r) && transactionOf(r) > w.unnoted && !o.records.has(&r) {
				givenUp += orderEvery
			}
		}
		w.require(givenUp <= givenUpMax, "loss", "%s gives up %v of trading", o.name, givenUp)
	}
	w.trader = o
}

// converged reports whether an exchange is active, and all others have all its records.
func (w *world) converged() bool {
	x, end := w.active(), w.final.end()
	return x.leased() && x.outbox.Published() == end && x.outbox.durable == end && openEnd(w.journal()) == end &&
		!slices.ContainsFunc(w.shards[:], func(s *shard) bool { return s.completeThrough() != end }) &&
		slices.Equal(x.outbox.records, w.final) && slices.Equal(x.partner().standby.records, w.final) && slices.Equal(w.lake.records, w.final)
}
