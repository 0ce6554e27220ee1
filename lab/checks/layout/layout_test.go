package layout

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/countinghouse/countinghouse/"

// public is the name of the module's root package.
const public = "."

// house has the top folders from the ground up. A folder's source imports only itself, and the folders of earlier rows.
var house = [][]string{
	{"internal", "version"},
	{"record"},
	{"identity"},
	{"api", "feedpb", "sidecarpb"},
	{"config"},
	{"storagenode"},
	{"controllers"},
	{"recorder"},
	{"exchange"},
	{"feed"},
	{"writer"},
	{public},
	{"up"},
	{"gateways"},
	{"lab"},
	{"lake"},
	{"cmd", "examples", "charts", "tools"},
}

// floorOf returns the top folder of a package, and its row in house, or -1.
func floorOf(name string) (folder string, floor int) {
	folder, _, _ = strings.Cut(name, "/")
	return folder, slices.IndexFunc(house, func(row []string) bool { return slices.Contains(row, folder) })
}

func TestImportsRunDownward(t *testing.T) {
	for _, p := range listPackages(t) {
		name, _ := ourName(p.ImportPath)
		folder, floor := floorOf(name)
		if floor < 0 {
			t.Errorf("the folder %s stands in no row of the house", folder)
		}
		for _, imp := range p.Imports {
			imported, isOurs := ourName(imp)
			itsFolder, itsFloor := floorOf(imported)
			if isOurs && itsFolder != folder && itsFloor >= floor {
				t.Errorf("%s must not import %s", name, imported)
			}
		}
	}
}

// Somebody who brings an engine reads and builds none of our exchange.
func TestRecorderFeedAndWriterNeedNoExchange(t *testing.T) {
	for _, p := range listPackages(t) {
		name, _ := ourName(p.ImportPath)
		if folder, _ := floorOf(name); folder != "feed" && folder != "writer" { // the recorder lies below the exchange
			continue
		}
		for _, imp := range p.Imports {
			imported, isOurs := ourName(imp)
			if itsFolder, _ := floorOf(imported); isOurs && itsFolder == "exchange" {
				t.Errorf("%s must not import %s", name, imported)
			}
		}
	}
}

// The programs that trade and store must build without what the lake needs.
func TestLakeIsAModuleOfItsOwn(t *testing.T) {
	file, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for _, of := range []string{module + "lake", "duckdb", "iceberg"} {
		if strings.Contains(string(file), of) {
			t.Errorf("go.mod requires %s: only lake/go.mod may", of)
		}
	}
}

// kubernetes lists the packages that may import those of Kubernetes. A name that
// ends in "/" stands for all below it.
var kubernetes = []string{"api/v1", "config/crd", "controllers", "controllers/", "lab/testkit/apiserver", "cmd/operator", "cmd/kubectl-countinghouse"}

// isKubernetes reports whether an import is one of Kubernetes; sigs.k8s.io/yaml has
// nothing to do with it.
func isKubernetes(imp string) bool {
	return strings.HasPrefix(imp, "k8s.io/") || strings.HasPrefix(imp, "sigs.k8s.io/") && imp != "sigs.k8s.io/yaml"
}

func TestKubernetesStaysWhereItBelongs(t *testing.T) {
	for _, p := range listPackages(t) {
		name, _ := ourName(p.ImportPath)
		if i := slices.IndexFunc(p.Imports, isKubernetes); i >= 0 && !matches(kubernetes, name) {
			t.Errorf("%s must not import %s", name, p.Imports[i])
		}
	}
}

func TestPublicPackageNeedsNeitherKubernetesNorDuckDBNorCobra(t *testing.T) {
	dependOnSources(t)
	out, err := exec.CommandContext(t.Context(), "go", "-C", "../../..", "list", "-deps", public).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for imp := range strings.FieldsSeq(string(out)) {
		if isKubernetes(imp) || strings.Contains(imp, "duckdb") || strings.Contains(imp, "spf13") || imp == "sigs.k8s.io/yaml" {
			t.Errorf("the public package depends on %s", imp)
		}
	}
}

// ourName returns a package's name within the module, and whether the package is ours.
func ourName(importPath string) (string, bool) {
	if importPath+"/" == module {
		return public, true
	}
	return strings.CutPrefix(importPath, module)
}

type listed struct {
	ImportPath string
	Imports    []string
}

// listPackages returns the packages of this module and of the lake.
func listPackages(t *testing.T) []listed {
	t.Helper()
	dependOnSources(t)
	return slices.Concat(listModule(t, "../../.."), listModule(t, "../../../lake"))
}

// dependOnSources makes Go's cache run the test again when a source file changes. The cache sees the directories that a
// test reads itself, but not what the go tool reads for it.
func dependOnSources(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir("../../..", func(_ string, d fs.DirEntry, err error) error {
		if err == nil && slices.Contains([]string{".git", "bin", "node_modules"}, d.Name()) && d.IsDir() {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func listModule(t *testing.T, dir string) []listed {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "-C", dir, "list", "-json=ImportPath,Imports", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var ps []listed
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		ps = append(ps, p)
	}
	if len(ps) < 5 {
		t.Fatalf("go list found %d packages only", len(ps))
	}
	return ps
}

func matches(rule []string, imp string) bool {
	return slices.ContainsFunc(rule, func(r string) bool {
		return imp == r || strings.HasSuffix(r, "/") && strings.HasPrefix(imp, r)
	})
}
