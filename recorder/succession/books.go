package succession

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/statefile"
)

// Tracked is what a Mirror applies records to: an exchange's books, or what an engine's writer needs to go on.
type Tracked interface {
	Add(*record.Record) error
	GlobalSeq() uint64
	LastSeqs() map[record.Symbol]uint64
	Delisted(record.Symbol) bool
}

// Replayer applies whole transactions.
type Replayer interface {
	statefile.Replayed
	AddAll(ctx context.Context, src ordered.Source, added func(*record.Record) error) error
	End() error
}

// Books are the state that a start rebuilds from the records. Only our own exchange has them; its rebuild.Rebuilder explains
// the methods.
type Books interface {
	Tracked
	Replayer
	Records() uint64
	Latest() int64
	UndelistedSeqs() map[record.Symbol]uint64
	Taken() uint64
	Cut(now int64) []record.Record
	Checkpoint() Checkpoint
}

// Checkpoint is a copy of Books.
type Checkpoint interface {
	Head() Head
	LastSeqs() map[record.Symbol]uint64
	SetHistory(lineage.Name)
	// IsLarge reports whether it takes some milliseconds to write.
	IsLarge() bool
	// Pace has pause called again and again while it is written.
	Pace(pause func())
	Books() (Books, error)
}

// Head says where a checkpoint stands.
type Head struct {
	GlobalSeq  uint64
	AccountSeq uint64 // the end of the accounts' stream
	Time       int64  // of the last record, in Unix nanoseconds
	History    lineage.Name
}

// headOf returns the zero Head for nil.
func headOf(c Checkpoint) Head {
	if c == nil {
		return Head{}
	}
	return c.Head()
}

// Checkpoints are those of one exchange.
type Checkpoints interface {
	// Empty returns the books before the first record.
	Empty() Books
	// Newest returns nil if there is none.
	Newest() (c Checkpoint, damaged []error, err error)
	Save(Checkpoint) error
	SetAside(Checkpoint) (string, error)
	RemoveAfter(globalSeq uint64) error
}

// Fetcher returns another program's newest checkpoint, or nil unless that is later than after.
type Fetcher func(ctx context.Context, after uint64) (Checkpoint, error)

func (c *Config) removeCheckpointsAfter(globalSeq uint64) error {
	if c.Checkpoints == nil {
		return nil
	}
	return c.Checkpoints.RemoveAfter(globalSeq)
}

// Saved tracks the newest checkpoint. It is safe for concurrent use.
type Saved struct{ globalSeq, time atomic.Int64 }

// Note records that a checkpoint was loaded or saved.
func (s *Saved) Note(h Head) {
	s.globalSeq.Store(int64(h.GlobalSeq))
	s.time.Store(h.Time)
}

// GlobalSeq returns the global sequence number of the last record that the checkpoint reflects, 0 if there is none.
func (s *Saved) GlobalSeq() uint64 { return uint64(s.globalSeq.Load()) }

// Time returns the time of its last record, in Unix nanoseconds.
func (s *Saved) Time() int64 { return s.time.Load() }

// base is the state from which a start or a Mirror goes on.
type base struct {
	Tracked
	books   Books // the same as Tracked; nil without Config.Checkpoints
	history lineage.Name
}

// emptyBase returns the state before the first record.
func (c *Config) emptyBase(history lineage.Name) base {
	if c.Checkpoints == nil {
		return base{Tracked: nothing{}, history: history}
	}
	books := c.Checkpoints.Empty()
	return base{books, books, history}
}

// nothing is the state of an engine's writer before it has loaded one.
type nothing struct{}

func (nothing) Add(*record.Record) error           { return errors.New("no state is loaded") }
func (nothing) GlobalSeq() uint64                  { return 0 }
func (nothing) LastSeqs() map[record.Symbol]uint64 { return map[record.Symbol]uint64{} }
func (nothing) Delisted(record.Symbol) bool        { return false }
