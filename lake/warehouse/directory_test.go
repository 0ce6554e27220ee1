package warehouse

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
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
	files, err := l.open(t.Context())
	if err == nil {
		err = os.Symlink(os.DevNull, filepath.Join(dir, "null.avro"))
	}
	if err != nil {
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
