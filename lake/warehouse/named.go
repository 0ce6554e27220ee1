package warehouse

// An exporter of v0.4 stores an instrument's symbol if the name has characters that it does not know. Two properties of each table
// say which rows cannot have that fault. Appends write one, and the repair writes the other, so neither undoes the other's progress.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

const (
	// namedProperty is "AFTER THROUGH": the last unbroken range of global sequence numbers that releases after v0.5 have appended.
	namedProperty = "countinghouse.named"
	// namesCheckedProperty is the global sequence number up to which the names were checked.
	namesCheckedProperty = "countinghouse.names-checked"
)

// namedAfter returns the global sequence number after which no earlier release has appended to a table.
func namedAfter(t *table.Table) string {
	end := cmp.Or(t.Properties()[throughProperty], "0")
	if after, through, _ := strings.Cut(t.Properties()[namedProperty], " "); through == end {
		return after
	}
	return end
}

// UncheckedNames returns the range of global sequence numbers whose rows may have a symbol in place of a name. It may be empty.
func UncheckedNames(t *table.Table) (after, through uint64, err error) {
	after, afterErr := strconv.ParseUint(cmp.Or(t.Properties()[namesCheckedProperty], "0"), 10, 64)
	through, throughErr := strconv.ParseUint(namedAfter(t), 10, 64)
	if err := errors.Join(afterErr, throughErr); err != nil {
		return 0, 0, fmt.Errorf("table %s: properties %s and %s: %w", t.Location(), namesCheckedProperty, namedProperty, err)
	}
	return after, through, nil
}

// NoteNamesChecked commits that all rows up to a global sequence number have their names.
func (l *Lake) NoteNamesChecked(ctx context.Context, t *table.Table, through uint64) error {
	_, err := l.commit(ctx, t, &change{properties: iceberg.Properties{namesCheckedProperty: strconv.FormatUint(through, 10)}})
	return err
}
