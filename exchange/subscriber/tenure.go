package subscriber

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// openParallel is how many streams of a shard are opened at a time.
const openParallel = 16

// begin opens all streams of the shard in a new, higher tenure, and compares their ends with
// the outbox. From then on no earlier process can write to them.
func (sd *sender) begin(ctx context.Context) error {
	sd.session = max(sd.session, firstSession(1))
	for {
		ends, refused, err := sd.openAll(ctx)
		if err == nil {
			return sd.adopt(ends)
		}
		if refused == nil {
			return err
		}
		other := IncarnationOf(refused.Epoch)
		switch {
		case other > sd.incarnation:
			return fmt.Errorf("%w: shard %s: its streams were opened with incarnation %d, this process has %d", ErrFenced, sd.shard, other, sd.incarnation)
		case other < sd.incarnation || uint32(refused.Epoch) < sd.session:
			return err
		case lastSession(tenureOf(uint32(refused.Epoch))) == sd.last:
			return fmt.Errorf("%w: restart the exchange", ErrSessions)
		}
		// This sender or an earlier process has used that tenure. Take the next.
		sd.session = firstSession(tenureOf(uint32(refused.Epoch)) + 1)
	}
}

// openAll opens all streams of the shard with the session's epoch. If some are open with a
// higher epoch, it also returns the error with the highest. It stops at any other error.
func (sd *sender) openAll(ctx context.Context) (ends []client.OpenResult, refused *rpcerr.Error, err error) {
	streams := sd.sorted()
	ends = make([]client.OpenResult, len(streams))
	fenced := make([]*rpcerr.Error, len(streams))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(openParallel)
	for i, s := range streams {
		g.Go(func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, sd.options.OpenTimeout)
			defer cancel()
			ends[i], err = sd.storage.OpenStream(ctx, s.sym, Epoch(sd.incarnation, sd.session))
			if r := rpcerr.FromError(err); r != nil && errors.Is(r, rpcerr.ErrFenced) {
				fenced[i], err = r, nil
			}
			return err
		})
	}
	err = g.Wait()
	for _, r := range fenced {
		if r != nil && (refused == nil || r.Epoch > refused.Epoch) {
			refused = r
		}
	}
	if err == nil && refused != nil {
		err = refused
	}
	return ends, refused, err
}

// adopt resumes each stream at its end.
func (sd *sender) adopt(ends []client.OpenResult) error {
	for i, s := range sd.sorted() {
		if err := sd.compare(s, ends[i]); err != nil {
			return err
		}
	}
	if err := sd.again(ends); err != nil {
		return err
	}
	for i, s := range sd.sorted() {
		if err := sd.resume(s, ends[i]); err != nil {
			return err
		}
	}
	sd.begun, sd.last = true, lastSession(tenureOf(sd.session))
	return nil
}

// superseded reports whether an epoch belongs to a later subscriber process of the same incarnation.
func (sd *sender) superseded(epoch uint64) bool {
	return sd.begun && IncarnationOf(epoch) == sd.incarnation && uint32(epoch) > sd.last
}
