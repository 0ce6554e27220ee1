package feed

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// unlinked is a cluster that cannot tell the number of a text, and so refuses a search by one that finds nothing.
type unlinked struct{ *traded }

func (c unlinked) sheet(ctx context.Context, v Viewer, q *Question, before rank) (*sheet, error) {
	found, err := c.traded.sheet(ctx, v, q, before)
	if q.isByText() && before == newest && len(found.entries) == 0 {
		return nil, status.Error(codes.FailedPrecondition, "ask with the number")
	}
	return found, err
}

func TestImportedFillsAreFoundBesideAnEngineThatCannotLinkTexts(t *testing.T) {
	history, engine, q := tradesOf(t, "A,1,5,1"), tradesOf(t, "B,2,5,900"), &Question{Lookup: Fills, Text: "al"}
	found, err := history.sheet(t.Context(), Viewer{All: true}, q, newest)
	if err == nil {
		err = (&comparison{history: history, engine: unlinked{engine}, q: q}).mark(t.Context(), found.entries)
	}
	if e := found.entries[0]; err != nil || e.isLeftOut || e.doubtedBy != "" {
		t.Errorf("%+v, %v", e, err)
	}
}
