package feed

// This file lets a lookup find the events that have its id in the other form, or say why it cannot.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// names is Question.names, and also takes the twin.
func (l *looking) names(number uint64, text string) bool {
	isTwin := number != 0 && number == l.twin.number
	if isTwin && !l.q.isByText() {
		return text != "" && record.TextID(text) == number
	}
	return isTwin || l.q.names(number, text)
}

// addTwin repeats a search with the twin of the question's id, if that has one.
func (l *looking) addTwin(ctx context.Context, h *hits, query *storagepb.FindQuery) error {
	if l.twin == nil {
		found, err := l.twinOfQuestion(ctx)
		if err != nil {
			return err
		}
		l.twin = &found
	}
	if l.twin.number == 0 {
		return nil
	}
	ofTwin := proto.CloneOf(query)
	ofTwin.Id = l.twin.number
	more, err := l.find(ctx, ofTwin)
	if err == nil {
		h.merge(more)
	}
	return err
}

func (l *looking) twinOfQuestion(ctx context.Context) (twin, error) {
	id := catalog.ID{Kind: l.q.subject().kind, Number: l.q.number()}
	switch {
	case l.q.alias != 0:
		return twin{number: l.q.alias}, nil
	case id.Number == 0:
		return twin{}, nil
	case l.q.isByText():
		id.Text = id.Number
	case id.Number > math.MaxInt64: // so many digits may be a text
		return twin{number: record.TextID(strconv.FormatUint(id.Number, 10))}, nil
	}
	return l.twinOf(ctx, id)
}

// causes explains each doubt.
var causes = [...]string{
	labelsUnread:   "the writer has yet to read which texts v0.8 stored with a number",
	labelsTooMany:  "the engine gives more ids both as a number and as a text than are kept",
	severalNumbers: "the engine has given the text with several numbers",
	severalTexts:   "the engine has given the number with several texts",
}

// explainDoubt refuses or completes the answer for an id whose twin is unknown.
func (l *looking) explainDoubt(before rank) error {
	names, why := l.q.subject(), l.twin.doubt
	isEmpty := len(l.entries) == 0 && before == newest
	switch {
	case why == noDoubt:
	case !l.q.isByText():
		l.omission = fmt.Sprintf("events that have only %s may be missing: %s", names.text, causes[why])
	case isEmpty && why == labelsUnread && !l.hasEnded():
		return errors.New(causes[why]) // a later call may succeed
	case isEmpty && why != labelsUnread, why == severalNumbers:
		return status.Errorf(codes.FailedPrecondition, "%s: %s: ask with %s", names.text, causes[why], names.id)
	default:
		l.omission = fmt.Sprintf("events that have %s beside %s may be found only by %[1]s: %[3]s", names.id, names.text, causes[why])
	}
	return nil
}
