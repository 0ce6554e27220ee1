package pgserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/query"
)

// pgType describes the PostgreSQL type that clients see for a type of DuckDB.
type pgType struct {
	oid, array uint32
	size       int16 // in bytes, -1 if variable
}

var pgTypes = map[bindings.Type]pgType{
	bindings.TypeBoolean:  {pgtype.BoolOID, pgtype.BoolArrayOID, 1},
	bindings.TypeTinyInt:  {pgtype.Int2OID, pgtype.Int2ArrayOID, 2},
	bindings.TypeUTinyInt: {pgtype.Int2OID, pgtype.Int2ArrayOID, 2},
	bindings.TypeSmallInt: {pgtype.Int2OID, pgtype.Int2ArrayOID, 2},

	bindings.TypeUSmallInt: {pgtype.Int4OID, pgtype.Int4ArrayOID, 4},
	bindings.TypeInteger:   {pgtype.Int4OID, pgtype.Int4ArrayOID, 4},
	bindings.TypeUInteger:  {pgtype.Int8OID, pgtype.Int8ArrayOID, 8},
	bindings.TypeBigInt:    {pgtype.Int8OID, pgtype.Int8ArrayOID, 8},

	bindings.TypeUBigInt:  {pgtype.NumericOID, pgtype.NumericArrayOID, -1},
	bindings.TypeHugeInt:  {pgtype.NumericOID, pgtype.NumericArrayOID, -1},
	bindings.TypeUHugeInt: {pgtype.NumericOID, pgtype.NumericArrayOID, -1},
	bindings.TypeDecimal:  {pgtype.NumericOID, pgtype.NumericArrayOID, -1},
	bindings.TypeFloat:    {pgtype.Float4OID, pgtype.Float4ArrayOID, 4},
	bindings.TypeDouble:   {pgtype.Float8OID, pgtype.Float8ArrayOID, 8},

	bindings.TypeSQLNull: {pgtype.TextOID, pgtype.TextArrayOID, -1},
	bindings.TypeVarchar: {pgtype.TextOID, pgtype.TextArrayOID, -1},
	bindings.TypeEnum:    {pgtype.TextOID, pgtype.TextArrayOID, -1},
	bindings.TypeBlob:    {pgtype.ByteaOID, pgtype.ByteaArrayOID, -1},
	bindings.TypeUUID:    {pgtype.UUIDOID, pgtype.UUIDArrayOID, 16},

	bindings.TypeDate:        {pgtype.DateOID, pgtype.DateArrayOID, 4},
	bindings.TypeTime:        {pgtype.TimeOID, pgtype.TimeArrayOID, 8},
	bindings.TypeInterval:    {pgtype.IntervalOID, pgtype.IntervalArrayOID, 16},
	bindings.TypeTimestamp:   {pgtype.TimestampOID, pgtype.TimestampArrayOID, 8},
	bindings.TypeTimestampS:  {pgtype.TimestampOID, pgtype.TimestampArrayOID, 8},
	bindings.TypeTimestampMS: {pgtype.TimestampOID, pgtype.TimestampArrayOID, 8},
	bindings.TypeTimestampNS: {pgtype.TimestampOID, pgtype.TimestampArrayOID, 8},
	bindings.TypeTimestampTZ: {pgtype.TimestamptzOID, pgtype.TimestamptzArrayOID, 8},
}

// typeOf returns the PostgreSQL type for a type of DuckDB. Lists of simple values become
// arrays, all other nested types become JSON.
func typeOf(t *query.Type) pgType {
	if known, ok := pgTypes[t.ID]; ok {
		return known
	}
	if t.ID == bindings.TypeList {
		if element, ok := pgTypes[t.Children[0].ID]; ok {
			return pgType{oid: element.array, size: -1}
		}
	}
	return pgType{oid: pgtype.JSONOID, size: -1}
}

// modifierHeader is the offset that PostgreSQL adds to every type modifier.
const modifierHeader = 4

func modifierOf(t *query.Type) int32 {
	if t.ID != bindings.TypeDecimal || t.Varies {
		return -1
	}
	return int32(t.Width)<<16 + int32(t.Scale) + modifierHeader
}

// rowDescription describes columns. formats are the formats that the client has
// requested: one for each column, one for all, or none for text.
func rowDescription(columns []query.Column, formats []int16) *pgproto3.RowDescription {
	d := &pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, len(columns))}
	for i, c := range columns {
		t := typeOf(c.Type)
		d.Fields[i] = pgproto3.FieldDescription{
			Name: []byte(columnName(c.Name)), DataTypeOID: t.oid, DataTypeSize: t.size, TypeModifier: modifierOf(c.Type), Format: formatOf(formats, i),
		}
	}
	return d
}

func formatOf(formats []int16, i int) int16 {
	switch {
	case len(formats) == 1:
		return formats[0]
	case i < len(formats):
		return formats[i]
	}
	return pgtype.TextFormatCode
}

// parameterTypes maps the parameter types that clients declare to DuckDB's types. All other types are inferred. That
// includes text, because clients declare it for any value that they send as text.
var parameterTypes = map[uint32]string{
	pgtype.BoolOID: "BOOLEAN", pgtype.Int2OID: "SMALLINT", pgtype.Int4OID: "INTEGER", pgtype.Int8OID: "BIGINT", pgtype.OIDOID: "BIGINT",
	pgtype.Float4OID: "FLOAT", pgtype.Float8OID: "DOUBLE", pgtype.ByteaOID: "BLOB", pgtype.UUIDOID: "UUID",
	pgtype.DateOID: "DATE", pgtype.TimeOID: "TIME", pgtype.TimestampOID: "TIMESTAMP", pgtype.TimestamptzOID: "TIMESTAMP WITH TIME ZONE",
	pgtype.IntervalOID: "INTERVAL", pgtype.NumericOID: "NUMERIC", pgtype.TextArrayOID: "VARCHAR[]", pgtype.VarcharArrayOID: "VARCHAR[]",
}

