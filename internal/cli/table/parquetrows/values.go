package parquetrows

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// writer appends a value that is not null.
type writer func(text []byte, v parquet.Value) []byte

const (
	clockLayout   = "15:04:05.999999999"
	secondsPerDay = 24 * 60 * 60
	julianEpoch   = 2_440_588 // the Julian day of 1970-01-01
)

func writerOf(t parquet.Type) writer {
	logical := t.LogicalType()
	if logical == nil {
		return writePlain
	}
	switch l := logical.Value.(type) {
	case *format.TimestampType:
		return timestampWriter(l.Unit.Value.Duration(), l.IsAdjustedToUTC)
	case *format.DateType:
		return func(text []byte, v parquet.Value) []byte {
			return time.Unix(integer(v)*secondsPerDay, 0).UTC().AppendFormat(text, time.DateOnly)
		}
	case *format.TimeType:
		return func(text []byte, v parquet.Value) []byte {
			return time.Unix(0, integer(v)*int64(l.Unit.Value.Duration())).UTC().AppendFormat(text, clockLayout)
		}
	case *format.DecimalType:
		return decimalWriter(int(l.Scale))
	case *format.UUIDType:
		return writeUUID
	case *format.Float16Type: // its bytes must not pass for digits
		return func(text []byte, v parquet.Value) []byte {
			return hex.AppendEncode(append(text, "float16 "...), v.ByteArray())
		}
	case *format.IntType:
		if !l.IsSigned {
			return writeUnsigned
		}
	}
	return writePlain
}

func integer(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

// writePlain gives a float as the shortest decimal that it stands for.
func writePlain(text []byte, v parquet.Value) []byte {
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.AppendBool(text, v.Boolean())
	case parquet.Int32, parquet.Int64:
		return strconv.AppendInt(text, integer(v), 10)
	case parquet.Float:
		return appendFloat(text, float64(v.Float()), 32, 1<<24)
	case parquet.Double:
		return appendFloat(text, v.Double(), 64, 1<<53)
	case parquet.Int96: // Spark's timestamp: the nanoseconds of the day, and the Julian day
		n := v.Int96()
		return appendLocal(text, time.Unix((int64(n[2])-julianEpoch)*secondsPerDay, int64(n[1])<<32|int64(n[0])))
	}
	return append(text, v.ByteArray()...)
}

// appendFloat uses an exponent where not all whole numbers exist, so that a rounded id shows as one.
func appendFloat(text []byte, f float64, bits int, wholeMax float64) []byte {
	if f > wholeMax {
		return strconv.AppendFloat(text, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(text, f, 'f', -1, bits)
}

func writeUnsigned(text []byte, v parquet.Value) []byte {
	if v.Kind() == parquet.Int32 {
		return strconv.AppendUint(text, uint64(v.Uint32()), 10)
	}
	return strconv.AppendUint(text, v.Uint64(), 10)
}

func writeUUID(text []byte, v parquet.Value) []byte {
	b := v.ByteArray()
	return fmt.Appendf(text, "%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func timestampWriter(unit time.Duration, isUTC bool) writer {
	perSecond := int64(time.Second / unit)
	return func(text []byte, v parquet.Value) []byte {
		at := time.Unix(v.Int64()/perSecond, v.Int64()%perSecond*int64(unit))
		if isUTC {
			return at.UTC().AppendFormat(text, time.RFC3339Nano)
		}
		return appendLocal(text, at)
	}
}

// appendLocal writes what a clock in UTC shows, without the zone.
func appendLocal(text []byte, at time.Time) []byte {
	text = at.UTC().AppendFormat(text, time.RFC3339Nano)
	return text[:len(text)-len("Z")]
}

func decimalWriter(scale int) writer {
	var room []byte
	return func(text []byte, v parquet.Value) []byte {
		room = appendUnits(room[:0], v)
		digits := room
		if digits[0] == '-' {
			text, digits = append(text, '-'), digits[1:]
		}
		whole := max(len(digits)-scale, 0)
		text = append(text, digits[:whole]...)
		if whole == 0 {
			text = append(text, '0')
		}
		if scale > 0 {
			text = append(text, '.')
		}
		for range scale - len(digits) {
			text = append(text, '0')
		}
		return append(text, digits[whole:]...)
	}
}

// appendUnits appends a decimal without its point. As bytes, it is in big-endian two's complement.
func appendUnits(text []byte, v parquet.Value) []byte {
	if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
		return strconv.AppendInt(text, integer(v), 10)
	}
	b := v.ByteArray()
	units := int64(int8(b[0]))
	for _, next := range b[1:] {
		if units != units<<8>>8 {
			wide := new(big.Int).Lsh(big.NewInt(int64(int8(b[0]))), uint(8*(len(b)-1)))
			return wide.Add(wide, new(big.Int).SetBytes(b[1:])).Append(text, 10)
		}
		units = units<<8 | int64(next)
	}
	return strconv.AppendInt(text, units, 10)
}
