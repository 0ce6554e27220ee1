package tables

import (
	"fmt"
	"reflect"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
)

// store sets one field in a piece's rows from first on. The rows share no memory with pages or values.
type store interface {
	// fromValues turns a null into the zero value.
	fromValues(first int, values []parquet.Value)
	// takes reports whether fromPage can read a page that has no nulls. That is several times quicker than through values.
	takes(parquet.Page) bool
	// fromPage stores n of a page's values, after it has skipped some.
	fromPage(first int, page parquet.Page, skip, n int) error
}

func storeIn(rows reflect.Value, field reflect.StructField) (store, error) {
	switch reflect.Zero(field.Type).Interface().(type) {
	case int64:
		return integerStore{storeWith(rows, field, parquet.Value.Int64)}, nil
	case int32:
		return storeWith(rows, field, parquet.Value.Int32), nil
	case bool:
		return storeWith(rows, field, parquet.Value.Boolean), nil
	case string:
		copies := &wire.Texts{Large: true}
		return storeWith(rows, field, func(v parquet.Value) string { return copies.String(v.ByteArray()) }), nil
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

// fieldStore is the store for a field of type T. It converts each entry of a dictionary once.
type fieldStore[T any] struct {
	fields []*T
	of     func(parquet.Value) T

	dictionary parquet.Dictionary
	entries    []T // of dictionary
}

func storeWith[T any](rows reflect.Value, field reflect.StructField, of func(parquet.Value) T) *fieldStore[T] {
	return &fieldStore[T]{fields: addresses[T](rows, field), of: of}
}

func (s *fieldStore[T]) fromValues(first int, values []parquet.Value) {
	var null T
	for i := range values {
		if values[i].IsNull() {
			*s.fields[first+i] = null
		} else {
			*s.fields[first+i] = s.of(values[i])
		}
	}
}

func (s *fieldStore[T]) takes(page parquet.Page) bool { return page.Dictionary() != nil }

var errShortPage = fmt.Errorf("a page has fewer values than rows: %w", record.ErrCorrupt)

func (s *fieldStore[T]) fromPage(first int, page parquet.Page, skip, n int) error {
	if d := page.Dictionary(); d != s.dictionary {
		s.dictionary, s.entries = d, s.entries[:0]
		for i := range int32(d.Len()) {
			s.entries = append(s.entries, s.of(d.Index(i)))
		}
	}
	data := page.Data()
	indexes := data.Int32()
	if skip+n > len(indexes) {
		return errShortPage
	}
	for i, index := range indexes[skip : skip+n] {
		if index < 0 || int(index) >= len(s.entries) {
			return fmt.Errorf("a dictionary has no entry %d: %w", index, record.ErrCorrupt)
		}
		*s.fields[first+i] = s.entries[index]
	}
	return nil
}

// integerStore also takes pages without a dictionary.
type integerStore struct{ *fieldStore[int64] }

func (s integerStore) takes(page parquet.Page) bool { return page.Type().Kind() == parquet.Int64 }

func (s integerStore) fromPage(first int, page parquet.Page, skip, n int) error {
	if page.Dictionary() != nil {
		return s.fieldStore.fromPage(first, page, skip, n)
	}
	data := page.Data()
	numbers := data.Int64()
	if skip+n > len(numbers) {
		return errShortPage
	}
	for i, number := range numbers[skip : skip+n] {
		*s.fields[first+i] = number
	}
	return nil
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
