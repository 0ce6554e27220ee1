package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestATestIsLinkedOnlyIfItHasChanged(t *testing.T) {
	t.Chdir(t.TempDir())
	// The output says how often the linker has run.
	if err := os.WriteFile("link", []byte("#!/bin/sh\nprintf x >>runs; cp runs $2\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ pkg, id, want string }{{"a/b", "1", "x"}, {"a/c", "2", "xx"}, {"a/b", "1", "x"}, {"a/b", "3", "xxx"}, {"a/c", "2", "xx"}} {
		t.Setenv("TOOLEXEC_IMPORTPATH", c.pkg)
		out := filepath.Join(t.TempDir(), "out")
		if err := runTool(t.Context(), "kept", []string{"./link", "-o", out, "-buildid=" + c.id}); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(out); string(got) != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
	if kept, err := filepath.Glob("kept/*/*"); len(kept) != 2 {
		t.Errorf("%v are kept for two packages (%v)", kept, err)
	}
}
