package importer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestARefusedFirstImportLeavesNothing(t *testing.T) {
	bin := t.TempDir()
	for _, name := range []string{"exporter", sqlProgram} {
		must(0, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\nexit 1"), 0o700))
	}
	t.Setenv("PATH", bin)
	for flags, rows := range map[string]string{
		"":                         "1,5,1,a 2,6,1,b 3,5,1,a",
		"--tick 7":                 "1,5,1,",
		"--tick 7 --skip-bad-rows": "1,5,1, 2,x,1,",
		"--lot 1.23456789":         "1,5,1.23456789,",
		"--instrument __A":         "1,5,1,",
		"--base \x01":              "1,5,1,",
		"--tick 0.1":               "1,x,1,",
	} {
		for _, below := range []string{"", "new/data"} {
			dir := t.TempDir()
			code, out := execute(t, append(strings.Fields(flags), "--dir", filepath.Join(dir, below), write(t, "ABC", rows))...)
			if left := must(os.ReadDir(dir)); code != program.ExitUsage || !strings.Contains(out, "Nothing was stored") || len(left) > 0 {
				t.Errorf("%q leaves %v: %s", flags, left, out)
			}
		}
	}
}

func TestARefusedListingLeavesNoBadRows(t *testing.T) {
	server := startSidecar(t)
	t.Chdir(t.TempDir())
	succeed(t, server, "--base", "A", write(t, "ABC", "1,5,1,"))
	_, out := execute(t, "--server", server, "--base", "B", "--skip-bad-rows", write(t, "ABC", "2,6,1, 3,x,1,"))
	if left := must(os.ReadDir(".")); !strings.Contains(out, "cannot change") || !strings.Contains(out, "Nothing was stored") || len(left) > 0 {
		t.Errorf("it leaves %v: %s", left, out)
	}
}
