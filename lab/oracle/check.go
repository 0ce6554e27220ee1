package oracle

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// judge classifies and describes a record that is known not to be the expected one.
func judge(r *record.Record, sym record.Symbol) (Kind, string) {
	o, intact := originOf(r, sym)
	switch {
	case !intact:
		return Lost, fmt.Sprintf("its bytes are none that were sent: %x", r.Bytes())
	case o.Seq < r.Seq:
		return Duplicated, fmt.Sprintf("it is seq %d of epoch %s again", o.Seq, EpochName(o.Epoch))
	case o.Seq > r.Seq:
		return Reordered, fmt.Sprintf("it is seq %d of epoch %s", o.Seq, EpochName(o.Epoch))
	}
	return Lost, fmt.Sprintf("it is that of epoch %s", EpochName(o.Epoch))
}

// Stream checks that one replica holds all untrimmed records, each once and in order. Pass the records to Take, then
// call Finish. Only one goroutine may use it.
type Stream struct {
	ledger  *Ledger
	replica string
	end     uint64 // seq of the last record that must exist
	last    uint64 // highest seq so far, up to end
}

// Take checks the next records.
func (s *Stream) Take(rs []record.Record) {
	l := s.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range rs {
		r, next := &rs[i], s.last+1
		switch {
		case r.Seq > s.end:
			l.Report(Broken, 1, "%s holds seq %d; the stream ended at seq %d", s.replica, r.Seq, s.end)
			continue
		case r.Seq > next:
			l.Report(Lost, r.Seq-next, "%s has seq %d where seq %d must be", s.replica, r.Seq, next)
		case r.Seq < next:
			l.Report(Duplicated, 1, "%s has seq %d again where seq %d must be", s.replica, r.Seq, next)
			continue
		}
		l.check(r, s.replica)
		s.last = r.Seq
	}
}

// Finish checks that no records are missing at the end.
func (s *Stream) Finish() {
	if s.last < s.end {
		s.ledger.Report(Lost, s.end-s.last, "%s ends at seq %d; the stream ended at seq %d", s.replica, s.last, s.end)
	}
}

// CheckDataDir verifies the data directory of a stopped node. It returns the damage, without the harmless traces of a
// crash, joined with the error that ended the check early, if any.
func CheckDataDir(fs vfs.FS, dir string) error {
	var damage []error
	_, err := verify.DataDir(fs, dir, func(f verify.Finding) {
		if !f.Harmless {
			damage = append(damage, fmt.Errorf("%s offset %d: %s", f.File, f.Offset, f.What))
		}
	})
	return errors.Join(append(damage, err)...)
}
