package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Defaults of Config.Window and Config.BatchRecords for filling a shard.
const (
	fillWindow       = 8
	fillBatchRecords = 1000
)

// streams writes to one shard's streams while the journal is not open. It lasts for one attempt of Establish. Opening it
// takes a tenure, which fences earlier processes of the same exchange. A later tenure ends it with ErrSuperseded.
type streams struct {
	*Config
	ctx      context.Context
	shard    string
	answered func()

	epoch  uint64
	limit  uint64 // the last epoch that is not a later writer's
	opened map[record.Symbol]bool
	link   Link[[][]byte] // nil before the first batch
}

// newStreams writes with an epoch above the given one, until ctx ends. It calls answered whenever the shard has.
func (c *Config) newStreams(ctx context.Context, shard string, above uint64, answered func()) *streams {
	return &streams{Config: c, ctx: ctx, shard: shard, answered: answered, epoch: c.NextTenure(above), limit: Epoch(c.Incarnation, math.MaxUint32)}
}

// openAll fences all earlier writers of the shard's streams, and returns the last record of each that has one. known are
// streams of any shard that the map may not name.
func (s *streams) openAll(known []record.Symbol) ([]record.Record, error) {
	syms, err := s.list(known)
	if err != nil {
		return nil, err
	}
	for s.epoch <= s.limit {
		s.opened = make(map[record.Symbol]bool, len(syms))
		last, err := s.openEach(syms)
		if err == nil {
			s.limit = s.NextTenure(s.epoch) - 1
			return last, nil
		}
		other := fencedBy(err)
		isTenureUsed := s.epoch <= other && other <= s.limit // by this process or an earlier one
		if !isTenureUsed {
			return nil, s.explain(err)
		}
		s.epoch = s.NextTenure(other)
	}
	return nil, fmt.Errorf("%w: "+AdviceRestart, ErrSessions)
}

// list returns the shard's streams in order.
func (s *streams) list(known []record.Symbol) (syms []record.Symbol, err error) {
	m := s.Storage.Map()
	if len(cmp.Or(m.Shard(s.shard), new(client.Shard)).Patterns) > 0 {
		held, err := s.held()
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

// held returns the streams that the shard has, but for those that a restore has opened last.
func (s *streams) held() (map[record.Symbol]bool, error) {
	all, err := s.Storage.Streams(s.ctx, s.shard)
	if err != nil {
		return nil, err
	}
	held := make(map[record.Symbol]bool, len(all))
	for _, st := range all {
		sym, err := record.MakeSymbol(st.Instrument)
		if err != nil {
			return nil, err
		}
		if !Restored(st.Epoch) {
			held[sym] = true
		}
	}
	return held, nil
}

// openEach opens streams, and returns their last records.
func (s *streams) openEach(syms []record.Symbol) (last []record.Record, err error) {
	for len(syms) > 0 {
		ends, err := s.Storage.OpenStreams(s.ctx, syms, s.epoch)
		if err != nil {
			return nil, err
		}
		for i, end := range ends {
			s.opened[syms[i]] = true
			if end.LastSeq > 0 {
				last = append(last, *cmp.Or(end.LastRecord, &record.Record{Header: record.Header{Instrument: syms[i], Seq: end.LastSeq}}))
			}
		}
		syms = syms[len(ends):]
		s.answered()
	}
	return last, nil
}

// add is openAll for one more stream. It returns nothing for a stream that is open.
func (s *streams) add(sym record.Symbol) ([]record.Record, error) {
	if s.opened[sym] {
		return nil, nil
	}
	last, err := s.openEach([]record.Symbol{sym})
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
		return cmp.Or(s.CheckEpoch(other), fmt.Errorf("%w: its streams were opened by another subscriber of the same outbox", ErrSuperseded))
	}
	return err
}

// store is Link.Send for runs of records, each of another stream.
func (s *streams) store(runs []*stream) error {
	var batches [][]byte
	for _, st := range runs {
		for rs := range slices.Chunk(st.run, cmp.Or(s.BatchRecords, fillBatchRecords)) {
			batch, err := record.AppendBatch(nil, s.epoch, rs)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrOutbox, err)
			}
			batches = append(batches, batch)
		}
	}
	for window := range slices.Chunk(batches, cmp.Or(s.Window, fillWindow)) {
		if err := s.send(window); err != nil {
			return s.explain(err)
		}
		s.answered()
	}
	return nil
}

func (s *streams) send(batches [][]byte) error {
	if s.link == nil {
		link, err := s.Storage.Fill(s.ctx, s.shard)
		if err != nil {
			return err
		}
		s.link = link
	}
	return s.link.Send(batches)
}

func (s *streams) close() {
	if s.link != nil {
		s.link.Close()
	}
}
