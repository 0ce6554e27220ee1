//go:build linux

package writer_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/writer"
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

func TestTextsTakeOneRecord(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	order := Order{Instrument: "ABC", IDText: uuid, AccountText: "user-000123", Price: dec("100.05"), Volume: 1, Side: Buy}
	for i, c := range []struct {
		entry   Entry
		records uint64
	}{{realTrade(1), 4}, {order, 2}} {
		noError(t, w.Publish(uint64(i+1), c.entry, tradeOf(9)))
		all := followed(t, w, FollowOptions{})
		events := all[len(all)-1].Events
		if got := events[1].GlobalSeq - events[0].GlobalSeq; got != c.records {
			t.Errorf("%T takes %d records, not %d", c.entry, got, c.records)
		}
	}
}

// The upgrade from v0.6 lies between the two ways to store texts.
func TestNotesAndPackedTextsSayTheSame(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	entries := append(everyField("ABC", dec("100.05")), realTrade(1),
		Adjustment{AccountText: uuid, Asset: "以太", Amount: dec("-1"), Reason: "funding", Instrument: "ABC", ReferenceText: "r", Data: "j"},
		Settlement{Instrument: "ABC", Day: 20261218, Price: dec("100.05"), Data: "k"},
	)
	other := realTrade(1)
	other.ID, other.IDText = TextID(other.IDText), strings.ToUpper(other.IDText)
	differing := append(entries[:len(entries)-3:len(entries)-3], other, entries[len(entries)-2], entries[len(entries)-1])
	for i, packs := range []bool{false, true} {
		sequence := uint64(i + 1)
		writer.Inside(w).SetPacking(packs)
		noError(t, w.Publish(sequence, entries...))
		writer.Inside(w).SetPacking(!packs)
		noError(t, w.Publish(sequence, entries...))
		wantError(t, w.Publish(sequence, differing...), ErrConflict, other.IDText)
	}
	all := followed(t, w, FollowOptions{})
	noted, packed := all[len(all)-2], all[len(all)-1]
	if len(noted.Events) != len(entries) || len(packed.Events) != len(entries) {
		t.Fatalf("%d and %d events of %d", len(noted.Events), len(packed.Events), len(entries))
	}
	for i := range entries {
		if a, b := entryOf(noted.Events[i]), entryOf(packed.Events[i]); !reflect.DeepEqual(a, b) {
			t.Errorf("from notes %+v, and packed %+v", a, b)
		}
	}
}
