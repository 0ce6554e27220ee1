package query

// DuckDB has no sum of intervals. So each becomes one integer: 2^96 for a month, 2^64 for a day, and 1 for a microsecond.

import bindings "github.com/duckdb/duckdb-go-bindings"

func packedIntervals(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		i := At[interval](&arguments[0], row)
		Slice[Int128](results, rows)[row] = Int128{Low: uint64(i.Micros), High: int64(i.Months)<<32 + int64(i.Days) + i.Micros>>63}
		return nil
	})
}

func unpackedIntervals(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		sum := At[Int128](&arguments[0], row)
		micros := int64(sum.Low)
		rest := sum.High - micros>>63
		days := int32(rest)
		Slice[interval](results, rows)[row] = interval{Months: int32((rest - int64(days)) >> 32), Days: days, Micros: micros}
		return nil
	})
}
