package main

import (
	"go/types"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

func TestAMovedTypeKeepsItsFields(t *testing.T) {
	module := func(home string, kind types.BasicKind) *apidiff.Module {
		public, defining := types.NewPackage("m/p", "p"), types.NewPackage(home, "p")
		fields := types.NewStruct([]*types.Var{types.NewField(0, defining, "Seq", types.Typ[kind], false)}, nil)
		public.Scope().Insert(types.NewTypeName(0, public, "End", types.NewNamed(types.NewTypeName(0, defining, "End", nil), fields, nil)))
		return &apidiff.Module{Path: "m", Packages: []*types.Package{public}}
	}
	released := module("m/p", types.Uint64)
	if got := movedBreaks(released, module("m/internal/p", types.Uint64)); got != nil {
		t.Errorf("a move alone: %q", got)
	}
	if got := movedBreaks(released, module("m/internal/p", types.Int)); len(got) != 1 || !strings.HasPrefix(got[0], "./p.End.Seq") {
		t.Errorf("a changed field: %q", got)
	}
}
