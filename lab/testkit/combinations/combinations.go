// Package combinations tests a pure decision over all values of its facts.
package combinations

import (
	"reflect"
	"testing"
	"unsafe"

	"github.com/countinghouse/countinghouse/internal/fact"
)

// field is a bool or a fact.Truth. Both take one byte, and count from 0.
type field struct {
	name    string
	value   *uint8
	isTruth bool
}

func (f field) values() uint8 {
	if f.isTruth {
		return uint8(fact.Yes) + 1
	}
	return 2
}

// fields finds the facts in structs and arrays. Fields of other types stay zero.
func fields(name string, v reflect.Value) (all []field) {
	switch isTruth := v.Type() == reflect.TypeFor[fact.Truth](); {
	case isTruth, v.Kind() == reflect.Bool:
		all = append(all, field{name, (*uint8)(unsafe.Pointer(v.UnsafeAddr())), isTruth})
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			all = append(all, fields(v.Type().Field(i).Name, v.Field(i))...)
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			all = append(all, fields(name, v.Index(i))...)
		}
	}
	return all
}

// next counts on to the next combination, and returns false after the last.
func next(all []field) bool {
	for _, f := range all {
		if *f.value = (*f.value + 1) % f.values(); *f.value != 0 {
			return true
		}
	}
	return false
}

// Check calls harm with every combination of the bools and fact.Truths in F. harm makes the decision, checks what else
// must hold, and returns how destructive the outcome is. The test fails if an unknown fact gives a higher number than a
// known one, or if a fact never changes the number and is not listed in idle.
func Check[F any](t *testing.T, harm func(F) int, idle ...string) {
	t.Helper()
	var facts F
	all, matters := fields("", reflect.ValueOf(&facts).Elem()), make(map[string]bool)
	for _, name := range idle {
		matters[name] = true
	}
	for more := true; more && !t.Failed(); more = next(all) {
		known := harm(facts)
		for _, f := range all {
			was := *f.value
			if was == 0 {
				continue
			}
			*f.value = 0
			without := harm(facts)
			*f.value = was
			matters[f.name] = matters[f.name] || without != known
			if f.isTruth && without > known {
				t.Errorf("the harm is %d with %+v, and %d once %s is unknown", known, facts, without, f.name)
			}
		}
	}
	for _, f := range all {
		if !matters[f.name] && !t.Failed() {
			t.Errorf("the decision does not depend on %s", f.name)
		}
	}
}
