package exchange

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// The user makes the outbox's and the nodes' directories, with the usual mode.
func TestOtherUsersReadNoRecords(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	nodes := t.TempDir()
	config := testConfig(t, startShardsIn(t, nodes, testShards(1)).Map())
	if err := os.Mkdir(config.OutboxDir, 0o755); err != nil {
		t.Fatal(err)
	}
	x := open(t, config)
	fund(t, x)
	trade(x, rand.New(rand.NewPCG(1, 1)), 100)
	closeDrained(t, x)

	hasRecords := func(path string) bool {
		isSegment := strings.HasPrefix(filepath.Base(path), "segment-")
		return isSegment || slices.Contains([]string{".checkpoint", ".wal"}, filepath.Ext(path))
	}
	kinds := map[string]bool{}
	for _, root := range []string{nodes, filepath.Dir(config.OutboxDir)} {
		err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !hasRecords(path) {
				return err
			}
			kinds[filepath.Ext(path)] = true
			if isOpenToOthers(t, root, path) {
				t.Errorf("every user can read %s", path)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(kinds) < 3 {
		t.Errorf("only these kinds of files were looked at: %v", kinds)
	}
}

func isOpenToOthers(t *testing.T, root, path string) bool {
	t.Helper()
	for ; path != root; path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode()&0o007 == 0 {
			return false
		}
	}
	return true
}
