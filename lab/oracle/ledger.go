package oracle

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// batchesKept bounds how many batch ends a Ledger remembers: 1 MiB. It forgets whole sessions, oldest first, but never
// the latest. It can not check the chain of a state that it has forgotten.
const batchesKept = 1 << 16

// Position is a state of a stream: the open epoch and the last seq. Opening and appending only raise it.
type Position struct{ Epoch, Seq uint64 }

func (p Position) String() string { return fmt.Sprintf("epoch %s, seq %d", EpochName(p.Epoch), p.Seq) }

// Ledger checks, while a test runs, that the history of one instrument's stream is linearizable. Its memory grows with the
// number of sessions and the batches of the latest, not with all records. It is safe for concurrent use.
//
// A session begins when an epoch is opened at some last seq, its base. Opening an epoch fences all lower ones, so
//
//	the records base(i)+1 … base(i+1) come from session i, and from no other.
//
// Thus all states of a stream lie on one line, and every answer says where on it the call took effect. No search for an
// order is needed. The history is linearizable if each answer's Position
//
//   - lies on that line, at the end of a batch,
//   - results from requests that were sent before the answer arrived, and
//   - is not before a Position that anybody knew when the call began.
//
// Callers record what they send before they send it, and what they learn after they have learned it. Then the checks
// hold, whatever the order of the goroutines.
type Ledger struct {
	sym   record.Symbol
	found *Findings

	mu        sync.Mutex
	sessions  []session       // ascending by epoch; the first is the empty stream, with epoch 0
	attempted map[uint64]bool // epochs that may get opened, and have no session yet
	acked     uint64          // number of acknowledged records, each counted once
	trimming  uint64          // highest seq that may have been trimmed
	batches   int             // sum of the lengths of the sessions' ends
	forgotten int             // the sessions before this index have no ends
}

// session is what is known about one opened epoch.
//
// Invariant: base ≤ durable ≤ sent.
type session struct {
	epoch    uint64
	base     uint64     // last seq of the stream when the session was opened
	sent     uint64     // highest seq that may have been sent
	acked    uint64     // highest acknowledged seq
	durable  uint64     // highest seq that was acknowledged to, or read by, anybody
	answered bool       // the writer was told that it has opened the epoch
	ends     []batchEnd // base, then the end of each batch; nil if unknown
}

type batchEnd struct {
	seq   uint64
	chain uint32 // CRC32C over the stream's records up to seq
}

// NewLedger returns the ledger of an empty stream. It adds violations to found.
func NewLedger(sym record.Symbol, found *Findings) *Ledger {
	return &Ledger{sym: sym, found: found, sessions: []session{{ends: []batchEnd{{}}}}, batches: 1, attempted: map[uint64]bool{}}
}

// Symbol returns the instrument.
func (l *Ledger) Symbol() record.Symbol { return l.sym }

// Report adds a finding about n of the instrument's records.
func (l *Ledger) Report(k Kind, n uint64, format string, args ...any) {
	l.found.Add(k, n, "%s: %s", l.sym, fmt.Sprintf(format, args...))
}

// Known returns the highest Position that any answer has shown. A linearizable call that begins afterwards must not
// show a lower one.
func (l *Ledger) Known() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sessions[len(l.sessions)-1]
	return Position{s.epoch, s.durable}
}

// Acked returns the number of acknowledged records.
func (l *Ledger) Acked() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked
}

// Opening records that a writer is about to open the epoch.
func (l *Ledger) Opening(epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch > l.sessions[len(l.sessions)-1].epoch { // otherwise it must be refused
		l.attempted[epoch] = true
	}
}

// Opened checks and records the answer to OpenStream. last may be nil.
func (l *Ledger) Opened(p Position, last *record.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	const source = "the answer to OpenStream"
	switch s := l.sessionAt(p, source); {
	case s == nil:
		return
	case s.answered:
		l.Report(Broken, 1, "epoch %s was opened twice", EpochName(p.Epoch))
		return
	case s.base != p.Seq:
		l.Report(Broken, 1, "%s shows %s; another answer showed seq %d", source, p, s.base)
	default:
		s.answered = true
	}
	if last != nil {
		l.check(last, source)
	}
}

// Sending records that the writer of an opened epoch is about to send its next batch, which ends at seq last.
func (l *Ledger) Sending(epoch, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, ok := l.find(epoch)
	if !ok {
		return // Opened has reported why
	}
	s := &l.sessions[i]
	s.sent = last
	if n := len(s.ends); n > 0 {
		s.ends = append(s.ends, batchEnd{last, l.extend(s.ends[n-1], epoch, last)})
		l.batches++
	}
	for ; l.batches > batchesKept && l.forgotten < len(l.sessions)-1; l.forgotten++ {
		old := &l.sessions[l.forgotten]
		l.batches, old.ends = l.batches-len(old.ends), nil
	}
}

