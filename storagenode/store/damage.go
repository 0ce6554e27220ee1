package store

import (
	"errors"

	"github.com/countinghouse/countinghouse/record"
)

// Damage returns the first damage that a read, a compaction or Verify has found in the
// shard's files since Open, or nil. A damaged shard still accepts writes and serves its
// undamaged records, but another replica should serve instead.
func (s *Shard) Damage() error {
	if err := s.damage.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *Shard) noteDamage(err error) { s.damage.CompareAndSwap(nil, &err) }

// read passes err through. If err reports damage, it counts the corrupt read and records the damage.
func (s *Shard) read(err error) error {
	if errors.Is(err, record.ErrCorrupt) {
		s.metrics.corruptReads.Add(1)
		s.noteDamage(err)
	}
	return err
}
