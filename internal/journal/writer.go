package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Writer copies an outbox to the journal by group commit: it sends what there is, without a linger, and sends again when
// that is stored. Set the exported fields, and call Run once.
type Writer struct {
	*Config
	Outbox Outbox
	Feed   *Feed
	// Report is called with each error that is retried, and with nil when the writer works again.
	Report func(error)

	epoch   uint64 // the last one that was tried
	tenured bool   // the journal was opened in the tenure of epoch

	lastSeqs map[record.Symbol]uint64 // of the streams that this process has written to
}

// Run writes until ctx ends, or an error is permanent.
func (w *Writer) Run(ctx context.Context) error { return w.Retry(ctx, w.Report, w.session) }

func (w *Writer) session(ctx context.Context) error {
	link, err := w.Storage.Append(ctx)
	if err != nil {
		return err
	}
	defer link.Close()
	frames, err := w.resume(ctx)
	if err != nil {
		return err
	}
	w.Report(nil)
	var unfinished []record.Record // stored, of a transaction whose end is not
	for ctx.Err() == nil && err == nil {
		sent := frames.End + uint64(len(unfinished))
		if w.Outbox.Await(ctx, sent, w.CheckEvery); w.Outbox.Published() > sent {
			unfinished, err = w.commit(link, frames, unfinished)
		} else {
			_, err = w.check(ctx)
		}
	}
	return err
}

// check returns the journal's state if this writer may continue it.
func (w *Writer) check(ctx context.Context) (*State, error) {
	state, err := w.openState(ctx)
	switch {
	case err != nil:
		return nil, err
	case w.tenured && state.Epoch > w.epoch:
		return nil, fmt.Errorf("%w: the journal was opened by another subscriber of the same outbox", ErrSuperseded)
	case state.End < w.Outbox.Durable():
		return nil, fmt.Errorf("%w: it ends with record %d, and had acknowledged record %d", ErrShort, state.End, w.Outbox.Durable())
	case state.End > w.Outbox.Published():
		return nil, fmt.Errorf("%w: the journal ends with record %d, but the outbox has published only %d: "+AnotherHasWritten,
			ErrDiverged, state.End, w.Outbox.Published())
	}
	return state, nil
}

// resume opens the journal with a new epoch, if what it has stored without an answer is what the outbox has.
func (w *Writer) resume(ctx context.Context) (*frame.Encoder, error) {
	state, err := w.check(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := Compare(ctx, w.Storage, max(w.Outbox.Durable(), state.Start), state.End, w.Outbox.At); err != nil {
		return nil, err
	}
	if w.epoch++; !w.tenured {
		w.epoch = w.NextTenure(max(w.epoch, state.Epoch))
	}
	frames, err := w.open(ctx, w.epoch, state)
	if err != nil {
		return nil, err
	}
	w.tenured = true
	durable := w.Outbox.Durable()
	for g := durable + 1; g <= state.End; g++ {
		if r, ok := w.Outbox.At(g); ok {
			w.Feed.note(r)
		}
	}
	w.Outbox.SetDurable(state.End)
	w.Feed.skipTo(state.End, durable)
	w.lastSeqs = w.Feed.LastSeqs()
	return frames, nil
}

// commit stores a window of frames. rs and the result are the stored records after the journal's end.
func (w *Writer) commit(link Link[[][]byte], frames *frame.Encoder, rs []record.Record) ([]record.Record, error) {
	var batches [][]byte
	before := frames.End
	for len(batches) < w.Window {
		next, err := w.Outbox.Read(before+uint64(len(rs)), frame.RecordsMax)
		if len(next) == 0 && len(batches) > 0 {
			break // the records before a damaged one are stored first
		}
		var batch []byte
		taken := 0
		if err == nil {
			batch, taken, err = frames.Encode(w.epoch, next)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrOutbox, err)
		}
		if err := w.checkSeqs(next[:taken]); err != nil {
			return nil, err
		}
		batches, rs = append(batches, batch), append(rs, next[:taken]...)
	}
	if err := link.Send(batches); err != nil {
		return nil, err
	}
	whole := frames.End - before
	if whole > 0 {
		w.Outbox.SetDurable(frames.End)
		w.Feed.add(rs[:whole:whole])
	}
	return rs[whole:], nil
}

// checkSeqs keeps a record with a used seq from becoming durable. No shard would take it.
func (w *Writer) checkSeqs(rs []record.Record) error {
	for i := 0; i < len(rs); {
		sym := rs[i].Instrument
		last := w.lastSeqs[sym]
		if err := checkListed(&rs[i]); err != nil {
			return err
		}
		for ; i < len(rs) && rs[i].Instrument == sym; i++ {
			if rs[i].Seq <= last {
				return UsedSeq(&rs[i])
			}
			last = rs[i].Seq
		}
		w.lastSeqs[sym] = last
	}
	return nil
}

// UsedSeq returns the ErrDiverged for a record whose seq an earlier record of its stream has.
func UsedSeq(r *record.Record) error {
	return fmt.Errorf("%w: record %d has %s seq %d, which an earlier record has used: publish with the Writer of package countinghouse, which numbers records",
		ErrDiverged, r.GlobalSeq, r.Instrument, r.Seq)
}

var errEnough = errors.New("read far enough")

// Compare compares the journal's records after one position, up to another, with those that own has. It returns how far
// they agree, and ErrDiverged at a difference.
func Compare(ctx context.Context, s Storage, after, through uint64, own func(uint64) (*record.Record, bool)) (uint64, error) {
	if after >= through {
		return through, nil
	}
	_, err := s.Read(ctx, client.JournalRange{After: after}, func(rs []record.Record) error {
		for i := range rs {
			if r, ok := own(rs[i].GlobalSeq); ok && *r != rs[i] {
				return fmt.Errorf("%w: record %d in the journal is not what the outbox has in its place: %s: "+AnotherHasWritten+", and "+
					"they belong to different histories; "+AdviceMoveOutbox+", or "+AdviceOwnShards,
					ErrDiverged, r.GlobalSeq, strings.Join(rs[i].Diff(r), ", "))
			}
			if after++; after == through {
				return errEnough
			}
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return after, nil
	}
	return after, cmp.Or(err, errMoved)
}

var errMoved = errors.New("the journal was trimmed or sealed during a read")
