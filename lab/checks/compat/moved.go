package main

import (
	"fmt"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// movedBreaks compares the fields and methods of each released type that is now an alias of one in another package. apidiff only
// says that such a type has changed.
func movedBreaks(released, current *apidiff.Module) (breaks []string) {
	for _, was := range released.Packages {
		i := slices.IndexFunc(current.Packages, func(p *types.Package) bool { return p.Path() == was.Path() })
		if i < 0 {
			continue
		}
		for _, name := range was.Scope().Names() {
			now, is := current.Packages[i].Scope().Lookup(name).(*types.TypeName)
			if !is || !now.Exported() || !isOfAnotherPackage(now) {
				continue
			}
			had, has := members(was.Scope().Lookup(name).Type()), members(now.Type())
			for _, member := range slices.Sorted(maps.Keys(had)) {
				if had[member] != has[member] {
					breaks = append(breaks, fmt.Sprintf(".%s.%s.%s: changed from %q to %q", strings.TrimPrefix(was.Path(), released.Path), name, member, had[member], has[member]))
				}
			}
		}
	}
	return breaks
}

func isOfAnotherPackage(name *types.TypeName) bool {
	named, isNamed := types.Unalias(name.Type()).(*types.Named)
	return isNamed && named.Obj().Pkg() != name.Pkg()
}

// members returns the types of the exported fields and methods, without the names of packages and parameters.
func members(t types.Type) map[string]string {
	all, bare := map[string]string{}, func(*types.Package) string { return "" }
	if s, is := t.Underlying().(*types.Struct); is {
		for f := range s.Fields() {
			if f.Exported() {
				all[f.Name()] = types.TypeString(f.Type(), bare)
			}
		}
	}
	list := func(vars *types.Tuple) (names []string) {
		for v := range vars.Variables() {
			names = append(names, types.TypeString(v.Type(), bare))
		}
		return names
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if s := m.Type().(*types.Signature); m.Obj().Exported() {
			all[m.Obj().Name()] = fmt.Sprint(list(s.Params()), s.Variadic(), list(s.Results()))
		}
	}
	return all
}
