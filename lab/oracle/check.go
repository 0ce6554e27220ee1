package oracle

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// Kind says which guarantee was violated.
type Kind int

// The kinds of violations.
const (
	Lost       Kind = iota // acknowledged or read, but later missing or different
	Duplicated             // the same record in two places
	Reordered              // a record in the wrong place
	Broken                 // any other violation
	Kinds                  // the number of kinds
)

// Judge classifies and describes a record that is known not to be the expected one.
func Judge(r *record.Record, sym record.Symbol) (Kind, string) {
	o, intact := OriginOf(r, sym)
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

// Stream checks that one replica's stream holds the records 1 to End, each once and in order, and that it matches the
// replica's own chain. Pass all records to Take, then call Finish. Only one goroutine may use it.
type Stream struct {
	Replica string // its name, for the reports
	End     uint64 // seq of the last record that must exist
	// Report receives each violation and the number of records that it concerns.
	Report func(k Kind, n uint64, format string, args ...any)
	// Each, if not nil, checks the content of every valid record that is neither a duplicate nor beyond End.
	Each func(*record.Record)

	last  uint64 // highest seq so far, up to End
	chain uint32 // CRC32C over the records so far
}

// Take checks the next records.
func (s *Stream) Take(rs []record.Record) {
	s.chain = crc32.Update(s.chain, record.Castagnoli, record.SliceBytes(rs))
	for i := range rs {
		r, next := &rs[i], s.last+1
		switch {
		case r.Seq > s.End:
			s.Report(Broken, 1, "%s holds seq %d; the stream ended at seq %d", s.Replica, r.Seq, s.End)
			continue
		case r.Seq > next:
			s.Report(Lost, r.Seq-next, "%s has seq %d where seq %d must be", s.Replica, r.Seq, next)
		case r.Seq < next:
			s.Report(Duplicated, 1, "%s has seq %d again where seq %d must be", s.Replica, r.Seq, next)
			continue
		}
		if err := r.Check(); err != nil {
			s.Report(Lost, 1, "%s: %v", s.Replica, err)
		} else if s.Each != nil {
			s.Each(r)
		}
		s.last = r.Seq
	}
}

// Finish checks that no records are missing at the end, and that chain, which the replica reports, matches its records.
func (s *Stream) Finish(chain uint32) {
	if s.last < s.End {
		s.Report(Lost, s.End-s.last, "%s ends at seq %d; the stream ended at seq %d", s.Replica, s.last, s.End)
	}
	if chain != s.chain {
		s.Report(Broken, 1, "%s reports the chain %08x; its records give %08x", s.Replica, chain, s.chain)
	}
}

// CheckCounts returns an error unless an instrument's memtable and tables together hold its untrimmed records.
func CheckCounts(st *storagepb.InstrumentStats) error {
	if st.MemtableRecords+st.TableRecords == st.LastSeq-st.TrimmedSeq {
		return nil
	}
	return fmt.Errorf("%s: %d records in memory and %d in tables, but the shard has seq %d to %d",
		st.Instrument, st.MemtableRecords, st.TableRecords, st.TrimmedSeq+1, st.LastSeq)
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
