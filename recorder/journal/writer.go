package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Writer copies an outbox to the journal by group commit: it sends what there is, without a linger, and sends again when
// that is stored. If the journal is far away, it sends again earlier; see flight. Under load it sends later; see gather.
// Set the exported fields, and call Run once.
type Writer struct {
	*Config
	Outbox Outbox
	Feed   *Feed
	// Report is called with each error that is retried, and with nil when the writer works again.
	Report func(error)

	epoch   uint64 // the last one that was tried
	tenured bool   // the journal was opened in the tenure of epoch
	epochs  Epochs // may be nil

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
	return w.write(ctx, link, frames)
}

// write keeps messages in flight until the first error. The journal refuses all frames after one that it lacks, and the
// next session finds out how many it has.
func (w *Writer) write(ctx context.Context, link Frames, frames *frame.Encoder) (err error) {
	f := &flight{host: w.Host, window: w.Window, spacing: cmp.Or(w.Spacing, defaultSpacing)}
	var unfinished []record.Record // sent, of a transaction whose end is not
	for ctx.Err() == nil && err == nil {
		switch {
		case w.awaitTurn(ctx, f, frames.End+uint64(len(unfinished))):
			if unfinished, err = w.post(link, f, frames, unfinished); err != nil {
				return cmp.Or(w.commit(f, len(f.messages)), err) // the records before a bad one are stored first
			}
		case len(f.messages) > 0:
			sent := f.messages[0].sent
			if err = w.commit(f, 1); err == nil && f.isIdleAndNear() {
				w.gather(ctx, sent, frames.End, f.spacing)
			}
		default:
			_, err = w.check(ctx)
		}
	}
	return err
}

// awaitTurn returns true once there are records after sent, and they may go. It returns false if an answer has to be
// taken first, or after CheckEvery.
func (w *Writer) awaitTurn(ctx context.Context, f *flight, sent uint64) bool {
	if len(f.messages) > 0 {
		wait, may := f.next()
		if !may {
			return false
		}
		if ctx = f.watch(); wait > 0 {
			w.Host.Sleep(ctx, wait)
		}
	}
	w.Outbox.Await(ctx, sent, w.CheckEvery)
	return ctx.Err() == nil && w.Outbox.Published() > sent
}

// gatherSteps is the longest time from one commit to the next under load, in halves of Config.Spacing.
const gatherSteps = 8

// gather delays the next commit while records keep arriving. A commit costs far more processor time than its records, and
// a writer that commits as often as it can takes that time from the orders. It waits only if records have arrived during
// the last commit, only while more do, and never while somebody waits until one of them is durable.
func (w *Writer) gather(ctx context.Context, lastSent time.Time, stored uint64, spacing time.Duration) {
	step := spacing / 2
	for seen := stored; w.Host.Since(lastSent) < gatherSteps*step; {
		published := w.Outbox.Published()
		if published == seen || published-stored >= frame.RecordsMax {
			return
		}
		if hasLingered := w.Outbox.Linger(ctx, stored, step); !hasLingered {
			return
		}
		seen = published
	}
}

// commit waits for the oldest messages. The durable position follows their answers, never the encoder, which is ahead.
func (w *Writer) commit(f *flight, messages int) error {
	for range messages {
		whole, failed := f.land()
		if failed != nil {
			return failed
		}
		if len(whole) > 0 {
			w.Outbox.SetDurable(whole[len(whole)-1].GlobalSeq)
			w.Feed.add(whole)
		}
	}
	return nil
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
		w.storeEpoch()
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

// storeEpoch does not hold up delivery, which frees room on a full disk.
func (w *Writer) storeEpoch() {
	if w.epochs == nil {
		return
	}
	if err := w.epochs.Store(w.epoch); err != nil {
		w.log().Warn("the journal's epoch cannot be noted", "error", err)
	}
}

// post sends as many frames as the window has room for. rs and the result are the sent records after the encoder's end.
func (w *Writer) post(link Frames, f *flight, frames *frame.Encoder, rs []record.Record) ([]record.Record, error) {
	var batches [][]byte
	before := frames.End
	waiting := w.Outbox.Published() - before - uint64(len(rs))
	rs = slices.Grow(rs, int(min(waiting, uint64((w.Window-f.frames)*frame.RecordsMax)))) // growing by frames would copy them again and again
	for f.frames+len(batches) < w.Window {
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
	whole := frames.End - before
	f.add(&message{frames: len(batches), whole: rs[:whole:whole], sent: w.Host.Now(), stored: link.Post(batches)})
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
				return fmt.Errorf("%w: record %d in the journal is not what the outbox has in its place: %s: %w, and "+
					"they belong to different histories; "+AdviceMoveOutbox+", or "+AdviceOwnShards,
					ErrDiverged, r.GlobalSeq, strings.Join(rs[i].Diff(r), ", "), ErrAnotherHasWritten)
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
