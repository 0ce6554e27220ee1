package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
)

// kept is how many checkpoints a directory holds. If the newest is damaged, the previous one is used.
const kept = 2

const suffix = ".checkpoint"

// Dir is a directory with the checkpoints of one exchange. The methods may be called from
// one goroutine at a time.
type Dir struct {
	Path    string // made by Save
	Cluster string // which the exchange belongs to
}

// Save writes a checkpoint atomically, and removes old ones.
func (d Dir) Save(s *core.Snapshot) error {
	if err := os.MkdirAll(d.Path, 0o750); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	unfinished, _ := fs.Glob(os.DirFS(d.Path), "*"+suffix+".tmp") // of processes that were killed
	for _, name := range unfinished {
		_ = os.Remove(filepath.Join(d.Path, name))
	}
	err := atomicfile.WriteFrom(d.file(s.GlobalSeq), func(w io.Writer) error { return Write(atomicfile.Steady(w), d.Cluster, s) })
	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	globalSeqs, err := d.list()
	if err != nil {
		return err
	}
	for _, globalSeq := range globalSeqs[min(kept, len(globalSeqs)):] {
		if err := os.Remove(d.file(globalSeq)); err != nil {
			return fmt.Errorf("checkpoint: %w", err)
		}
	}
	return nil
}

// file names a checkpoint so that names sort like numbers.
func (d Dir) file(globalSeq uint64) string {
	return filepath.Join(d.Path, fmt.Sprintf("%020d%s", globalSeq, suffix))
}

// list returns the global sequence numbers of the checkpoints, the newest first.
func (d Dir) list() ([]uint64, error) {
	entries, err := os.ReadDir(d.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("checkpoint: %w", err)
	}
	var globalSeqs []uint64
	for _, e := range entries {
		digits, ok := strings.CutSuffix(e.Name(), suffix)
		if globalSeq, err := strconv.ParseUint(digits, 10, 64); ok && err == nil {
			globalSeqs = append(globalSeqs, globalSeq)
		}
	}
	slices.Sort(globalSeqs)
	slices.Reverse(globalSeqs)
	return globalSeqs, nil
}

// Newest returns the newest intact checkpoint, or nil. damaged holds the errors of newer ones.
// A checkpoint of another cluster or of a later release is an error.
func (d Dir) Newest() (s *core.Snapshot, damaged []error, err error) {
	globalSeqs, err := d.list()
	if err != nil {
		return nil, nil, err
	}
	for _, globalSeq := range globalSeqs {
		cluster, s, err := d.load(globalSeq, nil)
		switch {
		case errors.Is(err, record.ErrVersion):
			return nil, damaged, fmt.Errorf("checkpoint %s: %w", d.file(globalSeq), err)
		case err != nil:
			damaged = append(damaged, fmt.Errorf("checkpoint %s: %w", d.file(globalSeq), err))
		case cluster != d.Cluster:
			return nil, damaged, fmt.Errorf("checkpoint %s belongs to cluster %q, this is %q: name another outbox directory", d.file(globalSeq), cluster, d.Cluster)
		default:
			return s, damaged, nil
		}
	}
	return nil, damaged, nil
}

// Open opens the newest checkpoint's file, to send it to another process. It returns nil if none is newer than after.
// Unlike the other methods, it may be called concurrently.
func (d Dir) Open(after uint64) (io.ReadCloser, error) {
	for {
		globalSeqs, err := d.list()
		if err != nil || len(globalSeqs) == 0 || globalSeqs[0] <= after {
			return nil, err
		}
		f, err := os.Open(d.file(globalSeqs[0]))
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, fs.ErrNotExist) { // if it is gone, a newer one has replaced it
			return nil, fmt.Errorf("checkpoint: %w", err)
		}
	}
}

// Load returns the checkpoint of a global sequence number.
func (d Dir) Load(globalSeq uint64) (*core.Snapshot, error) { return d.LoadPaced(globalSeq, nil) }

// LoadPaced is Load for work in the background. It calls pause often, which also becomes the snapshot's Pause.
func (d Dir) LoadPaced(globalSeq uint64, pause func()) (*core.Snapshot, error) {
	_, s, err := d.load(globalSeq, pause)
	if err != nil {
		return nil, fmt.Errorf("checkpoint %s: %w", d.file(globalSeq), err)
	}
	return s, nil
}

func (d Dir) load(globalSeq uint64, pause func()) (string, *core.Snapshot, error) {
	f, err := os.Open(d.file(globalSeq))
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	return readPaced(f, pause)
}

// RemoveOne removes the checkpoint of a global sequence number.
func (d Dir) RemoveOne(globalSeq uint64) error { return remove(d.file(globalSeq)) }

// SetAside renames a checkpoint of another history, so that no other method finds it, and returns its new path.
func (d Dir) SetAside(s *core.Snapshot) (string, error) {
	aside := fmt.Sprintf("%s.foreign-%d-%d", d.Path, s.GlobalSeq, s.Time)
	if err := os.Rename(d.file(s.GlobalSeq), aside); err != nil {
		return "", fmt.Errorf("checkpoint: %w", err)
	}
	return aside, nil
}

// remove also syncs the removal. A checkpoint of an abandoned history must not come back after a power failure.
func remove(path string) error {
	err := os.RemoveAll(path)
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(path))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("checkpoint: %w", err)
	}
	return nil
}

// RemoveAfter removes the checkpoints that are later than a global sequence number.
func (d Dir) RemoveAfter(globalSeq uint64) error {
	globalSeqs, err := d.list()
	for _, later := range globalSeqs {
		if later > globalSeq {
			err = errors.Join(err, d.RemoveOne(later))
		}
	}
	return err
}

// Remove removes all checkpoints.
func (d Dir) Remove() error { return remove(d.Path) }
