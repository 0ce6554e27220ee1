package query

// This file lets DuckDB call Go. duckdb-go can do so too, but it converts each value on its own, and cannot pass on
// whole vectors.

// #include <stdint.h>
// #include <stdlib.h>
// void countinghouse_scalar(void *, void *, void *);
// void countinghouse_zone_bind(void *);
// void *countinghouse_lend_again(void *);
// void *duckdb_client_context_get_config_option(void *, const char *, void *);
// void countinghouse_scan_bind(void *);
// void countinghouse_scan_init(void *);
// void countinghouse_scan_thread(void *);
// void countinghouse_scan_next(void *, void *);
// void countinghouse_forget(void *);
import "C"

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"runtime/cgo"
	"unsafe"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

// lend returns a pointer that stands for v until DuckDB passes it to countinghouse_forget.
func lend(v any) unsafe.Pointer {
	p := C.malloc(C.sizeof_uintptr_t)
	*(*cgo.Handle)(p) = cgo.NewHandle(v)
	return p
}

func lent[T any](p unsafe.Pointer) T { return (*cgo.Handle)(p).Value().(T) }

//export countinghouse_forget
func countinghouse_forget(p unsafe.Pointer) {
	if r, ok := lent[any](p).(*fileReader); ok {
		r.close()
	}
	(*cgo.Handle)(p).Delete()
	C.free(p)
}

func withType(t *Type, use func(bindings.LogicalType)) {
	var l bindings.LogicalType
	if t.ID == bindings.TypeDecimal {
		l = bindings.CreateDecimalType(t.Width, t.Scale)
	} else {
		l = bindings.CreateLogicalType(t.ID)
	}
	defer bindings.DestroyLogicalType(&l)
	if t == operandType {
		bindings.LogicalTypeSetAlias(l, operandName)
	}
	use(l)
}

// anyType is that of a parameter whose argument keeps its own type.
var anyType = &Type{ID: bindings.TypeAny}

// moreTexts, as the last parameter, takes any number of texts.
var moreTexts = &Type{ID: bindings.TypeVarchar}

// scalar is an SQL function that computes a vector of results at a time.
type scalar struct {
	name       string
	parameters []*Type
	result     *Type
	run        func(arguments []Vector, rows int, out bindings.Vector) error
}

// zonedScalar is a scalar that also gets the name of the session's time zone.
type zonedScalar struct {
	name       string
	parameters []*Type
	result     *Type
	run        func(zone string, arguments []Vector, rows int, out bindings.Vector) error
}

func (z zonedScalar) register(conn bindings.Connection) error {
	return scalar{z.name, z.parameters, z.result, nil}.registerWith(conn, func(f bindings.ScalarFunction) {
		bindings.ScalarFunctionSetExtraInfo(f, lend(z), C.countinghouse_forget)
		bindings.ScalarFunctionSetBind(f, C.countinghouse_zone_bind)
	})
}

var zoneSetting = C.CString("TimeZone")

// countinghouse_zone_bind makes the scalar that a call of a zonedScalar is in its session.
//
//export countinghouse_zone_bind
func countinghouse_zone_bind(p unsafe.Pointer) {
	info := bindings.BindInfo{Ptr: p}
	var session bindings.ClientContext
	bindings.ScalarFunctionGetClientContext(info, &session)
	defer bindings.DestroyClientContext(&session)
	setting := bindings.Value{Ptr: C.duckdb_client_context_get_config_option(session.Ptr, zoneSetting, nil)}
	defer bindings.DestroyValue(&setting)
	z, zone := lent[zonedScalar](bindings.ScalarFunctionBindGetExtraInfo(info)), bindings.GetVarchar(setting)
	run := func(arguments []Vector, rows int, out bindings.Vector) error {
		return z.run(zone, arguments, rows, out)
	}
	bindings.ScalarFunctionSetBindData(info, lend(scalar{z.name, z.parameters, z.result, run}), C.countinghouse_forget)
	bindings.ScalarFunctionSetBindDataCopy(info, C.countinghouse_lend_again)
}

//export countinghouse_lend_again
func countinghouse_lend_again(p unsafe.Pointer) unsafe.Pointer { return lend(lent[any](p)) }

func (s scalar) register(conn bindings.Connection) error {
	return s.registerWith(conn, func(f bindings.ScalarFunction) {
		bindings.ScalarFunctionSetExtraInfo(f, lend(s), C.countinghouse_forget)
	})
}

func (s scalar) registerWith(conn bindings.Connection, attach func(bindings.ScalarFunction)) error {
	f := bindings.CreateScalarFunction()
	defer bindings.DestroyScalarFunction(&f)
	bindings.ScalarFunctionSetName(f, s.name)
	for _, t := range s.parameters {
		add := bindings.ScalarFunctionAddParameter
		if t == moreTexts {
			add = bindings.ScalarFunctionSetVarargs
		}
		withType(t, func(l bindings.LogicalType) { add(f, l) })
	}
	withType(s.result, func(l bindings.LogicalType) { bindings.ScalarFunctionSetReturnType(f, l) })
	bindings.ScalarFunctionSetSpecialHandling(f) // the result may be null although no argument is
	attach(f)
	bindings.ScalarFunctionSetFunction(f, C.countinghouse_scalar)
	if bindings.RegisterScalarFunction(conn, f) == bindings.StateError {
		return fmt.Errorf("DuckDB refuses the function %s", s.name)
	}
	return nil
}

