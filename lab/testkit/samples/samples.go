// Package samples holds what the programs of each release stored during a short day of trading. Its tests, and the
// lake's, open these files with today's programs.
//
// A sample is never recorded again. To add one for a new release, run `make build lake` at its commit, and then:
//
//	go test ./lab/testkit/samples -run TestSamples -record NAME -programs DIR/bin
//	go -C lake test ./cmd/exporter -run TestSamples -record NAME -programs DIR/bin
//
// The second command records both the exchange's lake and the directories of up. Their days are too small to be joined, so
// build that exporter with a compactedBytesMax of 1 KiB.
package samples

import (
	"archive/zip"
	"bytes"
	"embed"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
)

//go:embed testdata/*.zip testdata/up/*.zip testdata/clusters/*.zip
var archives embed.FS

// Each runs test for every sample in parallel. dir is a copy of the sample's files.
func Each(t *testing.T, test func(t *testing.T, dir string)) {
	t.Helper()
	for _, name := range namesIn(t, "testdata") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, Unpack(t, name))
		})
	}
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := archives.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if name, isArchive := strings.CutSuffix(e.Name(), ".zip"); isArchive {
			names = append(names, name)
		}
	}
	return names
}

// Unpack returns a directory with a copy of the named sample.
func Unpack(t *testing.T, name string) string {
	t.Helper()
	return unpack(t, open(t, name))
}

func open(t *testing.T, name string) fs.FS {
	t.Helper()
	b, err := archives.ReadFile("testdata/" + name + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	files, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func unpack(t *testing.T, files fs.FS) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Pack stores files as a new archive. It refuses to replace one.
func Pack(t *testing.T, path string, files fs.FS) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	w := zip.NewWriter(f)
	if err := errors.Join(w.AddFS(files), w.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
}
