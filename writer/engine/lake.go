package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// LakeIn returns the place of the lake that belongs to the embedded node in dir, and moves with it.
func LakeIn(dir string) string { return filepath.Join(dir, "lake") }

// LacksStore reports whether dir is known to have no files of an embedded node.
func LacksStore(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, embeddedName))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return len(entries) == 0
}

// RestoreStore gives dir the embedded node that fill makes in another directory. dir lacks a store until that is whole, and
// after an interruption fill finds what it had made.
func RestoreStore(dir string, fill func(staging string) error) error {
	staging, store := filepath.Join(dir, stagingName), filepath.Join(dir, embeddedName)
	if err := os.MkdirAll(staging, 0o750); err != nil {
		return err
	}
	if err := copyMap(dir, staging); err != nil && !errors.Is(err, fs.ErrNotExist) { // an outbox may know the cluster's name
		return err
	}
	if err := fill(staging); err != nil {
		return err
	}
	if LacksStore(staging) {
		return fmt.Errorf("the lake is an exchange's, and was restored to a cluster in %s: give your engine another directory", staging)
	}
	if err := copyMap(staging, dir); err != nil {
		return err
	}
	if err := os.Remove(store); err != nil && !errors.Is(err, fs.ErrNotExist) { // it removes only an empty directory
		return err
	}
	if err := os.Rename(filepath.Join(staging, embeddedName), store); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return err
	}
	return os.RemoveAll(staging)
}

func copyMap(from, to string) error {
	text, err := os.ReadFile(filepath.Join(from, mapFile))
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(to, mapFile), text)
}

// stagingName is the subdirectory in which RestoreStore makes the store.
const stagingName = "restoring"

// DiscardRestore removes what an unfinished RestoreStore has left, so that the next one begins anew.
func DiscardRestore(dir string) error { return os.RemoveAll(filepath.Join(dir, stagingName)) }
