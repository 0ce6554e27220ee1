package flightserver

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query"
)

// simple maps DuckDB's types without children to Arrow's.
var simple = map[bindings.Type]arrow.DataType{
	bindings.TypeSQLNull: arrow.Null, bindings.TypeBoolean: arrow.FixedWidthTypes.Boolean,
	bindings.TypeTinyInt: arrow.PrimitiveTypes.Int8, bindings.TypeSmallInt: arrow.PrimitiveTypes.Int16, bindings.TypeInteger: arrow.PrimitiveTypes.Int32,
	bindings.TypeBigInt: arrow.PrimitiveTypes.Int64, bindings.TypeUTinyInt: arrow.PrimitiveTypes.Uint8, bindings.TypeUSmallInt: arrow.PrimitiveTypes.Uint16,
	bindings.TypeUInteger: arrow.PrimitiveTypes.Uint32, bindings.TypeUBigInt: arrow.PrimitiveTypes.Uint64,
	// Arrow has no integer of 128 bits.
	bindings.TypeHugeInt: &arrow.Decimal128Type{Precision: 38}, bindings.TypeFloat: arrow.PrimitiveTypes.Float32, bindings.TypeDouble: arrow.PrimitiveTypes.Float64,
	bindings.TypeVarchar: arrow.BinaryTypes.String, bindings.TypeEnum: arrow.BinaryTypes.String, bindings.TypeBlob: arrow.BinaryTypes.Binary,
	bindings.TypeUUID: &arrow.FixedSizeBinaryType{ByteWidth: 16}, bindings.TypeDate: arrow.FixedWidthTypes.Date32, bindings.TypeTime: arrow.FixedWidthTypes.Time64us,
	bindings.TypeTimestamp: &arrow.TimestampType{Unit: arrow.Microsecond}, bindings.TypeTimestampS: &arrow.TimestampType{Unit: arrow.Second},
	bindings.TypeTimestampMS: &arrow.TimestampType{Unit: arrow.Millisecond}, bindings.TypeTimestampNS: &arrow.TimestampType{Unit: arrow.Nanosecond},
	bindings.TypeTimestampTZ: arrow.FixedWidthTypes.Timestamp_us, bindings.TypeInterval: arrow.FixedWidthTypes.MonthDayNanoInterval,
}

func typeOf(t *query.Type) (arrow.DataType, error) {
	if known, ok := simple[t.ID]; ok {
		return known, nil
	}
	children := make([]arrow.DataType, len(t.Children))
	for i, child := range t.Children {
		var err error
		if children[i], err = typeOf(child); err != nil {
			return nil, err
		}
	}
	switch t.ID {
	case bindings.TypeDecimal:
		return &arrow.Decimal128Type{Precision: int32(t.Width), Scale: int32(t.Scale)}, nil
	case bindings.TypeList:
		return arrow.ListOf(children[0]), nil
	case bindings.TypeMap:
		return arrow.MapOf(children[0], children[1]), nil
	case bindings.TypeStruct:
		fields := make([]arrow.Field, len(children))
		for i := range fields {
			fields[i] = arrow.Field{Name: t.Names[i], Type: children[i], Nullable: true}
		}
		return arrow.StructOf(fields...), nil
	}
	return nil, fmt.Errorf("there is no Arrow type for %s: cast it to VARCHAR", t)
}

func schemaOf(columns []query.Column) (*arrow.Schema, error) {
	fields := make([]arrow.Field, len(columns))
	for i, c := range columns {
		t, err := typeOf(c.Type)
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", c.Name, err)
		}
		fields[i] = arrow.Field{Name: c.Name, Type: t, Nullable: true}
	}
	return arrow.NewSchema(fields, nil), nil
}

// batchOf copies rows of vectors into a record batch.
func batchOf(schema *arrow.Schema, vectors []query.Vector, from, rows int) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	defer b.Release()
	for i := range vectors {
		appendValues(b.Field(i), &vectors[i], from, rows)
	}
	return b.NewRecordBatch()
}