//export countinghouse_scalar
func countinghouse_scalar(p, input, output unsafe.Pointer) {
	info, chunk, out := bindings.FunctionInfo{Ptr: p}, bindings.DataChunk{Ptr: input}, bindings.Vector{Ptr: output}
	s := lent[scalar](cmp.Or(bindings.ScalarFunctionGetBindData(info), bindings.ScalarFunctionGetExtraInfo(info)))
	arguments := make([]Vector, bindings.DataChunkGetColumnCount(chunk))
	for i := range arguments {
		t := s.parameters[min(i, len(s.parameters)-1)]
		v := bindings.DataChunkGetVector(chunk, bindings.IdxT(i))
		if t == anyType {
			t = typeIn(v)
		}
		arguments[i] = newVector(t, v)
	}
	if err := s.run(arguments, int(bindings.DataChunkGetSize(chunk)), out); err != nil {
		bindings.ScalarFunctionSetError(info, err.Error())
	}
}

// writable returns a vector for Slice and setNull.
func writable(out bindings.Vector) *Vector {
	bindings.VectorEnsureValidityWritable(out)
	return &Vector{native: out, data: bindings.VectorGetData(out), valid: bindings.VectorGetValidity(out)}
}

func (v *Vector) setNull(row int) { *(*uint64)(unsafe.Add(v.valid, row/64*8)) &^= 1 << (row % 64) }

// setText sets a text, which must be UTF-8. A short one lies in the vector itself, and needs no call of DuckDB.
func (v *Vector) setText(row int, text []byte) {
	if len(text) > stringInlineMax {
		bindings.VectorAssignStringElementLen(v.native, bindings.IdxT(row), text)
		return
	}
	var inline [stringBytes]byte
	binary.NativeEndian.PutUint32(inline[:], uint32(len(text)))
	copy(inline[stringInlineAt:], text)
	Slice[[stringBytes]byte](v, row+1)[row] = inline
}

// registerScan defines rowsFunction and scanFunction.
func (e *Engine) registerScan(conn bindings.Connection) error {
	rows := scalar{rowsFunction, []*Type{textType, textType}, textType, e.rowsQueries}
	if err := rows.register(conn); err != nil {
		return err
	}
	f := bindings.CreateTableFunction()
	defer bindings.DestroyTableFunction(&f)
	bindings.TableFunctionSetName(f, scanFunction)
	for range 2 {
		withType(&Type{ID: bindings.TypeVarchar}, func(l bindings.LogicalType) { bindings.TableFunctionAddParameter(f, l) })
	}
	bindings.TableFunctionSupportsProjectionPushdown(f, true)
	bindings.TableFunctionSetExtraInfo(f, lend(e), C.countinghouse_forget)
	bindings.TableFunctionSetBind(f, C.countinghouse_scan_bind)
	bindings.TableFunctionSetInit(f, C.countinghouse_scan_init)
	bindings.TableFunctionSetLocalInit(f, C.countinghouse_scan_thread)
	bindings.TableFunctionSetFunction(f, C.countinghouse_scan_next)
	if bindings.RegisterTableFunction(conn, f) == bindings.StateError {
		return fmt.Errorf("DuckDB refuses the function %s", scanFunction)
	}
	return nil
}

//export countinghouse_scan_bind
func countinghouse_scan_bind(p unsafe.Pointer) {
	info := bindings.BindInfo{Ptr: p}
	argument := func(i bindings.IdxT) string {
		v := bindings.BindGetParameter(info, i)
		defer bindings.DestroyValue(&v)
		if bindings.IsNullValue(v) {
			return ""
		}
		return bindings.GetVarchar(v)
	}
	s, err := lent[*Engine](bindings.BindGetExtraInfo(info)).source(argument(0), argument(1))
	if err != nil {
		bindings.BindSetError(info, err.Error())
		return
	}
	for _, c := range s.columns {
		withType(c.Type, func(l bindings.LogicalType) { bindings.BindAddResultColumn(info, c.Name, l) })
	}
	bindings.BindSetCardinality(info, bindings.IdxT(s.rows()), false)
	bindings.BindSetBindData(info, lend(s), C.countinghouse_forget)
}

//export countinghouse_scan_init
func countinghouse_scan_init(p unsafe.Pointer) {
	info := bindings.InitInfo{Ptr: p}
	columns := make([]uint64, bindings.InitGetColumnCount(info))
	for i := range columns {
		columns[i] = uint64(bindings.InitGetColumnIndex(info, bindings.IdxT(i)))
	}
	s := lent[*source](bindings.InitGetBindData(info)).scan(columns)
	bindings.InitSetMaxThreads(info, bindings.IdxT(s.threads()))
	bindings.InitSetInitData(info, lend(s), C.countinghouse_forget)
}

//export countinghouse_scan_thread
func countinghouse_scan_thread(p unsafe.Pointer) {
	bindings.InitSetInitData(bindings.InitInfo{Ptr: p}, lend(&fileReader{}), C.countinghouse_forget)
}

//export countinghouse_scan_next
func countinghouse_scan_next(p, output unsafe.Pointer) {
	info := bindings.FunctionInfo{Ptr: p}
	s, r := lent[*scan](bindings.FunctionGetInitData(info)), lent[*fileReader](bindings.FunctionGetLocalInitData(info))
	if err := r.next(s, bindings.DataChunk{Ptr: output}); err != nil {
		r.close()
		bindings.FunctionSetError(info, unreadable(s.table, err).Error())
	}
}
