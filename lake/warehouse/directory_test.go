package warehouse

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestCheckpointsInADirectoryWithAnOddName(t *testing.T) {
	l, err := Open(t.Context(), filepath.Join(t.TempDir(), "my läke"), Options{})
	if err == nil {
		err = l.PutCheckpoint(t.Context(), 7, []byte("state"))
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := l.Checkpoints(t.Context()); err != nil || !slices.Equal(got, []uint64{7}) {
		t.Error(got, err)
	}
}

// Metadata is synced, so the manifests that it names must be too. The null device shows a sync by refusing it.
func TestManifestsAreSynced(t *testing.T) {
	dir := t.TempDir()
	l, err := Open(t.Context(), dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	files := l.open(t.Context())
	if err := os.Symlink(os.DevNull, filepath.Join(dir, "null.avro")); err != nil {
		t.Fatal(err)
	}
	for name, fails := range map[string]bool{"null.avro": true, "new/folder/manifest.avro": false} {
		manifest, err := files.Create(l.Root() + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if err := manifest.Close(); (err != nil) != fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A power failure can empty the hint, and undo the removal of some old versions only.
func TestAnEmptyHintIsNotVersionOne(t *testing.T) {
	l := open(t, t.TempDir())
	io := l.open(t.Context())
	c, id := &ownCatalog{files: l.files}, table.Identifier{Namespace, "odd"}
	for _, name := range []string{c.hintPath(id), c.versionPath(id, 1), c.versionPath(id, 400)} {
		if err := io.WriteFile(name, nil); err != nil {
			t.Fatal(err)
		}
	}
	if version, _, err := c.newest(io, id, hintIn(io, c.tableRoot(id))); version != 400 {
		t.Errorf("version %d, %v", version, err)
	}
}

func TestMetadataIsParsedAgainOnlyIfItsTextChanges(t *testing.T) {
	l := open(t, t.TempDir())
	if _, err := l.Make(t.Context(), tables.Trades, 2); err != nil {
		t.Fatal(err)
	}
	first, err := l.Table(t.Context(), tables.Trades)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := l.Table(t.Context(), tables.Trades); err != nil || again.Metadata() != first.Metadata() {
		t.Errorf("it was parsed again: %v", err)
	}
	if err := l.open(t.Context()).WriteFile(first.MetadataLocation(), []byte("{")); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Table(t.Context(), tables.Trades); err == nil {
		t.Error("the damage of the same version goes unnoticed")
	}
}

func TestAnotherCatalogsManifestsAreSynced(t *testing.T) {
	l := open(t, t.TempDir())
	made, err := l.Make(t.Context(), tables.Trades, 2)
	if err != nil {
		t.Fatal(err)
	}
	plain := table.New(made.Identifier(), made.Metadata(), made.MetadataLocation(), iceio.LoadFSFunc(nil, l.Root()), nil)
	own, err := remoteCatalog{fs: l.fsOf}.own(plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	if files, err := own.FS(t.Context()); files != (syncedFS{}) {
		t.Errorf("%T, %v", files, err)
	}
}

func TestAWalkOutlivesRemovals(t *testing.T) {
	dir, files := t.TempDir(), syncedFS{}
	for _, name := range []string{"a", "b", "c/d", "e"} {
		must(t, files.WriteFile(filepath.Join(dir, name), nil))
	}
	var seen []string
	must(t, files.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		must(t, os.Remove(path), os.RemoveAll(dir+"/b"), os.RemoveAll(dir+"/c"))
		seen = append(seen, d.Name())
		_, err = d.Info()
		return err
	}))
	if !slices.Equal(seen, []string{"a", "e"}) {
		t.Error(seen)
	}
}
