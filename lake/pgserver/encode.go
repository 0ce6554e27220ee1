package pgserver

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/query"
)

// encoder appends the value of a row. The value must not be null.
type encoder func(b []byte, v *query.Vector, row int) []byte

func encoderOf(t *query.Type, format int16) encoder {
	if format == pgtype.BinaryFormatCode {
		return binaryEncoder(t)
	}
	return textEncoder(t)
}

// integer returns a function that reads integers of a type, nil for other types.
func integer(t bindings.Type) func(v *query.Vector, row int) int64 {
	switch t {
	case bindings.TypeTinyInt:
		return func(v *query.Vector, row int) int64 { return int64(query.At[int8](v, row)) }
	case bindings.TypeUTinyInt:
		return func(v *query.Vector, row int) int64 { return int64(query.At[uint8](v, row)) }
	case bindings.TypeSmallInt:
		return func(v *query.Vector, row int) int64 { return int64(query.At[int16](v, row)) }
	case bindings.TypeUSmallInt:
		return func(v *query.Vector, row int) int64 { return int64(query.At[uint16](v, row)) }
	case bindings.TypeInteger:
		return func(v *query.Vector, row int) int64 { return int64(query.At[int32](v, row)) }
	case bindings.TypeUInteger:
		return func(v *query.Vector, row int) int64 { return int64(query.At[uint32](v, row)) }
	case bindings.TypeBigInt:
		return func(v *query.Vector, row int) int64 { return query.At[int64](v, row) }
	}
	return nil
}

// micros returns a function that reads timestamps of a type as microseconds since 1970,
// nil for other types.
func micros(t bindings.Type) func(v *query.Vector, row int) int64 {
	scaled := func(scale func(int64) int64) func(v *query.Vector, row int) int64 {
		return func(v *query.Vector, row int) int64 {
			i := query.At[int64](v, row)
			if i == math.MaxInt64 || i == -math.MaxInt64 {
				return i // infinity
			}
			return scale(i)
		}
	}
	switch t {
	case bindings.TypeTimestamp, bindings.TypeTimestampTZ:
		return scaled(func(i int64) int64 { return i })
	case bindings.TypeTimestampS:
		return scaled(func(i int64) int64 { return i * 1e6 })
	case bindings.TypeTimestampMS:
		return scaled(func(i int64) int64 { return i * 1e3 })
	case bindings.TypeTimestampNS:
		return scaled(func(i int64) int64 { return (i - (i%1e3+1e3)%1e3) / 1e3 })
	}
	return nil
}

// decimal returns a number as an unscaled integer and its scale.
func decimal(v *query.Vector, row int) (unscaled *big.Int, scale int) {
	switch v.Type.ID {
	case bindings.TypeUBigInt:
		return new(big.Int).SetUint64(query.At[uint64](v, row)), 0
	case bindings.TypeDecimal:
		return v.Decimal(row).Big(false), int(v.Type.Scale)
	}
	return query.At[query.Int128](v, row).Big(v.Type.ID == bindings.TypeUHugeInt), 0
}

// Text returns a function that appends values of a type in PostgreSQL's text format. The
// value must not be null.
func Text(t *query.Type) func(b []byte, v *query.Vector, row int) []byte { return textEncoder(t) }

// JSON appends a value as JSON.
func JSON(b []byte, v *query.Vector, row int) []byte { return appendJSON(b, v, row) }

