package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// steppedFS calls step before and after each read of a directory or of a file's attributes.
type steppedFS struct {
	vfs.FS
	step func()
}

func (fs *steppedFS) List(dir string) ([]string, error) {
	fs.step()
	defer fs.step()
	return fs.FS.List(dir)
}

func (fs *steppedFS) Stat(name string) (vfs.FileInfo, error) {
	fs.step()
	defer fs.step()
	return fs.FS.Stat(name)
}

// inventoried returns a Disk over the files data/0/file, data/1/file and so on, and where it notes a vanished path.
func inventoried(t *testing.T, dirs int, need Need) (*Disk, *steppedFS, *string) {
	t.Helper()
	fs, vanished := &steppedFS{FS: vfs.NewMem(), step: func() {}}, new(string)
	for i := range dirs {
		dir := fmt.Sprint("data/", i)
		if err := errors.Join(fs.MkdirAll(dir, durable.DirMode), durable.WriteFile(fs, dir+"/file", nil)); err != nil {
			t.Fatal(err)
		}
	}
	d := New(Options{
		FS: fs, Dir: "./data/", HungTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler), OnFatal: func(error) {},
		Need: func(string, bool) Need { return need }, OnVanished: func(path string) { *vanished = path },
	})
	t.Cleanup(d.Close)
	return d, fs, vanished
}

func TestOwnRemovalsAtEveryStepOfACheckAreNoLoss(t *testing.T) {
	for name, remove := range map[string]func(vfs.FS) error{
		"remove":     func(fs vfs.FS) error { return fs.Remove("data/0/file") },
		"remove all": func(fs vfs.FS) error { return fs.RemoveAll("data/0") },
		"rename":     func(fs vfs.FS) error { return fs.Rename("data/0", "data/1") },
	} {
		for at, steps := 1, 1; at <= steps; at++ {
			d, fs, vanished := inventoried(t, 1, Open)
			steps = 0
			fs.step = func() {
				if steps++; steps == at {
					if err := remove(d.FS()); err != nil {
						t.Error(err)
					}
				}
			}
			for range 3 {
				d.CheckFiles()
			}
			if *vanished != "" {
				t.Errorf("%s at step %d: %s has vanished", name, at, *vanished)
			}
		}
	}
}

func TestManyDirectoriesAreCheckedInTurn(t *testing.T) {
	d, fs, vanished := inventoried(t, 2*turnDirsMax, ByName)
	d.CheckFiles()
	d.CheckFiles()
	if err := fs.Remove("data/99/file"); err != nil {
		t.Fatal(err)
	}
	d.CheckFiles()
	d.CheckFiles()
	if err := durable.WriteFile(d.FS(), "data/more", nil); *vanished != "99/file" || err == nil {
		t.Errorf("vanished: %q; a further write: %v", *vanished, err)
	}
}

func TestAFileThatVanishesBeforeItsFirstCheckIsNoticed(t *testing.T) {
	d, fs, vanished := inventoried(t, 1, ByName)
	if err := errors.Join(durable.ReplaceFile(d.FS(), "data/new", nil), fs.Remove("data/new")); err != nil {
		t.Fatal(err)
	}
	if d.CheckFiles(); *vanished != "new" {
		t.Errorf("vanished: %q", *vanished)
	}
}
