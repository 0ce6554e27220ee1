package clusters

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/editlock"
)

// Put adds a cluster to a file, or replaces the one of its name. It creates a missing file, and keeps other entries and
// comments. Several programs may call it at once.
func Put(path string, c Cluster) error {
	return edit(path, func(all []Cluster) []Cluster {
		i := slices.IndexFunc(all, func(other Cluster) bool { return other.Name == c.Name })
		if i < 0 {
			return append(all, c)
		}
		all[i] = c
		return all
	})
}

// Remove is the inverse of Put. It deletes a file that would be left without clusters.
func Remove(path, name string) error {
	return edit(path, func(all []Cluster) []Cluster {
		return slices.DeleteFunc(all, func(c Cluster) bool { return c.Name == name })
	})
}

func edit(path string, change func([]Cluster) []Cluster) error {
	unlock, err := editlock.Take(path)
	if err != nil {
		return err
	}
	defer unlock()
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		old, err = []byte("clusters:\n"), nil
	}
	if err != nil {
		return err
	}
	var d document
	if err := yamlfile.Decode(old, &d); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	d.Clusters = change(d.Clusters)
	if len(d.Clusters) == 0 {
		return errors.Join(os.Remove(path), atomicfile.SyncDir(filepath.Dir(path)))
	}
	text, err := d.styledAs(old)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if _, err := parse(path, text); err != nil {
		return err
	}
	return atomicfile.Write(path, text)
}

func (d document) styledAs(old []byte) ([]byte, error) {
	text, err := yamlfile.Encode(d)
	if err != nil {
		return nil, err
	}
	return yamlfile.Restyle(text, old)
}
