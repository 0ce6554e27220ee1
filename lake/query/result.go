package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
	"unsafe"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

// Type is the type of a column.
type Type struct {
	ID           bindings.Type
	Width, Scale uint8    // of a decimal
	Names        []string // of a struct's fields, or an enumeration's values
	// Children are the types of a list's elements, of a struct's fields, or of a map's
	// key and value.
	Children []*Type
	// Varies is set if Width and Scale depend on the values of the statement's parameters.
	Varies bool

	stored bindings.Type // storage type of a decimal or an enumeration
	zone   *time.Location
}

func (t *Type) setZone(zone *time.Location) {
	if t.ID == bindings.TypeTimestampTZ {
		t.zone = zone
	}
	for _, child := range t.Children {
		child.setZone(zone)
	}
}

// String returns the type in SQL syntax.
func (t *Type) String() string {
	switch t.ID {
	case bindings.TypeDecimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Width, t.Scale)
	case bindings.TypeList:
		return t.Children[0].String() + "[]"
	case bindings.TypeMap:
		return fmt.Sprintf("MAP(%s, %s)", t.Children[0], t.Children[1])
	case bindings.TypeStruct:
		fields := make([]string, len(t.Names))
		for i, name := range t.Names {
			fields[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `" ` + t.Children[i].String()
		}
		return "STRUCT(" + strings.Join(fields, ", ") + ")"
	}
	return typeNames[t.ID]
}

var typeNames = map[bindings.Type]string{
	bindings.TypeSQLNull: `"NULL"`, bindings.TypeBoolean: "BOOLEAN",
	bindings.TypeTinyInt: "TINYINT", bindings.TypeSmallInt: "SMALLINT", bindings.TypeInteger: "INTEGER", bindings.TypeBigInt: "BIGINT",
	bindings.TypeUTinyInt: "UTINYINT", bindings.TypeUSmallInt: "USMALLINT", bindings.TypeUInteger: "UINTEGER", bindings.TypeUBigInt: "UBIGINT",
	bindings.TypeHugeInt: "HUGEINT", bindings.TypeUHugeInt: "UHUGEINT", bindings.TypeFloat: "FLOAT", bindings.TypeDouble: "DOUBLE",
	bindings.TypeVarchar: "VARCHAR", bindings.TypeBlob: "BLOB", bindings.TypeUUID: "UUID", bindings.TypeInterval: "INTERVAL", bindings.TypeEnum: "VARCHAR",
	bindings.TypeDate: "DATE", bindings.TypeTime: "TIME", bindings.TypeTimestamp: "TIMESTAMP", bindings.TypeTimestampTZ: "TIMESTAMP WITH TIME ZONE",
	bindings.TypeTimestampS: "TIMESTAMP_S", bindings.TypeTimestampMS: "TIMESTAMP_MS", bindings.TypeTimestampNS: "TIMESTAMP_NS",
}

// typeOf returns a type, or an error if its values cannot be read.
func typeOf(l bindings.LogicalType) (*Type, error) {
	t := anyTypeOf(l)
	if !t.isKnown() {
		return nil, errors.New("its type can not be sent: cast it to VARCHAR")
	}
	return t, nil
}

func (t *Type) isKnown() bool {
	if len(t.Children) > 0 {
		return !slices.ContainsFunc(t.Children, func(child *Type) bool { return !child.isKnown() })
	}
	return t.ID == bindings.TypeDecimal || t.ID == bindings.TypeStruct || typeNames[t.ID] != ""
}

