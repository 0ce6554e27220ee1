package warehouse

import (
	"encoding/binary"

	"github.com/apache/iceberg-go"
)

// stats is what a manifest says of a file's columns, by field id. The library would copy all of it for each question.
type stats struct {
	lower, upper map[int][]byte
	nulls        map[int]int64

	// Most queries ask every file for these two, so they are kept decoded.
	time       extent[int64]
	instrument extent[string]
}

type extent[T any] struct {
	low, high T
	known     bool
}

func (f *File) readStats() {
	s := &stats{lower: f.data.LowerBoundValues(), upper: f.data.UpperBoundValues(), nulls: f.data.NullValueCounts()}
	f.stats = s
	s.time.low, s.time.high, s.time.known = f.Range("time")
	s.instrument.low, s.instrument.high, s.instrument.known = f.TextRange("instrument")
}

// Range returns what the manifest says of the lowest and highest value in a column of integers, booleans (0 or 1), dates (days since 1970)
// or times (microseconds since 1970).
func (f *File) Range(column string) (low, high int64, known bool) {
	if e := &f.stats.time; column == "time" && e.known {
		return e.low, e.high, true
	}
	kind, l, h := f.bounds(column)
	switch kind.(type) {
	case iceberg.Int64Type, iceberg.TimestampTzType:
		if len(l) == 8 && len(h) == 8 {
			return int64(binary.LittleEndian.Uint64(l)), int64(binary.LittleEndian.Uint64(h)), true
		}
	case iceberg.BooleanType:
		if len(l) == 1 && len(h) == 1 {
			return int64(l[0]), int64(h[0]), true
		}
	case iceberg.Int32Type, iceberg.DateType:
		if len(l) == 4 && len(h) == 4 {
			return int64(int32(binary.LittleEndian.Uint32(l))), int64(int32(binary.LittleEndian.Uint32(h))), true
		}
	}
	return 0, 0, false
}

// TextRange is Range for a column of text. The bounds need not occur in the column.
func (f *File) TextRange(column string) (low, high string, known bool) {
	if e := &f.stats.instrument; column == "instrument" && e.known {
		return e.low, e.high, true
	}
	kind, l, h := f.bounds(column)
	_, text := kind.(iceberg.StringType)
	return string(l), string(h), text && len(l) > 0 && len(h) > 0
}

// AllNull reports whether the manifest says that a column is null in every row.
func (f *File) AllNull(column string) bool {
	field, ok := f.fields.FindFieldByName(column)
	return ok && f.stats.nulls[field.ID] == f.Rows
}

func (f *File) bounds(column string) (kind iceberg.Type, low, high []byte) {
	field, ok := f.fields.FindFieldByName(column)
	if !ok {
		return nil, nil, nil
	}
	return field.Type, f.stats.lower[field.ID], f.stats.upper[field.ID]
}
