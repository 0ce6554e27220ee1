// Package books shows an exchange's state and checkpoints to package succession.
package books

import (
	"context"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Books is a Rebuilder as succession.Books.
type Books struct{ *rebuild.Rebuilder }

// RebuilderOf returns the Rebuilder of books that this package has made.
func RebuilderOf(b succession.Books) *rebuild.Rebuilder { return b.(Books).Rebuilder }

// Checkpoint implements succession.Books.
func (b Books) Checkpoint() succession.Checkpoint { return Checkpoint{b.Snapshot()} }

// Checkpoint is a snapshot as a succession.Checkpoint.
type Checkpoint struct{ Snapshot *core.Snapshot }

func checkpointOrNil(s *core.Snapshot) succession.Checkpoint {
	if s == nil {
		return nil
	}
	return Checkpoint{s}
}

// Head implements succession.Checkpoint.
func (c Checkpoint) Head() succession.Head {
	s := c.Snapshot
	return succession.Head{GlobalSeq: s.GlobalSeq, AccountSeq: s.AccountSeq, Time: s.Time, History: lineage.Name(s.History)}
}

// LastSeqs implements succession.Checkpoint.
func (c Checkpoint) LastSeqs() map[record.Symbol]uint64 { return c.Snapshot.LastSeqs() }

// SetHistory implements succession.Checkpoint.
func (c Checkpoint) SetHistory(name lineage.Name) { c.Snapshot.History = string(name) }

// Pace implements succession.Checkpoint.
func (c Checkpoint) Pace(pause func()) { c.Snapshot.Pause = pause }

// Books implements succession.Checkpoint.
func (c Checkpoint) Books() (succession.Books, error) {
	b, err := rebuild.After(c.Snapshot)
	return Books{b}, err
}

// largeItems is the size of a state that takes some milliseconds to write.
const largeItems = 1 << 14

// IsLarge implements succession.Checkpoint.
func (c Checkpoint) IsLarge() bool { return itemsOf(c.Snapshot) >= largeItems }

func itemsOf(s *core.Snapshot) int {
	n := len(s.Accounts) + len(s.Markets) + len(s.Former)
	for i := range s.Markets {
		m := &s.Markets[i]
		n += len(m.Bids) + len(m.Asks) + len(m.Stops) + len(m.Positions)
	}
	for _, chunk := range s.Answers {
		n += len(chunk)
	}
	return n
}

// Snapshots is where checkpoints are kept, such as a checkpoint.Dir.
type Snapshots interface {
	Newest() (s *core.Snapshot, damaged []error, err error)
	Save(*core.Snapshot) error
	SetAside(*core.Snapshot) (string, error)
	RemoveAfter(globalSeq uint64) error
}

// Checkpoints are Snapshots as succession.Checkpoints.
type Checkpoints struct{ Snapshots }

// Empty implements succession.Checkpoints.
func (Checkpoints) Empty() succession.Books { return Books{rebuild.New()} }

// Newest implements succession.Checkpoints.
func (c Checkpoints) Newest() (_ succession.Checkpoint, damaged []error, err error) {
	s, damaged, err := c.Snapshots.Newest()
	return checkpointOrNil(s), damaged, err
}

// Save implements succession.Checkpoints.
func (c Checkpoints) Save(one succession.Checkpoint) error {
	return c.Snapshots.Save(one.(Checkpoint).Snapshot)
}

// SetAside implements succession.Checkpoints.
func (c Checkpoints) SetAside(one succession.Checkpoint) (string, error) {
	return c.Snapshots.SetAside(one.(Checkpoint).Snapshot)
}

// Fetcher returns a succession.Fetcher of the snapshots that fetch returns.
func Fetcher(fetch func(ctx context.Context, after uint64) (*core.Snapshot, error)) succession.Fetcher {
	return func(ctx context.Context, after uint64) (succession.Checkpoint, error) {
		s, err := fetch(ctx, after)
		return checkpointOrNil(s), err
	}
}