// extend returns the chain at seq last, given that the records after from are those of epoch.
func (l *Ledger) extend(from batchEnd, epoch, last uint64) uint32 {
	for seq := from.seq + 1; seq <= last; seq++ {
		r := Origin{epoch, seq}.Record(l.sym)
		from.chain = crc32.Update(from.chain, record.Castagnoli, r.Bytes())
	}
	return from.chain
}

// Acknowledged checks and records the acknowledgement of the batch that ends at p.
func (l *Ledger) Acknowledged(p Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.show(p, "an acknowledgement"); s != nil && p.Seq > s.acked {
		l.acked += p.Seq - s.acked
		s.acked = p.Seq
	}
}

// Saw checks and records the Position in an answer, such as a refusal. known is what Known returned before the call
// began, or zero if the answer may be stale. source names the answer in findings.
func (l *Ledger) Saw(known, p Position, source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saw(known, p, source)
}

func (l *Ledger) saw(known, p Position, source string) *session {
	const format = "%s shows %s; %s was known before the call began"
	if p.Seq < known.Seq {
		l.Report(Lost, known.Seq-p.Seq, format, source, p, known)
	} else if p.Epoch < known.Epoch {
		l.Report(Broken, 1, format, source, p, known)
	}
	return l.show(p, source)
}

// SawStats is Saw for an instrument's statistics. It also checks their chain and counts.
func (l *Ledger) SawStats(known Position, st *storagepb.InstrumentStats, source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := Position{st.GetEpoch(), st.GetLastSeq()}
	if s := l.saw(known, p, source); s != nil {
		if end, ok := s.endAt(p.Seq); ok && end.chain != st.GetChain() {
			l.Report(Broken, 1, "%s shows the chain %08x at %s, not %08x", source, st.GetChain(), p, end.chain)
		}
	}
	l.checkTrimmed(st.GetTrimmedSeq(), source)
	if st.GetMemtableRecords()+st.GetTableRecords() != p.Seq-st.GetTrimmedSeq() {
		l.Report(Broken, 1, "%s shows %d records in memory and %d in tables, but seq %d to %d",
			source, st.GetMemtableRecords(), st.GetTableRecords(), st.GetTrimmedSeq()+1, p.Seq)
	}
}

// SawEnd is Saw for an answer that shows where the stream ends, but not its epoch.
func (l *Ledger) SawEnd(known Position, last uint64, source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessionOf(last)
	if last > 0 && s == nil {
		l.Report(Broken, 1, "%s: seq %d was never sent", source, last)
		return
	}
	p := Position{Seq: last}
	if s != nil {
		p.Epoch = s.epoch
	}
	known.Epoch = 0 // later epochs may have been opened at the same seq
	l.saw(known, p, source)
}

// Read checks the records that a replica has returned and records that they are durable. Replicas return only
// committed records, which must never disappear.
func (l *Ledger) Read(rs []record.Record, source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range rs {
		if s := l.check(&rs[i], source); s != nil {
			l.raise(s, rs[i].Seq, source)
		}
	}
}

// Trimming records that the records up to a durable seq are about to be trimmed, and returns the chain there. It
// returns false if it has forgotten that chain.
func (l *Ledger) Trimming(seq uint64) (chain uint32, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessionOf(seq)
	if s == nil || s.ends == nil {
		return 0, false
	}
	l.trimming = max(l.trimming, seq)
	i, _ := s.findEnd(seq) // not 0, because seq is above the base
	return l.extend(s.ends[i-1], s.epoch, seq), true
}

// Trimmed returns the highest seq that may have been trimmed.
func (l *Ledger) Trimmed() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.trimming
}

// SawTrimmed checks an answer that says that the records up to seq are trimmed.
func (l *Ledger) SawTrimmed(seq uint64, source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkTrimmed(seq, source)
}

func (l *Ledger) checkTrimmed(seq uint64, source string) {
	if seq > l.trimming {
		l.Report(Lost, seq-l.trimming, "%s: records up to seq %d are trimmed; nobody asked for more than seq %d", source, seq, l.trimming)
	}
}

// Replay returns the check of a replica's records from seq after+1 to the end. Nobody may write any more, and the
// last answer must have shown the end.
func (l *Ledger) Replay(replica string, after uint64) *Stream {
	return &Stream{ledger: l, replica: replica, last: after, end: l.Known().Seq}
}

// The methods below require mu.

func (l *Ledger) find(epoch uint64) (index int, ok bool) {
	return slices.BinarySearchFunc(l.sessions, epoch, func(s session, e uint64) int { return cmp.Compare(s.epoch, e) })
}

