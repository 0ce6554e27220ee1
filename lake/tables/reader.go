package tables

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

// reader reads the rows of a file. It also handles the column encodings of other engines, which may compact the lake.
type reader[R any] struct {
	*parquet.GenericReader[R]
	bigEndian []bigEndian
	pause     func() // if set, it is called between pieces
}

// bigEndian is a money column that is stored as big-endian bytes, which package parquet misreads.
type bigEndian struct {
	field  []int // index in the row's type
	values parquet.ColumnChunkValueReader
}

func newReader[R any](f *parquet.File) (*reader[R], error) {
	r := &reader[R]{GenericReader: parquet.NewGenericReader[R](f)}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[R]()) {
		name, _, _ := strings.Cut(field.Tag.Get("parquet"), ",")
		column, there := f.Schema().Lookup(name)
		if field.Tag.Get("money") == "" || !there || f.NumRows() == 0 {
			continue
		}
		switch stored := column.Node.Type(); stored.Kind() {
		case parquet.Int64:
		case parquet.FixedLenByteArray:
			chunk := parquet.MultiRowGroup(f.RowGroups()...).ColumnChunks()[column.ColumnIndex]
			r.bigEndian = append(r.bigEndian, bigEndian{field.Index, parquet.NewColumnChunkValueReader(chunk)})
		default:
			r.Close()
			return nil, fmt.Errorf("column %s is stored as %s: use an engine that stores decimals as integers, or in a fixed number of bytes", name, stored)
		}
	}
	return r, nil
}

// SeekToRow is that of parquet.GenericReader.
func (r *reader[R]) SeekToRow(row int64) error {
	err := r.GenericReader.SeekToRow(row)
	for _, column := range r.bigEndian {
		err = errors.Join(err, column.values.SeekToRow(row))
	}
	return err
}

// Close is that of parquet.GenericReader.
func (r *reader[R]) Close() error {
	err := r.GenericReader.Close()
	for _, column := range r.bigEndian {
		err = errors.Join(err, column.values.Close())
	}
	return err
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
			units, readErr := column.next()
			if readErr != nil {
				return 0, readErr
			}
			reflect.ValueOf(&rows[i]).Elem().FieldByIndex(column.field).SetInt(units)
		}
	}
	return n, err
}

func (c bigEndian) next() (units int64, err error) {
	var one [1]parquet.Value
	if _, err := c.values.ReadValues(one[:]); err != nil {
		return 0, fmt.Errorf("a money column: %v: %w", err, record.ErrCorrupt) //nolint:errorlint // its end must not pass for the file's
	}
	for i, b := range one[0].ByteArray() {
		switch {
		case i == 0:
			units = int64(int8(b))
		case units != units<<8>>8:
			return 0, fmt.Errorf("an amount has more than 64 bits: %w", record.ErrCorrupt)
		default:
			units = units<<8 | int64(b)
		}
	}
	return units, nil
}
