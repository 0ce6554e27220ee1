package layout

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// It checks the types of all that the package imports, from source. Compiling would take a minute.
func TestPublicPackageBuildsForWindows(t *testing.T) {
	long.Scenario(t)
	dependOnSources(t)
	list := exec.CommandContext(t.Context(), "go", "-C", "../../..", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard", public)
	list.Env, list.Stderr = append(os.Environ(), "GOOS=windows", "GOARCH=amd64", "CGO_ENABLED=0"), t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); { // each package follows its imports
		p := source{checked: checked}
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if err := p.check(); err != nil {
			t.Fatalf("%s: %v", p.ImportPath, err)
		}
	}
	if checked[filepath.Clean(module)].Scope().Lookup("OpenWriter") == nil {
		t.Error("it has no OpenWriter")
	}
}

// source is a package as go list prints it.
type source struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Standard        bool

	checked map[string]*types.Package
}

var positions = token.NewFileSet()

// Import implements types.Importer.
func (p *source) Import(path string) (*types.Package, error) {
	return p.checked[cmp.Or(p.ImportMap[path], path)], nil
}

// check adds the package to the checked ones.
func (p *source) check() (err error) {
	if p.checked[p.ImportPath] != nil {
		return nil
	}
	files := make([]*ast.File, len(p.GoFiles))
	for i, name := range p.GoFiles {
		files[i], err = parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
	}
	config := types.Config{Importer: p, IgnoreFuncBodies: p.Standard}
	p.checked[p.ImportPath], err = config.Check(p.ImportPath, positions, files, nil)
	return err
}
