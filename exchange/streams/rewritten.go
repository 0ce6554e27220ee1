package streams

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/internal/whole"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// LastValid reports whether a follower has failed because a history cut voids its position. If so, it returns the
// global sequence number of the last valid record before the cut.
func LastValid(err error) (globalSeq uint64, voided bool) {
	if cut, is := errors.AsType[*whole.CutError](err); is && cut.From < cut.Through {
		return cut.From, true
	}
	return 0, false
}

// CompareWithShards makes the follower check its last record whenever it continues from the shards, as it always does in
// the journal. If a restore has replaced the record, the error wraps client.ErrRewritten.
func (f *Follower) CompareWithShards() { f.compares = true }

func (f *Follower) compareLast(ctx context.Context) error {
	if !f.compares || f.last.Seq == 0 {
		return nil
	}
	found := false
	err := f.client.Scan(ctx, f.last.Instrument, client.Range{FromSeq: f.last.Seq, ToSeq: f.last.Seq}, client.Replica{}, func(rs []record.Record) error {
		if found = true; rs[0] != f.last {
			return fmt.Errorf("%w: the shards have %s in place of %s", client.ErrRewritten, &rs[0], &f.last)
		}
		return nil
	})
	switch {
	case errors.Is(err, rpcerr.ErrTrimmed):
		return nil
	case err == nil && !found: // an exchange may still deliver it
		return fmt.Errorf("the shards lack record %d, which was read before", f.through)
	}
	return err
}
