// Package parquetrows reads a Parquet file as rows of text, which package table reads back without loss.
package parquetrows

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
)

// batchRows is how many rows are decoded at once.
const batchRows = 512

// Reader gives the columns that are no lists or maps. A field of a struct is named like data.price.
type Reader struct {
	Names    []string
	Lists    []string // the names of the others
	Float32s []int    // the indexes of such columns

	columns  []*column
	rowsLeft int64      // that are not decoded yet
	unread   [][]string // of a batch
}

type column struct {
	write writer
	// The library's reader of a whole column would keep each chunk's dictionary and last page.
	chunks []parquet.ColumnChunk          // those not opened yet
	open   parquet.ColumnChunkValueReader // nil between two
	room   [batchRows]parquet.Value
}

// Open reads the file's footer and its first rows.
func Open(from io.ReaderAt, size int64) (_ *Reader, err error) {
	defer explain(&err)
	codecs := parquet.FileCompressionCodecs(orEmpty{&parquet.Snappy}, orEmpty{&parquet.Gzip}, orEmpty{&parquet.Brotli})
	f, err := parquet.OpenFile(from, size, parquet.SkipBloomFilters(true), parquet.SkipPageIndex(true), codecs)
	if err != nil {
		return nil, err
	}
	r := &Reader{rowsLeft: f.NumRows()}
	r.addColumns(f.Root(), f.RowGroups())
	if len(r.columns) == 0 {
		return nil, errors.New("it has only lists")
	}
	return r, r.decode()
}

// orEmpty also takes no bytes at all, which is what a page of only nulls may have. Zstd and LZ4 do so by themselves.
type orEmpty struct{ compress.Codec }

func (c orEmpty) Decode(room, packed []byte) ([]byte, error) {
	if len(packed) == 0 {
		return room[:0], nil
	}
	return c.Codec.Decode(room, packed)
}

func (r *Reader) addColumns(group *parquet.Column, rowGroups []parquet.RowGroup) {
	for _, c := range group.Columns() {
		switch {
		case c.Repeated():
			r.Lists = append(r.Lists, c.Path()[0])
		case c.Leaf():
			if c.Type().Kind() == parquet.Float {
				r.Float32s = append(r.Float32s, len(r.Names))
			}
			r.Names = append(r.Names, strings.Join(c.Path(), "."))
			leaf := &column{write: writerOf(c.Type())}
			for _, g := range rowGroups {
				leaf.chunks = append(leaf.chunks, g.ColumnChunks()[c.Index()])
			}
			r.columns = append(r.columns, leaf)
		default:
			r.addColumns(c, rowGroups)
		}
	}
}

// explain also catches a panic, with which the library may answer a damaged page. The result wraps no io.EOF.
func explain(err *error) {
	cause := recover()
	if cause == nil && *err != nil {
		cause = *err
	}
	if cause != nil {
		*err = fmt.Errorf("the Parquet file cannot be read: %v: is it complete?", cause)
	}
}

// Sample returns the first rows. It must precede Next.
func (r *Reader) Sample() [][]string { return r.unread }

// Next returns the next row, or io.EOF. A null is an empty cell.
func (r *Reader) Next() (row []string, err error) {
	if len(r.unread) == 0 {
		if r.rowsLeft == 0 {
			return nil, io.EOF
		}
		defer explain(&err)
		if err := r.decode(); err != nil {
			return nil, err
		}
	}
	row, r.unread = r.unread[0], r.unread[1:]
	return row, nil
}

func (r *Reader) decode() error {
	count := int(min(r.rowsLeft, batchRows))
	rows := slices.Collect(slices.Chunk(make([]string, count*len(r.columns)), len(r.columns)))
	for i, c := range r.columns {
		if err := c.fill(rows, i); err != nil {
			return fmt.Errorf("column %s: %w", r.Names[i], err)
		}
	}
	r.rowsLeft, r.unread = r.rowsLeft-int64(count), rows
	return nil
}

// fill writes the column's next values into one cell of each row.
func (c *column) fill(rows [][]string, cell int) error {
	for len(rows) > 0 {
		if c.open == nil {
			if len(c.chunks) == 0 {
				return io.ErrUnexpectedEOF
			}
			c.open, c.chunks = parquet.NewColumnChunkValueReader(c.chunks[0]), c.chunks[1:]
		}
		n, err := c.open.ReadValues(c.room[:len(rows)])
		for i, v := range c.room[:n] {
			if !v.IsNull() {
				rows[i][cell] = c.write(v)
			}
		}
		rows = rows[n:]
		if errors.Is(err, io.EOF) {
			c.open, err = nil, c.open.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
