package feed

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The positions that have names.
const (
	Oldest = "oldest"
	Now    = "now"
)

// position is the place after a record. After a restore another record can have the same number, so the positions that
// the feed hands out include a checksum of the record.
type position struct {
	globalSeq uint64
	sum       uint32
	checked   bool // sum is set
}

// positionAfter returns the position after r. With headerOnly it reveals nothing of the body, which may be another
// participant's.
func positionAfter(r *record.Record, headerOnly bool) position {
	b := r.Bytes()
	if headerOnly {
		b = b[:record.HeaderSize]
	}
	return position{r.GlobalSeq, crc32.Checksum(b, record.Castagnoli), true}
}

func (p position) isAfter(r *record.Record) bool {
	return p == positionAfter(r, false) || p == positionAfter(r, true)
}

func (p position) String() string {
	if !p.checked {
		return strconv.FormatUint(p.globalSeq, 10)
	}
	return fmt.Sprintf("%d-%08x", p.globalSeq, p.sum)
}

func parsePosition(text string) (position, error) {
	number, hex, checked := strings.Cut(text, "-")
	globalSeq, _ := strconv.ParseUint(number, 10, 64) // a failure changes the text
	sum, _ := strconv.ParseUint(hex, 16, 32)
	p := position{globalSeq, uint32(sum), checked && globalSeq > 0}
	if text != "" && p.String() != text {
		return p, status.Errorf(codes.InvalidArgument, "%.40q is no position: give one that the feed has sent, a global sequence number, %q or %q", text, Oldest, Now)
	}
	return p, nil
}

// resolve returns the position that a request names, and whether the journal covers it.
func (s Source) resolve(ctx context.Context, text string) (p position, inJournal bool, err error) {
	if text != Oldest && text != Now {
		if p, err = parsePosition(text); err != nil {
			return p, false, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	journal, err := s.Storage.Journal(ctx)
	switch {
	case err != nil:
		return p, false, err
	case text == Oldest:
		p.globalSeq, _, err = s.oldest(ctx, journal)
	case text == Now:
		p.globalSeq, err = s.end(ctx, journal)
	case journal.IsOpen() && p.globalSeq > journal.End:
		err = errRewritten(p, fmt.Sprintf("the history ends at %d", journal.End))
	}
	return p, journal.IsOpen() && p.globalSeq >= journal.Start, err
}

func (s Source) end(ctx context.Context, journal *storagepb.JournalState) (uint64, error) {
	if journal.IsOpen() {
		return journal.End, nil
	}
	ends, err := streams.ReadEnds(ctx, s.Storage, nil)
	return ends.GlobalSeq(), err
}

// oldest returns the lowest position that can be followed, and where the earlier records are.
func (s Source) oldest(ctx context.Context, journal *storagepb.JournalState) (globalSeq uint64, lake string, err error) {
	if journal.IsOpen() && journal.Start == 0 {
		return 0, "", nil
	}
	ends, err := streams.ReadEnds(ctx, s.Storage, nil)
	for _, end := range ends {
		if end.TrimmedGlobalSeq > globalSeq {
			globalSeq, lake = end.TrimmedGlobalSeq, end.Where
		}
	}
	if journal.IsOpen() {
		globalSeq = min(globalSeq, journal.Start)
	}
	return globalSeq, lake, err
}

// The reasons of a PositionError. Their texts are those of feedpb.PositionError.Reason.
var (
	ErrTrimmed   = errors.New("trimmed")
	ErrRewritten = errors.New("rewritten")
)

// PositionError means that the feed cannot go on from a position. It wraps ErrTrimmed or ErrRewritten.
type PositionError struct {
	Resume string // the position from which the feed can go on; empty if it is unknown
	Lake   string // where trimmed records are

	reason  error
	message string
}

func (e *PositionError) Error() string { return e.message }

func (e *PositionError) Unwrap() error { return e.reason }

// GRPCStatus returns the error as servers send it.
func (e *PositionError) GRPCStatus() *status.Status {
	st := status.New(codes.DataLoss, e.message)
	if errors.Is(e, ErrTrimmed) {
		st = status.New(codes.OutOfRange, e.message)
	}
	if detailed, err := st.WithDetails(&feedpb.PositionError{Reason: e.reason.Error(), Resume: e.Resume, Lake: e.Lake}); err == nil {
		return detailed
	}
	return st
}

// fromStatus is the inverse of GRPCStatus. It returns other errors unchanged.
func fromStatus(err error) error {
	st := status.Convert(err)
	for _, detail := range st.Details() {
		if d, is := detail.(*feedpb.PositionError); is {
			e := &PositionError{Resume: d.Resume, Lake: d.Lake, reason: ErrRewritten, message: st.Message()}
			if d.Reason == ErrTrimmed.Error() {
				e.reason = ErrTrimmed
			}
			return e
		}
	}
	return err
}

func (s Source) errTrimmed(ctx context.Context, after uint64) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	journal, err := s.Storage.Journal(ctx)
	if err != nil {
		return err
	}
	oldest, lake, err := s.oldest(ctx, journal)
	if err != nil {
		return err
	}
	return &PositionError{Resume: position{globalSeq: oldest}.String(), Lake: lake, reason: ErrTrimmed, message: fmt.Sprintf(
		"position %d was trimmed: read the records with global_seq %d to %d by SQL from the lake %s, and then follow after %d", after, after+1, oldest, lake, oldest)}
}

func errRewritten(p position, evidence string) error {
	return &PositionError{reason: ErrRewritten, message: fmt.Sprintf(
		"position %s was rewritten by a restore or an accepted loss, or is of another cluster: %s. Go back to the newest of your earlier positions that the feed accepts, "+
			"and undo what you took after it; or rebuild by SQL from the lake, and follow after its highest global_seq", p, evidence)}
}

func errVoided(p position, lastValid uint64) error {
	return &PositionError{Resume: position{globalSeq: lastValid}.String(), reason: ErrRewritten, message: fmt.Sprintf(
		"position %s was rewritten: an accepted loss has voided the records after %d. Undo what you took after that, and follow after %d", p, lastValid, lastValid)}
}

// checkNotVoid fails if a history cut has voided r. A reader that begins among void records would learn it too late.
func (s Source) checkNotVoid(ctx context.Context, p position, r *record.Record) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	voids, err := s.Storage.Voids(ctx, r.Instrument, client.Replica{})
	if cut := voids.CutOf(r.Seq); cut != nil {
		return errVoided(p, cut.From)
	}
	return err
}