func textEncoder(t *query.Type) encoder {
	if read := integer(t.ID); read != nil {
		return func(b []byte, v *query.Vector, row int) []byte { return strconv.AppendInt(b, read(v, row), 10) }
	}
	if read := micros(t.ID); read != nil {
		return func(b []byte, v *query.Vector, row int) []byte { return appendTime(b, read(v, row), t) }
	}
	switch t.ID {
	case bindings.TypeBoolean:
		return func(b []byte, v *query.Vector, row int) []byte {
			if query.At[bool](v, row) {
				return append(b, 't')
			}
			return append(b, 'f')
		}
	case bindings.TypeFloat, bindings.TypeDouble, bindings.TypeInterval:
		return query.AppendText
	case bindings.TypeDecimal, bindings.TypeUBigInt, bindings.TypeHugeInt, bindings.TypeUHugeInt:
		return appendDecimal
	case bindings.TypeVarchar:
		return func(b []byte, v *query.Vector, row int) []byte { return append(b, v.Bytes(row)...) }
	case bindings.TypeEnum:
		return func(b []byte, v *query.Vector, row int) []byte { return append(b, v.Enum(row)...) }
	case bindings.TypeBlob:
		return func(b []byte, v *query.Vector, row int) []byte {
			return hex.AppendEncode(append(b, `\x`...), v.Bytes(row))
		}
	case bindings.TypeUUID:
		return func(b []byte, v *query.Vector, row int) []byte {
			u := pgtype.UUID{Bytes: uuid(v, row), Valid: true}
			return append(b, u.String()...)
		}
	case bindings.TypeDate:
		return func(b []byte, v *query.Vector, row int) []byte { return appendDate(b, query.At[int32](v, row)) }
	case bindings.TypeTime:
		return func(b []byte, v *query.Vector, row int) []byte { return appendClock(b, query.At[int64](v, row)) }
	case bindings.TypeList:
		if _, simple := pgTypes[t.Children[0].ID]; simple {
			return arrayText(textEncoder(t.Children[0]))
		}
	}
	return appendJSON
}

const secondsPerDay = 24 * 60 * 60

func appendDate(b []byte, days int32) []byte {
	switch days {
	case math.MaxInt32:
		return append(b, "infinity"...)
	case -math.MaxInt32:
		return append(b, "-infinity"...)
	}
	return time.Unix(int64(days)*secondsPerDay, 0).UTC().AppendFormat(b, time.DateOnly)
}

func appendClock(b []byte, micros int64) []byte {
	if micros == secondsPerDay*1e6 {
		return append(b, "24:00:00"...)
	}
	return time.UnixMicro(micros).UTC().AppendFormat(b, "15:04:05.999999")
}

func appendTime(b []byte, micros int64, t *query.Type) []byte {
	switch micros {
	case math.MaxInt64:
		return append(b, "infinity"...)
	case -math.MaxInt64:
		return append(b, "-infinity"...)
	}
	const layout = "2006-01-02 15:04:05.999999"
	local := time.UnixMicro(micros).In(t.Zone())
	switch _, offset := local.Zone(); {
	case t.ID != bindings.TypeTimestampTZ:
		return local.AppendFormat(b, layout)
	case offset%3600 == 0:
		return local.AppendFormat(b, layout+"-07")
	case offset%60 == 0:
		return local.AppendFormat(b, layout+"-07:00")
	}
	return local.AppendFormat(b, layout+"-07:00:00")
}

func appendDecimal(b []byte, v *query.Vector, row int) []byte {
	if v.Type.ID == bindings.TypeDecimal {
		if i := v.Decimal(row); i.High == int64(i.Low)>>63 && int64(i.Low) != math.MinInt64 {
			return appendScaled(b, int64(i.Low) < 0, strconv.FormatInt(max(int64(i.Low), -int64(i.Low)), 10), int(v.Type.Scale))
		}
	}
	i, scale := decimal(v, row)
	return appendScaled(b, i.Sign() < 0, new(big.Int).Abs(i).String(), scale)
}

func appendScaled(b []byte, negative bool, digits string, scale int) []byte {
	if negative {
		b = append(b, '-')
	}
	if scale == 0 {
		return append(b, digits...)
	}
	if missing := scale + 1 - len(digits); missing > 0 {
		digits = strings.Repeat("0", missing) + digits
	}
	point := len(digits) - scale
	return append(append(append(b, digits[:point]...), '.'), digits[point:]...)
}

// interval is DuckDB's storage format of an interval.
type interval struct {
	months, days int32
	micros       int64
}