// show checks that p is a state of the stream, and records that it was reached. It returns p's session, or nil after a
// finding.
func (l *Ledger) show(p Position, source string) *session {
	s := l.sessionAt(p, source)
	if s == nil {
		return nil
	}
	if p.Seq < s.base || p.Seq > s.sent {
		l.Report(Broken, 1, "%s shows %s; that epoch began after seq %d and sent up to seq %d", source, p, s.base, s.sent)
		return nil
	}
	if _, ok := s.endAt(p.Seq); !ok && s.ends != nil {
		l.Report(Broken, 1, "%s shows %s, which is in the middle of a batch", source, p)
	}
	l.raise(s, p.Seq, source)
	return s
}

// sessionAt returns the session of p's epoch, or nil if it can not be open. The first answer that shows an epoch also
// shows its base, because the writer sends nothing before it has called Opened.
func (l *Ledger) sessionAt(p Position, source string) *session {
	i, ok := l.find(p.Epoch)
	if ok {
		return &l.sessions[i]
	}
	if !l.attempted[p.Epoch] {
		l.Report(Broken, 1, "%s shows %s; nobody tried to open that epoch before a higher one was known", source, p)
		return nil
	}
	delete(l.attempted, p.Epoch)
	s := session{epoch: p.Epoch, base: p.Seq, sent: p.Seq, acked: p.Seq, durable: p.Seq}
	if end, ok := l.sessions[i-1].endAt(p.Seq); ok {
		s.ends = []batchEnd{end}
		l.batches++
	}
	l.sessions, l.forgotten = slices.Insert(l.sessions, i, s), min(l.forgotten, i)
	l.checkEnd(&l.sessions[i-1], &s)
	if i+1 < len(l.sessions) {
		l.checkEnd(&s, &l.sessions[i+1])
	}
	return &l.sessions[i]
}

// checkEnd checks that session s can end where next begins.
func (l *Ledger) checkEnd(s, next *session) {
	opened, epoch := Position{next.epoch, next.base}, EpochName(s.epoch)
	switch _, ok := s.endAt(next.base); {
	case next.base < s.durable:
		l.Report(Lost, s.durable-next.base, "the stream was opened at %s; up to seq %d were acknowledged or read under epoch %s", opened, s.durable, epoch)
	case next.base > s.sent:
		l.Report(Broken, next.base-s.sent, "the stream was opened at %s; epoch %s sent up to seq %d only", opened, epoch, s.sent)
	case !ok && s.ends != nil:
		l.Report(Broken, 1, "the stream was opened at %s, in the middle of a batch of epoch %s", opened, epoch)
	}
}

// raise records that the records of a session up to last are durable.
func (l *Ledger) raise(s *session, last uint64, source string) {
	s.durable = max(s.durable, last)
	if i, _ := l.find(s.epoch); i+1 < len(l.sessions) && last > l.sessions[i+1].base {
		next := &l.sessions[i+1]
		l.Report(Lost, last-next.base, "%s shows %s, although the stream was opened at %s", source, Position{s.epoch, last}, Position{next.epoch, next.base})
	}
}

// sessionOf returns the session to which seq belongs, or nil if no session has sent it.
func (l *Ledger) sessionOf(seq uint64) *session {
	// Session i is the first that begins at seq or later.
	i, _ := slices.BinarySearchFunc(l.sessions, seq, func(s session, seq uint64) int { return cmp.Compare(s.base, seq) })
	if i == 0 || seq > l.sessions[i-1].sent {
		return nil
	}
	return &l.sessions[i-1]
}

// check compares a record with the one that belongs at its seq. It returns the record's session, or nil if the record
// is wrong.
func (l *Ledger) check(r *record.Record, source string) *session {
	s := l.sessionOf(r.Seq)
	if s == nil {
		l.Report(Broken, 1, "%s: seq %d was never sent", source, r.Seq)
		return nil
	}
	if (Origin{s.epoch, r.Seq}).wrote(r, l.sym) {
		return s
	}
	k, what := judge(r, l.sym)
	l.Report(k, 1, "%s: seq %d must be that of epoch %s: %s", source, r.Seq, EpochName(s.epoch), what)
	return nil
}

func (s *session) findEnd(seq uint64) (index int, ok bool) {
	return slices.BinarySearchFunc(s.ends, seq, func(e batchEnd, seq uint64) int { return cmp.Compare(e.seq, seq) })
}

func (s *session) endAt(seq uint64) (batchEnd, bool) {
	if i, ok := s.findEnd(seq); ok {
		return s.ends[i], true
	}
	return batchEnd{}, false
}
