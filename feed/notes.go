package feed

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

// addNotes adds the act and the rejection that a transaction's notes state. It adds nothing if the consumer began
// inside the transaction, because a text may then lack its start.
func (s *selection) addNotes(ctx context.Context, t *feedpb.Transaction, rs []*record.Record) error {
	first := slices.IndexFunc(rs, (*record.Record).IsNote)
	if first < 0 || int(rs[first].Note().Before) != first {
		return nil
	}
	notes := record.ReadNotes(rs)
	if a := notes.Act; a != (record.Act{}) && s.sight.All {
		t.Act = &feedpb.Act{Author: valid(a.Author), Credential: valid(a.Credential), Via: valid(a.Via), Reason: valid(a.Reason), GlobalSeq: rs[0].GlobalSeq}
	}
	j, onlyNotes := notes.Rejection, !slices.ContainsFunc(rs, func(r *record.Record) bool { return !r.IsNote() })
	if r := rs[0]; j == nil && onlyNotes && t.Act != nil && s.passes(actName, r.Instrument, 0) {
		t.Events = []*feedpb.Event{{Type: actName, GlobalSeq: r.GlobalSeq, Time: r.Time, Seq: r.Seq, Body: &feedpb.Event_Act{Act: t.Act}}}
	}
	if j == nil || !s.passes(rejectionName, j.Instrument, j.Account) {
		return nil
	}
	stated := slices.IndexFunc(rs, func(r *record.Record) bool { return r.IsNote() && r.Note().Topic == record.TopicRejection })
	visible, err := s.sight.account(ctx, rs[stated].Note().Account)
	if visible {
		t.Events = append(t.Events, rejection(rs[0], j))
	}
	return err
}

func (s *selection) passes(eventType string, instrument record.Symbol, account uint64) bool {
	return s.types.passes(eventType) && s.instruments.passes(instrument) && s.accounts.passes(account)
}

func rejection(first *record.Record, j *record.Rejection) *feedpb.Event {
	body := &feedpb.Rejection{
		Request: valid(j.Request), Cause: valid(j.Cause), Count: j.Count, Account: j.Account, OrderId: j.OrderID, ClientOrderId: j.ClientOrderID,
		ClientOrderText: valid(j.ClientOrderText), Side: feedpb.Side(j.Side), Offset: feedpb.Offset(j.Offset), Kind: feedpb.Kind(j.Kind),
		TimeInForce: feedpb.TimeInForce(j.TimeInForce), Volume: j.Volume, Price: valid(j.Price), TriggerPrice: valid(j.TriggerPrice),
	}
	if body.ClientOrderText == "" {
		body.ClientOrderText = encodedText(j.ClientOrderID)
	}
	return &feedpb.Event{
		Type: rejectionName, GlobalSeq: first.GlobalSeq, Time: first.Time, Seq: first.Seq, Instrument: valid(cmp.Or(j.LongName, j.Instrument.String())),
		Body: &feedpb.Event_Rejection{Rejection: body},
	}
}

// valid returns a stored text as valid UTF-8. Protobuf refuses any other, which would stop the feed for good.
func valid(text string) string { return strings.ToValidUTF8(text, "?") }
