package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// protoc looks for an import in its include directories, and Node's loader beside the importing file. Only a file without
// imports loads everywhere as it is.
func TestProtoFilesLoadAlone(t *testing.T) {
	root, imports, files := os.DirFS("../../.."), regexp.MustCompile(`(?m)^\s*import\s.*`), 0
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || path != "." && d.Name()[0] == '.' || path == "bin" || path == "dist"):
			return fs.SkipDir
		case path == "tools/generate/googleapis": // Google's own files, which none of ours imports
			return fs.SkipDir
		case filepath.Ext(path) != ".proto":
			return nil
		}
		files++
		text, err := fs.ReadFile(root, path)
		if line := imports.Find(text); line != nil {
			t.Errorf("%s: %s", path, line)
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files, %v", files, err)
	}
}
