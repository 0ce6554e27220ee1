package torture

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
)

// ledger records what happened to one instrument. Its memory grows with the number of
// sessions, not with the number of records. It is safe for concurrent use.
//
// A session begins when OpenStream tells a writer that the stream ends at base, under the
// writer's epoch. The session's records begin at base+1. Opening an epoch fences all
// lower ones. So the base of the next higher epoch is the final end of this one:
//
//	the records base(i)+1 … base(i+1) come from session i, and from no other.
//
// If OpenStream succeeds but its answer is lost, the epoch does not matter, because
// nothing was sent under it.
//
// Callers record what they send before they send it, and what they learn after they have
// learned it. Then all checks below hold, whatever the order of the goroutines.
type ledger struct {
	sym   record.Symbol
	found *findings

	mu        sync.Mutex
	sessions  []session // ascending by epoch
	attempted uint64    // highest epoch that anybody has tried to open
	acked     uint64    // number of acknowledged records, each counted once
}

// session is what is known about one opened epoch.
//
// Invariant: base ≤ durable ≤ sent.
type session struct {
	epoch   uint64
	writer  uint64
	base    uint64 // last seq of the stream when the session was opened
	sent    uint64 // highest seq that may have been sent
	acked   uint64 // highest acknowledged seq
	durable uint64 // highest seq that was acknowledged to, or read by, anybody
}

func newLedger(sym record.Symbol, f *findings) *ledger { return &ledger{sym: sym, found: f} }

func (l *ledger) report(k oracle.Kind, n uint64, format string, args ...any) {
	l.found.add(k, n, "%s: %s", l.sym, fmt.Sprintf(format, args...))
}

// attempt records that a writer is about to open the epoch.
func (l *ledger) attempt(epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attempted = max(l.attempted, epoch)
}

// fenced checks a CODE_FENCED error. epoch was rejected, on open or on append; by is the epoch that fenced it.
func (l *ledger) fenced(epoch, by uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if by > l.attempted || by < epoch {
		l.report(broken, 1, "epoch %s was fenced by epoch %s; the highest that anybody tried is %s", oracle.EpochName(epoch), oracle.EpochName(by), oracle.EpochName(l.attempted))
	}
}

// opened records and checks the answer to OpenStream.
func (l *ledger) opened(epoch, writer, base uint64, last *record.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, again := slices.BinarySearchFunc(l.sessions, epoch, func(s session, e uint64) int { return cmp.Compare(s.epoch, e) })
	if again {
		l.report(broken, 1, "epoch %s was opened twice", oracle.EpochName(epoch))
		return
	}
	l.sessions = slices.Insert(l.sessions, i, session{epoch: epoch, writer: writer, base: base, sent: base, acked: base, durable: base})
	if i > 0 {
		l.checkEnd(&l.sessions[i-1], base, epoch)
	} else if base != 0 {
		l.report(broken, base, "the first session, %s, found %d records", oracle.EpochName(epoch), base)
	}
	if i+1 < len(l.sessions) {
		// A higher epoch was opened meanwhile, so this one can not have sent anything.
		l.checkEnd(&l.sessions[i], l.sessions[i+1].base, l.sessions[i+1].epoch)
	}
	if last != nil {
		l.check(last, "the last record that OpenStream returned")
	}
}

// checkEnd checks where a session ends. end is the base of the next epoch.
func (l *ledger) checkEnd(s *session, end, next uint64) {
	switch {
	case end < s.durable:
		l.report(lost, s.durable-end, "opened at epoch %s, the stream ends at seq %d; up to seq %d were acknowledged or read under epoch %s",
			oracle.EpochName(next), end, s.durable, oracle.EpochName(s.epoch))
	case end > s.sent:
		l.report(broken, end-s.sent, "opened at epoch %s, the stream ends at seq %d; epoch %s sent up to seq %d only",
			oracle.EpochName(next), end, oracle.EpochName(s.epoch), s.sent)
	}
}

