package names

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// A text id applies to the next record with the same order id and client order id.
func TestRead(t *testing.T) {
	named := func(order, number uint64, text string) *record.Record {
		var r record.Record
		r.Begin(record.TypeOrderNamed)
		b := r.OrderNamed()
		b.OrderID, b.ClientOrderID = order, number
		b.SetText(text)
		return &r
	}
	came := func(typ record.Type, order, number uint64) *record.Record {
		var r record.Record
		r.Begin(typ)
		r.OrderNamed().OrderID, r.OrderNamed().ClientOrderID = order, number // at the same offsets in every type
		return &r
	}
	const hashed = 2<<62 | 5
	var in Reader
	for i, c := range []struct {
		r    *record.Record
		want Name
		text string
	}{
		{came(record.TypeOrderInsert, 1, 17), Name{17, ""}, "17"},
		{came(record.TypeOrderInsert, 2, 0), Name{}, ""},
		{named(3, hashed, "a long name"), Name{}, ""},
		{came(record.TypeOrderInsert, 3, hashed), Name{hashed, "a long name"}, "a long name"},
		{came(record.TypeOrderInsert, 4, hashed), Name{hashed, ""}, "9223372036854775813"},
		{named(3, hashed+1, "another name"), Name{}, ""},
		{came(record.TypeOrderAmend, 3, hashed+1), Name{hashed + 1, "another name"}, "another name"},
		{came(record.TypeOrderCancel, 3, 18), Name{18, ""}, "18"},
		{came(record.TypeOrderTriggered, 3, hashed+1), Name{hashed + 1, "another name"}, "another name"},
		{came(record.TypeTradeExecuted, 3, hashed+1), Name{}, ""},
	} {
		if got := in.Read(c.r); got != c.want || got.String() != c.text {
			t.Errorf("record %d: %+v, %q, want %+v, %q", i, got, got, c.want, c.text)
		}
	}
}
