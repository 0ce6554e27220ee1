package feed

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The positions that have names.
const (
	Oldest = "oldest"
	Now    = "now"
)

// position is the place after a record. After a restore another record can have the same number, so the positions that
// the feed hands out include a checksum of the record, and the id of the history that has written it.
type position struct {
	globalSeq uint64
	sum       uint32
	checked   bool   // sum is set; beside a history, a sum of 0 says that it is not
	history   string // empty if it is unknown; see author
}

// positionAfter returns the position after r. With headerOnly it reveals nothing of the body, which may be another
// participant's.
func positionAfter(r *record.Record, headerOnly bool) position {
	b := r.Bytes()
	if headerOnly {
		b = b[:record.HeaderSize]
	}
	return position{globalSeq: r.GlobalSeq, sum: crc32.Checksum(b, record.Castagnoli), checked: true}
}

func (p position) isAfter(r *record.Record) bool {
	p.history = ""
	return p == positionAfter(r, false) || p == positionAfter(r, true)
}

func (p position) String() string { return string(p.appendTo(nil)) }

func (p position) appendTo(text []byte) []byte {
	text = strconv.AppendUint(text, p.globalSeq, 10)
	if !p.isNumber() {
		var sum [4]byte
		binary.BigEndian.PutUint32(sum[:], p.sum)
		text = hex.AppendEncode(append(text, '-'), sum[:])
	}
	if p.history != "" {
		text = append(append(text, '-'), p.history...)
	}
	return text
}

const positionBytesMax = 46

// isNumber reports whether the position would fit any history.
func (p position) isNumber() bool { return !p.checked && p.history == "" }

// identify adds the history and the checksum to a plain number. If the record is trimmed, void or slow to come, the
// history must do.
func (s Source) identify(ctx context.Context, p position, name lineage.Name, headerOnly bool) position {
	if !p.isNumber() || p.globalSeq == 0 {
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, shardWait)
	defer cancel()
	f := history.Of(s.Storage).Follow(p.globalSeq - 1)
	f.Expect(name)
	_, _ = f.Read(ctx, func(t history.Transactions) error {
		if rs := t.Valid(); len(rs) > 0 && rs[0].GlobalSeq == p.globalSeq {
			p = positionAfter(rs[0], headerOnly)
		}
		return io.EOF
	})
	p.history = author(name, p.globalSeq)
	return p
}

func parsePosition(text string) (position, error) {
	if isCommon(text) {
		return position{}, status.Errorf(codes.InvalidArgument, "%.40q is no position of one cluster: of a common position, give only the part after this cluster's name", text)
	}
	number, digits, checked := strings.Cut(text, "-")
	digits, id, named := strings.Cut(digits, "-")
	globalSeq, _ := strconv.ParseUint(number, 10, 64) // a failure changes the text
	sum, _ := strconv.ParseUint(digits, 16, 32)
	p := position{globalSeq: globalSeq, sum: uint32(sum), checked: checked && globalSeq > 0}
	if random, _ := strconv.ParseUint(id, 16, 64); named && globalSeq > 0 {
		p.history, p.checked = lineage.New(random, 0).ID(), sum != 0
	}
	if text != "" && p.String() != text {
		return p, status.Errorf(codes.InvalidArgument, "%.40q is no position: give one that the feed has sent, a global sequence number, a time, %q or %q", text, Oldest, Now)
	}
	return p, nil
}

// parent returns the history that a branch has forked from, or "".
func parent(name lineage.Name) lineage.Name {
	return name[:max(strings.LastIndexByte(string(name), '/'), 0)]
}

// author returns the id of the branch that has written a record, so a position is the same in all later branches. A
// history that got its name after its first record gives none, as in the positions that its consumers have stored.
func author(name lineage.Name, globalSeq uint64) string {
	for parent(name) != "" && globalSeq <= name.Shared(parent(name)) {
		name = parent(name)
	}
	if name == "" || parent(name) == "" && name.NamedAfter() > 0 {
		return ""
	}
	return name.ID()
}

// isOf reports whether the position names a history, or one from which that has branched.
func (p position) isOf(name lineage.Name) bool {
	for own := name; own != ""; own = parent(own) {
		if own.ID() == p.history {
			return true
		}
	}
	return false
}

