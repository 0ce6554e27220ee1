package query

// #include "heap.h"
import "C"

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/duckdb/duckdb-go/v2"

	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// DuckDB's own memory limit, which makes queries spill, is poolShare of
	// Config.MemoryBytes. The rest is for the rows that travel through a query and to the
	// client.
	poolShare = 0.75
	// rowCopies is how many copies of a row exist while it is sent: as text or columns, in
	// a message, and in buffers that have grown.
	rowCopies = 4
	// collectedBytes is the amount of released memory that triggers an immediate garbage collection.
	collectedBytes = 64 << 20
)

// ErrMemory means that a query needs more memory than Config.MemoryBytes.
var ErrMemory = errors.New("the query needs more memory than --memory allows: ask for fewer rows at a time, or for shorter strings and lists, or allow more with --memory")

// boundMemory makes DuckDB count the allocations that its own memory limit misses, and fail queries that exceed the
// bound. All engines of the process share the bound.
func (e *Engine) boundMemory() error {
	if C.heap_bound() == 0 {
		return errAllocator
	}
	C.heap_grow(C.int64_t((1 - poolShare) * float64(e.MemoryBytes)))
	e.bounded = true
	return nil
}

// boundDatabase is boundMemory for the database's own allocator.
func (e *Engine) boundDatabase() error {
	var c bindings.Connection
	if bindings.Connect(e.native, &c) == bindings.StateError {
		return errors.New("DuckDB opens no connection")
	}
	defer bindings.Disconnect(&c)
	if C.heap_bound_database(c.Ptr) == 0 {
		return errAllocator
	}
	return nil
}

var errAllocator = errors.New("the memory of queries can not be bounded: this version of DuckDB has another allocator")

func (e *Engine) unboundMemory() {
	if e.bounded {
		C.heap_grow(-C.int64_t((1 - poolShare) * float64(e.MemoryBytes)))
	}
}

// translated maps DuckDB's out-of-memory and out-of-disk errors to ErrMemory and ErrSpill.
func translated(err error) error {
	var database *duckdb.Error
	if !errors.As(err, &database) {
		return err
	}
	database.Msg = withAdvice(usersNames.Replace(database.Msg))
	if _, why, found := strings.Cut(database.Msg, ErrTooLarge.Error()); found { // DuckDB keeps only the text of a scan's error
		return fmt.Errorf("%w%s", ErrTooLarge, why)
	}
	if what, _, found := strings.Cut(database.Msg, warehouse.ErrDamaged.Error()); found { // DuckDB would blame the statement
		return fmt.Errorf("%s%w", strings.TrimPrefix(what, "Invalid Input Error: "), warehouse.ErrDamaged)
	}
	switch m := database.Msg; {
	case strings.Contains(m, "max_temp_directory_size"):
		return ErrSpill
	case strings.HasPrefix(m, "Out of Memory Error"), strings.Contains(m, "std::bad_alloc"), strings.Contains(m, ErrMemory.Error()):
		return ErrMemory
	case strings.HasPrefix(m, "Invalid Input Error: Division by zero"): // DuckDB suggests a setting
		return &duckdb.Error{Type: database.Type, Msg: "Invalid Input Error: division by zero\n" + zeroHint}
	case tooManyDigits.MatchString(m):
		first, rest, _ := strings.Cut(m, "\n")
		return &duckdb.Error{Type: database.Type, Msg: first + "\n" + digitsHint + "\n" + rest}
	}
	return err
}

// ErrSpill means that a query needs more disk space than Config.SpillBytes, or than the disk can spare.
var ErrSpill = errors.New("the query needs more room for temporary files than it may take: ask for less, allow more memory with --memory, or free space on the disk of TMPDIR")

// reserve charges the copies of a chunk's longest row against the memory bound, until release.
func (r *Result) reserve(vectors []Vector, rows int) error {
	longest := int64(0)
	for i := range vectors {
		longest += vectors[i].longest(0, rows)
	}
	if C.heap_take(C.int64_t(rowCopies*longest)) == 0 {
		return ErrMemory
	}
	r.rowBytesMax, r.rows = longest, rows
	return nil
}

func (r *Result) release() {
	held := rowCopies * r.rowBytesMax
	r.rowBytesMax = 0
	if held >= collectedBytes {
		debug.FreeOSMemory()
	}
	C.heap_give(C.int64_t(held))
}

// copyBatchBytes bounds the rows that are copied at a time, unless one row is longer.
const copyBatchBytes = 1 << 20

// BatchEnd returns the end of the range of rows, starting at from, that a caller may copy at once.
func (r *Result) BatchEnd(from int) (to int) {
	return min(r.rows, from+int(max(1, copyBatchBytes/max(1, r.rowBytesMax))))
}

const usualBytes = 16 // of a number or a time

// longest estimates the size in bytes of the longest value in a range of rows.
func (v *Vector) longest(from, to int) (n int64) {
	switch v.Type.ID {
	case bindings.TypeVarchar, bindings.TypeBlob:
		for row := from; row < to; row++ {
			if !v.Null(row) {
				n = max(n, int64(len(v.Bytes(row))))
			}
		}
		return n
	case bindings.TypeStruct:
		for i := range v.children {
			n += v.children[i].longest(from, to)
		}
		return n
	case bindings.TypeList, bindings.TypeMap:
		for row := from; row < to; row++ {
			if !v.Null(row) {
				n = max(n, v.elementsBytes(row))
			}
		}
		return n
	}
	return usualBytes
}

// elementsBytes estimates the size of a list or map in bytes.
func (v *Vector) elementsBytes(row int) (n int64) {
	children, span := v.Elements(row)
	for i := range children {
		c := &children[i]
		if c.Type.ID != bindings.TypeVarchar && len(c.children) == 0 {
			n += int64(span.Length) * usualBytes
			continue
		}
		for at := int(span.Offset); at < int(span.Offset+span.Length); at++ {
			n += c.longest(at, at+1)
		}
	}
	return n
}
