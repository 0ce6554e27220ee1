package direct

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/task"
	"github.com/countinghouse/countinghouse/internal/shards/placement"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// streams implements journal.Streams. Its first session takes a tenure, which fences earlier processes of the same
// exchange. A later tenure then ends it with journal.ErrSuperseded.
type streams struct {
	Adapter
	config               *journal.Config
	host                 task.Host
	shard                string
	meter                func(batches, stored int)
	window, batchRecords int

	epoch, limit uint64 // of this session, and of the last that may be used
	tenured      bool

	shards *client.Map // of owners
	owners placement.Rules[string]

	ctx      context.Context // of the session
	cancel   context.CancelFunc
	held     map[record.Symbol]uint64 // the last stored seq of each open stream
	lookedAt time.Time
	batches  chan []byte // nil before the session's first
	answers  chan answer
}

type answer struct {
	client.Ack
	err error
}

func (s *streams) Owner(sym record.Symbol) string {
	if m := s.Storage.Shards(); m != s.shards {
		s.shards, s.owners = m, placement.Rules[string]{}
		for i := range m.Shards {
			s.owners.Add(m.Shards[i].Name, m.Shards[i].Instruments, m.Shards[i].Patterns)
		}
	}
	owner, ok := s.owners.Owner(sym.String())
	if !ok {
		s.shards = nil // the Storage may change its map in place
	}
	return owner
}

func (s *streams) Open(ctx context.Context, known []record.Symbol) (last []record.Record, err error) {
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.batches, s.lookedAt = nil, s.host.Now()
	syms, err := s.list(known)
	for again := err == nil; again; {
		if s.epoch >= s.limit {
			err = fmt.Errorf("%w: "+journal.AdviceRestart, journal.ErrSessions)
			break
		}
		s.epoch, s.held = s.epoch+1, make(map[record.Symbol]uint64, len(syms))
		last, err = s.open(syms)
		other := fencedBy(err)
		if again = !s.tenured && s.epoch <= other && other <= s.limit; again { // this or an earlier process has used the tenure
			s.epoch = s.config.NextTenure(other) - 1
		}
	}
	if err != nil {
		s.Close()
		return nil, s.explain(err)
	}
	s.tenured, s.limit = true, s.config.NextTenure(s.epoch)-1
	return last, nil
}

// list returns the shard's streams in order.
func (s *streams) list(known []record.Symbol) (syms []record.Symbol, err error) {
	m := s.Storage.Shards()
	if len(cmp.Or(m.Shard(s.shard), new(client.Shard)).Patterns) > 0 {
		held, err := s.ask()
		if err != nil {
			return nil, err
		}
		m = m.Naming(slices.Values(slices.AppendSeq(known, maps.Keys(held))))
	}
	for _, name := range cmp.Or(m.Shard(s.shard), new(client.Shard)).Instruments {
		syms = append(syms, record.MustSymbol(name))
	}
	slices.SortFunc(syms, record.Symbol.Compare)
	return syms, nil
}

func (s *streams) ask() (map[record.Symbol]uint64, error) {
	ctx, cancel := s.host.WithTimeout(s.ctx, s.OpenTimeout)
	defer cancel()
	return s.Storage.Held(ctx, s.shard)
}

// open opens streams with the session's epoch, and returns their last records.
func (s *streams) open(syms []record.Symbol) (last []record.Record, err error) {
	for len(syms) > 0 {
		ctx, cancel := s.host.WithTimeout(s.ctx, s.OpenTimeout)
		ends, err := s.Storage.OpenStreams(ctx, syms, s.epoch)
		if cancel(); err != nil {
			return nil, err
		}
		for i, end := range ends {
			if s.held[syms[i]] = end.LastSeq; end.LastSeq > 0 {
				last = append(last, *cmp.Or(end.LastRecord, &record.Record{Header: record.Header{Instrument: syms[i], Seq: end.LastSeq}}))
			}
		}
		syms = syms[len(ends):]
		s.meter(0, 0)
	}
	return last, nil
}

func (s *streams) Add(sym record.Symbol) ([]record.Record, error) {
	if _, open := s.held[sym]; open {
		return nil, nil
	}
	last, err := s.open([]record.Symbol{sym})
	return last, s.explain(err)
}

// fencedBy returns the epoch for which a shard has refused a call, or 0.
func fencedBy(err error) uint64 {
	if r := rpcerr.FromError(err); r != nil && errors.Is(r, rpcerr.ErrFenced) {
		return r.Epoch
	}
	return 0
}

