package tables

import (
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
)

// reader reads the rows of a file. It also handles the column encodings of other engines, which may compact the lake.
type reader[R any] struct {
	*parquet.GenericReader[R]
	bigEndian []bigEndian
	pause     func() // if set, it is called between pieces
}

// bigEndian is a money column that is stored as big-endian bytes. Package parquet misreads them as the low bytes of a
// little-endian number.
type bigEndian struct {
	field []int // index in the row's type
	shift int   // bits of an int64 that the column lacks
}

func newReader[R any](f *parquet.File) (*reader[R], error) {
	r := &reader[R]{GenericReader: parquet.NewGenericReader[R](f)}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[R]()) {
		name, _, _ := strings.Cut(field.Tag.Get("parquet"), ",")
		column, there := f.Schema().Lookup(name)
		if field.Tag.Get("money") == "" || !there {
			continue
		}
		stored := column.Node.Type()
		switch {
		case stored.Kind() == parquet.Int64:
		case stored.Kind() == parquet.FixedLenByteArray && stored.Length() <= 8:
			r.bigEndian = append(r.bigEndian, bigEndian{field.Index, 64 - 8*stored.Length()})
		default:
			r.Close()
			return nil, fmt.Errorf("column %s is stored as %s: use an engine that stores decimals of 18 digits in 8 bytes", name, stored)
		}
	}
	return r, nil
}

// pieceRows is how many rows package parquet is asked for at once. It allocates a list of values for each, again
// for every file.
const pieceRows = 64

// Read is parquet.GenericReader.Read, with big-endian columns corrected.
func (r *reader[R]) Read(rows []R) (n int, err error) {
	for piece := range slices.Chunk(rows, pieceRows) {
		var got int
		got, err = r.GenericReader.Read(piece)
		if n += got; got < len(piece) || err != nil {
			break
		}
		if r.pause != nil {
			r.pause()
		}
	}
	for _, column := range r.bigEndian {
		for i := range rows[:n] {
			v := reflect.ValueOf(&rows[i]).Elem().FieldByIndex(column.field)
			v.SetInt(int64(bits.ReverseBytes64(uint64(v.Int()))) >> column.shift)
		}
	}
	return n, err
}