// declaredType returns DuckDB's type for a parameter or an array of them, or "" if it is to be inferred.
func declaredType(types *pgtype.Map, oid uint32) string {
	if t, known := types.TypeForOID(oid); known {
		if array, ok := t.Codec.(*pgtype.ArrayCodec); ok && parameterTypes[array.ElementType.OID] != "" {
			return parameterTypes[array.ElementType.OID] + "[]"
		}
	}
	return parameterTypes[oid]
}

// zonedDay matches a date with a zone offset, as the JDBC driver sends it. DuckDB casts it only with a time of day.
var zonedDay = regexp.MustCompile(`^(\d{4}-\d\d-\d\d) ([+-]\d\d(?::\d\d)*)$`)

// parameterText returns a parameter as text that DuckDB can cast.
func parameterText(types *pgtype.Map, oid uint32, format int16, b []byte) (*string, error) {
	if b == nil {
		return nil, nil
	}
	text := string(b)
	t, known := types.TypeForOID(oid)
	if !known {
		if format != pgtype.TextFormatCode {
			return nil, fmt.Errorf("values of type %d can not be sent in binary", oid)
		}
		return &text, nil
	}
	if array, ok := t.Codec.(*pgtype.ArrayCodec); ok {
		if format == pgtype.TextFormatCode {
			oid = pgtype.TextArrayOID // the elements of every array can be scanned as text
		}
		if array.ElementType.OID == pgtype.ByteaOID {
			return nil, errors.New("lists of bytes can not be sent")
		}
		return listText(types, oid, format, b)
	}
	if format == pgtype.TextFormatCode && oid != pgtype.ByteaOID {
		text = zonedDay.ReplaceAllString(text, "$1 00:00:00$2")
		return &text, nil
	}
	v, err := t.Codec.DecodeDatabaseSQLValue(types, oid, format, b)
	if err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case time.Time:
		text = v.Format("2006-01-02 15:04:05.999999Z07:00")
		if oid == pgtype.DateOID {
			text = v.Format(time.DateOnly)
		}
	case []byte:
		text = blobText(v)
	default:
		text = fmt.Sprint(v)
	}
	return &text, nil
}

func blobText(b []byte) string {
	var s strings.Builder
	for _, c := range b {
		fmt.Fprintf(&s, `\x%02X`, c)
	}
	return s.String()
}

// listText returns an array in the syntax of DuckDB's lists.
func listText(types *pgtype.Map, oid uint32, format int16, b []byte) (*string, error) {
	elements, err := elementTexts(types, oid, format, b)
	if err != nil {
		return nil, err
	}
	quoted := make([]string, len(elements))
	for i, e := range elements {
		if quoted[i] = "NULL"; e != nil {
			quoted[i] = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(*e) + `"`
		}
	}
	text := "[" + strings.Join(quoted, ", ") + "]"
	return &text, nil
}

// elementTexts returns the elements of an array as parameterText does.
func elementTexts(types *pgtype.Map, oid uint32, format int16, b []byte) (texts []*string, err error) {
	if format == pgtype.TextFormatCode {
		return scanArray[*string](types, oid, format, b)
	}
	elements, err := scanArray[[]byte](types, pgtype.ByteaArrayOID, format, b) // in binary, all arrays have the same frame
	if err != nil {
		return nil, err
	}
	array, _ := types.TypeForOID(oid)
	texts = make([]*string, len(elements))
	for i, e := range elements {
		if texts[i], err = parameterText(types, array.Codec.(*pgtype.ArrayCodec).ElementType.OID, format, e); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

func scanArray[T any](types *pgtype.Map, oid uint32, format int16, b []byte) ([]T, error) {
	var array pgtype.Array[T]
	if err := types.Scan(oid, format, b, &array); err != nil {
		return nil, err
	}
	isShifted := format == pgtype.TextFormatCode && len(array.Elements) > 0 && array.Dims[0].LowerBound != 1 // in binary, some drivers say 0 for every array
	if len(array.Dims) > 1 || isShifted {
		return nil, errors.New("an array has one dimension, which begins at 1: send each row of it as a parameter of its own")
	}
	return array.Elements, nil
}

// appendRows appends rows of a result as DataRow messages. There is one encoder for each
// column.
func appendRows(b []byte, vectors []query.Vector, encoders []encoder, from, to int) []byte {
	for row := from; row < to; row++ {
		b = append(b, 'D')
		begin := len(b)
		b = append(b, 0, 0, 0, 0)
		b = appendFields(b, vectors, encoders, row)
		binary.BigEndian.PutUint32(b[begin:], uint32(len(b)-begin))
	}
	return b
}

// appendFields appends the number of a row's values, then each with its length.
func appendFields(b []byte, vectors []query.Vector, encoders []encoder, row int) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(vectors)))
	for i := range vectors {
		b = appendSized(b, &vectors[i], row, encoders[i])
	}
	return b
}

// appendSized appends the length of a value, then the value. The length of null is -1.
func appendSized(b []byte, v *query.Vector, row int, encode encoder) []byte {
	if v.Null(row) {
		return append(b, 0xff, 0xff, 0xff, 0xff)
	}
	begin := len(b)
	b = encode(append(b, 0, 0, 0, 0), v, row)
	binary.BigEndian.PutUint32(b[begin:], uint32(len(b)-begin-4))
	return b
}
