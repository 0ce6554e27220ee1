package oracle

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// state is what clients can observe of a stream.
type state struct {
	Position
	chain uint32
}

type method int

const (
	opening method = iota
	appending
	readingStats
	readingEnd
)

// call is a request and, later, its answer.
type call struct {
	method   method
	from, to Position // a batch holds the records after from up to to; opening sets only to.Epoch
	known    Position
	writer   *simulatedWriter

	began, ended int64 // ended is math.MaxInt64 without an answer
	applied      bool
	accepted     bool
	shown        state // the state after the call
}

// apply is the sequential specification of a stream.
func (s state) apply(c *call) (next state, accepted bool) {
	switch {
	case c.method == opening && c.to.Epoch > s.Epoch:
		s.Epoch = c.to.Epoch
	case c.method == appending && c.from == s.Position:
		s.Position, s.chain = c.to, (&Ledger{sym: symA}).extend(batchEnd{s.Seq, s.chain}, s.Epoch, c.to.Seq)
	default:
		return s, false
	}
	return s, true
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, in, _ any) (bool, any) {
		c := in.(*call)
		next, accepted := s.(state).apply(c)
		switch {
		case c.ended == math.MaxInt64: // as the last of all calls, it has no visible effect
			return true, next
		case c.method == readingStats:
			return c.shown == next, next
		case c.method == readingEnd:
			return c.shown.Seq == next.Seq, next
		}
		return c.accepted == accepted && c.shown.Position == next.Position, next
	},
}

type simulatedWriter struct {
	incarnation, session uint64
	at                   Position // zero unless the stream is open
	waits                bool
}

// simulation runs clients against a stream, one step at a time in a random order. Now and then the stream misbehaves.
type simulation struct {
	random  *rand.Rand
	ledger  *Ledger
	writers []*simulatedWriter
	states  []state // the last is the present one
	calls   []*call
	pending []*call
	now     int64
}

func (s *simulation) step() {
	s.now++
	if len(s.pending) == 0 || len(s.pending) < 5 && s.random.IntN(3) == 0 {
		s.begin()
		return
	}
	i := s.random.IntN(len(s.pending))
	switch c := s.pending[i]; {
	case c.writer != nil && s.random.IntN(12) == 0: // the writer gives up, but its request may still arrive
		c.writer.at, c.writer.waits = Position{}, false
		c.writer = nil
	case !c.applied:
		s.apply(c)
	default:
		s.pending = slices.Delete(s.pending, i, i+1)
		if c.writer != nil || c.method >= readingStats {
			s.answer(c)
		}
	}
}

func (s *simulation) begin() {
	if s.random.IntN(15) == 0 || s.writers == nil {
		s.writers = append(s.writers, &simulatedWriter{incarnation: uint64(len(s.writers) + 1)})
	}
	c := &call{method: readingStats + method(s.random.IntN(2)), known: s.ledger.Known(), began: s.now, ended: math.MaxInt64}
	switch w := s.writers[max(len(s.writers)-1-s.random.IntN(4)/3, 0)]; {
	case w.waits || s.random.IntN(4) == 0:
	case w.at.Epoch == 0:
		w.session++
		c.method, c.to.Epoch, c.writer, w.waits = opening, epochOf(w.incarnation, w.session), w, true
		s.ledger.Opening(c.to.Epoch)
	default:
		c.method, c.from, c.to, c.writer, w.waits = appending, w.at, Position{w.at.Epoch, w.at.Seq + 1 + s.random.Uint64N(3)}, w, true
		s.ledger.Sending(c.to.Epoch, c.to.Seq)
	}
	s.calls, s.pending = append(s.calls, c), append(s.pending, c)
}

func (s *simulation) apply(c *call) {
	present := s.states[len(s.states)-1]
	old := s.states[max(len(s.states)-2-s.random.IntN(3), 0)]
	from, fault := present, s.random.IntN(150)
	switch fault {
	case 0, 1: // a deposed leader answers, or writes are lost
		from = old
	case 2: // nobody is fenced
		if c.method == appending {
			from.Epoch = c.from.Epoch
		}
	}
	c.applied = true
	c.shown, c.accepted = from.apply(c)
	if fault != 0 && c.shown != present {
		s.states = append(s.states, c.shown)
	}
	if c.method == appending && c.accepted {
		return // an acknowledgement only repeats the request
	}
	switch fault {
	case 3:
		c.shown.Seq++
	case 4:
		c.shown.Seq -= min(c.shown.Seq, 1)
	case 5:
		c.shown.chain++
	case 6:
		if !c.accepted {
			c.shown.Epoch++
		}
	}
}

// answer tells the ledger what lab/workload would.
func (s *simulation) answer(c *call) {
	c.ended = s.now
	l, p := s.ledger, c.shown.Position
	switch {
	case c.method == readingStats:
		l.SawStats(c.known, &storagepb.InstrumentStats{Epoch: p.Epoch, LastSeq: p.Seq, Chain: c.shown.chain, TableRecords: p.Seq}, "stats")
		return
	case c.method == readingEnd:
		l.SawEnd(c.known, p.Seq, "scan")
		return
	case !c.accepted:
		if l.Saw(c.known, p, "refusal"); p.Epoch <= c.to.Epoch {
			l.Report(Broken, 1, "refused although no higher epoch is open")
		}
		p = Position{}
	case c.method == opening:
		l.Opened(p, nil)
	default:
		l.Acknowledged(p)
	}
	c.writer.at, c.writer.waits = p, false
}

// The ledger needs no search and little memory, but its verdict is that of a general checker of linearizability.
func TestLedgerAgreesWithPorcupine(t *testing.T) {
	long.Scenario(t)
	const seeds = 5000
	illegal := 0
	for seed := range uint64(seeds) {
		found := NewFindings(func(string) {})
		s := &simulation{random: rand.New(rand.NewPCG(seed, 0)), ledger: NewLedger(symA, found), states: []state{{}}}
		for range 120 {
			s.step()
		}
		var history []porcupine.Operation
		for _, c := range s.calls {
			history = append(history, porcupine.Operation{Input: c, Call: c.began, Return: c.ended})
		}
		legal := porcupine.CheckOperations(model, history)
		if legal != (found.Total() == 0) {
			for _, c := range s.calls {
				t.Logf("%+v", *c)
			}
			t.Fatalf("seed %d: linearizable: %t; the ledger found %q", seed, legal, found.List())
		}
		if !legal {
			illegal++
		}
	}
	if t.Logf("%d of %d histories are not linearizable", illegal, seeds); illegal < seeds/4 || illegal > seeds*3/4 {
		t.Error("one verdict is hardly tried")
	}
}
