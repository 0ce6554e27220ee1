package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// goBreaks returns the changes that apidiff calls incompatible.
func goBreaks(released, current *apidiff.Module) (breaks []string) {
	for _, c := range apidiff.ModuleChanges(released, current).Changes {
		if !c.Compatible {
			breaks = append(breaks, strings.ReplaceAll(c.Message, released.Path+"/", ""))
		}
	}
	return append(breaks, movedBreaks(released, current)...)
}

// goPackage is a package as go list prints it.
type goPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles, CgoFiles, Imports    []string
	DepOnly                       bool
}

func goList(dir string, args ...string) (all []goPackage, err error) {
	out, err := output(dir, "go", append([]string{"list", "-json=ImportPath,Name,Dir,Export,GoFiles,CgoFiles,Imports,DepOnly"}, args...)...)
	for dec := json.NewDecoder(bytes.NewReader(out)); err == nil && dec.More(); {
		var p goPackage
		err = dec.Decode(&p)
		all = append(all, p)
	}
	return all, err
}

// loadAPI returns packages of a tree's root module, which are named by their folders.
func loadAPI(tree string, folders ...string) (*apidiff.Module, error) {
	path, err := output(tree, "go", "list", "-m")
	if err != nil {
		return nil, err
	}
	api := &apidiff.Module{Path: strings.TrimSpace(string(path))}
	return api, loadPackages(api, tree, folders)
}

// loadPackages type-checks the project's declarations from source, and reads the libraries from the build cache. The apidiff
// command would compile the whole release.
func loadPackages(api *apidiff.Module, dir string, folders []string) error {
	foreign := func(path string) bool { return !strings.HasPrefix(path+"/", api.Path+"/") }
	own, err := goList(dir, append([]string{"-deps"}, folders...)...) // each package follows its imports
	if err != nil {
		return err
	}
	own = slices.DeleteFunc(own, func(p goPackage) bool { return foreign(p.ImportPath) })
	libraries := []string{"unsafe"} // without any name, go list would take the current folder
	for _, p := range own {
		libraries = append(libraries, slices.DeleteFunc(p.Imports, func(path string) bool { return !foreign(path) || path == "C" })...)
	}
	l, err := newLoader(dir, libraries)
	if err != nil {
		return err
	}
	for _, p := range own {
		if err := l.check(p); err != nil {
			return err
		}
		if !p.DepOnly {
			api.Packages = append(api.Packages, l.checked[p.ImportPath])
		}
	}
	return nil
}

type loader struct {
	files     *token.FileSet
	checked   map[string]*types.Package
	libraries types.Importer
}

func newLoader(dir string, libraries []string) (*loader, error) {
	slices.Sort(libraries)
	built, err := goList(dir, append([]string{"-export"}, slices.Compact(libraries)...)...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for _, p := range built {
		exports[p.ImportPath] = p.Export
	}
	l := &loader{files: token.NewFileSet(), checked: map[string]*types.Package{}}
	l.libraries = importer.ForCompiler(l.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return l, nil
}

// Import implements types.Importer.
func (l *loader) Import(path string) (*types.Package, error) {
	if p := l.checked[path]; p != nil {
		return p, nil
	}
	return l.libraries.Import(path)
}

func (l *loader) check(p goPackage) error {
	var files []*ast.File
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
		f, err := parser.ParseFile(l.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	config := types.Config{Importer: l, IgnoreFuncBodies: true, FakeImportC: true}
	checked, err := config.Check(p.ImportPath, l.files, files, nil)
	if err != nil {
		return fmt.Errorf("type-checking %s: %w", p.ImportPath, err)
	}
	l.checked[p.ImportPath] = checked
	return nil
}
