package storagenode_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// endWithALaterRecord gives the last record in the manifest of A a type that only a later release knows.
func endWithALaterRecord(m *member) error {
	path := filepath.Join(m.dir, "store-000001", "instruments", "A", "MANIFEST")
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	b = b[:len(b)-4]
	b[129] = 99
	return os.WriteFile(path, binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, record.Castagnoli)), 0o644)
}

func endWithALaterCommand(m *member) error {
	log, err := wal.Open(vfs.Default, filepath.Join(m.dir, datadir.WalDir), m.config.WAL)
	if err != nil {
		return err
	}
	var last raft.Log
	index, err := log.LastIndex()
	err = errors.Join(err, log.GetLog(index, &last))
	return errors.Join(err, log.StoreLog(&raft.Log{Index: index + 1, Term: last.Term, Extensions: []byte{99, 1}}), log.Close())
}

// storedFiles returns the contents of the member's files, except for its log and vote: every start writes those again.
func (m *member) storedFiles() map[string]string {
	m.t.Helper()
	files, dir := map[string]string{}, os.DirFS(m.dir)
	err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		isRewritten := strings.HasPrefix(path, datadir.WalDir) || path == datadir.StableFile
		if err != nil || entry.IsDir() || isRewritten {
			return err
		}
		content, err := fs.ReadFile(dir, path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return files
}

// The other members are sound, so a member that took its files for damaged would delete them.
func TestAMemberThatWasRolledBackTooLateKeepsItsFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		forge     func(*member) error
		isDamaged bool
	}{
		"a record":                {endWithALaterRecord, false},
		"a record behind damage":  {endWithALaterRecord, true},
		"a command behind damage": {endWithALaterCommand, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, m, _ := selfHealing(t)
			m.stop()
			if err := c.forge(m); err != nil {
				t.Fatal(err)
			}
			if c.isDamaged {
				m.flip(datadir.CurrentFile, 9)
			}
			before := m.storedFiles()
			err := m.start(nil)
			if !errors.Is(err, record.ErrVersion) || errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "upgrade") {
				t.Errorf("the start says: %v", err)
			}
			if !maps.Equal(m.storedFiles(), before) {
				t.Error("its files have changed")
			}
		})
	}
}
