package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Retraction means that records up to a reader's position no longer count: a history cut voids them, the history has
// branched before them, or others have their numbers. It wraps client.ErrRewritten.
type Retraction struct {
	LastValid uint64 // the records up to this global sequence number still count
	Exact     bool   // and no later one does. Otherwise the place is unknown, and LastValid is 0.
	cause     error
}

func (r *Retraction) Error() string {
	if r.cause != nil {
		return r.cause.Error()
	}
	return fmt.Sprintf("%v: a restore or an accepted loss has abandoned the records after %d", client.ErrRewritten, r.LastValid)
}

func (r *Retraction) Unwrap() error { return errors.Join(client.ErrRewritten, r.cause) }

// LastValid reports whether a follower has failed because a history cut or a restore voids its position. If so, it
// returns the global sequence number of the last record that still counts.
func LastValid(err error) (globalSeq uint64, voided bool) {
	if r, is := errors.AsType[*Retraction](err); is && r.Exact {
		return r.LastValid, true
	}
	return 0, false
}

// Continue returns the history in which a reader goes on that has read own up to a position, and finds a part that holds
// found up to end. It fails with a Retraction or a lineage.ForeignError.
func Continue(own lineage.Name, position uint64, part string, found lineage.Name, end uint64) (lineage.Name, error) {
	switch {
	case own == "" || own == found:
		return found, nil
	case own.Root() != found.Root() || own.Continues(found): // a reader never returns to an abandoned history
		return own, own.Check(part, found, end)
	case position > own.Shared(found):
		return own, &Retraction{LastValid: own.Shared(found), Exact: true}
	}
	return found, nil
}

// enter moves the follower to the history that it has found, if its position is part of that.
func (f *Follower) enter(part string, found lineage.Name, end uint64) (err error) {
	if f.name == "" && f.last.Seq != 0 { // it has read the history before that had a name, and so before any branch
		f.name = found.Root()
	}
	f.name, err = Continue(f.name, f.through, part, found, end)
	return err
}

// short notes that storage ends before the follower's position. An exchange may still deliver the rest.
func (f *Follower) short(end uint64) error {
	f.lost = true
	return fmt.Errorf("the shards hold records up to %d, but %d were read before: is this the same exchange?", end, f.through)
}

// compareLast fails unless the shards have the follower's last record, or have trimmed it.
func (f *Follower) compareLast(ctx context.Context) error {
	if f.last.Seq == 0 || f.source.Shards.ShardOf(f.last.Instrument.String()) == nil {
		return nil
	}
	ctx, cancel := f.source.Host.WithTimeout(ctx, answerTimeout)
	defer cancel()
	found := false
	err := f.source.Shards.Scan(ctx, f.last.Instrument, client.Range{FromSeq: f.last.Seq, ToSeq: f.last.Seq}, client.Replica{}, func(rs []record.Record) error {
		if found = true; rs[0] != f.last {
			return &Retraction{cause: fmt.Errorf("%w: the shards have %s in place of %s", client.ErrRewritten, &rs[0], &f.last)}
		}
		f.doubts = false
		return nil
	})
	switch {
	case errors.Is(err, rpcerr.ErrTrimmed):
		return nil
	case err == nil && !found: // an exchange may still deliver it
		f.lost = true
		return fmt.Errorf("the shards lack record %d, which was read before", f.through)
	}
	return err
}