// explain makes a later writer's fence permanent. An epoch of the own tenure only means that an answer was lost.
func (s *streams) explain(err error) error {
	if other := fencedBy(err); other > s.limit {
		return cmp.Or(s.config.CheckEpoch(other), fmt.Errorf("%w: its streams were opened by another subscriber of the same outbox", journal.ErrSuperseded))
	}
	return err
}

func (s *streams) Close() { s.cancel() }

func (s *streams) Store(runs [][]record.Record) error {
	var full, rest [][]record.Record
	for _, run := range runs {
		for rs := range slices.Chunk(run, s.batchRecords) {
			if len(rs) == s.batchRecords {
				full = append(full, rs)
			} else {
				rest = append(rest, rs)
			}
		}
	}
	defer s.meter(0, 0)
	if err := s.send(append(full, rest...)); err != nil {
		return s.explain(err)
	}
	return s.look()
}

// send keeps a window of batches in flight until all are stored.
func (s *streams) send(all [][]record.Record) error {
	if len(all) > 0 && s.batches == nil {
		if err := s.connect(); err != nil {
			return err
		}
	}
	sent := 0
	for done, rs := range all {
		for ; sent < min(len(all), done+s.window); sent++ {
			batch, err := record.AppendBatch(nil, s.epoch, all[sent])
			if err != nil {
				return fmt.Errorf("%w: %w", journal.ErrOutbox, err)
			}
			task.Send(s.ctx, s.host, s.batches, batch)
		}
		s.meter(sent-done, 0)
		ack, err := s.receive(s.AckTimeout)
		first, last := &rs[0], rs[len(rs)-1].Seq
		switch {
		case err != nil:
			return err
		case ack.Error != nil && !errors.Is(ack.Error, rpcerr.ErrDuplicate):
			return fmt.Errorf("append: %w", ack.Error)
		case ack.Instrument != first.Instrument || ack.FirstSeq != first.Seq || ack.LastSeq < last:
			return fmt.Errorf("answer for %s seq %d to %d: expected %s seq %d to %d", ack.Instrument, ack.FirstSeq, ack.LastSeq, first.Instrument, first.Seq, last)
		}
		s.held[first.Instrument] = last
		s.meter(sent-done-1, 1)
	}
	return nil
}

func (s *streams) receive(within time.Duration) (client.Ack, error) {
	a, ok := task.Receive(s.ctx, s.host, within, s.answers)
	if !ok {
		a.err = cmp.Or(s.ctx.Err(), fmt.Errorf("no answer within %v: %w", within, context.DeadlineExceeded))
	}
	return a.Ack, a.err
}

// connect starts the tasks that block on the leader. They end with the session. The first answer says that the leader
// was found.
func (s *streams) connect() error {
	ctx, batches, answers := s.ctx, make(chan []byte, s.window), make(chan answer, s.window)
	s.batches, s.answers = batches, answers
	s.host.Go(func() {
		stream, err := s.Storage.Append(ctx, s.shard)
		if task.Send(ctx, s.host, answers, answer{err: err}); err != nil {
			return
		}
		defer stream.Close()
		s.host.Go(func() {
			for a := (answer{}); a.err == nil && ctx.Err() == nil; task.Send(ctx, s.host, answers, a) {
				a.Ack, a.err = stream.Recv()
			}
		})
		for err == nil {
			batch, ok := task.Receive(ctx, s.host, task.Forever, batches)
			if !ok {
				return
			}
			err = stream.Send(batch)
		}
		if s.host.Sleep(ctx, s.config.RetryMin) { // Recv usually knows a better reason
			task.Send(ctx, s.host, answers, answer{err: fmt.Errorf("send: %w", err)})
		}
	})
	_, err := s.receive(s.OpenTimeout)
	return err
}

// look checks now and then that the shard still has what it acknowledged. A loss in an idle stream would go unnoticed.
func (s *streams) look() error {
	if s.host.Since(s.lookedAt) < s.AckTimeout {
		return nil
	}
	held, err := s.ask()
	if s.lookedAt = s.host.Now(); err != nil || held == nil { // the next batch reports a shard that is down
		return nil
	}
	for sym, seq := range s.held {
		if held[sym] < seq {
			return errors.New("the shard lacks records that it had acknowledged, as after a restore")
		}
	}
	return nil
}