// uuid returns a UUID. DuckDB stores it with its highest bit inverted.
func uuid(v *query.Vector, row int) (u [16]byte) {
	i := query.At[query.Int128](v, row)
	binary.BigEndian.PutUint64(u[:8], uint64(i.High)^1<<63)
	binary.BigEndian.PutUint64(u[8:], i.Low)
	return u
}

func arrayText(element encoder) encoder {
	return func(b []byte, v *query.Vector, row int) []byte {
		children, span := v.Elements(row)
		b = append(b, '{')
		for i := range span.Length {
			if i > 0 {
				b = append(b, ',')
			}
			at := int(span.Offset + i)
			if children[0].Null(at) {
				b = append(b, "NULL"...)
				continue
			}
			text := string(element(nil, &children[0], at))
			if text == "" || strings.EqualFold(text, "null") || strings.ContainsAny(text, "{}\",\\ \t\n\r\v\f") {
				text = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
			}
			b = append(b, text...)
		}
		return append(b, '}')
	}
}

// appendJSON appends a value as JSON, for types that PostgreSQL does not have.
func appendJSON(b []byte, v *query.Vector, row int) []byte {
	if v.Null(row) {
		return append(b, "null"...)
	}
	switch v.Type.ID {
	case bindings.TypeStruct:
		b = append(b, '{')
		for i, field := range v.Fields() {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(append(appendQuoted(b, v.Type.Names[i]), ':'), &field, row)
		}
		return append(b, '}')
	case bindings.TypeList:
		children, span := v.Elements(row)
		b = append(b, '[')
		for i := range span.Length {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(b, &children[0], int(span.Offset+i))
		}
		return append(b, ']')
	case bindings.TypeMap:
		children, span := v.Elements(row)
		b = append(b, '{')
		for i := range span.Length {
			if i > 0 {
				b = append(b, ',')
			}
			at := int(span.Offset + i)
			key := textEncoder(children[0].Type)(nil, &children[0], at)
			b = appendJSON(append(appendQuoted(b, string(key)), ':'), &children[1], at)
		}
		return append(b, '}')
	case bindings.TypeBoolean:
		return strconv.AppendBool(b, query.At[bool](v, row))
	}
	text := textEncoder(v.Type)(nil, v, row)
	if oid := pgTypes[v.Type.ID].oid; (integer(v.Type.ID) != nil || oid == pgtype.NumericOID || oid == pgtype.Float8OID) && json.Valid(text) {
		return append(b, text...)
	}
	return appendQuoted(b, string(text))
}

func appendQuoted(b []byte, s string) []byte {
	quoted, _ := json.Marshal(s) // a string never fails
	return append(b, quoted...)
}

// In the binary format times are relative to the year 2000.
const (
	epochDays   = 10957
	epochMicros = epochDays * secondsPerDay * 1e6
)

