//go:build linux

package writer_test

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"strings"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer"
)

// realTrade has what a spot venue states: three UUIDs, two named accounts, and fees in a token.
func realTrade(n uint64) Trade {
	id := func(kind int) string { return fmt.Sprintf("%08x-9a47-4d6b-b1c5-%012x", kind, n) }
	return Trade{
		Instrument: "ABC", Price: Decimal{Units: 10005, Scale: 2}, Volume: 3, TakerSide: Buy,
		IDText: id(1), MakerOrderText: strings.ToUpper(id(2)), TakerOrderText: strings.ReplaceAll(id(3), "-", ""),
		MakerAccountText: "user-000123", TakerAccountText: "user-000456",
		MakerFee: Decimal{Units: 12, Scale: 8}, MakerFeeAsset: "TOK", TakerFee: Decimal{Units: 345, Scale: 8}, TakerFeeAsset: "TOK",
	}
}

func TestAnOrdersTextsTakeOneRecord(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	order := Order{Instrument: "ABC", IDText: uuid, ClientOrderText: uuid, AccountText: "user-000123", Price: dec("100.05"), Volume: 1, Side: Buy}
	noError(t, w.Publish(1, order, tradeOf(9)))
	all := followed(t, w, FollowOptions{})
	events := all[len(all)-1].Events
	if got := events[1].GlobalSeq - events[0].GlobalSeq; got != 2 {
		t.Errorf("it takes %d records", got)
	}
}

// Earlier releases have stored texts as notes. An engine may send such a transaction again.
func TestNotesAndPackedTextsSayTheSame(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	const data = "\x00\xffj"
	trade := Trade{Instrument: "ABC", ID: TextID(uuid), Price: dec("100.05"), Volume: 3, TakerSide: Buy}
	noError(t, writer.Inside(w).Publish(1, writer.Entries{Len: 1, Stage: func(e *writer.Encoder) error {
		writer.Stager[Decimal]{Encoder: e}.Trade((*writer.Trade[Decimal])(&trade))
		e.StageNote(record.TopicTradeText, uuid)
		e.StageNote(record.TopicData, base64.StdEncoding.EncodeToString([]byte(data)))
		if !e.EndEntry() {
			return e.Refusal(0)
		}
		return nil
	}}))
	trade.IDText, trade.Data = uuid, data
	noError(t, w.Publish(1, trade))
	other := trade
	other.IDText = strings.ToUpper(uuid)
	wantError(t, w.Publish(1, other), ErrConflict, other.IDText)

	noError(t, w.Publish(2, trade))
	all := followed(t, w, FollowOptions{})
	noted, packed := entryOf(all[len(all)-2].Events[0]), entryOf(all[len(all)-1].Events[0])
	if !reflect.DeepEqual(noted, packed) {
		t.Errorf("from notes %+v, and packed %+v", noted, packed)
	}
}