// checkIn fails unless the position is part of a named history.
func (p position) checkIn(name lineage.Name) error {
	for own := name; own != ""; own = parent(own) {
		if own.ID() == p.history {
			_, err := history.Continue(own, p.globalSeq, "the journal", name, 0)
			return err
		}
	}
	return errOtherHistory(p, name)
}

// resolve returns the position that a request names, and the journal's state.
func (s Source) resolve(ctx context.Context, text string) (p position, journal *storagepb.JournalState, err error) {
	if isTime(text) {
		return s.resolveTime(ctx, text)
	}
	if text != Oldest && text != Now {
		if p, err = parsePosition(text); err != nil {
			return p, nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	journal, err = s.Storage.Journal(ctx)
	switch {
	case err != nil:
		return p, nil, err
	case text == Oldest:
		p.globalSeq, _, err = history.Of(s.Storage).Oldest(ctx, journal)
	case text == Now:
		p.globalSeq, err = s.end(ctx, journal)
	case p.history != "" && journal.GetIdentity().Name() != "": // a journal that is only short may be repaired
		err = p.checkIn(journal.GetIdentity().Name())
	case journal.IsOpen() && p.globalSeq > journal.End:
		err = errRewritten(p, fmt.Sprintf("the history ends at %d", journal.End))
	}
	return p, journal, err
}

func (s Source) end(ctx context.Context, journal *storagepb.JournalState) (uint64, error) {
	if journal.IsOpen() {
		return journal.End, nil
	}
	ends, err := history.Of(s.Storage).ReadEnds(ctx, nil)
	return ends.GlobalSeq(), err
}

// The reasons of a PositionError. Their texts are those of feedpb.PositionError.Reason.
var (
	ErrTrimmed   = errors.New("trimmed")
	ErrRewritten = errors.New("rewritten")
)

// PositionError means that the feed cannot go on from a position. It wraps ErrTrimmed or ErrRewritten.
type PositionError struct {
	Resume  string // the position from which the feed can go on; empty if it is unknown
	Lake    string // where trimmed records are
	Cluster string // in the common feed, the cluster that cannot go on; Resume keeps the positions of the others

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
	if detailed, err := st.WithDetails(&feedpb.PositionError{Reason: e.reason.Error(), Resume: e.Resume, Lake: e.Lake, Cluster: e.Cluster}); err == nil {
		return detailed
	}
	return st
}

// fromStatus is the inverse of GRPCStatus. It returns other errors unchanged.
func fromStatus(err error) error {
	st := status.Convert(err)
	for _, detail := range st.Details() {
		if d, is := detail.(*feedpb.PositionError); is {
			e := &PositionError{Resume: d.Resume, Lake: d.Lake, Cluster: d.Cluster, reason: ErrRewritten, message: st.Message()}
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
	oldest, lake, err := history.Of(s.Storage).Oldest(ctx, journal)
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

// errOtherHistory cannot tell another cluster's position from one of a branch that a restore has dropped.
func errOtherHistory(p position, name lineage.Name) error {
	return &PositionError{reason: ErrRewritten, message: fmt.Sprintf(
		"position %s is of another cluster, or was rewritten: it belongs to history %s, and this venue's is %s. "+
			"If its cluster was forgotten or made anew, keep what you took, and put 0 in place of this position to read the new one. "+
			"If its cluster has only left the list or is sqlOnly, bring it back into the feed. "+
			"Only after a restore or an accepted loss, go back to the newest of your earlier positions that the feed accepts, and undo what you took after it",
		p, p.history, name.ID())}
}

func errVoided(p position, lastValid uint64) error {
	return &PositionError{Resume: position{globalSeq: lastValid}.String(), reason: ErrRewritten, message: fmt.Sprintf(
		"position %s was rewritten: a restore or an accepted loss has voided the records after %d. Undo what you took after that, and follow after %d", p, lastValid, lastValid)}
}

// checkNotVoid fails if a history cut has voided r. A reader that begins among void records would learn it too late.
func (s Source) checkNotVoid(ctx context.Context, r *record.Record) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	cuts, err := history.ReadCuts(ctx, s.Storage, r.Instrument)
	return cmp.Or(cuts.Check(r), err)
}
