package outbox

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/outbox/seal"
	"github.com/countinghouse/countinghouse/record"
)

// Void reports whether r is a placeholder: recovery leaves one for each global
// that was used before a machine went down but whose record is lost here. A
// void has a global number and FlagLast, and is otherwise zero. Readers skip it.
func Void(r *record.Record) bool { return r.Type == 0 }

// checkSlot reports whether slot i of s holds the whole record of global g, with
// values that a record can have.
func (s *segment) checkSlot(i, g uint64) error {
	if err := s.checkWhole(i, g); err != nil {
		return err
	}
	if Void(&s.slots[i]) {
		return nil
	}
	if err := s.slots[i].Check(); err != nil {
		return fmt.Errorf("%w: offset %d: the record of global %d: %w", ErrDamaged, slotOffset(i), g, err)
	}
	return nil
}

// checkWhole reports whether slot i of s holds, word for word, what was sealed
// there as the record of global g.
func (s *segment) checkWhole(i, g uint64) error {
	r := &s.slots[i]
	if r.GlobalSeq != g {
		return fmt.Errorf("%w: offset %d: the slot of global %d holds global %d", ErrDamaged, slotOffset(i), g, r.GlobalSeq)
	}
	if s.checks[i] != seal.Word(r) {
		return fmt.Errorf("%w: offset %d: the record of global %d is not whole: its check word at offset %d differs",
			ErrDamaged, slotOffset(i), g, segmentHeader+len(s.slots)*record.Size+int(i)*checkBytes)
	}
	return nil
}

// slotOffset returns where slot i lies in its file.
func slotOffset(i uint64) int64 { return segmentHeader + int64(i)*record.Size }
