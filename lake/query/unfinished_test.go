package query

import (
	"testing"

	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestThePartsOfAFileHaveEachOfItsRowsOnce(t *testing.T) {
	t.Parallel()
	for _, rows := range []int64{1, joinRows - 1, joinRows, 7*joinRows + 3} {
		for _, span := range []uint64{uint64(rows), uint64(rows) + 1, 8 * uint64(rows), 1 << 40} {
			whole := part{file: &warehouse.File{Rows: rows}, first: 5, last: 4 + span, rows: rows}
			next := whole.first
			for _, p := range whole.split(joinRows) {
				if p.first != next || p.last < p.first || p.rows > joinRows {
					t.Errorf("%d rows in %d records: %+v comes after %d", rows, span, p, next-1)
				}
				next = p.last + 1
			}
			if next != whole.last+1 {
				t.Errorf("%d rows in %d records: the parts end with %d", rows, span, next-1)
			}
		}
	}
}
