// Package mapedit lets commands change the file with a shard map, which people write too.
package mapedit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/editlock"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Edit replaces the file atomically with the map that change leaves, if that is valid. It keeps the file's comments and
// mode. Concurrent edits take turns. The file is written even if nothing changes, which shows that it can be.
func Edit(path string, change func(*client.Map) error) error {
	if err := edit(path, change); err != nil {
		return fmt.Errorf("change %s: %w", path, err)
	}
	return nil
}

func edit(path string, change func(*client.Map) error) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	unlock, err := editlock.Take(path)
	if err != nil {
		return err
	}
	defer unlock()
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if text, err = changed(text, change); err != nil {
		return err
	}
	if err := atomicfile.Write(path, text); err != nil {
		return err
	}
	return os.Chmod(path, info.Mode())
}

func changed(old []byte, change func(*client.Map) error) ([]byte, error) {
	m, err := client.ParseMap(old)
	if err != nil {
		return nil, err
	}
	if err := change(m); err != nil {
		return nil, err
	}
	if err := m.Check(); err != nil {
		return nil, err
	}
	plain, err := m.YAML()
	if err != nil || means(old, plain) {
		return old, err
	}
	if styled, err := yamlfile.Restyle(plain, old); err == nil && means(styled, plain) {
		return styled, nil
	}
	return plain, nil // old is compressed, or its layout does not fit the new content
}

// means reports whether text holds the map that Map.YAML wrote as plain.
func means(text, plain []byte) bool {
	m, err := client.ParseMap(text)
	if err == nil {
		text, err = m.YAML()
	}
	return err == nil && bytes.Equal(text, plain)
}
