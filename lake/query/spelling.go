package query

// DuckDB and PostgreSQL write times, bytes, intervals and floats that are no numbers differently in JSON.

import (
	"bytes"
	"encoding/hex"
	"encoding/json/jsontext"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
)

// respelled takes a value and the JSON that DuckDB has made of it, and returns PostgreSQL's.
func respelled(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	var text []byte
	return eachRow(arguments[1:], rows, results, func(row int) error {
		text = appendRespelled(text[:0], &arguments[0], row, arguments[1].Bytes(row))
		results.setText(row, text)
		return nil
	})
}

func appendRespelled(b []byte, v *Vector, row int, json jsontext.Value) []byte {
	if v.Null(row) {
		return append(b, json...)
	}
	switch v.Type.ID {
	case bindings.TypeStruct:
		return dialect.JSONWithValues(b, json, func(b []byte, place int, value jsontext.Value) []byte {
			return appendRespelled(b, &v.Fields()[place], row, value)
		})
	case bindings.TypeList, bindings.TypeMap:
		children, span := v.Elements(row)
		return dialect.JSONWithValues(b, json, func(b []byte, place int, value jsontext.Value) []byte {
			if uint64(place) >= span.Length { // a random list is made twice
				return append(b, value...)
			}
			return appendRespelled(b, &children[len(children)-1], int(span.Offset)+place, value)
		})
	case bindings.TypeBlob:
		return append(hex.AppendEncode(append(b, `"\\x`...), v.Bytes(row)), '"')
	case bindings.TypeInterval:
		return append(AppendText(append(b, '"'), v, row), '"')
	case bindings.TypeFloat, bindings.TypeDouble:
		if bytes.ContainsAny(json, "NI") {
			return append(AppendText(append(b, '"'), v, row), '"')
		}
		return AppendText(b, v, row)
	case bindings.TypeDate, bindings.TypeTimestamp, bindings.TypeTimestampTZ, bindings.TypeTimestampS, bindings.TypeTimestampMS, bindings.TypeTimestampNS:
		return appendJSONTime(b, json)
	}
	return append(b, json...)
}

// appendJSONTime puts a T after the day, gives minutes to an offset of whole hours, and puts the era last.
func appendJSONTime(b, json []byte) []byte {
	day, clock, _ := bytes.Cut(json[:len(json)-len(`"`)], []byte(" "))
	clock, isBC := bytes.CutPrefix(clock, []byte("(BC)"))
	clock = bytes.TrimSpace(clock)
	b = append(b, day...)
	if len(clock) >= len("00:00:00") {
		b = append(append(b, 'T'), clock...)
		if sign := clock[len(clock)-len("+00")]; sign == '+' || sign == '-' {
			b = append(b, ":00"...)
		}
	}
	if isBC {
		b = append(b, " BC"...)
	}
	return append(b, '"')
}
