package warehouse

import (
	"encoding/binary"

	"github.com/apache/iceberg-go"
)

// Range returns what the manifest says of the lowest and highest value in a column of integers, dates (days since 1970)
// or times (microseconds since 1970).
func (f *File) Range(column string) (low, high int64, known bool) {
	kind, l, h := f.bounds(column)
	switch kind.(type) {
	case iceberg.Int64Type, iceberg.TimestampTzType:
		if len(l) == 8 && len(h) == 8 {
			return int64(binary.LittleEndian.Uint64(l)), int64(binary.LittleEndian.Uint64(h)), true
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
	kind, l, h := f.bounds(column)
	_, text := kind.(iceberg.StringType)
	return string(l), string(h), text && len(l) > 0 && len(h) > 0
}

// AllNull reports whether the manifest says that a column is null in every row.
func (f *File) AllNull(column string) bool {
	field, ok := f.fields.FindFieldByName(column)
	return ok && f.data.NullValueCounts()[field.ID] == f.Rows
}

func (f *File) bounds(column string) (kind iceberg.Type, low, high []byte) {
	field, ok := f.fields.FindFieldByName(column)
	if !ok {
		return nil, nil, nil
	}
	return field.Type, f.data.LowerBoundValues()[field.ID], f.data.UpperBoundValues()[field.ID]
}