// find returns the session of an epoch, or nil; the caller holds mu.
func (l *ledger) find(epoch uint64) *session {
	i, ok := slices.BinarySearchFunc(l.sessions, epoch, func(s session, e uint64) int { return cmp.Compare(s.epoch, e) })
	if !ok {
		return nil
	}
	return &l.sessions[i]
}

// sending records that the writer is about to send seqs up to last.
func (l *ledger) sending(epoch, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.find(epoch); s != nil {
		s.sent = max(s.sent, last)
	}
}

// acknowledged checks and records an acknowledgement of seqs up to last.
func (l *ledger) acknowledged(epoch, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.find(epoch)
	if s == nil || last > s.sent {
		l.report(broken, 1, "seq %d was acknowledged under epoch %s, which did not send it", last, oracle.EpochName(epoch))
		return
	}
	if last > s.acked {
		l.acked += last - s.acked
		s.acked = last
	}
	l.raise(s, last, "acknowledged")
}

// raise records that the records of a session up to last are durable.
func (l *ledger) raise(s *session, last uint64, how string) {
	s.durable = max(s.durable, last)
	if next := l.next(s); next != nil && last > next.base {
		l.report(lost, last-next.base, "seq %d was %s under epoch %s, although the stream ended at seq %d when epoch %s was opened",
			last, how, oracle.EpochName(s.epoch), next.base, oracle.EpochName(next.epoch))
	}
}

func (l *ledger) next(s *session) *session {
	i, _ := slices.BinarySearchFunc(l.sessions, s.epoch, func(s session, e uint64) int { return cmp.Compare(s.epoch, e) })
	if i+1 < len(l.sessions) {
		return &l.sessions[i+1]
	}
	return nil
}

// sessionOf returns the session to which seq belongs, or nil if no session has sent it.
func (l *ledger) sessionOf(seq uint64) *session {
	i, _ := slices.BinarySearchFunc(l.sessions, seq, func(s session, seq uint64) int { return cmp.Compare(s.base, seq) })
	if i == 0 {
		return nil
	}
	// This is the last session that begins before seq. The ones after it begin at seq or
	// later.
	if s := &l.sessions[i-1]; seq <= s.sent {
		return s
	}
	return nil
}

// durable returns the seq up to which all records were acknowledged or read. A read from
// the leader that begins after this call must return them all.
func (l *ledger) durable() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.sessions); n > 0 {
		return l.sessions[n-1].durable
	}
	return 0
}

func (l *ledger) acknowledgedRecords() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked
}

// read checks the records that a replica has returned and records that they are durable.
// Replicas return only committed records, which must never disappear.
func (l *ledger) read(rs []record.Record, where string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range rs {
		if s := l.check(&rs[i], where); s != nil {
			l.raise(s, rs[i].Seq, "read")
		}
	}
}

// check compares a record with the one that belongs at its seq. It returns the record's
// session, or nil if the record is wrong.
func (l *ledger) check(r *record.Record, where string) *session {
	s := l.sessionOf(r.Seq)
	if s == nil {
		l.report(broken, 1, "%s: seq %d was never sent", where, r.Seq)
		return nil
	}
	if (oracle.Origin{Writer: s.writer, Epoch: s.epoch, Seq: r.Seq}).Wrote(r, l.sym) {
		return s
	}
	k, what := oracle.Judge(r, l.sym)
	l.report(k, 1, "%s: seq %d must be that of epoch %s: %s", where, r.Seq, oracle.EpochName(s.epoch), what)
	return nil
}

// replay returns the check of one replica's complete stream against the ledger. All sessions must have ended.
func (l *ledger) replay(replica string, end uint64) *oracle.Stream {
	return &oracle.Stream{Replica: replica, End: end, Report: l.report, Each: func(r *record.Record) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.check(r, replica)
	}}
}
