package query

import (
	"crypto/rand"
	"errors"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

// lentFunction is what Lend takes. A nil result is null.
type lentFunction = func(argument string) (*string, error)

// Lend lets statements call f as internal_lent(key, argument), until end is called. Other statements cannot guess the
// key. DuckDB calls f from any thread, and for constant arguments already while it plans.
func (e *Engine) Lend(f func(argument string) (*string, error)) (key string, end func()) {
	key = rand.Text()
	e.lent.Store(key, f)
	return key, func() { e.lent.Delete(key) }
}

func (e *Engine) callLent(arguments []Vector, rows int, out bindings.Vector) error {
	keys, texts, results := &arguments[0], &arguments[1], writable(out)
	for row := range rows {
		if keys.Null(row) || texts.Null(row) {
			results.setNull(row)
			continue
		}
		f, found := e.lent.Load(string(keys.Bytes(row)))
		if !found {
			return errors.New("this function serves only the server")
		}
		result, err := f.(lentFunction)(string(texts.Bytes(row)))
		switch {
		case err != nil:
			return err
		case result == nil:
			results.setNull(row)
		default:
			bindings.VectorAssignStringElement(out, bindings.IdxT(row), *result)
		}
	}
	return nil
}
