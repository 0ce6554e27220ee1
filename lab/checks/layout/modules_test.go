package layout

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"testing"
)

// If the modules that import the product differ in one library's version, everything above it compiles twice.
func TestModulesPinTheSameVersions(t *testing.T) {
	dependOnSources(t)
	type pin struct{ file, version string }
	first := map[string]pin{}
	for _, file := range []string{"go.mod", "lake/go.mod", "bench/go.mod", "e2e/go.mod"} {
		text, err := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json", filepath.Join("../../..", file)).Output()
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		var mod struct {
			Require []struct{ Path, Version string }
		}
		if err := json.Unmarshal(text, &mod); err != nil || len(mod.Require) == 0 {
			t.Fatalf("%s requires %v: %v", file, mod.Require, err)
		}
		for _, r := range mod.Require {
			if _, ours := ourName(r.Path); ours {
				continue
			}
			if p, ok := first[r.Path]; !ok {
				first[r.Path] = pin{file, r.Version}
			} else if p.version != r.Version {
				t.Errorf("%s is at %s in %s, and at %s in %s: run go get with the higher version in the other module", r.Path, p.version, p.file, r.Version, file)
			}
		}
	}
}
