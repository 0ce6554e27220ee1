package store

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// In a replay each stream may be at another entry. The result must be what the first application gave.
func TestDeliveriesAreReplayed(t *testing.T) {
	a, b := symbols[0], symbols[1]
	deliver := func(s *Shard, index, epoch, before, firstA, firstB uint64) error {
		return s.Deliver(index, epoch, before, []record.Batch{makeBatch(t, a, epoch, firstA, 5), makeBatch(t, b, epoch, firstB, 5)})
	}
	log := []func(*Shard) error{
		func(s *Shard) error { return s.SetOwned(1, []record.Symbol{a, b}) },
		func(s *Shard) error { return s.Reserve(2) },
		func(s *Shard) error { return deliver(s, 3, 7, 0, 1, 1) },
		func(s *Shard) error { return deliver(s, 4, 8, 10, 6, 9) },  // b has a gap
		func(s *Shard) error { return deliver(s, 5, 6, 99, 11, 6) }, // an earlier sender
		func(s *Shard) error { return s.SetOwned(6, symbols[:3]) },
		func(s *Shard) error { return deliver(s, 7, 9, 15, 11, 6) },
	}
	refusals := map[int]error{3: rpcerr.ErrGap, 4: rpcerr.ErrFenced}
	for _, flushed := range []record.Symbol{a, b, record.Symbol(Delivered)} {
		for at := 2; at < len(log); at++ {
			fs := vfs.NewMem()
			s := mustOpen(t, fs, "shard", Options{})
			for i, apply := range log[:at+1] {
				if err := apply(s); !errors.Is(err, refusals[i]) {
					t.Fatalf("entry %d: %v, want %v", i+1, err, refusals[i])
				}
			}
			if err := s.flushInstrument(s.owned.Load().bySymbol.get(flushed)); err != nil {
				t.Fatal(err)
			}
			mustClose(t, s)
			s = mustOpen(t, fs, "shard", Options{})
			for _, apply := range log {
				if err := apply(s); err != nil && rpcerr.FromError(err) == nil {
					t.Fatal(err)
				}
			}
			position, epoch := s.Mark(Delivered)
			if !slices.Equal(scan(t, s, a, ScanOptions{}), makeRecords(a, 1, 15)) || !slices.Equal(scan(t, s, b, ScanOptions{}), makeRecords(b, 1, 10)) ||
				position != 15 || epoch != 9 || len(s.Owned()) != 3 {
				t.Errorf("%s flushed after entry %d: position %d of epoch %d, instruments %v", flushed, at+1, position, epoch, s.Owned())
			}
			mustClose(t, s)
		}
	}
}
