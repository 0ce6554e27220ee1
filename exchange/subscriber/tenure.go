package subscriber

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// begin opens all streams of the shard in a new, higher tenure, and compares their ends with
// the outbox. From then on no earlier process can write to them.
func (sd *sender) begin(ctx context.Context) error {
	sd.session = max(sd.session, firstSession(1))
	for streams := sd.sorted(); ; {
		ends, err := sd.openStreams(ctx, streams...)
		if err == nil {
			return sd.adopt(streams, ends)
		}
		refused := rpcerr.FromError(err)
		if refused == nil || !errors.Is(refused, rpcerr.ErrFenced) {
			return err
		}
		other := IncarnationOf(refused.Epoch)
		switch {
		case other > sd.incarnation:
			return fmt.Errorf("%w: shard %s: its streams were opened with incarnation %d, this process has %d", ErrFenced, sd.shard, other, sd.incarnation)
		case other < sd.incarnation || uint32(refused.Epoch) < sd.session:
			return err
		case lastSession(tenureOf(uint32(refused.Epoch))) == sd.last:
			return fmt.Errorf("%w: "+journal.AdviceRestart, ErrSessions)
		}
		// This sender or an earlier process has used that tenure. Take the next.
		sd.session = firstSession(tenureOf(uint32(refused.Epoch)) + 1)
	}
}

// openStreams opens streams with the session's epoch, and returns their ends. After an error it returns the ends
// of the streams before the one that failed.
func (sd *sender) openStreams(ctx context.Context, streams ...*stream) (ends []client.OpenResult, err error) {
	syms := make([]record.Symbol, len(streams))
	for i, s := range streams {
		syms[i] = s.sym
	}
	for len(ends) < len(syms) {
		ctx, cancel := context.WithTimeout(ctx, sd.options.OpenTimeout)
		opened, err := sd.storage.OpenStreams(ctx, syms[len(ends):], Epoch(sd.incarnation, sd.session))
		if cancel(); err != nil {
			return ends, err
		}
		ends = append(ends, opened...)
	}
	return ends, nil
}

// adopt resumes each stream at its end.
func (sd *sender) adopt(streams []*stream, ends []client.OpenResult) error {
	for i, s := range streams {
		if err := sd.compare(s, ends[i]); err != nil {
			return err
		}
	}
	if err := sd.again(streams, ends); err != nil {
		return err
	}
	for i, s := range streams {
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
