package search

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// shard is one stream in memory. Its last records are in the journal only.
type shard struct {
	Storage
	records []record.Record
	read    int
}

// add appends n orders or trades of an account. The id of each is its seq.
func (s *shard) add(n int, typ record.Type, account uint64) {
	for range n {
		r := record.Record{Header: record.Header{Type: typ, Seq: uint64(len(s.records) + 1)}}
		if typ == record.TypeOrderInsert {
			r.OrderInsert().Account = account
		} else {
			r.TradeExecuted().MakerAccount = account
		}
		s.records = append(s.records, r)
	}
}

func (s *shard) Get(_ context.Context, _ record.Symbol, by client.ByID, _ client.Replica, yield client.Yield) error {
	for i := by.FromSeq - 1; i < uint64(len(s.records)) && by.Limit > 0; i++ {
		if s.records[i].HasID(record.ID{Kind: record.AccountID, Value: by.Account}) {
			s.read, by.Limit = s.read+1, by.Limit-1
			if err := yield(s.records[i : i+1]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *shard) Voids(context.Context, record.Symbol, client.Replica) (client.Voids, error) {
	return nil, nil
}

func (s *shard) Instrument(context.Context, record.Symbol, client.Replica) (*storagepb.InstrumentStats, error) {
	return &storagepb.InstrumentStats{LastSeq: uint64(max(0, len(s.records)-100))}, nil
}

func (s *shard) open(t *testing.T, gaps *Gaps) *Stream {
	t.Helper()
	stream, err := Open(t.Context(), s, "A", gaps)
	if err != nil {
		t.Fatal(err)
	}
	s.read = 0
	return stream
}

type direction func(*Stream, context.Context, Filter, uint64, uint64, Yield) error

func first(t *testing.T, s *Stream, walk direction, f Filter, from, to uint64, limit int) (seqs []uint64) {
	t.Helper()
	err := walk(s, t.Context(), f, from, to, func(r *record.Record) error {
		if seqs = append(seqs, r.Seq); len(seqs) == limit {
			return ErrEnough
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return seqs
}

func TestSearchesFindWhatAScanFinds(t *testing.T) {
	for seed := range uint64(10) {
		dice, s, gaps := rand.New(rand.NewPCG(seed, 1)), new(shard), new(Gaps)
		for range 60 {
			s.add(1<<dice.IntN(11), []record.Type{record.TypeOrderInsert, record.TypeTradeExecuted}[dice.IntN(2)], 1+dice.Uint64N(4)/3)
			f, n := Filter{Account: 1, Kind: Kind(dice.IntN(4))}, uint64(len(s.records))
			from, to, limit := []uint64{0, dice.Uint64N(n + 2)}[dice.IntN(2)], []uint64{End, dice.Uint64N(n + 2)}[dice.IntN(2)], 1<<dice.IntN(14)
			var want []uint64
			for i := range s.records {
				if r := &s.records[i]; r.Seq >= from && r.Seq <= to && r.HasID(record.ID{Kind: record.AccountID, Value: 1}) && f.Kind.has(r) {
					want = append(want, r.Seq)
				}
			}
			walk := direction((*Stream).Forward)
			switch dice.IntN(3) {
			case 0:
				walk = (*Stream).Backward
				slices.Reverse(want)
			case 1:
				value := from
				var err error
				if from, err = s.open(t, gaps).Seek(t.Context(), f, func(r *record.Record) (bool, bool) { return r.Seq >= value, true }); err != nil {
					t.Fatal(err)
				}
			}
			if got := first(t, s.open(t, gaps), walk, f, from, to, limit); !slices.Equal(got, want[:min(limit, len(want))]) {
				t.Fatalf("seed %d, %+v from %d to %d: %d records, want %d", seed, f, from, to, len(got), min(limit, len(want)))
			}
		}
	}
}

func TestASearchCostsWhatItFinds(t *testing.T) {
	long.Scenario(t)
	s, gaps := new(shard), new(Gaps)
	s.add(1, record.TypeTradeExecuted, 1)
	s.add(100_000, record.TypeOrderInsert, 1)
	s.add(100_000, record.TypeOrderInsert, 2) // the account has been quiet since
	orders, trades := Filter{Account: 1, Kind: Orders}, Filter{Account: 1, Kind: Money}
	for name, walk := range map[string]direction{"forward": (*Stream).Forward, "backward": (*Stream).Backward} {
		if got := first(t, s.open(t, gaps), walk, orders, 0, End, 10); len(got) != 10 || s.read > 1000 {
			t.Errorf("%s: %d records read for %d orders", name, s.read, len(got))
		}
		first(t, s.open(t, gaps), walk, trades, 0, End, 10)
		if got := first(t, s.open(t, gaps), walk, trades, 0, End, 10); len(got) != 1 || s.read > 1000 {
			t.Errorf("%s, the second time: %d records read for %d trades", name, s.read, len(got))
		}
		gaps = new(Gaps)
	}
	seq, err := s.open(t, gaps).Seek(t.Context(), orders, func(r *record.Record) (bool, bool) { return r.Seq >= 77_777, true })
	if err != nil || seq != 77_777 || s.read > 1000 {
		t.Errorf("%d records read to find seq %d: %v", s.read, seq, err)
	}
}

func TestASearchThatIsRefusedGetsFurtherNextTime(t *testing.T) {
	s, gaps := new(shard), new(Gaps)
	s.add(1, record.TypeTradeExecuted, 1)
	s.add(20_000, record.TypeOrderInsert, 1)
	for attempt := 1; attempt < 20; attempt++ {
		stream := s.open(t, gaps)
		stream.read.Store(RecordsMax - 10_000)
		err := stream.Backward(t.Context(), Filter{Account: 1, Kind: Money}, 0, End, func(*record.Record) error { return nil })
		if err == nil && attempt > 1 {
			return
		}
		if !errors.Is(err, ErrTooMany) {
			t.Fatalf("attempt %d: %v", attempt, err)
		}
	}
	t.Error("it never ends")
}