// anyTypeOf returns a type, of which some parts may have only an ID.
func anyTypeOf(l bindings.LogicalType) *Type {
	t := &Type{ID: bindings.GetTypeId(l)}
	child := func(of bindings.LogicalType) {
		defer bindings.DestroyLogicalType(&of)
		t.Children = append(t.Children, anyTypeOf(of))
	}
	switch t.ID {
	case bindings.TypeDecimal:
		t.Width, t.Scale, t.stored = bindings.DecimalWidth(l), bindings.DecimalScale(l), bindings.DecimalInternalType(l)
	case bindings.TypeEnum:
		t.stored = bindings.EnumInternalType(l)
		for i := range bindings.EnumDictionarySize(l) {
			t.Names = append(t.Names, bindings.EnumDictionaryValue(l, bindings.IdxT(i)))
		}
	case bindings.TypeList:
		child(bindings.ListTypeChildType(l))
	case bindings.TypeMap:
		child(bindings.MapTypeKeyType(l))
		child(bindings.MapTypeValueType(l))
	case bindings.TypeStruct:
		for i := range bindings.StructTypeChildCount(l) {
			t.Names = append(t.Names, bindings.StructTypeChildName(l, i))
			child(bindings.StructTypeChildType(l, i))
		}
	}
	return t
}

// Result is the result of a running statement.
type Result struct {
	Columns []Column

	conn    *Conn
	ctx     context.Context
	pending bindings.PendingResult
	result  bindings.Result
	chunk   bindings.DataChunk
	cancel  func() // ends what the statement fetches; may be nil
	end     func() // of window.begin; may be nil

	isAhead     bool  // chunk has the first rows, which Next has yet to return
	rows        int   // in chunk
	rowBytesMax int64 // estimated size of the longest row
}

func (r *Result) describe() error {
	for i := range bindings.ColumnCount(&r.result) {
		l := bindings.ColumnLogicalType(&r.result, i)
		t, err := typeOf(l)
		bindings.DestroyLogicalType(&l)
		name := bindings.ColumnName(&r.result, i)
		if err != nil {
			return fmt.Errorf("column %s: %w", name, err)
		}
		t.setZone(r.conn.zone)
		r.Columns = append(r.Columns, Column{Name: name, Type: t})
	}
	return nil
}

// Next returns up to a few thousand rows, as one vector for each column. They are valid
// until the next call. After the last row, rows is 0.
func (r *Result) Next() (vectors []Vector, rows int, err error) {
	r.release()
	if err := r.fetch(); err != nil || r.chunk.Ptr == nil {
		return nil, 0, err
	}
	vectors = make([]Vector, len(r.Columns))
	for i := range vectors {
		vectors[i] = newVector(r.Columns[i].Type, bindings.DataChunkGetVector(r.chunk, bindings.IdxT(i)))
	}
	rows = int(bindings.DataChunkGetSize(r.chunk))
	return vectors, rows, r.reserve(vectors, rows)
}

// fetch replaces the chunk by the next one, which is nil after the last row.
func (r *Result) fetch() error {
	if r.isAhead {
		r.isAhead = false
		return nil
	}
	bindings.DestroyDataChunk(&r.chunk)
	return r.conn.interruptible(r.ctx, func() error {
		r.chunk = bindings.FetchChunk(r.result)
		if message := bindings.ResultError(&r.result); r.chunk.Ptr == nil && message != "" {
			return newError(message)
		}
		return nil
	})
}

// Close ends the statement.
func (r *Result) Close() {
	if r.cancel != nil {
		r.cancel()
	}
	// DestroyResult waits for the tasks that DuckDB's threads have begun, and a task may be a whole scan. The next
	// statement clears the interrupt.
	if r.pending.Ptr != nil {
		bindings.Interrupt(r.conn.conn)
	}
	r.release()
	bindings.DestroyDataChunk(&r.chunk)
	bindings.DestroyResult(&r.result)
	bindings.DestroyPending(&r.pending)
	if r.end != nil {
		r.end()
		r.end = nil
	}
}

// Vector holds values of one column.
type Vector struct {
	Type     *Type
	children []Vector
	data     unsafe.Pointer
	valid    unsafe.Pointer // one bit for each value, nil if no value is null
	native   bindings.Vector
}

