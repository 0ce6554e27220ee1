package outbox

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

// Void reports whether r is a placeholder. Recovery writes one for each global sequence number that was used before a
// machine crash but whose record is lost here. A void is zero except for GlobalSeq and FlagLast. Readers skip it.
func Void(r *record.Record) bool { return r.Type == 0 }

// checkSlot checks that slot i of s holds record g, intact and with valid values.
func (s *segment) checkSlot(i, g uint64) error {
	if err := s.checkWhole(i, g); err != nil || Void(&s.slots[i]) {
		return err
	}
	if err := s.slots[i].Check(); errors.Is(err, ErrVersion) { // it is intact, so a later build wrote it
		return fmt.Errorf("offset %d: record %d: %w", slotOffset(i), g, err)
	} else if err != nil {
		return fmt.Errorf("%w: offset %d: record %d: %w", ErrDamaged, slotOffset(i), g, err)
	}
	return nil
}

// checkWhole checks that slot i of s holds record g, and that its check word matches.
func (s *segment) checkWhole(i, g uint64) error {
	r := &s.slots[i]
	if r.GlobalSeq != g {
		return fmt.Errorf("%w: offset %d: the slot of record %d holds record %d", ErrDamaged, slotOffset(i), g, r.GlobalSeq)
	}
	if s.checks[i] != seal.Word(r) {
		return fmt.Errorf("%w: offset %d: record %d is torn or corrupt: its check word at offset %d differs",
			ErrDamaged, slotOffset(i), g, segmentHeader+len(s.slots)*record.Size+int(i)*checkBytes)
	}
	return nil
}

// slotOffset returns where slot i lies in its file.
func slotOffset(i uint64) int64 { return segmentHeader + int64(i)*record.Size }
