// Package parquetrows reads a Parquet file as rows of text, which package table reads back without loss.
package parquetrows

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
)

// batchRows is how many rows are decoded at once.
const batchRows = 512

// Reader gives the columns that are no lists or maps. A field of a struct is named like data.price. The caller must close it.
type Reader struct {
	Names []string

	columns  []*column
	rowsLeft int64    // that are not decoded yet
	cells    []string // of a batch, row by row
	unread   []string // its end

	values []parquet.Value
	text   []byte
	ends   []int // of each value in text
}

type column struct {
	write writer
	// The library's reader of a whole column would keep each chunk's dictionary and last page.
	chunks []parquet.ColumnChunk // those not opened yet
	pages  parquet.Pages         // of one chunk; nil between two
	page   parquet.Page
	values parquet.ValueReader // of page; nil at its end
}

// Open reads the file's footer and its first rows.
func Open(from io.ReaderAt, size int64) (_ *Reader, err error) {
	defer explain(&err)
	f, err := parquet.OpenFile(from, size, parquet.SkipBloomFilters(true), parquet.SkipPageIndex(true))
	if err != nil {
		return nil, err
	}
	r := &Reader{rowsLeft: f.NumRows(), values: make([]parquet.Value, batchRows)}
	r.addColumns(f.Root(), f.RowGroups())
	if len(r.columns) == 0 {
		return nil, errors.New("it has only lists")
	}
	r.cells = make([]string, batchRows*len(r.columns))
	return r, r.decode()
}

func (r *Reader) addColumns(group *parquet.Column, rowGroups []parquet.RowGroup) {
	for _, c := range group.Columns() {
		switch {
		case c.Repeated():
		case c.Leaf():
			r.Names = append(r.Names, strings.Join(c.Path(), "."))
			r.columns = append(r.columns, newColumn(c, rowGroups))
		default:
			r.addColumns(c, rowGroups)
		}
	}
}

func newColumn(leaf *parquet.Column, rowGroups []parquet.RowGroup) *column {
	c := &column{write: writerOf(leaf.Type())}
	for _, g := range rowGroups {
		c.chunks = append(c.chunks, g.ColumnChunks()[leaf.Index()])
	}
	return c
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
func (r *Reader) Sample() [][]string {
	return slices.Collect(slices.Chunk(slices.Clone(r.unread), len(r.columns)))
}

// Next returns the next row, or io.EOF. A null is an empty cell. A later call overwrites the row.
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
	row, r.unread = r.unread[:len(r.columns)], r.unread[len(r.columns):]
	return row, nil
}

func (r *Reader) decode() error {
	rows := int(min(r.rowsLeft, batchRows))
	for i, c := range r.columns {
		r.text, r.ends = r.text[:0], r.ends[:0]
		for len(r.ends) < rows {
			values, err := c.read(r.values[:rows-len(r.ends)])
			if err != nil {
				return fmt.Errorf("column %s: %w", r.Names[i], err)
			}
			for _, v := range values {
				if !v.IsNull() {
					r.text = c.write(r.text, v)
				}
				r.ends = append(r.ends, len(r.text))
			}
		}
		text, begin := string(r.text), 0
		for row, end := range r.ends {
			r.cells[row*len(r.columns)+i], begin = text[begin:end], end
		}
	}
	r.rowsLeft, r.unread = r.rowsLeft-int64(rows), r.cells[:rows*len(r.columns)]
	return nil
}

// read returns values of one page, perhaps none. They are valid until the next call.
func (c *column) read(room []parquet.Value) (_ []parquet.Value, err error) {
	if c.values == nil {
		parquet.Release(c.page)
		c.page, err = c.nextPage()
		if err != nil {
			return nil, err
		}
		c.values = c.page.Values()
	}
	n, err := c.values.ReadValues(room)
	switch {
	case errors.Is(err, io.EOF):
		c.values, err = nil, nil
	case err == nil && n == 0:
		err = io.ErrNoProgress
	}
	return room[:n], err
}

func (c *column) nextPage() (parquet.Page, error) {
	for c.pages != nil || len(c.chunks) > 0 {
		if c.pages == nil {
			c.pages, c.chunks = c.chunks[0].Pages(), c.chunks[1:]
		}
		page, err := c.pages.ReadPage()
		if !errors.Is(err, io.EOF) {
			return page, err
		}
		c.closeChunk()
	}
	return nil, io.EOF
}

func (c *column) closeChunk() {
	if c.pages != nil {
		_ = c.pages.Close() // it only frees buffers
		c.pages = nil
	}
}

// Close frees the pages.
func (r *Reader) Close() {
	for _, c := range r.columns {
		c.closeChunk()
	}
}