func newVector(t *Type, v bindings.Vector) Vector {
	out := Vector{Type: t, native: v, data: bindings.VectorGetData(v), valid: bindings.VectorGetValidity(v)}
	switch t.ID {
	case bindings.TypeList:
		out.children = []Vector{newVector(t.Children[0], bindings.ListVectorGetChild(v))}
	case bindings.TypeMap:
		entries := bindings.ListVectorGetChild(v)
		out.children = []Vector{
			newVector(t.Children[0], bindings.StructVectorGetChild(entries, 0)), newVector(t.Children[1], bindings.StructVectorGetChild(entries, 1)),
		}
	case bindings.TypeStruct:
		for i, child := range t.Children {
			out.children = append(out.children, newVector(child, bindings.StructVectorGetChild(v, bindings.IdxT(i))))
		}
	}
	return out
}

// Null reports whether the value of a row is null.
func (v *Vector) Null(row int) bool {
	return v.valid != nil && *(*uint64)(unsafe.Add(v.valid, row/64*8))>>(row%64)&1 == 0
}

// At returns the value of a row in DuckDB's storage format. T must be the type that
// DuckDB documents for the vector's type.
func At[T any](v *Vector, row int) T {
	var t T
	return *(*T)(unsafe.Add(v.data, uintptr(row)*unsafe.Sizeof(t)))
}

// Slice returns the values of a vector in DuckDB's storage format; see At. They are valid
// as long as the vector.
func Slice[T any](v *Vector, rows int) []T { return unsafe.Slice((*T)(v.data), rows) }

const (
	stringBytes     = 16 // size of a string in a vector: its length, and its bytes or a pointer to them
	stringInlineMax = 12
	stringInlineAt  = 4
	stringPointerAt = 8
)

// Bytes returns a string or blob. It is valid as long as the vector.
func (v *Vector) Bytes(row int) []byte {
	at := unsafe.Add(v.data, row*stringBytes)
	n := int(*(*uint32)(at))
	if n <= stringInlineMax {
		return unsafe.Slice((*byte)(unsafe.Add(at, stringInlineAt)), n)
	}
	return unsafe.Slice(*(**byte)(unsafe.Add(at, stringPointerAt)), n)
}

// Enum returns the value of an enumeration.
func (v *Vector) Enum(row int) string {
	return v.Type.Names[v.stored(row).Low]
}

// Int128 is an integer of 128 bits.
type Int128 struct {
	Low  uint64
	High int64
}

// Big returns the integer. If unsigned, the highest bit is not the sign.
func (i Int128) Big(unsigned bool) *big.Int {
	high := big.NewInt(i.High)
	if unsigned {
		high.SetUint64(uint64(i.High))
	}
	return high.Lsh(high, 64).Add(high, new(big.Int).SetUint64(i.Low))
}

// Decimal returns a decimal times 10 to the power of its scale.
func (v *Vector) Decimal(row int) Int128 { return v.stored(row) }

// stored returns an integer, or the one that stores a decimal or an enumeration's value.
func (v *Vector) stored(row int) Int128 {
	signed := func(i int64) Int128 { return Int128{Low: uint64(i), High: i >> 63} }
	switch cmp.Or(v.Type.stored, v.Type.ID) {
	case bindings.TypeTinyInt:
		return signed(int64(At[int8](v, row)))
	case bindings.TypeSmallInt:
		return signed(int64(At[int16](v, row)))
	case bindings.TypeInteger:
		return signed(int64(At[int32](v, row)))
	case bindings.TypeBigInt:
		return signed(At[int64](v, row))
	case bindings.TypeUTinyInt:
		return Int128{Low: uint64(At[uint8](v, row))}
	case bindings.TypeUSmallInt:
		return Int128{Low: uint64(At[uint16](v, row))}
	case bindings.TypeUInteger:
		return Int128{Low: uint64(At[uint32](v, row))}
	case bindings.TypeUBigInt:
		return Int128{Low: At[uint64](v, row)}
	}
	return At[Int128](v, row)
}

// Span is the position of a list's or map's elements in the child vectors.
type Span struct{ Offset, Length uint64 }

// Elements returns the child vectors of a list or map, and the span of a row in them.
func (v *Vector) Elements(row int) ([]Vector, Span) { return v.children, At[Span](v, row) }

// Fields returns the fields of a struct. A row has the same index in all of them.
func (v *Vector) Fields() []Vector { return v.children }
