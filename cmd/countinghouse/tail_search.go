package main

import (
	"fmt"
	"io"
)

// searchRecordsMax bounds how far tail looks back for records that pass its filters, unless --last is larger.
const searchRecordsMax = 1 << 22

// matchReader reports the numbers of the matching records after a position, in order. It returns the position at which
// it began, which is later if records were trimmed.
type matchReader func(after uint64, match func(number uint64)) (began uint64, err error)

// beforeLastMatches returns the position before the last n matches up to end. It reads ever longer spans.
func beforeLastMatches(end, n uint64, notes io.Writer, read matchReader) (uint64, error) {
	if n == 0 {
		return end, nil
	}
	for span := n; ; span = min(8*span, searchRecordsMax) {
		var found []uint64
		after := end - min(end, span)
		began, err := read(after, func(number uint64) {
			if number <= end {
				found = append(found, number)
			}
			if uint64(len(found)) > n {
				found = found[1:]
			}
		})
		switch {
		case err != nil:
			return 0, err
		case uint64(len(found)) == n, after == 0, began > after:
		case span < searchRecordsMax:
			continue
		default:
			fmt.Fprintf(notes, "only %d of the last %d records match: look further back with --from\n", len(found), span)
		}
		if len(found) == 0 {
			return end, nil
		}
		return found[0] - 1, nil
	}
}
