package tables

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
)

// column reads the values of one column of a file, forwards.
type column struct {
	name    string
	convert func(parquet.Value) (parquet.Value, error) // nil if the file has the field's type
	store   store

	pages  parquet.Pages
	page   parquet.Page // nil before the first
	values parquet.ValueReader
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
	c.page, c.values = page, page.Values()
	c.begin, c.next, c.end = begin, begin, begin+page.NumRows()
}

// read stores the values from a row on. It leaves them in values, where only numbers stay valid.
func (c *column) read(row int64, values []parquet.Value) error {
	for done := 0; done < len(values); {
		n, err := c.readInPage(row+int64(done), values[done:])
		if errors.Is(err, io.EOF) { // the column's end must not pass for the file's
			err = fmt.Errorf("too few values: %w", record.ErrCorrupt)
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", c.name, err)
		}
		c.store(done, values[done:done+n])
		done += n
	}
	return nil
}

// readInPage reads at least one value, and stops at the page's end.
func (c *column) readInPage(row int64, values []parquet.Value) (int, error) {
	if err := c.seek(row); err != nil {
		return 0, err
	}
	n, err := c.values.ReadValues(values[:min(int64(len(values)), c.end-row)])
	if n == 0 {
		return 0, cmp.Or(err, io.ErrNoProgress)
	}
	c.next += int64(n)
	if c.convert == nil {
		return n, nil
	}
	for i, v := range values[:n] {
		if v.IsNull() {
			continue
		}
		if values[i], err = c.convert(v); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func (c *column) close() error {
	parquet.Release(c.page)
	c.page = nil
	return c.pages.Close()
}

// store sets one field in a piece's rows from first on. A null gives the zero value. The rows share no memory with the values.
type store func(first int, values []parquet.Value)

func storeIn(rows reflect.Value, field reflect.StructField) (store, error) {
	switch reflect.Zero(field.Type).Interface().(type) {
	case int64: // most columns, so without a call for each value
		fields := addresses[int64](rows, field)
		return func(first int, values []parquet.Value) {
			for i := range values {
				*fields[first+i] = values[i].Int64()
			}
		}, nil
	case int32:
		return storeWith(rows, field, parquet.Value.Int32), nil
	case bool:
		return storeWith(rows, field, parquet.Value.Boolean), nil
	case string:
		return storeWith(rows, field, new(texts).of), nil
	case []byte:
		copies := &wire.Texts{Large: true}
		return storeWith(rows, field, func(v parquet.Value) []byte { return copies.Bytes(v.ByteArray()) }), nil
	case [16]byte:
		return storeWith(rows, field, func(v parquet.Value) [16]byte { return priceOf(v) }), nil
	case Price:
		return storeWith(rows, field, priceOf), nil
	case derivedAmount:
		return storeWith(rows, field, func(v parquet.Value) derivedAmount { return new(priceOf(v))[:] }), nil
	case *int64:
		return storeWith(rows, field, func(v parquet.Value) *int64 { return new(v.Int64()) }), nil
	case *int32:
		return storeWith(rows, field, func(v parquet.Value) *int32 { return new(v.Int32()) }), nil
	case *bool:
		return storeWith(rows, field, func(v parquet.Value) *bool { return new(v.Boolean()) }), nil
	case *Price:
		return storeWith(rows, field, func(v parquet.Value) *Price { return new(priceOf(v)) }), nil
	}
	return nil, fmt.Errorf("a field of type %s cannot be read", field.Type)
}

func storeWith[T any](rows reflect.Value, field reflect.StructField, of func(parquet.Value) T) store {
	fields := addresses[T](rows, field)
	return func(first int, values []parquet.Value) {
		var null T
		for i := range values {
			if values[i].IsNull() {
				*fields[first+i] = null
			} else {
				*fields[first+i] = of(values[i])
			}
		}
	}
}

// addresses returns the address of a field in each row.
func addresses[T any](rows reflect.Value, field reflect.StructField) []*T {
	fields := make([]*T, rows.Len())
	for i := range fields {
		fields[i] = rows.Index(i).FieldByIndex(field.Index).Addr().Interface().(*T)
	}
	return fields
}

func priceOf(v parquet.Value) (p Price) {
	copy(p[:], v.ByteArray())
	return p
}

// texts remembers a column's last distinct strings, the newest first. Most columns have only a few.
type texts [8]string

func (t *texts) of(v parquet.Value) string {
	b := v.ByteArray()
	for i := range t {
		if t[i] == string(b) {
			return t[i]
		}
	}
	copy(t[1:], t[:])
	t[0] = string(b)
	return t[0]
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
