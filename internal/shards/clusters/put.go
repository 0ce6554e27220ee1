package clusters

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Put adds a cluster to a file, or replaces the one of its name. It creates a missing file, and keeps other entries and
// comments. Several programs may call it at once.
func Put(path string, c Cluster) error {
	lock, err := os.OpenFile(filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing is written to it
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		old, err = []byte("clusters:\n"), nil
	}
	if err != nil {
		return err
	}
	text, err := withCluster(old, c)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if _, err := parse(path, text); err != nil {
		return err
	}
	return atomicfile.Write(path, text)
}

func withCluster(old []byte, c Cluster) ([]byte, error) {
	var d document
	if err := yamlfile.Decode(old, &d); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(d.Clusters, func(other Cluster) bool { return other.Name == c.Name })
	if i < 0 {
		d.Clusters = append(d.Clusters, c)
	} else {
		d.Clusters[i] = c
	}
	text, err := yamlfile.Encode(d)
	if err != nil {
		return nil, err
	}
	return yamlfile.Restyle(text, old)
}
