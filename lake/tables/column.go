package tables

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

// column reads the values of one column of a file, forwards.
type column struct {
	name    string
	convert func(parquet.Value) (parquet.Value, error) // nil if the file has the field's type
	store   store

	pages  parquet.Pages
	page   parquet.Page        // nil before the first
	values parquet.ValueReader // nil if the store takes the page directly
	// Invariant: page has the rows from begin up to end, and values yields those from next on.
	begin, next, end int64
}

// seek moves to a row.
func (c *column) seek(row int64) error {
	if row > c.end {
		if err := c.pages.SeekToRow(row); err != nil {
			return err
		}
		c.end = row
	}
	for row == c.end {
		page, err := c.pages.ReadPage()
		if err != nil {
			return err
		}
		c.turnTo(page, row)
	}
	if row > c.next {
		c.turnTo(c.page.Slice(row-c.begin, c.end-c.begin), row)
	}
	return nil
}

func (c *column) turnTo(page parquet.Page, begin int64) {
	parquet.Release(c.page)
	c.page, c.values = page, nil
	if c.convert != nil || page.NumNulls() > 0 || !c.store.takes(page) {
		c.values = page.Values()
	}
	c.begin, c.next, c.end = begin, begin, begin+page.NumRows()
}

// read stores the values from a row on. It reads as many as fit into values, which is scratch space.
func (c *column) read(row int64, values []parquet.Value) error {
	for done := 0; done < len(values); {
		n, err := c.readInPage(row+int64(done), done, values[done:])
		if errors.Is(err, io.EOF) { // the column's end must not pass for the file's
			err = fmt.Errorf("too few values: %w", record.ErrCorrupt)
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", c.name, err)
		}
		done += n
	}
	return nil
}

// readInPage stores at least one value, from the piece's row first on. It stops at the page's end.
func (c *column) readInPage(row int64, first int, values []parquet.Value) (int, error) {
	if err := c.seek(row); err != nil {
		return 0, err
	}
	values = values[:min(int64(len(values)), c.end-row)]
	if c.values == nil {
		c.next += int64(len(values))
		return len(values), c.store.fromPage(first, c.page, int(row-c.begin), len(values))
	}
	n, err := c.values.ReadValues(values)
	if n == 0 {
		return 0, cmp.Or(err, io.ErrNoProgress)
	}
	c.next += int64(n)
	if err := c.convertAll(values[:n]); err != nil {
		return 0, err
	}
	c.store.fromValues(first, values[:n])
	return n, nil
}

func (c *column) convertAll(values []parquet.Value) (err error) {
	if c.convert == nil {
		return nil
	}
	for i, v := range values {
		if v.IsNull() {
			continue
		}
		if values[i], err = c.convert(v); err != nil {
			return err
		}
	}
	return nil
}

func (c *column) close() error {
	parquet.Release(c.page)
	c.page = nil
	return c.pages.Close()
}

// conversion returns what turns a file's values into those of a field, or nil if they need no change.
func conversion(field reflect.StructField, wanted, stored parquet.Type) (func(parquet.Value) (parquet.Value, error), error) {
	switch {
	case parquet.EqualTypes(wanted, stored):
		return nil, nil
	case field.Tag.Get("money") == "":
		return func(v parquet.Value) (parquet.Value, error) { return wanted.ConvertValue(v, stored) }, nil
	case stored.Kind() == parquet.Int64:
		return nil, nil
	case stored.Kind() == parquet.FixedLenByteArray:
		return fromBigEndian, nil
	}
	return nil, fmt.Errorf("it is stored as %s: use an engine that stores decimals as integers, or in a fixed number of bytes", stored)
}

// fromBigEndian converts an amount that is stored as big-endian bytes, which package parquet misreads.
func fromBigEndian(v parquet.Value) (parquet.Value, error) {
	var units int64
	for i, b := range v.ByteArray() {
		switch {
		case i == 0:
			units = int64(int8(b))
		case units != units<<8>>8:
			return v, fmt.Errorf("an amount has more than 64 bits: %w", record.ErrCorrupt)
		default:
			units = units<<8 | int64(b)
		}
	}
	return parquet.Int64Value(units), nil
}