func binaryEncoder(t *query.Type) encoder {
	if read := integer(t.ID); read != nil {
		switch typeOf(t).size {
		case 2:
			return func(b []byte, v *query.Vector, row int) []byte {
				return binary.BigEndian.AppendUint16(b, uint16(read(v, row)))
			}
		case 4:
			return func(b []byte, v *query.Vector, row int) []byte {
				return binary.BigEndian.AppendUint32(b, uint32(read(v, row)))
			}
		}
		return func(b []byte, v *query.Vector, row int) []byte {
			return binary.BigEndian.AppendUint64(b, uint64(read(v, row)))
		}
	}
	if read := micros(t.ID); read != nil {
		return func(b []byte, v *query.Vector, row int) []byte {
			i := read(v, row)
			switch i {
			case math.MaxInt64:
			case -math.MaxInt64:
				i = math.MinInt64
			default:
				i -= epochMicros
			}
			return binary.BigEndian.AppendUint64(b, uint64(i))
		}
	}
	switch t.ID {
	case bindings.TypeBoolean:
		return func(b []byte, v *query.Vector, row int) []byte { return append(b, query.At[byte](v, row)) }
	case bindings.TypeFloat:
		return func(b []byte, v *query.Vector, row int) []byte {
			return binary.BigEndian.AppendUint32(b, query.At[uint32](v, row))
		}
	case bindings.TypeDouble:
		return func(b []byte, v *query.Vector, row int) []byte {
			return binary.BigEndian.AppendUint64(b, query.At[uint64](v, row))
		}
	case bindings.TypeDecimal, bindings.TypeUBigInt, bindings.TypeHugeInt, bindings.TypeUHugeInt:
		return appendBinaryDecimal
	case bindings.TypeBlob:
		return func(b []byte, v *query.Vector, row int) []byte { return append(b, v.Bytes(row)...) }
	case bindings.TypeUUID:
		return func(b []byte, v *query.Vector, row int) []byte {
			u := uuid(v, row)
			return append(b, u[:]...)
		}
	case bindings.TypeDate:
		return func(b []byte, v *query.Vector, row int) []byte {
			days := query.At[int32](v, row)
			switch days {
			case math.MaxInt32:
			case -math.MaxInt32:
				days = math.MinInt32
			default:
				days -= epochDays
			}
			return binary.BigEndian.AppendUint32(b, uint32(days))
		}
	case bindings.TypeTime:
		return func(b []byte, v *query.Vector, row int) []byte {
			return binary.BigEndian.AppendUint64(b, query.At[uint64](v, row))
		}
	case bindings.TypeInterval:
		return func(b []byte, v *query.Vector, row int) []byte {
			i := query.At[interval](v, row)
			b = binary.BigEndian.AppendUint64(b, uint64(i.micros))
			return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(i.days)), uint32(i.months))
		}
	case bindings.TypeList:
		if element, simple := pgTypes[t.Children[0].ID]; simple {
			return arrayBinary(element.oid, binaryEncoder(t.Children[0]))
		}
	}
	return textEncoder(t) // text and JSON have the same bytes in both formats
}

func arrayBinary(oid uint32, element encoder) encoder {
	return func(b []byte, v *query.Vector, row int) []byte {
		children, span := v.Elements(row)
		dimensions := min(span.Length, 1)
		for _, field := range []uint32{uint32(dimensions), 1 /* there may be nulls */, oid} {
			b = binary.BigEndian.AppendUint32(b, field)
		}
		if dimensions == 0 {
			return b
		}
		b = binary.BigEndian.AppendUint32(b, uint32(span.Length))
		b = binary.BigEndian.AppendUint32(b, 1) // index of the first element
		for i := range span.Length {
			b = appendSized(b, &children[0], int(span.Offset+i), element)
		}
		return b
	}
}

// appendBinaryDecimal appends a number in base 10,000.
func appendBinaryDecimal(b []byte, v *query.Vector, row int) []byte {
	const digitsOfOne = 4
	i, scale := decimal(v, row)
	sign := uint16(0)
	if i.Sign() < 0 {
		sign = 0x4000
	}
	text := new(big.Int).Abs(i).String()
	if rest := scale % digitsOfOne; rest > 0 {
		text += strings.Repeat("0", digitsOfOne-rest)
	}
	if rest := len(text) % digitsOfOne; rest > 0 {
		text = strings.Repeat("0", digitsOfOne-rest) + text
	}
	digits := make([]uint16, len(text)/digitsOfOne)
	for k := range digits {
		n, _ := strconv.ParseUint(text[k*digitsOfOne:(k+1)*digitsOfOne], 10, 16) // text has only digits
		digits[k] = uint16(n)
	}
	weight := len(digits) - 1 - (scale+digitsOfOne-1)/digitsOfOne
	for len(digits) > 0 && digits[0] == 0 {
		digits, weight = digits[1:], weight-1
	}
	for len(digits) > 0 && digits[len(digits)-1] == 0 {
		digits = digits[:len(digits)-1]
	}
	if len(digits) == 0 {
		weight = 0
	}
	for _, field := range append([]uint16{uint16(len(digits)), uint16(weight), sign, uint16(scale)}, digits...) {
		b = binary.BigEndian.AppendUint16(b, field)
	}
	return b
}
