package tables

// Money columns have 18 digits, which Parquet stores as integers. The exchange's largest amounts have 19. A file with one
// of those has wide money columns instead.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"
)

// The digits of a money column.
const (
	MoneyDigits = 18
	WideDigits  = 19
)

const (
	narrowLimit = 1_000_000_000_000_000_000
	wideBytes   = 9
)

// MoneyAs returns a table's schema with money columns of so many digits.
func MoneyAs(digits int, s *iceberg.Schema) *iceberg.Schema {
	fields := s.Fields()
	for i, f := range fields {
		if d, ok := f.Type.(iceberg.DecimalType); ok && d.Precision() <= WideDigits {
			fields[i].Type = iceberg.DecimalTypeOf(digits, d.Scale())
		}
	}
	return iceberg.NewSchema(s.ID, fields...)
}

// NeedsWide reports whether a file from Write or Merge has an amount of more than MoneyDigits.
func (t *Table) NeedsWide(content []byte) (bool, error) {
	f, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return false, err
	}
	for _, g := range f.RowGroups() {
		for i, chunk := range g.ColumnChunks() {
			if i >= len(t.fields) || !t.fields[i].money { // no derived column is money
				continue
			}
			if low, high, known := chunk.(*parquet.FileColumnChunk).Bounds(); known && (low.Int64() <= -narrowLimit || high.Int64() >= narrowLimit) {
				return true, nil
			}
		}
	}
	return false, nil
}

// IsWide reports whether a file's money columns have WideDigits.
func (t *Table) IsWide(f *parquet.File) bool {
	return slices.ContainsFunc(t.fields, func(column field) bool {
		stored, has := f.Schema().Lookup(column.name)
		return column.money && has && stored.Node.Type().Length() == wideBytes
	})
}

// Widened returns a file from Write or Merge with money columns of WideDigits.
func (t *Table) Widened(content []byte, money int) ([]byte, error) {
	in, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	t = t.formOf(in)
	var b bytes.Buffer
	out := parquet.NewGenericWriter[any](&b, append(t.fileOptions(), t.wideSchema(money))...)
	rows := parquet.MultiRowGroup(in.RowGroups()...).Rows()
	defer rows.Close()
	_, err = parquet.CopyRows(parquet.RowWriterFunc(func(some []parquet.Row) (int, error) {
		for _, row := range some {
			for i, v := range row {
				if t.fields[i].money {
					sign := byte(v.Int64() >> 63)
					row[i] = parquet.FixedLenByteArrayValue(binary.BigEndian.AppendUint64([]byte{sign}, v.Uint64())).Level(0, 0, i)
				}
			}
		}
		return out.WriteRows(some)
	}), rows)
	if err == nil {
		err = out.Close()
	}
	return b.Bytes(), err
}

func (t *Table) wideSchema(money int) *parquet.Schema {
	fields := make([]reflect.StructField, len(t.fields))
	for i, f := range t.fields {
		declared, _ := t.row.FieldByName(f.goName)
		kind, tag := declared.Type, f.tag(money)
		if f.money {
			name, _, _ := strings.Cut(tag, ",")
			kind, tag = reflect.TypeFor[[wideBytes]byte](), fmt.Sprintf("%s,id(%d),decimal(%d:%d)", name, f.id, money, WideDigits)
		}
		fields[i] = reflect.StructField{Name: f.goName, Type: kind, Tag: reflect.StructTag(`parquet:"` + tag + `"`)}
	}
	return parquet.SchemaOf(reflect.New(reflect.StructOf(fields)).Interface())
}
