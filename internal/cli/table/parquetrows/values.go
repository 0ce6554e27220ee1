package parquetrows

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// writer spells a value that is not null.
type writer func(v parquet.Value) string

const (
	clockLayout   = "15:04:05.999999999"
	localLayout   = time.DateOnly + "T" + clockLayout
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
		if l.IsAdjustedToUTC {
			return timeWriter(l.Unit.Value.Duration(), time.RFC3339Nano)
		}
		return timeWriter(l.Unit.Value.Duration(), localLayout)
	case *format.TimeType:
		return timeWriter(l.Unit.Value.Duration(), clockLayout)
	case *format.DateType:
		return func(v parquet.Value) string {
			return time.Unix(integer(v)*secondsPerDay, 0).UTC().Format(time.DateOnly)
		}
	case *format.DecimalType:
		return decimalWriter(int(l.Scale))
	case *format.UUIDType:
		return writeUUID
	case *format.Float16Type: // its bytes must not pass for digits
		return func(v parquet.Value) string { return fmt.Sprintf("float16 %x", v.ByteArray()) }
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
func writePlain(v parquet.Value) string {
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.FormatBool(v.Boolean())
	case parquet.Int32, parquet.Int64:
		return strconv.FormatInt(integer(v), 10)
	case parquet.Float:
		return writeFloat(float64(v.Float()), 32, 1<<24)
	case parquet.Double:
		return writeFloat(v.Double(), 64, 1<<53)
	case parquet.Int96: // Spark's timestamp is an instant: the nanoseconds of the day in UTC, and the Julian day
		n := v.Int96()
		return time.Unix((int64(n[2])-julianEpoch)*secondsPerDay, int64(n[1])<<32|int64(n[0])).UTC().Format(time.RFC3339Nano)
	}
	return string(v.ByteArray())
}

// writeFloat uses an exponent where not all whole numbers exist, so that a rounded id shows as one.
func writeFloat(f float64, bits int, wholeMax float64) string {
	if f > wholeMax {
		return strconv.FormatFloat(f, 'e', -1, bits)
	}
	return strconv.FormatFloat(f, 'f', -1, bits)
}

func writeUnsigned(v parquet.Value) string {
	if v.Kind() == parquet.Int32 {
		return strconv.FormatUint(uint64(v.Uint32()), 10)
	}
	return strconv.FormatUint(v.Uint64(), 10)
}

func writeUUID(v parquet.Value) string {
	b := v.ByteArray()
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func timeWriter(unit time.Duration, layout string) writer {
	perSecond := int64(time.Second / unit)
	return func(v parquet.Value) string {
		return time.Unix(integer(v)/perSecond, integer(v)%perSecond*int64(unit)).UTC().Format(layout)
	}
}

func decimalWriter(scale int) writer {
	var units big.Int
	return func(v parquet.Value) string {
		setUnits(&units, v)
		text := fmt.Sprintf("%+0*d", len("+0")+scale, &units)
		if scale > 0 {
			text = text[:len(text)-scale] + "." + text[len(text)-scale:]
		}
		return strings.TrimPrefix(text, "+")
	}
}

// setUnits reads a decimal without its point. As bytes, it is in big-endian two's complement.
func setUnits(units *big.Int, v parquet.Value) {
	if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
		units.SetInt64(integer(v))
		return
	}
	b := v.ByteArray()
	units.SetBytes(b)
	if int8(b[0]) < 0 {
		units.Sub(units, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
}
