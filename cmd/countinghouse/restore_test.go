package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// The restore program is looked up in PATH. If it is missing, the error names it.
func TestRestoreNeedsAnotherProgram(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := program.Beside("exporter"); err == nil || !strings.Contains(err.Error(), "make lake") {
		t.Errorf("got %v", err)
	}
	path := filepath.Join(dir, "exporter")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := program.Beside("exporter"); err != nil || got != path {
		t.Errorf("got %s, %v", got, err)
	}
}