// plain is implemented by the builders of types that have the same layout in DuckDB and Arrow.
type plain[T any] interface {
	AppendValues(values []T, valid []bool)
}

func appendPlain[T any](to plain[T], v *query.Vector, from, rows int) {
	to.AppendValues(query.Slice[T](v, from+rows)[from:], valid(v, from, rows))
}

// valid returns for each value whether it is not null, or nil if no value is null.
func valid(v *query.Vector, from, rows int) []bool {
	var out []bool
	for i := range rows {
		if v.Null(from + i) {
			if out == nil {
				out = make([]bool, rows)
				for k := range i {
					out[k] = true
				}
			}
		} else if out != nil {
			out[i] = true
		}
	}
	return out
}

// appendValues appends rows of a vector to a builder of the same type.
func appendValues(to array.Builder, v *query.Vector, from, rows int) {
	if rows == 0 {
		return
	}
	switch to := to.(type) {
	case *array.NullBuilder:
		to.AppendNulls(rows)
	case *array.BooleanBuilder:
		appendPlain(to, v, from, rows)
	case *array.Int8Builder:
		appendPlain(to, v, from, rows)
	case *array.Int16Builder:
		appendPlain(to, v, from, rows)
	case *array.Int32Builder:
		appendPlain(to, v, from, rows)
	case *array.Int64Builder:
		appendPlain(to, v, from, rows)
	case *array.Uint8Builder:
		appendPlain(to, v, from, rows)
	case *array.Uint16Builder:
		appendPlain(to, v, from, rows)
	case *array.Uint32Builder:
		appendPlain(to, v, from, rows)
	case *array.Uint64Builder:
		appendPlain(to, v, from, rows)
	case *array.Float32Builder:
		appendPlain(to, v, from, rows)
	case *array.Float64Builder:
		appendPlain(to, v, from, rows)
	case *array.Date32Builder:
		appendPlain(to, v, from, rows)
	case *array.Time64Builder:
		appendPlain(to, v, from, rows)
	case *array.TimestampBuilder:
		appendPlain(to, v, from, rows)
	default:
		for i := from; i < from+rows; i++ {
			if v.Null(i) {
				to.AppendNull()
			} else {
				appendValue(to, v, i)
			}
		}
	}
}

// appendValue appends a value of a type that DuckDB stores differently. The value must
// not be null.
func appendValue(to array.Builder, v *query.Vector, row int) {
	switch to := to.(type) {
	case *array.StringBuilder:
		if v.Type.ID == bindings.TypeEnum {
			to.Append(v.Enum(row))
		} else {
			to.BinaryBuilder.Append(v.Bytes(row))
		}
	case *array.BinaryBuilder:
		to.Append(v.Bytes(row))
	case *array.Decimal128Builder:
		i := v.Decimal(row)
		to.Append(decimal128.New(i.High, i.Low))
	case *array.FixedSizeBinaryBuilder:
		i := query.At[query.Int128](v, row) // a UUID with its highest bit inverted
		b := binary.BigEndian.AppendUint64(nil, uint64(i.High)^1<<63)
		to.Append(binary.BigEndian.AppendUint64(b, i.Low))
	case *array.MonthDayNanoIntervalBuilder:
		i := query.At[struct {
			months, days int32
			micros       int64
		}](v, row)
		to.Append(arrow.MonthDayNanoInterval{Months: i.months, Days: i.days, Nanoseconds: max(min(i.micros, math.MaxInt64/1000), math.MinInt64/1000) * 1000})
	case *array.ListBuilder:
		children, span := v.Elements(row)
		to.Append(true)
		appendValues(to.ValueBuilder(), &children[0], int(span.Offset), int(span.Length))
	case *array.MapBuilder:
		children, span := v.Elements(row)
		to.Append(true)
		appendValues(to.KeyBuilder(), &children[0], int(span.Offset), int(span.Length))
		appendValues(to.ItemBuilder(), &children[1], int(span.Offset), int(span.Length))
	case *array.StructBuilder:
		to.Append(true)
		for i, field := range v.Fields() {
			appendValues(to.FieldBuilder(i), &field, row, 1)
		}
	}
}
