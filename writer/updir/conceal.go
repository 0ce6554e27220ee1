package updir

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/countinghouse/countinghouse/writer/engine"
)

// others are the permissions of users outside a file's group.
const others = 0o007

// Conceal takes other users' permissions from the records in dir and in its engines' subdirectories, and from all files that this
// process and its children make later. dir keeps its mode, because it may have other uses.
func Conceal(dir string, log *slog.Logger) {
	syscall.Umask(syscall.Umask(0o077) | others)
	paths := recordsIn(dir)
	entries, _ := os.ReadDir(dir) // a directory that cannot be read stops the start
	for _, entry := range entries {
		home := filepath.Join(dir, entry.Name())
		if found := recordsIn(home); len(found) > 0 && MayHaveRecords(home) {
			paths = append(paths, found...)
		}
	}
	for _, path := range paths {
		if err := closeToOthers(path); err != nil {
			log.Warn("other users of this machine may be able to read records: take their permissions with chmod o-rwx", "error", err)
		}
	}
}

// recordsIn returns the paths under which one engine keeps records.
func recordsIn(home string) (paths []string) {
	entries, _ := os.ReadDir(home) // it may be a file
	for _, entry := range entries {
		isOfOutbox := strings.HasPrefix(entry.Name(), engine.OutboxName) // it may have been set aside
		if isOfOutbox || slices.Contains(RootEngineDirs, entry.Name()) {
			paths = append(paths, filepath.Join(home, entry.Name()))
		}
	}
	return paths
}

func closeToOthers(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || info.Mode()&others == 0 {
		return err
	}
	return os.Chmod(path, info.Mode()&^others)
}
