package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// retiredName is the file that keeps writers out of a directory whose records go on elsewhere. It holds that place's path.
const retiredName = "retired.txt"

// Retire keeps writers out of dir. The caller must hold the lock of its node, if it has one.
func Retire(dir, successor string) error {
	return atomicfile.Write(filepath.Join(dir, retiredName), []byte(successor+"\n"))
}

// Successor returns where the records of dir go on, or "" if it is not retired.
func Successor(dir string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, retiredName))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return "", nil
	}
	return strings.TrimSuffix(string(text), "\n"), err
}

// CheckNotRetired fails unless dir is known not to be retired.
func CheckNotRetired(dir string) error {
	successor, err := Successor(dir)
	if err != nil || successor == "" {
		return err
	}
	return fmt.Errorf("%s is retired: its records go on in another cluster, from %s. Only if no engine has published there, "+
		"give that cluster up and delete %s", dir, successor, filepath.Join(dir, retiredName))
}
