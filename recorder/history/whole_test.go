package history

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// taken feeds records to a collector. It returns the global sequence numbers of the records in whole
// transactions, negated for void records.
func taken(t *testing.T, rs ...record.Record) (out []int) {
	t.Helper()
	c := newCollector(0)
	for i := range rs {
		whole, voids, err := c.add(&rs[i])
		if err != nil {
			t.Fatal(err)
		}
		for k := range whole {
			n := int(whole[k].GlobalSeq)
			if k < voids {
				n = -n
			}
			out = append(out, n)
		}
	}
	return out
}

func plain(globalSeq uint64, last bool) record.Record {
	r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeTradeExecuted, GlobalSeq: globalSeq}}
	if last {
		r.Flags = record.FlagLast
	}
	return r
}

func cut(globalSeq, from, to uint64, last bool) record.Record {
	r := plain(globalSeq, last)
	r.Type = record.TypeHistoryCut
	r.HistoryCut().From, r.HistoryCut().To = from, to
	return r
}

func TestCollector(t *testing.T) {
	tests := map[string]struct {
		in   []record.Record
		want []int
	}{
		"transactions":          {[]record.Record{plain(1, true), plain(2, false), plain(3, true), plain(4, false)}, []int{1, 2, 3}},
		"a number is missing":   {[]record.Record{plain(1, true), plain(3, true), plain(4, true)}, []int{1}},
		"and a cut says so":     {[]record.Record{plain(1, true), plain(3, true), cut(5, 1, 4, false), cut(6, 1, 4, true), plain(7, true)}, []int{1, -3, 5, 6, 7}},
		"a torn end is cut off": {[]record.Record{plain(1, true), plain(2, false), cut(3, 1, 2, true), plain(4, true)}, []int{1, -2, 3, 4}},
		"a cut without its end": {[]record.Record{plain(1, true), plain(3, true), cut(4, 1, 3, false), plain(6, true)}, []int{1}},
		"and another after it":  {[]record.Record{plain(1, true), plain(3, true), cut(4, 1, 3, false), cut(6, 1, 5, true), plain(7, true)}, []int{1, -3, -4, 6, 7}},
		"nothing before a cut":  {[]record.Record{plain(2, true), cut(3, 0, 2, true)}, []int{-2, 3}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got := taken(t, tt.in...)
			if len(got) != len(tt.want) {
				t.Fatalf("got %v, want %v", got, tt.want)
			}
			for i := range got {
				if got[i] != tt.want[i] {
					t.Fatalf("got %v, want %v", got, tt.want)
				}
			}
		})
	}
	c := newCollector(5)
	for _, r := range []record.Record{plain(5, true), cut(8, 3, 7, true)} {
		if _, _, err := c.add(&r); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("record %d after 5: %v", r.GlobalSeq, err)
		}
	}
}
