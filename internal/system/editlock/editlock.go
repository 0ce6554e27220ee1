// Package editlock lets the editors of a file take turns.
package editlock

import (
	"fmt"
	"os"
	"path/filepath"
)

// Take waits until nobody else edits the file at path. It locks a hidden file beside it, because every user who can read
// the file itself, or its directory, could hold a lock on those.
func Take(path string) (unlock func(), err error) {
	lock, err := os.OpenFile(filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".lock"), os.O_CREATE|os.O_RDONLY, 0o640)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = lock.Close() } // nothing is written to it
	if err := lockAlone(lock); err != nil {
		unlock()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return unlock, nil
}
